//! Memory: lookups allocate nothing, and tables are as large as they report. The allocator counts all
//! threads, so this is a separate binary that runs its tests one by one on the main thread.
#![allow(clippy::print_stdout, reason = "a test says what it reached")]

use std::{alloc::System, hint::black_box, num::NonZeroU32, process::ExitCode};

use quorate_hashring::{
    AddError, Anchor, Elastic, Hashing, Hrw, Jump, JumpBack, KeyHash, Maglev, MaglevSize, ModN, Node, NodeIx,
    NodeMap, Nodes, Place, PlaceExt as _, Plan, Ring, RingDialect, Rule, SlotSpec, Slots, Weight,
    plan::Progress,
};
use quorate_sim::depth;
use quorate_sim::harness::{run_tests, test};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The number of allocations while `run` runs.
fn reserved(run: impl FnOnce()) -> usize {
    let region = Region::new(ALLOCATOR);
    run();
    let change = region.change();
    change.allocations + change.reallocations
}

fn main() -> ExitCode {
    if std::env::args().any(|argument| argument == LIMITED) {
        tokens_beyond_the_memory_are_rejected();
        return ExitCode::SUCCESS;
    }
    let tests = [
        test("lookups_do_not_allocate", lookups_do_not_allocate),
        test("rings_are_as_large_as_they_say", rings_are_as_large_as_they_say),
        test("adding_nodes_does_not_copy_the_ring", adding_nodes_does_not_copy_the_ring),
        test("changing_any_node_does_not_copy_the_ring", changing_any_node_does_not_copy_the_ring),
        test("free_slots_are_at_most_half_of_the_tokens", free_slots_are_at_most_half_of_the_tokens),
        test("tables_report_their_documented_size", tables_report_their_documented_size),
        test("a_list_of_nodes_builds_the_table_once", a_list_of_nodes_builds_the_table_once),
        test("replicas_of_a_map_allocate_only_the_result", replicas_of_a_map_allocate_only_the_result),
        test("live_replicas_cost_the_same_for_each_change", live_replicas_cost_the_same_for_each_change),
        test("removing_a_node_costs_less_than_a_build", removing_a_node_costs_less_than_a_build),
        test("replacing_a_node_is_linear_in_the_slots", replacing_a_node_is_linear_in_the_slots),
        #[cfg(target_os = "linux")]
        test("tokens_beyond_the_memory_are_rejected", run_with_little_memory),
    ];
    run_tests!(tests, test_threads: Some(1))
}

const LIMITED: &str = "--with-little-memory";

/// Runs this program again, with an address space of 500 MB.
#[cfg(target_os = "linux")]
fn run_with_little_memory() {
    let program = std::env::current_exe().expect("a path");
    let script = format!("ulimit -c 0 && ulimit -v 500000 && exec \"$0\" {LIMITED}");
    let status =
        std::process::Command::new("sh").args(["-c", &script]).arg(program).status().expect("a shell");
    assert!(status.success(), "{status}");

    // A ring of this size is built without a check, and one of twice the size is not. Its check must
    // request at least the memory that the build then needs.
    let unchecked_tokens = 265_000;
    let build = 2 * bytes(|| ring(unchecked_tokens, 1));
    let check = bytes(|| ring(2 * unchecked_tokens, 1)).saturating_sub(build);
    assert!(check >= build, "{check} bytes are checked, and {build} are needed");
}

