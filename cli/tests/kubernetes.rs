//! The `StatefulSet` of the manual. The test stands in for the kubelet and the cluster's DNS.

use std::{collections::BTreeMap, fs};

use crate::{
    common::{Process, assert_contains, eventually, output_of, stderr, stdout},
    machines::{IDS, Machines, machines},
};

const PAGE: &str = include_str!("../docs/kubernetes.md");

fn page_lines() -> impl Iterator<Item = &'static str> {
    PAGE.lines().map(str::trim)
}

/// The container's arguments for a pod, whose volumes are in a directory of its own.
fn arguments(ordinal: u8) -> String {
    let listed =
        page_lines().skip_while(|line| *line != "args:").skip(1).map_while(|line| line.strip_prefix("- "));
    let arguments = listed.collect::<Vec<_>>().join(" ");
    arguments.replace("$(ORDINAL)", &ordinal.to_string()).replace("=/", &format!("=pod-{ordinal}/"))
}

/// The path and the port that a probe requests.
fn probe(kind: &str) -> (&'static str, &'static str) {
    let line = page_lines().skip_while(|line| !line.starts_with(kind)).nth(1).unwrap();
    let fields = line.strip_prefix("httpGet: { path: ").unwrap().strip_suffix(" }").unwrap();
    fields.split_once(", port: ").unwrap()
}

/// Pod 0 runs on machine 1, and so on.
struct StatefulSet {
    pods: BTreeMap<u8, Process>,
    machines: Machines,
    /// The last byte of each pod's IP address.
    addresses: [u8; 3],
}

impl StatefulSet {
    fn apply(test: &str) -> Self {
        let mut set = Self { pods: BTreeMap::new(), machines: machines(test), addresses: IDS };
        set.mount_secret();
        set.publish_names();
        for ordinal in 0..3 {
            set.start(ordinal);
        }
        set.exec("quorate init ", "");
        set
    }

    /// Runs the page's command that begins with these words in pod 0. The `arguments` stand for `"$@"`.
    fn exec(&self, beginning: &str, arguments: &str) {
        let page = PAGE.replace("\\\n", " ");
        let mut commands =
            page.lines().filter_map(|line| line.trim().strip_prefix("kubectl exec quorate-0 -- "));
        let command = commands.find(|command| command.starts_with(beginning)).unwrap();
        let words = command.replace("\"$@\"", arguments).replace(" /secret", " pod-0/secret");

        let ran = output_of(self.machines.quorate(1, words.strip_prefix("quorate ").unwrap()));
        assert!(ran.status.success(), "{words}: {}", stderr(&ran));
    }

    fn mount_secret(&self) {
        let folder = self.machines.folder.path();
        let certificate = page_lines().find_map(|line| line.strip_prefix("quorate certificate ")).unwrap();
        let made = output_of(self.machines.quorate(1, &format!("certificate {certificate}")));
        assert!(made.status.success(), "{}", stderr(&made));
        fs::write(folder.join("password"), "open sesame\n").unwrap();

        let sources = PAGE.split_whitespace().filter_map(|word| word.strip_prefix("--from-file="));
        let secret: BTreeMap<&str, &str> = sources.map(|source| source.split_once('=').unwrap()).collect();
        for item in page_lines().filter_map(|line| line.strip_prefix("- { key: ")) {
            let (key, path) = item.strip_suffix(" }").unwrap().split_once(", path: ").unwrap();
            for ordinal in 0..3 {
                let mounted = folder.join(format!("pod-{ordinal}/secret/{path}"));
                fs::create_dir_all(mounted.parent().unwrap()).unwrap();
                fs::copy(folder.join(secret[key]), mounted).unwrap();
            }
        }
    }

    fn publish_names(&self) {
        let line = |(ordinal, last_byte): (usize, &u8)| {
            format!("10.99.0.{last_byte} quorate-{ordinal}.quorate store\n")
        };
        let hosts: Vec<String> = self.addresses.iter().enumerate().map(line).collect();
        self.machines.set_hosts(&hosts.concat());
    }

