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
    figure::Figure,
    recording::{Importance, Label, MessageKind, NodeView, micros},
};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// The reported thresholds.
const THRESHOLDS: [f64; 3] = [1.0, 3.0, 8.0];
/// The node whose φ is plotted.
const OBSERVER: NodeId = NodeId(1);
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
    /// The observer after its latest step, and the time of the next sample. `None` while it is down.
    observer: Option<(Monitor<Normal>, Time)>,
    /// For each peer, the samples of time and φ.
    curves: BTreeMap<u64, Vec<(u64, f64)>>,
}

impl PhiDemo {
    /// Extends the curves up to this time.
    fn sample(&mut self, until: Time) {
        let Some((monitor, at)) = &mut self.observer else { return };
        while *at < until {
            for peer in monitor.peers().map(|status| status.peer).take(CURVES_MAX) {
                let phi = monitor.phi(peer, *at).unwrap_or_default().min(PHI_MAX);
                // Two decimals are enough for the plot.
                let rounded = (phi * 100.0).round() / 100.0;
                self.curves.entry(peer.0).or_default().push((micros(*at), rounded));
            }
            *at += SAMPLE_EVERY;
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
        Some(Config { beat: Some(HEARTBEAT_INTERVAL), stall: None, ..Config::new(id, model, levels) })
    }

    fn on_start(&mut self, context: &mut Context<'_, Self::Machine>) {
        for peer in context.others() {
            context.submit(Command::Watch { peer, duty: Duty::Both });
        }
    }

    fn on_request(&mut self, _: &str, _: &mut Context<'_, Self::Machine>) {}

    fn on_event(&mut self, event: Event, context: &mut Context<'_, Self::Machine>) {
        let id = context.node;
        let importance = if id == OBSERVER { Importance::Major } else { Importance::Minor };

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
            _ => {}
        }
    }

    fn after_step(&mut self, context: &mut Context<'_, Self::Machine>) {
        if context.node == OBSERVER {
            self.sample(context.now());
            let next = self.observer.as_ref().map_or(context.now(), |(_, next)| *next);
            self.observer = context.machine().map(|monitor| (monitor.clone(), next));
        }
    }

    fn on_crash(&mut self, context: &mut Context<'_, Self::Machine>) {
        self.after_step(context);
    }

    fn figure(mut self, _: &[NodeId], end: Time) -> Option<Figure> {
        self.sample(end);
        let curves = self.curves.into_iter().collect();
        Some(Figure::Phi { observer: OBSERVER.0, thresholds: &THRESHOLDS, top: PHI_MAX, curves })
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
