//! Parses and prints the members of a cluster, as one node reports them.

use std::{collections::BTreeSet, time::Duration};

use quorate_host::Address;
use serde::Serialize;

use crate::{info::Waiting, terminal::format_count};

/// How long a joining node may be unresponsive before that is reported.
const UNRESPONSIVE_MAX: Duration = Duration::from_secs(2);

/// The members, as one node knows them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct View {
    /// The node that was asked.
    pub(super) node: u64,
    /// Whether that node is the leader.
    pub(super) leads: bool,
    pub(super) leader: Option<u64>,
    term: u64,
    /// The log index of the latest membership change.
    pub(super) changed_at: u64,
    /// Whether no change is in progress.
    pub(super) settled: bool,
    /// The length of this node's log.
    #[serde(rename = "log")]
    log_length: u64,
    waiting: Option<Waiting>,
    members: Vec<Member>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Member {
    id: u64,
    /// `member`, `joining` or `leaving`.
    state: String,
    address: String,
    /// The length of its log, if the leader was asked.
    #[serde(rename = "log")]
    log_length: Option<u64>,
    /// How many committed entries it lacks. Only the leader reports the lag, the last contact and a snapshot
    /// transfer.
    lag: Option<u64>,
    /// The time since its last response. It is also `None` if the member has never responded to this leader.
    last_contact_ms: Option<u64>,
    receiving_snapshot: Option<bool>,
    /// Whether it runs with another data directory than the cluster knows. Only the leader reports that.
    has_other_directory: bool,
    /// Whether that directory was restored from a dump, and so cannot join the cluster.
    is_restored: bool,
}

impl View {
    /// Parses the reply to `QUORATE MEMBERS`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let field = |line: &str, name: &str| {
            line.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('=')).map(str::to_owned)
        };
        let number = |line: &str, name: &str| field(line, name)?.parse::<u64>().ok();
        let mut lines = text.lines();
        let header = lines.next()?;
        let (header, message) = header.split_once(" message=").unwrap_or((header, ""));
        let member = |line: &str| {
            let id = number(line, "id")?;
            let state = field(line, "state")?;
            let address = field(line, "address")?;
            Some(Member {
                id,
                state,
                address,
                log_length: number(line, "log"),
                lag: number(line, "lag"),
                last_contact_ms: number(line, "contact-ms"),
                receiving_snapshot: number(line, "snapshot").map(|flag| flag == 1),
                has_other_directory: number(line, "other-directory") == Some(1),
                is_restored: number(line, "restored") == Some(1),
            })
        };

        Some(Self {
            node: number(header, "node")?,
            leads: number(header, "leads")? == 1,
            leader: number(header, "leader"),
            term: number(header, "term")?,
            changed_at: number(header, "changed-at")?,
            settled: number(header, "settled")? == 1,
            log_length: number(header, "log")?,
            waiting: field(header, "waiting").map(|reason| Waiting { reason, message: message.to_owned() }),
            members: lines.map(member).collect::<Option<_>>()?,
        })
    }

    /// A sort key that is greatest for the latest view. A known leader counts first, because a removed node
    /// keeps its last view but knows no leader.
    pub(super) const fn rank(&self) -> (bool, u64, bool, u64) {
        (self.leader.is_some(), self.term, self.leads, self.changed_at)
    }

    /// Whether this view is from before the other's term or membership change.
    pub(super) fn is_behind(&self, other: &Self) -> bool {
        (self.term, self.changed_at) < (other.term, other.changed_at)
    }

    /// Whether this node is a member after the change.
    pub(super) fn will_have(&self, id: u64) -> bool {
        self.members.iter().any(|member| member.id == id && member.state != "leaving")
    }

    /// Whether this node has this address.
    pub(super) fn has_address(&self, id: u64, address: &str) -> bool {
        let address = address.parse::<Address>().ok();
        self.members.iter().any(|member| member.id == id && member.address.parse().ok() == address)
    }

    /// Advice for a view without a leader.
    pub(super) fn why_no_leader(&self) -> String {
        match &self.waiting {
            Some(waiting) => format!("node {}: {}", self.node, waiting.message),
            None => "is a majority of the nodes running? `quorate status` shows them".to_owned(),
        }
    }

    /// What an operator must do, as far as this node knows.
    pub(super) fn warnings(&self) -> Vec<String> {
        if self.waiting.is_some() {
            return vec![self.why_no_leader()];
        }
        self.members
            .iter()
            .filter(|member| member.has_other_directory || member.is_restored)
            .map(Member::advice)
            .collect()
    }

    /// What an operator must do, if this node was restored from a dump.
    pub(super) fn advice_if_restored(&self, id: u64) -> Option<String> {
        self.members.iter().find(|member| member.id == id && member.is_restored).map(Member::advice)
    }

    /// Describes each member that is not among these nodes, with its address.
    pub(crate) fn describe_members_except(&self, nodes: &BTreeSet<u64>) -> Vec<String> {
        let others = self.members.iter().filter(|member| !nodes.contains(&member.id));
        others.map(|Member { id, address, .. }| format!("node {id} ({address})")).collect()
    }

    /// Says what a change waits for, which has been in progress for `elapsed`.
    pub(super) fn progress_message(&self, elapsed: Duration) -> String {
        let is_overdue = elapsed > UNRESPONSIVE_MAX;
        match self.members.iter().find(|member| member.state == "joining") {
            Some(member) if member.has_other_directory => member.advice(),
            Some(Member { id, log_length: None, address, .. }) if self.leads && is_overdue => {
                format!("node {id} does not respond at {address} yet; is it running? A new node needs --join")
            }
            Some(Member { id, .. }) => format!("node {id} is catching up"),
            None if self.waiting.is_some() => self.why_no_leader(),
            None => "waiting for the change to commit".to_owned(),
        }
    }

    pub(super) fn table(&self) -> String {
        let headers = ["node", "address", "state", "lag", "last contact"].map(str::to_owned);
        let rows: Vec<_> =
            [headers].into_iter().chain(self.members.iter().map(|member| self.row(member))).collect();
        let width = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(String::len).max();
        let [id_width, address_width, state_width, lag_width] =
            [0, 1, 2, 3].map(|column| width(column).unwrap_or(0));
        let line = |[id, address, state, lag, contact]: &[String; 5]| {
            format!(
                "{id:id_width$}  {address:address_width$}  {state:state_width$}  {lag:lag_width$}  {contact}"
            )
        };
        rows.iter().map(line).collect::<Vec<_>>().join("\n")
    }

    fn row(&self, member: &Member) -> [String; 5] {
        let Member { id, state, address, log_length, lag, last_contact_ms, receiving_snapshot, .. } = member;
        let unknown = || "-".to_owned();
        let note = match log_length {
            _ if self.leader == Some(*id) => ", leader".to_owned(),
            _ if member.has_other_directory => ", has another data directory".to_owned(),
            _ if *receiving_snapshot == Some(true) => ", receiving a snapshot".to_owned(),
            Some(length) if state == "joining" => {
                format!(", has {} of {} log entries", format_count(*length), format_count(self.log_length))
            }
            _ => String::new(),
        };
        let contact = match (last_contact_ms, lag) {
            (Some(ms), _) => format!("{} ms", format_count(*ms)),
            (None, Some(_)) => "never".to_owned(),
            (None, None) => unknown(),
        };
        let address = if address.is_empty() { unknown() } else { address.clone() };
        [id.to_string(), address, format!("{state}{note}"), lag.map_or_else(unknown, format_count), contact]
    }
}