/// These weights are within `Ring::TOKENS_MAX`. The tokens of the second one fit into the memory, but not the
/// ring that is built from them.
fn tokens_beyond_the_memory_are_rejected() {
    for weight in [1_600_000, 200_000] {
        let mut ring = ring(160, 2);
        let weight = Weight::new(weight).expect("not zero");
        let before = ring.clone();
        let heavy = Node::new("heavy").weighing(weight);
        let stored = serde_json::to_string(&ring).expect("JSON");
        let stored = stored.replacen("\"weight\":1", &format!("\"weight\":{weight}"), 1);
        let errors = [
            ring.add_node(heavy.clone()).expect_err("too large").to_string(),
            ring.set_weight("node-0", weight).expect_err("too large").to_string(),
            ring.clone().with_nodes(Nodes::of([heavy]).expect("one")).expect_err("too large").to_string(),
            serde_json::from_str::<Ring>(&stored).expect_err("too large").to_string(),
        ];
        assert!(errors.iter().all(|error| error.contains("not enough memory")), "{errors:?}");
        assert_eq!(ring, before);
    }

    let highest = Weight::new(u32::try_from(Ring::TOKENS_MAX).expect("32 bits")).expect("not zero");
    let error = ring(1, 0).add_node(Node::new("a").weighing(highest)).expect_err("too large");
    assert!(error.to_string().contains("not enough memory"), "the limit itself is allowed: {error}");
    assert_eq!(ring(300_000, 1).token_count(), 300_000, "a large ring that fits");

    println!("rings beyond the memory are rejected");
}

fn nodes(count: u32) -> Nodes {
    Nodes::of(
        (0..count).map(|number| Node::new(format!("node-{number}")).within([format!("zone-{}", number % 5)])),
    )
    .expect("names of their own")
}

fn ring(tokens: u32, count: u32) -> Ring {
    let tokens = NonZeroU32::new(tokens).expect("some");
    Ring::new(Hashing::default(), tokens).with_nodes(nodes(count)).expect("few")
}

/// A list of replicas must not clone the ring.
fn lookups_do_not_allocate() {
    let hashing = Hashing::default();
    let size = MaglevSize::new(65_537).expect("a prime");
    let mut jump = Jump::new(hashing);
    let mut back = JumpBack::new(hashing);

    for (_, node) in nodes(100).iter() {
        jump.push(node.clone()).expect("new");
        back.push(node.clone()).expect("new");
    }

    let spec = SlotSpec { copies: 3, ..SlotSpec::default() };

    // Next to a very heavy node, the rehashes of a key hardly ever find the others.
    let mut heavy = nodes(100);
    let weight = Weight::new(1_000_000).expect("not zero");
    heavy.add(Node::new("heavy").weighing(weight)).expect("new");
    let tables: [(&str, Box<dyn Place>); 12] = [
        ("remainder", Box::new(ModN::new(hashing).with_nodes(nodes(100)).expect("weights of 1"))),
        ("jump", Box::new(jump)),
        ("jump back", Box::new(back)),
        ("anchor", Box::new(Anchor::new(hashing).with_nodes(nodes(100)).expect("weights of 1"))),
        ("Maglev", Box::new(Maglev::new(hashing, size).with_nodes(nodes(100)).expect("few"))),
        ("slots", Box::new(Slots::new(spec).expect("few").with_nodes(nodes(100)))),
        ("ring", Box::new(ring(160, 100))),
        ("ring of one", Box::new(ring(160, 1))),
        (
            "Envoy's ring",
            Box::new(
                Ring::with_dialect(RingDialect::Envoy { size_min: 1024 })
                    .with_nodes(nodes(100))
                    .expect("few"),
            ),
        ),
        ("rendezvous", Box::new(Hrw::new(hashing).with_nodes(nodes(100)).expect("few"))),
        ("weighted rendezvous", Box::new(Hrw::new(hashing).with_nodes(heavy.clone()).expect("few"))),
        ("weighted Maglev", Box::new(Maglev::new(hashing, size).with_nodes(heavy).expect("few"))),
    ];
    let keys: Vec<_> = (0..depth::scaled(1_000)).map(|number| format!("user:{number}")).collect();

    for (name, table) in &tables {
        let owners = reserved(|| {
            for key in &keys {
                black_box(table.owner(key.as_bytes()));
                black_box(table.locate(KeyHash::mixed(key.len() as u64)));
            }
        });
        assert_eq!(owners, 0, "{name}");

        let copies = reserved(|| {
            for key in &keys {
                black_box(table.preferences(key.as_bytes()).take(8).last());
            }
        });
        assert_eq!(copies, 0, "{name}");
    }

    let ring = ring(160, 100);
    let probed = reserved(|| _ = black_box(ring.locate_multi_probe(KeyHash::mixed(7), 21)));
    assert_eq!(probed, 0);
    println!("{} tables reserve nothing for {} lookups", tables.len(), keys.len());
}

