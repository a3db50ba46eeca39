//! Messages: one arrow for each copy.

use alloc::collections::BTreeMap;

use quorate_machine::NodeId;

use crate::{
    picture::layout::Layout,
    recording::{Done, Fate, Fed, Happening},
};

/// One copy of a message.
pub(crate) struct Arrow<'a> {
    pub(crate) kind: Kind,
    /// The message's number in the run. Copies have the same number.
    pub(crate) number: u64,
    pub(crate) text: &'a str,
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    /// The step that sent it; `None` if that step is not shown.
    pub(crate) sent: Option<usize>,
    /// Where it arrived or was lost; `None` if it is in flight.
    pub(crate) ended: Option<usize>,
    /// The start and the end in pixels. For a long arrow, this is only the last part.
    pub(crate) line: Line,
    /// The first part of a long arrow.
    pub(crate) first_part: Option<Line>,
}

/// The x and y of a point, in pixels.
type Point = (f64, f64);
/// The start and the end of a line.
pub(crate) type Line = [Point; 2];

/// Arrows longer than this are drawn without their middle, which would hide other events.
const LONG_ARROW_PIXELS: f64 = 600.0;
/// The two visible parts of a long arrow are this many pixels high, and this share of a lane wide.
const PART_HEIGHT: f64 = 20.0;
const PART_LANES: f64 = 0.4;
/// If the sending step is not shown, the arrow is this many pixels high, and covers this share of the way.
const UNSENT_HEIGHT: f64 = 14.0;
const UNSENT_SHARE: f64 = 0.4;
/// The arrow of a message that is lost on its way covers this share of the way.
const LOST_SHARE: f64 = 0.8;
/// The height of a stub in pixels. Its width, as a share of a lane, grows with each lane to the receiver.
const STUB_HEIGHT: f64 = 12.0;
const STUB_LANES_MIN: f64 = 0.42;
const STUB_LANES_STEP: f64 = 0.12;
const STUB_LANES_MAX: f64 = 0.8;
/// The space between the head of an arrow and the centre of a step's mark, in pixels.
const HEAD_CLEARANCE: f64 = 6.0;

/// The kind of an arrow, which decides its style.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It arrived.
    Arrived,
    /// It arrived, and another copy did so or still may.
    Duplicated,
    /// Another copy had arrived before.
    Replayed,
    /// It was lost on the way.
    Lost,
    /// A partition dropped it.
    Cut,
    /// The link was full.
    Overflowed,
    /// It arrived corrupted.
    Corrupt,
    /// The receiver was down.
    Missed,
    /// The receiver does not exist.
    Stray,
    /// It was never sent.
    Prevented,
    /// It was in flight when the run ended.
    InFlight,
}

impl Kind {
    /// The CSS class.
    pub(crate) const fn class(self) -> &'static str {
        match self {
            Self::Arrived => "sent",
            Self::Duplicated => "twice",
            Self::Replayed => "again",
            Self::Lost => "lost",
            Self::Cut => "cut",
            Self::Overflowed => "full",
            Self::Corrupt => "corrupt",
            Self::Missed => "missed",
            Self::Stray => "stray",
            Self::Prevented => "prevented",
            Self::InFlight => "underway",
        }
    }

    /// The text for the legend.
    pub(crate) const fn description(self) -> &'static str {
        match self {
            Self::Arrived => "arrived",
            Self::Duplicated => "duplicated",
            Self::Replayed => "delivered again",
            Self::Lost => "lost",
            Self::Cut => "dropped by a partition",
            Self::Overflowed => "the link was full",
            Self::Corrupt => "corrupted and discarded",
            Self::Missed => "the receiver was down",
            Self::Stray => "there is no such node",
            Self::Prevented => "never sent",
            Self::InFlight => "in flight when the run ended",
        }
    }

    /// Whether the arrow ends at a lane.
    pub(crate) const fn reaches_lane(self) -> bool {
        matches!(self, Self::Arrived | Self::Duplicated | Self::Replayed | Self::Corrupt | Self::Missed)
    }
}

/// A sent message.
struct Sent<'a> {
    /// The index of the step that sent the message.
    at: usize,
    from: NodeId,
    to: NodeId,
    fate: Fate,
    text: &'a str,
    /// How many copies have arrived or were lost.
    ended: u32,
}

/// The arrows of all messages, ordered by their ends. Those in flight come last.
pub(crate) fn arrows<'a>(layout: &Layout<'a>) -> Vec<Arrow<'a>> {
    let mut arrows = Vec::new();
    let mut messages: BTreeMap<u64, Sent<'a>> = BTreeMap::new();
    for (index, moment) in layout.moments.iter().enumerate() {
        match &moment.happening {
            Happening::Stepped(step) => {
                if let Fed::Received { from, letter: number, text } = &step.fed {
                    let sent = messages.get_mut(number);
                    arrows.push(arrived(layout, index, (*from, step.node), *number, text, sent));
                }
                for done in &step.done {
                    let Done::Sent { to, letter: number, fate, text } = done else { continue };
                    let sent = Sent { at: index, from: step.node, to: *to, fate: *fate, text, ended: 0 };
                    match kind_if_dropped_on_send(*fate) {
                        Some(kind) => arrows.push(stub(layout, *number, &sent, kind)),
                        None => {
                            messages.insert(*number, sent);
                        }
                    }
                }
            }
            Happening::Undelivered { letter: number, to, fate } => {
                let Some(sent) = messages.get_mut(number) else { continue };
                sent.ended += 1;
                arrows.push(between(layout, *number, sent, (index, *to), kind_if_undelivered(*fate)));
            }
            Happening::Synced { .. }
            | Happening::Checkpointed { .. }
            | Happening::Crashed { .. }
            | Happening::Fault { .. }
            | Happening::Phase { .. } => {}
        }
    }

    let in_flight = messages.iter().filter(|(_, sent)| sent.ended == 0);
    arrows.extend(in_flight.map(|(number, sent)| stub(layout, *number, sent, Kind::InFlight)));
    arrows
}

