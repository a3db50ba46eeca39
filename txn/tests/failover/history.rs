//! Follows the committed entries, and holds the logs, the claims and the answers of all nodes against the model.

use std::collections::BTreeMap;

use quorate_machine::{Effect, NodeId};
use quorate_raft::Index;
use quorate_sim::{Invariant, Step, View};
use quorate_txn::saga::{
    Refusal,
    replicated::{Cursor, Limits, Log, RequestState, SagaState, Settings, Standing},
};

use super::{
    Failover,
    encoding::{Content, Position, content, decode},
    model::{Checked, Model, ensure},
    orders::{BACKUP, VM},
    server::Event,
};

#[derive(Debug, Default)]
pub(super) struct History {
    model: Model,
    /// The state after each entry.
    states: BTreeMap<Index, State>,
    /// For each claim, the position that its runner has seen, unless that was the leader.
    claims: BTreeMap<NodeId, Option<Position>>,
}

#[derive(Clone, Debug, Default)]
struct State {
    log: Log,
    position: Position,
    has_work: bool,
}

impl Invariant<Failover> for History {
    fn name(&self) -> &'static str {
        "sagas follow their model"
    }

    fn after(&mut self, view: &View<'_, Failover>, step: &Step<'_, Failover>) -> Checked {
        let mut has_changed = false;
        for effect in step.effects {
            let Effect::Emit(event) = effect else { continue };
            has_changed |= matches!(event, Event::Applied { .. } | Event::Restored);
            self.on_event(event)?;
        }

        let server = view.node(step.node).and_then(|node| node.machine());
        let (Some(server), true) = (server, has_changed) else { return Ok(()) };
        let is_equal = self.state_at(server.applied).is_none_or(|state| state.log == server.log);
        ensure(is_equal, || format!("the log of {} differs at {:?}", step.node, server.applied))
    }

    fn at_rest(&mut self, _: &View<'_, Failover>) -> Checked {
        ensure(!self.model.has_work(), || "a saga is open, or a request waits".into())
    }
}

impl History {
    fn state_at(&self, index: Index) -> Option<&State> {
        self.states.range(..=index).next_back().map(|(_, state)| state)
    }

    fn on_event(&mut self, event: &Event) -> Checked {
        match event {
            Event::Asked(ask) => {
                self.model.asks.insert(ask.token, ask.clone());
                Ok(())
            }
            Event::Applied { index, data, .. } if !self.states.contains_key(index) => {
                self.on_commit(*index, data)
            }
            Event::Answered { token, answer, .. } => self.check_answer(*token, *answer),
            Event::Called { run, has_acted } => self.model.on_call(run, *has_acted),
            Event::Wrote { data, standing, seen } => self.on_write(data, *standing, *seen),
            Event::Visited(_)
            | Event::Elected
            | Event::Applied { .. }
            | Event::Restored
            | Event::TookOver { .. }
            | Event::GaveUp(_) => Ok(()),
        }
    }

    fn on_write(&mut self, data: &[u8], standing: Standing, seen: Index) -> Checked {
        let Content::Claim { owner, .. } = content(data) else { return Ok(()) };
        if self.claims.contains_key(&owner) {
            return Ok(());
        }

        let state = self.state_at(seen).filter(|state| state.has_work);
        let position = state.ok_or("a runner claims a log that has no work")?.position;
        let is_leader = matches!(standing, Standing::Leader { .. });
        self.claims.insert(owner, if is_leader { None } else { Some(position) });
        Ok(())
    }

    fn on_commit(&mut self, index: Index, data: &[u8]) -> Checked {
        let before = self.state_at(index).cloned().unwrap_or_default();
        let has_effect = self.model.apply(content(data))?;
        let position = self.model.position;

        let mut log = before.log.clone();
        log.apply(decode(data));
        ensure(has_effect != (log == before.log), || {
            format!("whether {index:?} has an effect is {has_effect}")
        })?;
        self.check_lookups(&log, before.log.cursor())?;

        if let (Some(owner), true) = (position.owner, position.epoch > before.position.epoch) {
            let has_lagged = self.claims[&owner].is_some_and(|seen| seen != before.position);
            ensure(!has_lagged, || "a follower that only lags has fenced the owner".into())?;
            self.check_list(&log)?;
        }

        self.states.insert(index, State { log, position, has_work: self.model.has_work() });
        Ok(())
    }

    fn check_answer(&self, token: u64, answer: Result<(), Refusal>) -> Checked {
        let given = answer.map_or_else(|refusal| format!("{refusal:?}"), |()| "Accepted".into());
        let stored = self.model.answers.get(&token).map(|answer| format!("{answer:?}"));
        ensure(stored.as_ref() == Some(&given), || {
            format!("{token} is answered as {given}, not as {stored:?}")
        })
    }

    /// What a client can look up after an entry, and what it is notified of.
    fn check_lookups(&self, log: &Log, before: Cursor) -> Checked {
        for token in &self.model.waiting {
            ensure(log.request(*token) == RequestState::Waiting, || format!("{token} does not wait"))?;
        }
        ensure(log.cursor().answered == self.model.answers.len() as u64, || "an answer is missing".into())?;
        for token in log.answered_since(before).ok_or("an answer is not kept")? {
            ensure(self.model.answers.contains_key(&token), || format!("{token} has no answer"))?;
        }

        for (id, number) in &self.model.ids {
            let expected =
                self.model.sagas[number].outcome.as_ref().map_or(SagaState::Open, SagaState::Ended);
            ensure(log.saga(id) == expected, || format!("{id} is {:?}, not {expected:?}", log.saga(id)))?;
        }
        Ok(())
    }

    fn check_list(&self, log: &Log) -> Checked {
        let limits = Limits { entry_bytes_max: 1 << 20, owner_timeout: std::time::Duration::MAX };
        let config = Settings::default().config(vec![VM.plan(), BACKUP.plan()], limits);
        let listed = log.open_sagas().list(config).map_err(|error| error.to_string())?;

        let open = self.model.sagas.values().filter(|saga| saga.outcome.is_none()).map(|saga| saga.name);
        ensure(listed.iter().map(|status| status.saga).eq(open), || format!("the list is {listed:?}"))
    }
}
