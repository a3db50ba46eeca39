//! The φ accrual failure detector.

use std::time::Duration;

use quorate_machine::NodeId;
use quorate_phi_detector::{
    Threshold,
    memory::Window,
    model::Normal,
    monitor::{Command, Config, Duty, Event, Message, Monitor},
};

use crate::{
    film::{Cell, Kind, Label, Look, News, Safety},
    show::{Context, Show},
};

const BEAT: Duration = Duration::from_millis(100);
/// The reported thresholds. φ = 3 means one false positive in a thousand.
const LEVELS: [f64; 6] = [0.5, 1.0, 2.0, 3.0, 5.0, 8.0];

#[derive(Default)]
pub(crate) struct Watch;

impl Show for Watch {
    type Machine = Monitor<Normal>;

    const TITLE: &'static str = "φ accrual failure detector";
    const PROMISE: &'static str = "φ rises while a heartbeat is overdue. By the model, a threshold of 1 gives one false positive in 10, and 3 gives one in 1,000.";
    const CALLS: &'static [&'static str] = &[];

    fn config(id: NodeId, _: &[NodeId]) -> Option<Config<Normal>> {
        let window = Window::new(100, Duration::from_secs(10)).ok()?;
        let model = Normal::new(window, Duration::from_millis(15), BEAT).ok()?;
        let levels = LEVELS.map(Threshold::new).into_iter().collect::<Result<Vec<_>, _>>().ok()?;
        Some(Config { beat: Some(BEAT), stall: None, ..Config::new(id, model, levels) })
    }

    fn start(&mut self, context: &mut Context<'_, Self::Machine>) {
        for peer in context.others() {
            context.submit(Command::Watch { peer, duty: Duty::Both });
        }
    }

    fn call(&mut self, _: &str, _: &mut Context<'_, Self::Machine>) {}

    fn event(&mut self, event: Event, context: &mut Context<'_, Self::Machine>) {
        let id = context.node;
        match event {
            Event::Reached { peer, level, silence } => {
                let phi = LEVELS.get(usize::from(level)).copied().unwrap_or_default();
                let silence = silence.as_millis();
                let text = format!("{id} has had no heartbeat from {peer} for {silence} ms: φ is {phi}.");
                context.say(if phi >= 1.0 { News::Big } else { News::Small }, text);
            }
            Event::Trusted { peer, silence, .. } => {
                let silence = silence.as_millis();
                context.say(
                    News::Big,
                    format_args!(
                        "{id} gets a heartbeat from {peer} after {silence} ms. It was only late, and φ falls to 0."
                    ),
                );
            }
            _ => {}
        }
    }

    fn look(&self, _: NodeId, monitor: &Self::Machine) -> Look {
        let suspects = monitor.peers().filter_map(|peer| {
            let phi = LEVELS.get(usize::from(peer.level?))?;
            Some(Cell { text: format!("{} φ{phi}", peer.peer), safety: Safety::Memory })
        });
        Look::new("peer", "", suspects)
    }

    fn label(_: &Message) -> Label {
        Label::new(Kind::Beat, "Heartbeat.")
    }
}
