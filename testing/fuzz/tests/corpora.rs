//! Runs every input in the corpora through its target, on stable Rust and without libFuzzer.

use std::{fs, panic, path::Path};

use quorate_fuzz::{gossip, hashring, history, kv, paxos, phi, raft, replication, sim, txn, vclock, wire};
use quorate_machine::Rng;
use quorate_sim::depth;

struct Input {
    /// Its file, with the line if the file is packed.
    name: String,
    bytes: Vec<u8>,
}

/// The lines of `corpus/<target>.hex`, and the files in `corpus/<target>` if that directory exists.
fn inputs(corpus: &str) -> Vec<Input> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(corpus);
    let mut inputs = Vec::new();

    let packed =
        fs::read_to_string(directory.with_extension("hex")).expect("each target has a packed corpus");
    for (index, line) in packed.lines().enumerate() {
        let name = format!("corpus/{corpus}.hex:{}", index + 1);
        let Ok(bytes) = hex::decode(line) else { panic!("{name} is not hexadecimal") };
        inputs.push(Input { name, bytes });
    }

    if directory.exists() {
        for entry in fs::read_dir(&directory).expect("the corpus is a directory") {
            let path = entry.expect("the directory can be read").path();
            let bytes = fs::read(&path).expect("an input can be read");
            inputs.push(Input { name: path.display().to_string(), bytes });
        }
    }
    inputs
}

/// Runs `target` on every input of its corpus, and names all inputs that fail.
fn replay(corpus: &str, target: fn(&[u8])) {
    let inputs = inputs(corpus);
    assert!(inputs.iter().any(|input| !input.bytes.is_empty()), "the corpus of {corpus} is empty");

    let fails = |input: &&Input| panic::catch_unwind(|| target(&input.bytes)).is_err();
    let failed: Vec<_> = inputs.iter().filter(fails).map(|input| &input.name).collect();
    assert!(failed.is_empty(), "of {} inputs, these fail: {failed:#?}", inputs.len());
}

macro_rules! replayed {
    ($($corpus:ident: $target:path,)*) => {
        $(#[test]
        fn $corpus() {
            replay(stringify!($corpus), $target);
        })*
    };
}

replayed! {
    wire_frame: wire::frame,
    wire_journal: wire::journal,
    raft_machine: raft::machine,
    raft_records: raft::records,
    gossip_cluster: gossip::cluster,
    paxos_log: paxos::log,
    txn_commit: txn::commit,
    replication_store: replication::store,
    kv_requests: kv::requests,
    kv_batches: kv::batches,
    sim_plan: sim::plan,
    history_bytes: history::bytes,
    history_judged: history::judged,
    vclock_decode: vclock::decode,
    vclock_shiviz: vclock::shiviz,
    hashring_stored: hashring::stored,
    hashring_ranges: hashring::ranges,
    phi_detector: phi::detector,
}

/// Random scripts for a failure detector. They start with settings that make a model, because random bytes
/// rarely do.
#[test]
fn detectors_keep_their_guarantees_for_random_scripts() {
    const SCRIPTS: u64 = 4_000;
    // A number of up to 30 bits.
    let number = |rng: &mut Rng, bits: u64| {
        let bits = 1 + rng.below(bits);
        let count = usize::try_from(bits.div_ceil(8)).unwrap_or(0);
        let bytes = (0..count).map(|_| rng.draw().to_le_bytes()[0]).collect::<Vec<_>>();
        [&[u8::try_from(bits).unwrap_or(0)], &bytes[..]].concat()
    };

    let mut rng = Rng::new(17);
    for _ in 0..depth::scaled(SCRIPTS) {
        let kind = u8::try_from(rng.below(9)).unwrap_or(0);
        let mut script = vec![kind];

        // Flags, numbers of samples, durations.
        if matches!(kind, 1 | 3 | 4 | 5) {
            script.push(rng.draw().to_le_bytes()[0]);
        }
        if matches!(kind, 6..) {
            script.push(64);
        }
        if kind != 0 {
            script.extend(number(&mut rng, 12));
        }

        for bits in [46, 30, 30, 40] {
            script.extend(number(&mut rng, bits));
        }

        for _ in 0..rng.below(60) {
            script.push(rng.draw().to_le_bytes()[0]);
            let bits = if rng.below(8) == 0 { 64 } else { 32 };
            script.extend(number(&mut rng, bits));
            if rng.below(2) == 0 {
                script.push(rng.draw().to_le_bytes()[0]);
            }
        }

        phi::detector(&script);
    }
}
