//! Vector clocks, dotted version vectors and the hybrid logical clock.

use std::{hint::black_box, time::Duration};

use quorate_vclock::{Causality, Siblings, SystemHlc, VClock};

use super::{Group, OPERATIONS};

pub(super) fn measure(group: &mut Group<'_>) {
    group.bench("compare, 32 actors", OPERATIONS, ordered, |(earlier, later)| {
        for _ in 0..OPERATIONS {
            assert_eq!(black_box(&*earlier).compare(later), Causality::Before);
        }
    });
    group.bench("increment and merge, 32 actors", OPERATIONS, ordered, |(receiver, sender)| {
        for actor in (0..32).cycle().take(OPERATIONS) {
            sender.increment(actor).expect("the counter is small");
            receiver.merge(black_box(sender));
        }
        assert_eq!(receiver, sender);
    });
    group.bench("Siblings, read and write", OPERATIONS, Siblings::new, |register| {
        for value in 0..OPERATIONS {
            let context = black_box(&*register).context();
            register.update(&context, value % 3, value).expect("the context is current");
        }
        assert!(register.values().eq([&(OPERATIONS - 1)]));
    });
    let system_hlc = || SystemHlc::new(Duration::from_millis(500), None);
    group.bench("SystemHlc, timestamp", OPERATIONS, system_hlc, |clock| {
        assert!((0..OPERATIONS).map(|_| clock.now()).is_sorted_by(|earlier, later| earlier < later));
    });
}

/// Two clocks. A third of the second one's counters is ahead.
fn ordered() -> (VClock<u64>, VClock<u64>) {
    let clock =
        |lead: u64| (0..32).map(|actor| (actor, if actor % 3 == 0 { 10 + lead } else { 10 })).collect();
    (clock(0), clock(1))
}
