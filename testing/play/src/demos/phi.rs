//! The φ accrual failure detector.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::{NodeId, Time};
use quorate_phi_detector::{
    Threshold,
    memory::Window,
    model::Normal,
    monitor::{Command, Config, Duty, Event, Message, Monitor},
};

use crate::{
    demo::{Context, Demo},
    figure::{Figure, PhiPlot},
    recording::{Importance, Label, MessageKind, NodeView, micros},
};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// The reported thresholds.
const THRESHOLDS: [f64; 3] = [1.0, 3.0, 8.0];
/// The most peers that are plotted.
const CURVES_MAX: usize = 4;
const SAMPLE_EVERY: Duration = Duration::from_millis(4);
/// The top of the plot.
const PHI_MAX: f64 = 10.0;
/// The number of intervals from which a detector learns.
const WINDOW_INTERVALS: u16 = 100;
/// Longer intervals are not learned.
const LONGEST_INTERVAL: Duration = Duration::from_secs(10);
const MIN_DEVIATION: Duration = Duration::from_millis(15);

#[derive(Default)]
pub(crate) struct PhiDemo {
    /// `None` while no node runs.
    observer: Option<Observer>,
    plots: Vec<(u64, PhiPlot)>,
    next_sample: Time,
}

/// The node whose φ is plotted.
struct Observer {
    id: NodeId,
    /// Its state after its latest step.
    monitor: Monitor<Normal>,
}

impl PhiDemo {
    fn is_observer(&self, id: NodeId) -> bool {
        self.observer.as_ref().is_some_and(|observer| observer.id == id)
    }

    /// Extends the curves up to this time.
    fn sample(&mut self, until: Time) {
        let Some(Observer { monitor, .. }) = &self.observer else { return };
        let Some((_, plot)) = self.plots.last_mut() else { return };

        while self.next_sample < until {
            let at = self.next_sample;
            for peer in monitor.peers().map(|status| status.peer).take(CURVES_MAX) {
                let phi = monitor.phi(peer, at).unwrap_or_default().min(PHI_MAX);
                // Two decimals are enough for the plot.
                let rounded = (phi * 100.0).round() / 100.0;
                plot.curves.entry(peer.0).or_default().push((micros(at), rounded));
            }
            self.next_sample += SAMPLE_EVERY;
        }
    }

    /// Makes the first running node the observer, and begins its plot.
    fn choose_observer(&mut self, context: &Context<'_, Monitor<Normal>>) {
        self.observer = None;
        let world = &*context.world;
        let Some(id) = world.ids.iter().copied().find(|id| world.is_up(*id)) else { return };
        let Some(monitor) = world.lab.node(id).cloned() else { return };

        self.observer = Some(Observer { id, monitor });
        self.next_sample = context.now();
        self.plots.push((micros(context.now()), PhiPlot { observer: id.0, curves: BTreeMap::new() }));
    }

    /// If the node that has stopped is the observer, another one takes over.
    fn on_stop(&mut self, context: &Context<'_, Monitor<Normal>>) {
        if self.is_observer(context.node) {
            self.sample(context.now());
            self.choose_observer(context);
        }
    }
}

impl Demo for PhiDemo {
    type Machine = Monitor<Normal>;

    const TITLE: &'static str = "φ accrual failure detector";
    const GUARANTEE: &'static str = "φ rises while a heartbeat is overdue. By the model, a threshold of 1 gives one false positive in 10, and 3 gives one in 1,000.";
    const REQUESTS: &'static [&'static str] = &[];

    fn config(id: NodeId, _: &[NodeId]) -> Option<Config<Normal>> {
        let window = Window::new(WINDOW_INTERVALS, LONGEST_INTERVAL).ok()?;
        let model = Normal::new(window, MIN_DEVIATION, HEARTBEAT_INTERVAL).ok()?;
        let levels = THRESHOLDS.map(Threshold::new).into_iter().collect::<Result<Vec<_>, _>>().ok()?;
        Some(Config {
            beat: Some(HEARTBEAT_INTERVAL),
            stall: Some(2 * HEARTBEAT_INTERVAL),
            ..Config::new(id, model, levels)
        })
    }

    fn on_start(&mut self, context: &mut Context<'_, Self::Machine>) {
        for peer in context.others() {
            context.submit(Command::Watch { peer, duty: Duty::Both });
        }
        self.after_step(context);
    }

    fn on_request(&mut self, _: &str, _: &mut Context<'_, Self::Machine>) {}

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Self::Machine>) {
        let id = context.node;
        let importance = if self.is_observer(id) { Importance::Major } else { Importance::Minor };

        match event {
            Event::Reached { peer, level, silence } => {
                let phi = THRESHOLDS.get(usize::from(level)).copied().unwrap_or_default();
                let silence = silence.as_millis();
                let text =
                    format!("{id} has had no heartbeat from {peer} for {silence} ms: φ reaches {phi}.");
                context.add_caption(importance, text);
            }
            Event::Trusted { peer, silence, .. } => {
                let silence = silence.as_millis();
                let text =
                    format!("{id} gets a heartbeat from {peer} after {silence} ms. φ falls back to 0.");
                context.add_caption(importance, text);
            }
            Event::Restarted { peer, .. } => {
                let text =
                    format!("{id} gets a heartbeat from the restarted {peer}. Its φ starts again at 0.");
                context.add_caption(importance, text);
            }
            _ => {}
        }
    }

    fn after_step(&mut self, context: &mut Context<'_, Self::Machine>) {
        if self.observer.is_none() {
            self.choose_observer(context);
        }

        let id = context.node;
        if self.is_observer(id) {
            self.sample(context.now());
            self.observer = context.machine().map(|monitor| Observer { id, monitor: monitor.clone() });
        }
    }

    fn on_crash(&mut self, context: &mut Context<'_, Self::Machine>) {
        self.on_stop(context);
    }

    fn on_freeze(&mut self, context: &mut Context<'_, Self::Machine>) {
        self.on_stop(context);
    }

    fn figure(mut self, _: &[NodeId], end: Time) -> Option<Figure> {
        self.sample(end);
        Some(Figure::Phi { thresholds: &THRESHOLDS, top: PHI_MAX, plots: self.plots })
    }

    fn view(&self, _: NodeId, monitor: &Self::Machine) -> NodeView {
        let most_suspected = monitor.peers().filter_map(|status| Some((status.level?, status.peer))).max();
        let caption = most_suspected
            .and_then(|(level, peer)| Some(format!("{peer}: φ ≥ {}", THRESHOLDS.get(usize::from(level))?)));
        NodeView::new("peer", caption.unwrap_or_default(), [])
    }

    fn label(_: &Message) -> Label {
        Label::new(MessageKind::Background, "Heartbeat.")
    }
}
