//! Simulates concurrent clients of an object. In each turn, a random client takes its next step: it invokes
//! an operation, the operation takes effect, or it completes.

use alloc::vec::Vec;

use super::Rng;

/// The size of a generated history, and the outcomes of its operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The number of concurrent processes.
    pub processes: usize,
    /// The number of operations.
    pub operations: usize,
    /// The percentage of operations that never return. Their processes are replaced by new ones.
    pub pending_percent: usize,
    /// The percentage of operations that fail.
    pub failed_percent: usize,
}

/// A simulated object. It executes each operation atomically between its invocation and its return.
pub trait Object {
    /// The operations.
    type Op;
    /// The results.
    type Ret;

    /// A random operation for this process. `nth` is different for each operation of a history.
    fn ask(&mut self, rng: &mut Rng, process: usize, nth: usize) -> Self::Op;

    /// Executes the operation. Returns `None` if it has to wait.
    fn answer(&mut self, rng: &mut Rng, op: &Self::Op) -> Option<Self::Ret>;
}

/// The invocation or completion of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Happening<O, R> {
    /// The operation was invoked.
    Call(O),
    /// The operation returned.
    Return(O, R),
    /// The operation had no effect.
    Fail(O),
    /// The outcome is unknown.
    Lose(O),
}

/// Whether to read a collection with this many elements. Long ones are read less often, so that the size of a
/// history is linear in its operations.
#[cfg(feature = "formats")]
pub(super) fn is_worth_reading(count: usize, rng: &mut Rng) -> bool {
    const ALWAYS_READ_MAX: usize = 32;
    count <= ALWAYS_READ_MAX || rng.below(count) < ALWAYS_READ_MAX
}

/// The process number with which a client continues after an operation of unknown outcome. It is derived from
/// the number of operations so far, and exceeds 1000, to differ from the numbers in use.
pub(super) const fn replacement_process(client: usize, invoked: usize) -> u64 {
    (invoked as u64 + 10) * 100 + client as u64
}

/// An operation that has been invoked and has not completed.
struct Running<O, R> {
    op: O,
    /// The result, once the operation has taken effect.
    ret: Option<R>,
    /// Whether the operation is going to fail, without an effect.
    fails: bool,
}

/// If nothing happens for this many turns, the waiting operations never return.
const STALLED_MAX: usize = 1_000;

/// Simulates processes that use the object, and reports each event with its process number. Operations that
/// wait forever have no completion.
pub fn run<B: Object>(
    object: &mut B,
    rng: &mut Rng,
    shape: Shape,
    mut report: impl FnMut(u64, Happening<B::Op, B::Ret>),
) where
    B::Op: Clone,
{
    let mut running: Vec<Option<Running<B::Op, B::Ret>>> = Vec::new();
    running.resize_with(shape.processes, || None);
    let mut processes: Vec<u64> = (0..).take(shape.processes).collect();
    let mut invoked = 0;
    let mut open_count = 0;
    let mut stalled_turns = 0;

    while invoked < shape.operations || open_count > 0 {
        if shape.processes == 0 || stalled_turns >= STALLED_MAX {
            break;
        }
        stalled_turns += 1;

        let client = rng.below(shape.processes);
        let process = processes[client];
        match running[client].take() {
            None if invoked < shape.operations => {
                let op = object.ask(rng, client, invoked);
                report(process, Happening::Call(op.clone()));
                running[client] = Some(Running { op, ret: None, fails: rng.chance(shape.failed_percent) });
                invoked += 1;
                open_count += 1;
                stalled_turns = 0;
            }
            None => {}
            Some(call) if call.fails => {
                open_count -= 1;
                report(process, Happening::Fail(call.op));
            }
            Some(call) if call.ret.is_none() && rng.chance(shape.pending_percent) => {
                // Half of the operations with an unknown outcome take effect.
                if rng.chance(50) {
                    object.answer(rng, &call.op);
                }
                open_count -= 1;
                report(process, Happening::Lose(call.op));
                processes[client] = replacement_process(client, invoked);
            }
            Some(Running { op, ret: None, fails }) => {
                let ret = object.answer(rng, &op);
                if ret.is_some() {
                    stalled_turns = 0;
                }
                running[client] = Some(Running { op, ret, fails });
            }
            Some(Running { op, ret: Some(ret), .. }) => {
                report(process, Happening::Return(op, ret));
                open_count -= 1;
                stalled_turns = 0;
            }
        }
    }
}
