//! A member is a node with one particular write-ahead log (WAL): how a WAL gets into the cluster, and what it may do before.

use quorate_quorum::Voters;
use quorate_raft::{
    Body, ClusterId, Identity, IgnoreReason, Ignored, LogId, Members, Payload, Peer, Record, Stage,
};
use quorate_sim::StepKind;

use super::{Checked, Node, Output, Report, Spec, Step, rule};

impl Spec {
    /// Checks and applies the change of the node's identity.
    pub(super) fn admit(&mut self, node: &mut Node, step: &Step<'_>) -> Checked {
        let identity = step.raft.identity();
        if let Some(on_disk) = &step.disk.identity {
            rule("a node uses the WAL id on its disk", on_disk.own == identity.own)?;
            if self.on_disk.get(&identity.own) != Some(on_disk) {
                self.on_disk.insert(identity.own, on_disk.clone());
            }
        }
        rule(
            "a start records the owner of its WAL",
            step.disk.identity.is_some() || !step.raft.is_start_durable(),
        )?;
        if identity.stage == Stage::Restored {
            self.restore(identity, step.log_on_disk);
        }

        if step.kind == StepKind::Started {
            node.stage = None; // a crash may have lost the latest stage
        }
        if let Some((stage, cluster)) = node.stage.replace((identity.stage, identity.cluster)) {
            rule("a WAL withdraws only a request", identity.stage >= stage || stage == Stage::Requested)?;
            rule("a WAL pledges once", stage < Stage::Pledged || identity.cluster == cluster)?;
            if stage < Stage::Pledged && identity.stage >= Stage::Pledged && !identity.initial.is_empty() {
                self.pledge(identity, stage, step)?;
            }
            if stage < Stage::Admitted && identity.stage == Stage::Admitted {
                self.enter(identity, step)?;
            }
        }

        if identity.stage < Stage::Admitted {
            return Ok(());
        }
        if self.cluster.is_none() && !identity.initial.is_empty() {
            self.initial_voters =
                Voters::majority(identity.initial.iter().map(|it| it.node)).expect("distinct ids");
            self.initial_wals = identity.initial.iter().map(|member| (member.node, member.wal)).collect();
        }
        rule("there is one cluster", *self.cluster.get_or_insert(identity.cluster) == identity.cluster)
    }

    /// A WAL holds a backup, which stands for a committed log up to `last`.
    fn restore(&mut self, identity: &Identity, last: LogId) {
        if self.backups.is_empty() {
            self.committed = last;
            self.logs.begin_term(last.term, identity.own, LogId::ZERO);
            for _ in 0..last.index.0 {
                self.logs.append(last.term, &Payload::Noop, None);
            }
        }
        self.backups.insert(identity.own, identity.cluster);
    }

    /// A WAL that was in `stage` pledges.
    fn pledge(&self, identity: &Identity, stage: Stage, step: &Step<'_>) -> Checked {
        let mut others = identity.initial.iter().filter(|member| **member != identity.own);
        rule(
            "a WAL id is on disk before others use it",
            others.all(|member| self.on_disk.contains_key(member)),
        )?;

        let backup = self.backups.get(&identity.own);
        let are_alike = identity.initial.iter().all(|member| self.backups.get(member) == backup);
        rule("all initial members have the same backup, or none", are_alike)?;

        let is_requested =
            matches!(stage, Stage::Requested | Stage::Restored) || matches!(step.kind, StepKind::Submit(_));
        let is_pledged_by_peer = identity.initial.iter().any(|member| self.has_pledged(*member, identity));
        rule("a new cluster needs a request", is_requested || is_pledged_by_peer)
    }

    /// A WAL is admitted.
    fn enter(&self, identity: &Identity, step: &Step<'_>) -> Checked {
        if identity.initial.is_empty() {
            rule(
                "only its own new cluster admits a restored WAL",
                !self.backups.contains_key(&identity.own),
            )?;
            rule("only a named WAL is admitted", self.logs.names(identity.own))?;
            return rule("a message for a WAL admits it", step.received.is_some());
        }

        let are_all_pledged = identity.initial.iter().all(|member| self.has_pledged(*member, identity));
        rule("a cluster starts once all initial members have pledged on disk", are_all_pledged)
    }

    fn has_pledged(&self, member: Peer, to: &Identity) -> bool {
        let on_disk = self.on_disk.get(&member);
        on_disk.is_some_and(|it| {
            it.stage >= Stage::Pledged && it.cluster == to.cluster && it.initial == to.initial
        })
    }

    /// A leader appends the membership `new` to the log that ends with `log`.
    pub(super) fn name_wals(&self, log: LogId, new: &Members, step: &Step<'_>) -> Checked {
        for &node in new.addresses().keys() {
            let after = new.wal(node).map(|wal| Peer { node, wal });
            rule("a voter is named", after.is_some() || !new.voters().contains(node))?;

            if let Some(before) = self.member(log, node) {
                rule("a member keeps its WAL", after == Some(before))?;
            } else if let Some(after) = after {
                let is_founder = self.on_disk.get(&after).is_some_and(|it| it.stage >= Stage::Pledged);
                rule("a leader names no restored WAL", is_founder || !self.backups.contains_key(&after))?;
                rule(
                    "a leader names the WAL that has responded",
                    after == step.own || step.greeted_by == Some(after),
                )?;
            }
        }
        Ok(())
    }

    pub(super) fn wal_output(step: &Step<'_>, output: &Output<'_>) -> Checked {
        let identity = step.raft.identity();
        let is_admitted = identity.stage == Stage::Admitted;
        match output {
            Output::Send(_, message) if !matches!(message.body, Body::Hello(_)) => {
                let is_own =
                    message.envelope.from == identity.own.wal && message.envelope.cluster == identity.cluster;
                rule("a message names its sender's WAL and cluster", is_own)?;
                rule("a WAL takes no part before its admission", is_admitted)
            }
            Output::Send(..) | Output::Persist(Record::Identity(_) | Record::Incarnation(_)) => Ok(()),
            Output::Report(Report::Reached(last)) if *last == step.disk.base => Ok(()), // its backup
            Output::Persist(_) | Output::Report(_) => {
                rule("a WAL takes no part before its admission", is_admitted)
            }
        }
    }

    /// Whether a lost disk, a wrong path or a wrong list explains why a node asks for its operator.
    pub(super) fn explains(&self, ignored: Ignored, step: &Step<'_>) -> bool {
        let mut wals = self.on_disk.values().filter(|identity| identity.own.node == ignored.peer);
        let cluster = step.raft.identity().cluster;
        match ignored.reason {
            IgnoreReason::FromOtherWal => {
                let others = wals.count();
                others > 1 || (others == 1 && cluster == ClusterId::ZERO)
            }
            IgnoreReason::Restored => self.backups.keys().any(|peer| peer.node == ignored.peer),
            IgnoreReason::OtherCluster => {
                let is_bound_elsewhere =
                    |it: &Identity| it.stage >= Stage::Pledged && Some(it.cluster) != self.cluster;
                wals.any(is_bound_elsewhere) || is_bound_elsewhere(step.raft.identity())
            }
            _ => false,
        }
    }
}
