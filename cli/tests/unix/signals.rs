//! How the subcommands respond to signals.

use quorate_sim::harness;
use rustix::process::{Pid, Signal, getpgid, kill_process};
use tempfile::TempDir;

use crate::{
    command::{cluster, set},
    common::{Client, Nodes, Process, free_ports, interruptible, stdout},
    exit_code::{INTERRUPTED, SUCCESS, UNKNOWN},
    generated_histories::generate,
    serve::arguments_without_majority,
};

#[test]
fn sigterm_sigint_and_sighup_stop_a_node_cleanly() {
    for signal in ["TERM", "INT", "HUP"] {
        let mut nodes = Nodes::start(1);
        nodes.kill(1);
        nodes.restart_with(1, |arguments| interruptible(arguments));
        nodes.leader();
        assert_eq!(nodes.client(1).call(&["SET", "a", "1"]).as_deref(), Some("OK"));

        nodes.running(1).signal(signal);
        assert_eq!(nodes.running(1).wait().code(), Some(SUCCESS));
        assert!(nodes.running(1).output().ends_with("stopped node=1\n"));

        nodes.restart(1);
        nodes.leader();
        assert_eq!(nodes.client(1).call(&["GET", "a"]).as_deref(), Some("1"));
    }
}

/// `nohup` ignores SIGHUP in the same way.
#[test]
fn an_ignored_sighup_stays_ignored() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(3);
    let mut command = harness::command("sh");
    command.args(["-c", "trap '' HUP; exec \"$0\" \"$@\"", env!("CARGO_BIN_EXE_quorate")]);
    command.args(arguments_without_majority(&folder.path().join("n1"), port));

    let mut node = Process::start(command);
    node.wait_for("ready node=1");
    node.signal("HUP");
    assert_eq!(Client::open(port).unwrap().call(&["PING"]).as_deref(), Some("PONG"));

    // If SIGHUP had counted as a request to stop, this second request would end the node with an error.
    node.signal("TERM");
    assert_eq!(node.wait().code(), Some(SUCCESS), "{}", node.output());
}

/// The process ids of the nodes, from the output of `quorate cluster`.
fn pids(cluster: &Process) -> Vec<String> {
    let text = cluster.output();
    let pids = text.lines().filter(|line| line.starts_with("node "));
    pids.filter_map(|line| Some(line.split_once("pid ")?.1.split(' ').next()?.to_owned())).collect()
}

#[test]
fn cluster_reports_a_killed_node_stops_on_ctrl_c_and_resumes() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(3);
    let mut running = cluster(folder.path(), port);
    set(port + 1, "kept");

    let node_pids = pids(&running);
    assert_eq!(node_pids.len(), 3);

    let killed = Pid::from_raw(node_pids.first().unwrap().parse().unwrap()).unwrap();
    assert_eq!(getpgid(Some(killed)), Ok(killed), "Ctrl-C in a terminal would reach the node, too");

    kill_process(killed, Signal::KILL).unwrap();
    running.wait_for("node 1 was killed (signal 9). To start it again:");
    running.wait_for(" serve --id 1 --data ");
    set(port + 1, "without it");

    running.signal("INT");
    assert_eq!(running.wait().code(), Some(SUCCESS));
    assert!(running.output().ends_with("all nodes have stopped\n"), "{}", running.output());

    // The next run continues with the data.
    let _running = cluster(folder.path(), port);
    assert_eq!(Client::open(port).unwrap().call(&["GET", "kept"]).as_deref(), Some("1"));
}

#[test]
fn sim_prints_its_coverage_on_ctrl_c() {
    let sim = Process::start(interruptible(&[
        "sim",
        "raft",
        "--seeds",
        "100000000",
        "--nodes",
        "1",
        "--mix",
        "calm",
    ]));
    sim.wait_for("100,000,000 plans");
    sim.signal("INT");

    let result = sim.wait_with_output();
    assert_eq!(result.status.code(), Some(INTERRUPTED));
    assert!(
        stdout(&result).ends_with("interrupted: no invariant was violated so far\n"),
        "{}",
        stdout(&result)
    );
}

#[test]
fn ctrl_c_ends_a_long_search_and_prints_the_verdicts_so_far() {
    let folder = TempDir::new().unwrap();
    let [hard, easy] = ["hard", "easy"].map(|name| folder.path().join(name).to_str().unwrap().to_owned());
    generate(&[
        "--model",
        "unordered-queue",
        "--processes",
        "60",
        "--operations",
        "600",
        "--values",
        "40",
        "--bad",
        &hard,
    ]);
    generate(&["--model", "register", &easy]);

    let check = Process::start(interruptible(&["check", "--steps", "1000000000000", &easy, &hard, &easy]));
    check.wait_for("this search is taking a while: Ctrl-C stops it and prints the results so far\n");
    check.signal("INT");
    let result = check.wait_with_output();
    assert_eq!(stdout(&result), format!("{easy}\ttrue\n{hard}\tunknown\n"));
    assert_eq!(result.status.code(), Some(UNKNOWN));
}
