//! The requests that wait for the owner, and the latest answers.

use alloc::collections::{BTreeMap, VecDeque};

use super::{answer::Answer, entry::Request};
use crate::saga::Refusal;

/// How many requests may wait, and how many bytes they may have together.
const WAITING_MAX: usize = 16_384;
const WAITING_BYTES_MAX: usize = 64 << 20;

/// How many answers are kept, for their callers and to recognize a request that is written again.
const ANSWERS_MAX: usize = 16_384;

/// What the log knows of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestState {
    /// The owner has yet to answer it.
    Waiting,
    /// The answer and the request's effect are durable.
    Answered(Result<(), Refusal>),
    /// It has not arrived, or its answer is no longer kept.
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Requests {
    /// With their tokens, oldest first.
    waiting: VecDeque<(u64, Request)>,
    /// The sum of their [`Request::bytes`].
    waiting_bytes: usize,
    /// The tokens of the kept answers, oldest first.
    answered: VecDeque<u64>,
    /// Has each token of `waiting` without an answer, and each of `answered` with one.
    answers: BTreeMap<u64, Option<Answer>>,
    /// The number of answers ever given.
    pub(super) answer_count: u64,
}

impl Requests {
    pub(super) const fn waiting(&self) -> &VecDeque<(u64, Request)> {
        &self.waiting
    }

    /// The tokens of the kept answers, oldest first.
    pub(super) const fn answered(&self) -> &VecDeque<u64> {
        &self.answered
    }

    pub(super) fn answer_of(&self, token: u64) -> Option<Answer> {
        *self.answers.get(&token)?
    }

    pub(super) fn state_of(&self, token: u64) -> RequestState {
        match self.answers.get(&token) {
            Some(Some(answer)) => RequestState::Answered(answer.result()),
            Some(None) => RequestState::Waiting,
            None => RequestState::Unknown,
        }
    }

    /// Queues a request, unless an earlier attempt may have done that.
    pub(super) fn receive(&mut self, token: u64, answered_before: u64, request: Request) {
        let may_be_forgotten = self.answer_count.saturating_sub(answered_before) > ANSWERS_MAX as u64;
        if self.answers.contains_key(&token) || may_be_forgotten {
            return;
        }

        if self.waiting.len() >= WAITING_MAX || self.waiting_bytes >= WAITING_BYTES_MAX {
            self.keep_answer(token, Answer::Busy);
        } else {
            self.enqueue(token, request);
        }
    }

    pub(super) fn enqueue(&mut self, token: u64, request: Request) {
        self.answers.insert(token, None);
        self.waiting_bytes += request.bytes();
        self.waiting.push_back((token, request));
    }

    pub(super) fn answer_oldest(&mut self, answer: Answer) {
        let Some((token, request)) = self.waiting.pop_front() else { return };
        self.waiting_bytes -= request.bytes();
        self.keep_answer(token, answer);
    }

    pub(super) fn keep_answer(&mut self, token: u64, answer: Answer) {
        self.answers.insert(token, Some(answer));
        self.answered.push_back(token);
        self.answer_count += 1;

        if self.answered.len() > ANSWERS_MAX
            && let Some(oldest) = self.answered.pop_front()
        {
            self.answers.remove(&oldest);
        }
    }
}
