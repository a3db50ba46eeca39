//! What happens in one run: random moves with frequent faults, and then a recovery that must succeed.

use core::time::Duration;

use quorate_machine::{Input, Machine, Rng};
use quorate_sim::harness::pick;
use quorate_txn::saga::executor::{Command, Ticket, Time};

use super::{
    below,
    design::NAMES,
    marks::{self, Marks},
    one_in,
    services::Outage,
    world::World,
};

const MOVES: usize = 500;

#[derive(Clone, Copy, Debug)]
enum Move {
    Start,
    StartAgain,
    StartOdd,
    StartAndCancel,
    Serve,
    Respond,
    Sync,
    PassTime,
    Cancel,
    Settle,
    Decide,
    Stray,
    Repeat,
    ChangeOutage,
    Checkpoint,
    Restart,
    Spurious,
}

/// Each move as often as its weight says. A run halves or triples some weights, so that it has its own bottleneck.
fn draw_moves(rng: &mut Rng) -> Vec<Move> {
    let weights = [
        (Move::Start, 8),
        (Move::StartAgain, 6),
        (Move::StartOdd, 1),
        (Move::StartAndCancel, 1),
        (Move::Serve, 50),
        (Move::Respond, 50),
        (Move::Sync, 30),
        (Move::PassTime, 20),
        (Move::Cancel, 2),
        (Move::Settle, 6),
        (Move::Decide, 4),
        (Move::Stray, 3),
        (Move::Repeat, 6),
        (Move::ChangeOutage, 2),
        (Move::Checkpoint, 2),
        (Move::Restart, 1),
        (Move::Spurious, 1),
    ];

    let mut moves = Vec::new();
    for (choice, weight) in weights {
        moves.extend(vec![choice; pick(rng, &[weight / 2, weight, weight, weight * 3])]);
    }
    moves
}

pub(super) fn run(seed: u64) -> Marks {
    let mut world = World::new(seed);
    world.services.fault_odds = Some(pick(&mut world.rng, &[2, 3, 8]));
    world.services.has_approvals = one_in(&mut world.rng, 4);
    world.has_wrong_clocks = one_in(&mut world.rng, 3);
    world.crash_odds = pick(&mut world.rng, &[None, Some(300), Some(60)]);
    let moves = draw_moves(&mut world.rng);

    // The executor sweeps its queues only if they hold many abandoned calls.
    let widths: &[u32] = if one_in(&mut world.rng, 20) { &[1, 2, 70] } else { &[0, 1, 2, 2, 3] };
    for _ in 0..MOVES {
        let next = pick(&mut world.rng, &moves);
        world.make_move(next, widths);
    }

    world.end_sagas_despite_outages();
    world.complete_new_sagas();
    world.marks.extend(world.process.model.marks());
    world.marks
}

impl World {
    fn make_move(&mut self, next: Move, widths: &[u32]) {
        match next {
            Move::Start => self.start_saga(widths),
            Move::StartAgain => self.repeat_start(),
            Move::StartOdd => self.start_odd_saga(),
            Move::StartAndCancel => self.start_and_cancel(widths[widths.len() - 1]),
            Move::Serve => self.serve_any_request(),
            Move::Respond => self.deliver_any_response(),
            Move::Sync => {
                let tickets = below(&mut self.rng, self.wal.unconfirmed() + 1);
                self.sync(tickets);
            }
            Move::PassTime => self.pass_time(),
            Move::Cancel => self.cancel(),
            Move::Settle => self.settle_any_call(),
            Move::Decide => self.decide_any_call(),
            Move::Stray => self.submit_stray_command(),
            Move::Repeat => self.repeat_response(),
            Move::ChangeOutage => self.change_outage(),
            Move::Checkpoint => self.wal.checkpoint(&self.process.node),
            Move::Restart => self.restart(),
            Move::Spurious => self.give_spurious_input(),
        }
    }

