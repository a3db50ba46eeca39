use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};
use core::hash::{Hash, Hasher};

use bytes::Bytes;
use quorate_machine::{Agenda, Tag, Time};

use super::{
    attempt::{Call, Run},
    event::Command,
};

/// The commands that wait for their outcome. Those for one register run one after the other.
#[derive(Clone, Debug, Default)]
pub(crate) struct Queues {
    by_key: BTreeMap<Bytes, Queue>,
    /// When each register is due.
    agenda: Agenda<Bytes>,
    commands: usize,
}

#[derive(Clone, Debug)]
struct Queue {
    run: Run,
    due: Time,
    waiting: VecDeque<Call>,
    /// How many of the waiting commands are reads that share the result of the running one.
    sharing: usize,
}

impl Queues {
    pub(crate) const fn commands(&self) -> usize {
        self.commands
    }

    /// How many registers have a command.
    pub(crate) fn running(&self) -> usize {
        self.by_key.len()
    }

    pub(crate) fn run(&mut self, key: &Bytes) -> Option<&mut Run> {
        self.by_key.get_mut(key).map(|queue| &mut queue.run)
    }

    pub(crate) fn push(&mut self, key: Bytes, call: Call, now: Time) {
        self.commands += 1;
        match self.by_key.get_mut(&key) {
            Some(queue) => queue.waiting.push_back(call),
            None => self.insert(key, call, VecDeque::new(), now),
        }
    }

    fn insert(&mut self, key: Bytes, call: Call, waiting: VecDeque<Call>, due: Time) {
        self.agenda.add(due, key.clone());
        self.by_key.insert(key, Queue { run: Run::new(call), due, waiting, sharing: 0 });
    }

    /// Removes the command that runs for this register. The next one is due immediately.
    pub(crate) fn finish(&mut self, key: &Bytes, now: Time) {
        let Some(Queue { due, mut waiting, .. }) = self.by_key.remove(key) else { return };
        self.commands -= 1;
        self.agenda.cancel(due, key.clone());
        if let Some(call) = waiting.pop_front() {
            self.insert(key.clone(), call, waiting, now);
        }
    }

    /// An attempt begins. If it is a read, the reads that wait right behind it can share its result.
    pub(crate) fn share(&mut self, key: &Bytes) {
        let Some(queue) = self.by_key.get_mut(key) else { return };
        let is_read = |call: &Call| matches!(call.command, Command::Read { .. });
        let reads = queue.waiting.iter().take_while(|call| is_read(call)).count();
        queue.sharing = if is_read(&queue.run.call) { reads } else { 0 };
    }

    /// Replaces the running read by the next one that shares its attempt, if there is one. If each read that
    /// timed out ended the attempt, none in a long queue would ever have time to complete its own.
    pub(crate) fn pass_attempt_on(&mut self, key: &Bytes) -> bool {
        let Some(queue) = self.by_key.get_mut(key).filter(|queue| queue.sharing > 0) else { return false };
        let Some(next) = queue.waiting.pop_front() else { return false };

        queue.run.call = next;
        queue.sharing -= 1;
        self.commands -= 1;
        true
    }

    /// Removes the reads that share the result of the running one.
    pub(crate) fn take_shared(&mut self, key: &Bytes) -> Vec<Tag> {
        let Some(queue) = self.by_key.get_mut(key) else { return Vec::new() };
        let tags: Vec<Tag> = queue.waiting.drain(..queue.sharing).map(|call| call.tag).collect();
        queue.sharing = 0;
        self.commands -= tags.len();
        tags
    }

    pub(crate) fn set_due(&mut self, key: &Bytes, due: Time) {
        let Some(queue) = self.by_key.get_mut(key) else { return };
        self.agenda.cancel(queue.due, key.clone());
        self.agenda.add(due, key.clone());
        queue.due = due;
    }

    /// Makes every register due whose command has not begun.
    pub(crate) fn wake_idle(&mut self, now: Time) {
        let idle = self.by_key.iter().filter(|(_, queue)| queue.run.is_idle());
        let keys: Vec<Bytes> = idle.map(|(key, _)| key.clone()).collect();
        for key in keys {
            self.set_due(&key, now);
        }
    }

    pub(crate) fn agenda(&self) -> &Agenda<Bytes> {
        &self.agenda
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        for queue in self.by_key.values() {
            queue.run.hash(&mut hasher);
            for call in &queue.waiting {
                call.command.hash(&mut hasher);
            }
        }
    }
}
