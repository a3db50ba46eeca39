//! The acceptor's side: how this node responds to requests, including its own.

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf};

use super::{
    message::{Answer, Cell, Request},
    record::Record,
    state::Registers,
};
use crate::synod::{Ballot, Outdated, Vote};

impl Registers {
    pub(crate) fn on_request(
        &mut self,
        from: NodeId,
        key: Bytes,
        request: Request,
        out: &mut OutboxOf<Self>,
    ) {
        if !matches!(request, Request::Read { .. }) && !self.can_store(&key) {
            self.counters.full += 1;
            return;
        }

        match request {
            Request::Read { incarnation, sequence } => {
                let vote = self.acceptor(&key).and_then(|acceptor| acceptor.vote.clone());
                self.answer(from, key, Answer::Held { incarnation, sequence, vote }, out);
            }
            Request::Prepare { ballot } => self.on_prepare(from, key, ballot, out),
            Request::Accept { ballot, cell } => self.on_accept(from, key, ballot, cell, out),
        }
    }

    fn on_prepare(&mut self, from: NodeId, key: Bytes, ballot: Ballot, out: &mut OutboxOf<Self>) {
        let acceptor = self.stored.registers.entry(key.clone()).or_default();
        let is_repeated = acceptor.promised == ballot;
        match acceptor.prepare(ballot) {
            Ok(vote) => {
                if !is_repeated {
                    self.persist(key.clone(), Record::Promise { key: key.clone(), ballot }, out);
                }
                self.answer(from, key, Answer::Promised { ballot, vote }, out);
            }
            Err(Outdated { promised }) => self.deliver(from, key, Answer::Outdated { ballot, promised }, out),
        }
    }

    fn on_accept(&mut self, from: NodeId, key: Bytes, ballot: Ballot, cell: Cell, out: &mut OutboxOf<Self>) {
        let acceptor = self.stored.registers.entry(key.clone()).or_default();
        let is_first = acceptor.vote.is_none();
        let is_repeated = acceptor.vote.as_ref().is_some_and(|vote| vote.ballot == ballot);

        if !is_repeated {
            if let Err(Outdated { promised }) = acceptor.accept(ballot, cell.clone()) {
                self.deliver(from, key, Answer::Outdated { ballot, promised }, out);
                return;
            }
            if is_first {
                self.written += 1;
            }
            let vote = Vote { ballot, value: cell };
            self.persist(key.clone(), Record::Vote { key: key.clone(), vote }, out);
        }

        self.answer(from, key, Answer::Accepted { ballot }, out);
    }
}