    fn serve_any_request(&mut self) {
        if self.requests.is_empty() {
            return;
        }

        let request = self.requests.swap_remove(below(&mut self.rng, self.requests.len()));
        let response = self.serve(&request);

        // The service of a pending call often decides later, and any request may arrive twice.
        let is_pending = matches!(response, Some(Command::Pending { .. }));
        if one_in(&mut self.rng, if is_pending { 3 } else { 10 }) {
            self.requests.push(request);
        }
        self.responses.extend(response);
    }

    fn deliver_any_response(&mut self) {
        if self.responses.is_empty() {
            return;
        }

        let response = self.responses.swap_remove(below(&mut self.rng, self.responses.len()));
        if one_in(&mut self.rng, 8) {
            self.responses.push(response.clone());
        }
        if !one_in(&mut self.rng, 10) {
            self.submit(response);
        }
    }

    /// The clock may stop exactly at the deadline, or go back. The wake may come only after other inputs.
    fn pass_time(&mut self) {
        let longest = pick(&mut self.rng, &[5, 30, if self.services.has_approvals { 400 } else { 120 }]);
        let span = Duration::from_millis(self.rng.below(longest));
        self.now = match self.rng.below(16) {
            0 => Time::ZERO + self.now.since(Time::ZERO + span),
            1..5 => self.process.node.deadline().unwrap_or(self.now),
            _ => self.now + span,
        };

        let is_due = self.process.node.deadline().is_some_and(|deadline| deadline <= self.now);
        if is_due && !one_in(&mut self.rng, 4) {
            self.step(Input::Wake);
        }
    }

    fn change_outage(&mut self) {
        if self.services.outages.len() >= 2 {
            self.services.outages.clear();
            return;
        }

        let outages = [
            Outage::Hangs,
            Outage::Errors,
            Outage::ErrorsAfterActing,
            Outage::NeverDecides,
            Outage::CompensationsFail,
            Outage::CompensationsFail,
        ];
        let step = pick(&mut self.rng, &NAMES[..6]);
        self.services.outages.insert(step, pick(&mut self.rng, &outages));
    }

    /// An early wake, or the confirmation of a ticket that was never issued.
    fn give_spurious_input(&mut self) {
        let input = pick(&mut self.rng, &[Input::Wake, Input::Persisted(Ticket(u64::MAX))]);
        self.step(input);
    }

    /// All other faults end, but what is in flight is lost.
    fn end_sagas_despite_outages(&mut self) {
        self.crash_odds = None;
        self.services.fault_odds = None;
        self.services.has_approvals = false;
        self.requests.clear();
        if !self.services.outages.is_empty() && self.process.node.open() > 0 {
            self.marks.insert(marks::ENDED_IN_OUTAGE);
        }

        self.run_until_idle();
    }

    /// Nothing has leaked: the node takes as many sagas as it may, and completes them.
    fn complete_new_sagas(&mut self) {
        self.services.outages.clear();
        let before = self.oracle.completed();
        let sagas_max = self.process.config.sagas_max;
        for _ in 0..=sagas_max {
            let start = self.draw_start(None, &[1]);
            self.submit(start);
        }

        self.run_until_idle();
        assert_eq!(self.oracle.completed() - before, sagas_max, "the new sagas that have completed");
    }

    /// The operator settles each call that is stuck.
    fn run_until_idle(&mut self) {
        for _ in 0..100_000 {
            let stuck = self.process.node.stuck().next();
            if let Some(request) = self.requests.pop() {
                if let Some(response) = self.serve(&request) {
                    self.submit(response);
                }
            } else if self.wal.unconfirmed() > 0 {
                self.sync(self.wal.unconfirmed());
            } else if let Some(key) = stuck {
                self.settle(key);
            } else if let Some(deadline) = self.process.node.deadline() {
                self.now = self.now.max(deadline);
                self.step(Input::Wake);
            } else {
                break;
            }
        }

        assert_eq!(self.process.node.open(), 0, "sagas stay open");
        assert!(self.process.unanswered.is_empty(), "no response to {:?}", self.process.unanswered);
        self.oracle.assert_all_ended();
    }
}
