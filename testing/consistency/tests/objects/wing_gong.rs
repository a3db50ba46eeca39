//! `examples/wing_gong.rs` and the crate's own search agree on small random histories.

use quorate_consistency::{
    HistoryBuilder, check,
    spec::{Register, RegisterOp, RegisterRet},
};
use quorate_sim::depth;

#[path = "../../examples/wing_gong.rs"]
#[allow(dead_code, unreachable_pub, reason = "it is a program")]
mod example;

use crate::common::Rng;
use example::{Action, Operation, is_linearizable};

/// Three clients write and read the values 0 to 2, and may read anything.
#[test]
fn wing_gong_gives_the_verdict_of_the_crate() {
    let mut linearizable = 0;
    let mut violations = 0;
    for seed in 0..depth::scaled(20_000) {
        let mut rng = Rng(seed);
        let mut builder = HistoryBuilder::new();
        let mut history: Vec<Operation> = Vec::new();
        // For each client, the index of its open operation in `history`.
        let mut running = [None; 3];
        for time in 0..4 + rng.draw() % 16 {
            let client = rng.below(3);
            let value = rng.draw() % 3;
            let process = client as u64;
            let slot = &mut running[client];
            if let Some(index) = slot.take() {
                let operation: &mut Operation = &mut history[index];
                operation.returned = Some(time);
                let ret = match operation.action {
                    Action::Write(_) => RegisterRet::Written,
                    Action::Read(result) => RegisterRet::Value(result),
                };
                builder.ok(process, ret).unwrap();
            } else {
                let (action, op) = if rng.chance(50) {
                    (Action::Read(value), RegisterOp::Read)
                } else {
                    (Action::Write(value), RegisterOp::Write(value))
                };
                builder.invoke(process, op).unwrap();
                *slot = Some(history.len());
                history.push(Operation { called: time, returned: None, action });
            }
        }

        // The example expects no reads that have not returned.
        history.retain(|call| call.returned.is_some() || matches!(call.action, Action::Write(_)));
        let expected = check(&Register { initial: 0 }, &builder.finish()).is_ok();
        assert_eq!(is_linearizable(&history), expected, "seed {seed}: {history:#?}");
        linearizable += u32::from(expected);
        violations += u32::from(!expected);
    }

    if depth::is_full() {
        assert!(linearizable > 1_000, "{linearizable} {violations}");
        assert!(violations > 1_000, "{linearizable} {violations}");
    }
}