const fn kind_if_dropped_on_send(fate: Fate) -> Option<Kind> {
    match fate {
        Fate::Lost => Some(Kind::Lost),
        Fate::Cut => Some(Kind::Cut),
        Fate::Overflowed => Some(Kind::Overflowed),
        Fate::Stray => Some(Kind::Stray),
        Fate::Prevented => Some(Kind::Prevented),
        Fate::Sent | Fate::Duplicated | Fate::Corrupted | Fate::Missed => None,
    }
}

const fn kind_if_undelivered(fate: Fate) -> Kind {
    match fate {
        Fate::Corrupted => Kind::Corrupt,
        Fate::Cut => Kind::Cut,
        Fate::Overflowed => Kind::Overflowed,
        Fate::Missed => Kind::Missed,
        Fate::Stray => Kind::Stray,
        Fate::Sent | Fate::Duplicated | Fate::Lost | Fate::Prevented => Kind::Lost,
    }
}

/// The arrow of a received message. If its sending is not shown, the arrow starts just above its end.
fn arrived<'a>(
    layout: &Layout<'a>,
    index: usize,
    (from, to): (NodeId, NodeId),
    number: u64,
    text: &'a str,
    sent: Option<&mut Sent<'a>>,
) -> Arrow<'a> {
    let Some(sent) = sent else {
        let x = f64::from(layout.lane(to));
        let y = f64::from(layout.rows[index].y);
        let sender_x = f64::from(layout.lane(from));
        let start = (x + (sender_x - x) * UNSENT_SHARE, (y - UNSENT_HEIGHT).max(0.0));
        let line = [start, stop_short(start, (x, y))];
        let kind = Kind::Arrived;

        return Arrow {
            kind,
            number,
            text,
            from,
            to,
            sent: None,
            ended: Some(index),
            line,
            first_part: None,
        };
    };

    sent.ended += 1;
    let kind = match (sent.fate, sent.ended) {
        (Fate::Duplicated, 1 | 2) => Kind::Duplicated,
        (_, 1) => Kind::Arrived,
        (_, _) => Kind::Replayed,
    };
    between(layout, number, sent, (index, to), kind)
}

/// An arrow from the step that sent the message to where it ended.
fn between<'a>(
    layout: &Layout<'_>,
    number: u64,
    sent: &Sent<'a>,
    (index, to): (usize, NodeId),
    kind: Kind,
) -> Arrow<'a> {
    let start @ (start_x, start_y) = position(layout, sent.from, sent.at);
    let end @ (end_x, end_y) = position(layout, to, index);
    let is_long = end_y - start_y > LONG_ARROW_PIXELS;
    let part_lanes = if end_x > start_x { PART_LANES } else { -PART_LANES };
    let part_width = f64::from(layout.lane_width()) * part_lanes;
    let tail = if is_long { (end_x - part_width, end_y - PART_HEIGHT) } else { start };
    let head = if kind.reaches_lane() { stop_short(tail, end) } else { interpolate(tail, end, LOST_SHARE) };

    // Only the first copy shows the beginning, since all copies share it.
    let shows_first_part = is_long && kind != Kind::Replayed;
    let first_part = shows_first_part.then_some([start, (start_x + part_width, start_y + PART_HEIGHT)]);
    let Sent { from, text, .. } = *sent;

    Arrow {
        kind,
        number,
        text,
        from,
        to,
        sent: Some(sent.at),
        ended: Some(index),
        line: [tail, head],
        first_part,
    }
}

/// A short arrow from the step that sent the message towards the receiver. It is longer for distant
/// receivers, but ends before the next lane.
fn stub<'a>(layout: &Layout<'_>, number: u64, sent: &Sent<'a>, kind: Kind) -> Arrow<'a> {
    let (x, y) = position(layout, sent.from, sent.at);
    let is_member = (1..=u64::from(layout.nodes)).contains(&sent.to.0);
    let distance = if is_member { layout.lane(sent.to) - layout.lane(sent.from) } else { 0 };
    let lanes = distance / layout.lane_width();
    let width_in_lanes = STUB_LANES_MIN + STUB_LANES_STEP * f64::from(lanes.abs() - 1);
    let width = width_in_lanes.clamp(STUB_LANES_MIN, STUB_LANES_MAX) * f64::from(layout.lane_width());
    let end_x = if lanes < 0 { x - width } else { x + width };
    let end = (end_x, y + STUB_HEIGHT);
    let Sent { at: index, from, to, text, .. } = *sent;

    Arrow {
        kind,
        number,
        text,
        from,
        to,
        sent: Some(index),
        ended: None,
        line: [(x, y), end],
        first_part: None,
    }
}

fn position(layout: &Layout<'_>, node: NodeId, index: usize) -> Point {
    (f64::from(layout.lane(node)), f64::from(layout.rows[index].y))
}

/// Stops the arrow a little early, so that the step's mark does not cover its head.
fn stop_short((x, y): Point, (to_x, to_y): Point) -> Point {
    let dx = to_x - x;
    let dy = to_y - y;
    let length = (dx * dx + dy * dy).sqrt().max(1.0);
    interpolate((x, y), (to_x, to_y), (length - HEAD_CLEARANCE).max(0.0) / length)
}

/// The point after this part of the way.
fn interpolate((x, y): Point, (to_x, to_y): Point, part: f64) -> Point {
    (x + (to_x - x) * part, y + (to_y - y) * part)
}
