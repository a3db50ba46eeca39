//! The shards whose leaders have reported that their log is full and cannot be compacted.
//!
//! Such a report is no outcome: a duplicate of the write could still be applied, and a full log cannot record a rejection.
//! So only a write that is not sent is known to have no effect.

use std::collections::BTreeMap;

use quorate_machine::Time;

use crate::{Error, id::GroupId, request::Request};

#[derive(Clone, Default)]
pub(super) struct FullLogs(BTreeMap<GroupId, Report>);

#[derive(Clone)]
struct Report {
    expires_at: Time,
    why: String,
}

impl FullLogs {
    pub(super) fn insert(&mut self, shard: GroupId, expires_at: Time, why: String) {
        self.0.insert(shard, Report { expires_at, why });
    }

    /// The error of a write that needs one of these shards.
    #[inline]
    pub(super) fn check(&self, now: Time, shard: GroupId, request: &Request) -> Option<Error> {
        let report_of = |shard| self.0.get(&shard).filter(|report| now < report.expires_at);
        let report = if let Request::Transact(shares) = request {
            shares.iter().find_map(|(shard, _)| report_of(*shard))
        } else {
            report_of(shard).filter(|_| matches!(request, Request::Write(_)))
        };
        report.map(|report| Error::LogFull(report.why.clone()))
    }
}
