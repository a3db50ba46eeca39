//! The content of lanes: roles, downtime and unsynced records. Also the faults beside the lanes.

use alloc::collections::BTreeMap;

use quorate_machine::{NodeId, Ticket, Time};

use crate::{
    picture::{
        layout::RIBBON_SLOTS,
        rows::{Row, role_at},
    },
    recording::{Done, Fed, Happening, Moment, Stepped},
};

/// A role. Roles are numbered by their first appearance, and the number selects the colour.
pub(crate) struct Role<'a> {
    pub(crate) name: &'a str,
}

/// How many columns of sync delays fit beside a lane.
const SYNC_SLOTS: i32 = 3;
/// The space between two fault bars in the same column, and the least height of a bar, in pixels.
const BAR_SPACING: i32 = 3;
const BAR_HEIGHT_MIN: i32 = 6;

/// A part of a lane in which the node's state does not change. `top` and `bottom` are in pixels.
pub(crate) struct Segment {
    pub(crate) node: NodeId,
    pub(crate) top: i32,
    pub(crate) bottom: i32,
    pub(crate) state: State,
}

/// The state of a node during a segment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    /// The node is up. If the subject names roles, this is the number of its role.
    Up(Option<usize>),
    Down,
    /// The picture does not show what the node was before.
    Unknown,
}

/// The time from when records were handed to a disk until they were durable or lost.
#[derive(PartialEq, Eq)]
pub(crate) struct SyncDelay {
    pub(crate) node: NodeId,
    /// The step that handed them to the disk.
    pub(crate) moment: usize,
    pub(crate) records: usize,
    pub(crate) top: i32,
    pub(crate) bottom: i32,
    pub(crate) end: End,
    /// The column beside the lane.
    pub(crate) slot: i32,
}

/// How the wait for a sync ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The records were synced, or covered by a checkpoint.
    Durable,
    /// The records survived a crash.
    Survived,
    /// The records were lost in a crash.
    Lost,
    /// A crash destroyed some of the unsynced records.
    SomeLost,
    /// The run ended before the sync.
    Open,
}

impl End {
    pub(crate) const fn description(self) -> &'static str {
        match self {
            Self::Durable => "durable",
            Self::Survived => "survived the crash",
            Self::Lost => "lost in the crash",
            Self::SomeLost => "some lost in the crash",
            Self::Open => "not durable when the run ended",
        }
    }
}

/// A fault, beside the lanes.
pub(crate) struct FaultBar<'a> {
    pub(crate) text: &'a str,
    pub(crate) moment: usize,
    pub(crate) top: i32,
    pub(crate) bottom: i32,
    pub(crate) slot: i32,
}

pub(crate) fn roles(moments: &[Moment]) -> Vec<Role<'_>> {
    let mut roles: Vec<Role<'_>> = Vec::new();
    for name in moments.iter().filter_map(role_at).filter(|name| !name.is_empty()) {
        if !roles.iter().any(|role| role.name == name) {
            roles.push(Role { name });
        }
    }
    roles
}