impl Member {
    /// For a member with another data directory.
    fn advice(&self) -> String {
        let Self { id, address, .. } = self;
        if self.is_restored {
            return format!(
                "node {id} was restored from a dump, so it cannot join an existing cluster: empty its data directory, \
                 and start it without --restore"
            );
        }
        format!(
            "node {id} runs with another data directory than the cluster knows: correct its --data, or, if that \
             directory is lost, run `quorate member replace-disk {id} {address}`"
        )
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{UNRESPONSIVE_MAX, View};

    #[test]
    fn the_progress_of_a_change_is_described() {
        let header = "node=1 leads=1 leader=1 term=2 changed-at=9 settled=0 log=5000\n";
        let old = "id=1 state=member address=127.0.0.1:7101\nid=3 state=leaving address= log=5000\n";
        let view = |new: &str| View::parse(&format!("{header}{old}{new}")).unwrap();
        let late = 2 * UNRESPONSIVE_MAX;

        let unresponsive = view("id=4 state=joining address=node-d:7101\n");
        assert!(
            unresponsive.progress_message(late).starts_with("node 4 does not respond at node-d:7101 yet"),
            "{}",
            unresponsive.progress_message(late)
        );

        let behind = view("id=4 state=joining address=node-d:7101 log=1200\n");
        assert_eq!(
            [behind.progress_message(late), unresponsive.progress_message(Duration::ZERO)],
            ["node 4 is catching up"; 2]
        );
        assert_eq!([1, 3, 4, 5].map(|id| behind.will_have(id)), [true, false, true, false]);

        let table = "\
node  address         state                                    lag  last contact
1     127.0.0.1:7101  member, leader                           -    -
3     -               leaving                                  -    -
4     node-d:7101     joining, has 1,200 of 5,000 log entries  -    -";
        assert_eq!(behind.table(), table);

        let table = view("id=4 state=joining address=d:1 log=0 lag=5000 snapshot=1 contact-ms=12\n").table();
        assert!(table.ends_with("joining, receiving a snapshot  5,000  12 ms"), "{table}");
        assert!(
            view("id=4 state=joining address=d:1 lag=5000 snapshot=0\n").table().ends_with("5,000  never")
        );

        let table = view("id=4 state=member address=d:1 lag=5000 snapshot=0 other-directory=1\n").table();
        assert!(table.contains("member, has another data directory"), "{table}");
        assert_eq!(View::parse("# Server\nnode=1"), None);
    }
}
