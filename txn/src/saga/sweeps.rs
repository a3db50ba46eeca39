//! Tests of when the queued calls of ended sagas are swept out. The module is public so that a mutant can name them.

use super::slots::{SWEEP_ABOVE, Slots};

/// A sweep then costs in proportion to what it drops.
#[test]
pub fn abandoned_calls_are_swept_out_once_they_are_many_and_the_majority() {
    let [open_saga, ended_saga] = [1, 2];
    let left_after = |open, abandoned| {
        let mut slots = Slots::default();
        for (saga, steps) in [(open_saga, open), (ended_saga, abandoned)] {
            for step in 0..steps {
                slots.enqueue("disk", saga, step);
            }
        }

        slots.abandon(abandoned, |saga| saga == open_saga);
        assert_eq!(slots.waiting, slots.queues["disk"].waiting.len());
        slots.waiting - open
    };

    let many = SWEEP_ABOVE + 1;
    assert_eq!(left_after(1, SWEEP_ABOVE), SWEEP_ABOVE, "too few");
    assert_eq!(left_after(many, many), many, "only half");
    assert_eq!(left_after(many - 1, many), 0, "just enough");
}