/// The segments of each node, from top to bottom. `earlier` has the moments before those that are shown.
pub(crate) fn segments(
    earlier: &[Moment],
    moments: &[Moment],
    rows: &[Row],
    bottom: i32,
    roles: &[Role<'_>],
) -> Vec<Segment> {
    // For each node, the top and the state of its last segment.
    let mut current: BTreeMap<NodeId, (i32, State)> = BTreeMap::new();
    for (node, state) in earlier.iter().filter_map(|moment| state_after(moment, roles)) {
        current.insert(node, (0, state));
    }

    let mut segments = Vec::new();
    for (moment, row) in moments.iter().zip(rows) {
        let Some((node, state)) = state_after(moment, roles) else { continue };
        let starts = matches!(&moment.happening, Happening::Stepped(step) if step.fed == Fed::Started);
        let (top, before) = *current.entry(node).or_insert((0, before_first(&moment.happening)));
        if before != state || starts {
            segments.push(Segment { node, top, bottom: row.y, state: before });
            current.insert(node, (row.y, state));
        }
    }

    segments.extend(current.into_iter().map(|(node, (top, state))| Segment { node, top, bottom, state }));
    segments.retain(|segment| segment.bottom > segment.top);
    segments
}

/// What a node must have been before its first moment in the picture.
const fn before_first(happening: &Happening) -> State {
    if matches!(happening, Happening::Stepped(Stepped { fed: Fed::Started, .. })) {
        State::Down
    } else {
        State::Unknown
    }
}

fn state_after(moment: &Moment, roles: &[Role<'_>]) -> Option<(NodeId, State)> {
    match &moment.happening {
        Happening::Crashed { node, .. } => Some((*node, State::Down)),
        Happening::Stepped(step) => {
            let role = roles.iter().position(|role| role.name == step.portrait.role);
            Some((step.node, State::Up(role)))
        }
        Happening::Undelivered { .. }
        | Happening::Synced { .. }
        | Happening::Checkpointed { .. }
        | Happening::Fault { .. }
        | Happening::Phase { .. } => None,
    }
}

/// A record that is not synced yet.
struct Unsynced {
    moment: usize,
    ticket: Option<Ticket>,
}

/// The delays between handing records to a disk and their durability or loss.
pub(crate) fn sync_delays(moments: &[Moment], rows: &[Row], bottom: i32) -> Vec<SyncDelay> {
    let mut unsynced: BTreeMap<NodeId, Vec<Unsynced>> = BTreeMap::new();
    let mut sync_delays: Vec<SyncDelay> = Vec::new();
    // Ends the wait of these records at `bottom`. The records of one step share a delay.
    let mut close = |node: NodeId, records: Vec<Unsynced>, bottom: i32, end: End| {
        for Unsynced { moment, .. } in records {
            let top = rows[moment].y;
            match sync_delays.last_mut() {
                Some(delay) if (delay.node, delay.moment, delay.bottom) == (node, moment, bottom) => {
                    delay.records += 1;
                }
                _ => sync_delays.push(SyncDelay { node, moment, records: 1, top, bottom, end, slot: 0 }),
            }
        }
    };

    for (moment, index) in moments.iter().zip(0..) {
        let y = rows[index].y;
        match &moment.happening {
            Happening::Stepped(step) => {
                let records = step.done.iter().filter_map(|done| match done {
                    Done::Persisted { ticket, .. } => Some(Unsynced { moment: index, ticket: *ticket }),
                    Done::Sent { .. } | Done::Told { .. } => None,
                });
                unsynced.entry(step.node).or_default().extend(records);
            }
            Happening::Synced { node, upto } | Happening::Checkpointed { node, upto } => {
                let open = unsynced.entry(*node).or_default();
                close(*node, take_durable(open, *upto), y, End::Durable);
            }
            Happening::Crashed { node, lost, .. } => {
                let open = unsynced.remove(node).unwrap_or_default();
                let end = match usize::try_from(*lost) {
                    Ok(0) => End::Survived,
                    Ok(lost) if lost < open.len() => End::SomeLost,
                    Ok(_) | Err(_) => End::Lost,
                };
                close(*node, open, y, end);
            }
            Happening::Undelivered { .. } | Happening::Fault { .. } | Happening::Phase { .. } => {}
        }
    }

    for (node, open) in unsynced {
        close(node, open, bottom, End::Open);
    }

    sync_delays.sort_by_key(|delay| (delay.node, delay.top, delay.bottom));
    assign_slots(
        &mut sync_delays,
        SYNC_SLOTS,
        |delay| (delay.node, delay.top, delay.bottom),
        |delay, slot| delay.slot = slot,
    );
    sync_delays
}

/// Takes out the records that a sync up to this ticket made durable. A record without a ticket counts with
/// the next ticket.
fn take_durable(open: &mut Vec<Unsynced>, upto: Option<Ticket>) -> Vec<Unsynced> {
    let covered = |record: &Unsynced| record.ticket.is_some_and(|ticket| Some(ticket) <= upto);
    let count = open.iter().rposition(covered).map_or(0, |index| index + 1);
    open.drain(..count).collect()
}

/// The faults, each with its duration. The liveness phase ends them all.
pub(crate) fn bars<'a>(moments: &'a [Moment], rows: &[Row], bottom: i32) -> Vec<FaultBar<'a>> {
    let is_phase = |moment: &Moment| matches!(moment.happening, Happening::Phase { .. });
    let healed = moments.iter().position(is_phase).map_or(bottom, |index| rows[index].y);
    let row_at_time = |until: Time| {
        let after = moments.partition_point(|moment| moment.at < until);
        rows.get(after).map_or(bottom, |row| row.y)
    };

    let mut bars: Vec<FaultBar<'a>> = moments
        .iter()
        .zip(rows)
        .enumerate()
        .filter_map(|(index, (moment, row))| {
            let Happening::Fault { text, until } = &moment.happening else { return None };
            let end = until.map_or(row.y, row_at_time).min(healed);
            let bottom = (end - BAR_SPACING).max(row.y + BAR_HEIGHT_MIN);
            Some(FaultBar { text, moment: index, top: row.y, bottom, slot: 0 })
        })
        .collect();

    // All faults share the same columns, so they all get the same owner.
    assign_slots(
        &mut bars,
        RIBBON_SLOTS,
        |bar| (NodeId(0), bar.top, bar.bottom),
        |bar, slot| bar.slot = slot,
    );
    bars
}

/// Puts overlapping items side by side, as far as there is space. `extent` returns an item's owner, top and
/// bottom, and `set` receives its column. The items must be sorted by owner and top.
fn assign_slots<T>(
    items: &mut [T],
    slots: i32,
    extent: impl Fn(&T) -> (NodeId, i32, i32),
    set: impl Fn(&mut T, i32),
) {
    // For each column, the owner and the bottom of its last item.
    let mut taken: Vec<(NodeId, i32)> = Vec::new();
    for item in items {
        let (owner, top, bottom) = extent(item);
        let is_free = |(by, until): &(NodeId, i32)| *by != owner || *until <= top;
        let capacity = usize::try_from(slots).unwrap_or(1);
        let slot = match taken.iter().position(is_free) {
            Some(slot) => slot,
            None if taken.len() < capacity => {
                taken.push((owner, bottom));
                taken.len() - 1
            }
            None => capacity - 1,
        };

        taken[slot] = (owner, bottom);
        set(item, i32::try_from(slot).unwrap_or(0));
    }
}