    fn start(&mut self, ordinal: u8) {
        let pod = Process::start(self.machines.quorate(ordinal + 1, &arguments(ordinal)));
        pod.wait_for("ready node=");
        self.pods.insert(ordinal, pod);
    }

    /// Replaces a pod. The new one has another IP address, and an empty volume.
    fn replace(&mut self, ordinal: u8) {
        self.pods.remove(&ordinal);
        fs::remove_dir_all(self.machines.folder.path().join(format!("pod-{ordinal}/data"))).unwrap();

        self.change_address(ordinal);
        self.publish_names();
        self.start(ordinal);
    }

    fn change_address(&mut self, ordinal: u8) {
        let last_byte = 100 + ordinal;
        self.addresses[usize::from(ordinal)] = last_byte;
        self.machines.set_address(ordinal + 1, last_byte);
    }

    fn stop(&mut self, ordinal: u8) {
        self.pods.remove(&ordinal).unwrap().stop();
    }

    /// Waits until all probes of a pod succeed. They are sent from the machine of another pod.
    fn wait_for_probes(&self, ordinal: u8) {
        for kind in ["startupProbe", "livenessProbe", "readinessProbe"] {
            let (path, port) = probe(kind);
            let last_byte = self.addresses[usize::from(ordinal)];
            let request = format!(
                "exec 3<>/dev/tcp/10.99.0.{last_byte}/{port}; printf 'GET {path} HTTP/1.1\\r\\n\\r\\n' >&3; head -n 1 <&3"
            );

            eventually(kind, || {
                let next_ordinal = (ordinal + 1) % 3;
                let mut command = self.machines.command(next_ordinal + 1, "bash");
                command.args(["-c", &request]);
                stdout(&output_of(command)).contains(" 200 ").then_some(())
            });
        }
    }
}

#[test]
fn the_manifest_lets_pods_find_each_other_before_they_are_ready() {
    let manifest = PAGE.split("```yaml").nth(1).unwrap();
    let headless = manifest.split("---").find(|object| object.contains("clusterIP: None")).unwrap();

    assert_contains(headless, "  name: quorate\n");
    assert_contains(headless, "  publishNotReadyAddresses: true\n");
    assert_contains(manifest, "  serviceName: quorate\n");
    assert_contains(manifest, "  podManagementPolicy: Parallel\n");
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn the_pods_of_the_manifest_bootstrap_and_survive_the_loss_of_each_volume() {
    let mut set = StatefulSet::apply("volumes");
    for ordinal in 0..3 {
        set.wait_for_probes(ordinal);
    }
    set.machines.wait_for_reply(1, "store", "SET greeting hello", "OK");

    for ordinal in 0..3 {
        set.replace(ordinal);
        set.exec("quorate member ", &format!("replace-disk {ordinal} quorate-{ordinal}.quorate:7101"));
        set.wait_for_probes(ordinal);
        set.machines.wait_for_reply(1, &format!("quorate-{ordinal}.quorate"), "GET greeting", "hello");
    }
}

/// No DNS cache ever expires here, not even that of a new pod.
#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn a_rolling_update_keeps_a_quorum_while_all_names_resolve_to_former_addresses() {
    let mut set = StatefulSet::apply("update");
    for ordinal in 0..3 {
        set.wait_for_probes(ordinal);
    }

    for ordinal in [2, 1] {
        set.stop(ordinal);
        set.machines.wait_for_reply(1, "127.0.0.1", "SET greeting hello", "OK");
        set.change_address(ordinal);
        set.start(ordinal);
        set.wait_for_probes(ordinal);
    }

    set.stop(0);
    set.machines.wait_for_reply(2, "127.0.0.1", "SET greeting goodbye", "OK");
    for ordinal in [1, 2] {
        set.wait_for_probes(ordinal);
    }
}
