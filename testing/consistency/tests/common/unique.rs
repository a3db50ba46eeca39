//! Queues and stacks to which each value is added only once, and a register with many writes that are rarely
//! read.

use quorate_consistency::spec::{
    CasOp, CasRegister, CasRet, FifoQueue, QueueOp, QueueRet, Stack, StackOp, StackRet, UnorderedQueue,
};

use super::{Domain, Rng};

#[derive(Clone, Copy, Debug)]
pub struct UniqueQueues;
#[derive(Clone, Copy, Debug)]
pub struct UniqueUnorderedQueues;
#[derive(Clone, Copy, Debug)]
pub struct UniqueStacks;

/// The results that a dequeue or a pop may be given: nothing, or one of the first values.
fn removal_results() -> impl Iterator<Item = Option<u8>> {
    [None].into_iter().chain((0..16).map(Some))
}

impl Domain for UniqueQueues {
    type Spec = FifoQueue<u8>;
    fn spec(&self) -> FifoQueue<u8> {
        FifoQueue::new()
    }
    fn op(&self, rng: &mut Rng, nth: usize) -> QueueOp<u8> {
        if rng.chance(50) { QueueOp::Enqueue(u8::try_from(nth).unwrap()) } else { QueueOp::Dequeue }
    }
    fn rets(&self, op: &QueueOp<u8>, _: usize) -> Vec<QueueRet<u8>> {
        match op {
            QueueOp::Enqueue(_) => vec![QueueRet::Enqueued],
            QueueOp::Dequeue => removal_results().map(QueueRet::Dequeued).collect(),
        }
    }
}

impl Domain for UniqueUnorderedQueues {
    type Spec = UnorderedQueue<u8>;
    fn spec(&self) -> UnorderedQueue<u8> {
        UnorderedQueue::new()
    }
    fn op(&self, rng: &mut Rng, nth: usize) -> QueueOp<u8> {
        UniqueQueues.op(rng, nth)
    }
    fn rets(&self, op: &QueueOp<u8>, nth: usize) -> Vec<QueueRet<u8>> {
        UniqueQueues.rets(op, nth)
    }
}

impl Domain for UniqueStacks {
    type Spec = Stack<u8>;
    fn spec(&self) -> Stack<u8> {
        Stack::new()
    }
    fn op(&self, rng: &mut Rng, nth: usize) -> StackOp<u8> {
        if rng.chance(50) { StackOp::Push(u8::try_from(nth).unwrap()) } else { StackOp::Pop }
    }
    fn rets(&self, op: &StackOp<u8>, _: usize) -> Vec<StackRet<u8>> {
        match op {
            StackOp::Push(_) => vec![StackRet::Pushed],
            StackOp::Pop => removal_results().map(StackRet::Popped).collect(),
        }
    }
}

/// Many different values, of which few are read.
#[derive(Clone, Copy, Debug)]
pub struct ManyValues;

impl Domain for ManyValues {
    type Spec = CasRegister<u8>;
    fn spec(&self) -> CasRegister<u8> {
        CasRegister { initial: 0 }
    }
    fn op(&self, rng: &mut Rng, _: usize) -> CasOp<u8> {
        let value = u8::try_from(rng.below(5)).unwrap();
        match rng.below(5) {
            0 | 1 => CasOp::Read,
            2 | 3 => CasOp::Write(value),
            _ => CasOp::Cas { from: u8::try_from(rng.below(2)).unwrap(), to: value },
        }
    }

    fn rets(&self, op: &CasOp<u8>, _: usize) -> Vec<CasRet<u8>> {
        match op {
            CasOp::Read => (0..3).map(CasRet::Value).collect(),
            CasOp::Write(_) => vec![CasRet::Written],
            CasOp::Cas { .. } => vec![CasRet::Swapped(false), CasRet::Swapped(true)],
        }
    }

    fn answer(&self, state: &u8, op: &CasOp<u8>) -> Option<CasRet<u8>> {
        (*op == CasOp::Read).then_some(CasRet::Value(*state))
    }
}