/// A ring has eight bytes per token and one per bucket.
fn rings_are_as_large_as_they_say() {
    for (tokens, count) in
        [(1, 1), (1, 1_000), (160, 10), (160, depth::scaled(1_000)), (7, depth::scaled(70_000))]
    {
        let ring = ring(tokens, count);
        let count = u64::from(tokens) * u64::from(count);
        let buckets = count.next_power_of_two().max(8);
        let says = ring.table_bytes();
        assert!(says as u64 <= 8 * (count + 3) + buckets + count / 2, "{says} bytes for {count} tokens");
        let of_nodes = bytes(|| ring.nodes().clone());
        assert_eq!(bytes(|| ring.clone()) - of_nodes, says, "{count} tokens");
        println!("{count} tokens: {says} bytes");
    }

    // A cluster needs a larger index, and nothing else.
    let [clustered, even] = [1, u64::MAX / 128].map(|distance| {
        let mut ring = Ring::default();
        ring.add_at(Node::new("a"), (0..100).map(|nth| nth * distance).collect()).expect("a new name");
        bytes(|| ring.clone()) - ring.table_bytes()
    });
    assert_eq!(clustered, even);
}

fn tables_report_their_documented_size() {
    let mut all = nodes(10);
    let remainder = ModN::new(Hashing::default()).with_nodes(all.clone()).expect("weights of 1");
    assert_eq!(remainder.table_bytes(), 10 * size_of::<NodeIx>());

    let slots = Slots::new(SlotSpec { count: 50, copies: 3, ..SlotSpec::default() }).expect("few");
    assert_eq!(slots.with_nodes(all.clone()).table_bytes(), 50 * 3 * size_of::<NodeIx>());

    all.add(Node::new("heavy").weighing(Weight::new(2).expect("not zero"))).expect("new");
    let distinct_weights = 2;
    let documented = 12 * all.len() + 8 * distinct_weights;
    assert_eq!(Hrw::default().with_nodes(all).expect("few").table_bytes(), documented);
}

/// With 52 nodes the ring has just over 2¹³ tokens, and with 51 just under. One node has the first token.
fn changing_any_node_does_not_copy_the_ring() {
    let mut ring = ring(160, 51);
    ring.add_node("node-51").expect("a new name");
    for number in 0..52 {
        let name = format!("node-{number}");
        let changes = bytes(|| {
            ring.remove_node(&name).expect("a node");
            ring.add_node(name.as_str()).expect("a new name");
            ring.set_weight(&name, Weight::new(2).expect("not zero")).expect("a node");
            ring.set_weight(&name, Weight::ONE).expect("a node");
        });
        assert!(changes < ring.table_bytes() / 2, "{changes} bytes for {name}");
    }
}

/// The index may be twice as large as that of a new ring. Small rings have a few more free slots.
fn free_slots_are_at_most_half_of_the_tokens() {
    let mut ring = ring(20, 0);
    for number in (0..100).chain(0..100) {
        let name = format!("node-{number}");
        if ring.remove_node(&name).is_err() {
            ring.add_node(name).expect("a new name");
        }

        let tokens = ring.token_count();
        let free_slots_max = tokens / 2 + 40;
        let max = size_of::<u64>() * (tokens + free_slots_max) + 2 * tokens.next_power_of_two();
        assert!(ring.table_bytes() <= max, "{} bytes for {tokens} tokens", ring.table_bytes());
    }
}

/// A copy per node would allocate a hundred times the size of the ring.
fn adding_nodes_does_not_copy_the_ring() {
    let mut ring = ring(160, 0);
    let all = bytes(|| {
        for number in 0..200 {
            ring.add_node(format!("node-{number}")).expect("a new name");
        }
    });
    assert!(all < 20 * ring.table_bytes(), "{all} bytes");
    assert!(ring.table_bytes() <= 13 * ring.token_count(), "{} bytes", ring.table_bytes());
    let one = bytes(|| ring.remove_node("node-7").map(|node| ring.add_node(node)));
    assert!(one < ring.table_bytes() / 20, "{one} bytes");
}

/// Each build allocates a table, so the allocated bytes count the builds.
fn a_list_of_nodes_builds_the_table_once() {
    fn check<P: Elastic + Clone>(empty: &P, with_nodes: fn(P, Nodes) -> Result<P, AddError>) {
        let all = nodes(60);
        let list: Vec<_> = all.iter().map(|(_, node)| node.clone()).collect();
        let build = bytes(|| with_nodes(empty.clone(), all.clone()));

        let mut map = NodeMap::from_fn(empty.clone(), |_| ());
        for list in [&list[..40], &list[10..], &list[16..]] {
            let set = bytes(|| map.set_nodes(list.to_vec(), |_| ()).expect("the nodes fit"));
            assert!(set <= 2 * build, "{set} bytes, and {build} for one build");
        }
    }

    check(&Maglev::new(Hashing::default(), MaglevSize::new(6_007).expect("a prime")), Maglev::with_nodes);
    check(&Ring::with_dialect(RingDialect::Libketama), Ring::with_nodes);
    check(&Ring::with_dialect(RingDialect::Envoy { size_min: 1024 }), Ring::with_nodes);
    check(&Ring::default(), Ring::with_nodes);

    // Each single change would copy a ring with explicit tokens.
    let mut explicit = Ring::default();
    explicit.add_at(Node::new("node-30").within(["zone-0"]), vec![7]).expect("a new name");
    check(&explicit, Ring::with_nodes);

    let collected = bytes(|| (0..60).map(|number| (number.to_string(), ())).collect::<NodeMap<_>>());
    assert!(collected <= 2 * bytes(|| ring(160, 60)), "{collected} bytes");
}

/// Grouping the nodes by zone for each key would allocate.
fn replicas_of_a_map_allocate_only_the_result() {
    let map = NodeMap::from_fn(ring(160, 100), |_| ());
    let rule = Rule::copies(3).even(0);
    assert_eq!(reserved(|| _ = black_box(map.replicas("user:17", &rule))), 1);
}

/// Listing the moves of a change allocates, so the allocations count the changes that are visited.
fn live_replicas_cost_the_same_for_each_change() {
    let plan = Plan::between(&ring(160, 2), &ring(160, 3), 1).expect("comparable rings");
    let progress = Progress::new(&plan);
    let cost = |change| reserved(|| _ = black_box(plan.live(&progress, change)));

    let last = plan.changes().len() - 1;
    assert!(last > 50, "{last}");
    assert_eq!(cost(last), cost(0));
}

/// Each search for a chain of moves lists the slots that it visits, so the allocated bytes count them.
fn removing_a_node_costs_less_than_a_build() {
    let build = bytes(|| slots_in_zones(10_000, 100));

    let table = slots_in_zones(10_000, 100);
    let rest = nodes(99);
    let removal = bytes(|| table.retargeted_evenly(&rest).expect("enough nodes stay"));
    assert!(removal < build, "{removal} bytes, and {build} for a build");
}

/// The new node is in another zone than the old one, so many replicas need a chain of moves.
fn replacing_a_node_is_linear_in_the_slots() {
    let mut replaced = nodes(7);
    replaced.remove("node-0").expect("a node");

    let [small, large] = [128, 1_024].map(|count| {
        let table = slots_in_zones(count, 6);
        bytes(|| table.retargeted_evenly(&replaced).expect("enough nodes stay"))
    });
    assert!(large < 12 * small, "eight times the slots take {large} bytes instead of {small}");
}

fn slots_in_zones(count: u32, node_count: u32) -> Slots {
    let spec = SlotSpec { count, copies: 3, apart: Some(0), ..SlotSpec::default() };
    Slots::new(spec).expect("few").with_nodes(nodes(node_count))
}

/// The number of bytes that the result of `make` uses.
fn bytes<T>(make: impl FnOnce() -> T) -> usize {
    let region = Region::new(ALLOCATOR);
    black_box(make());
    region.change().bytes_allocated
}
