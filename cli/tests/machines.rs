//! Nodes on several hosts: network namespaces with their own addresses, on one bridge.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
};

use tempfile::TempDir;

use crate::common::{Process, eventually, output_of, stderr, stdout};

/// Three machines, which are removed with this value.
pub(crate) struct Machines {
    /// What the names of all namespaces begin with.
    name: String,
    pub(crate) folder: TempDir,
    nodes: Vec<Process>,
}

pub(crate) const IDS: [u8; 3] = [1, 2, 3];

pub(crate) fn machines(test: &str) -> Machines {
    let name = format!("quorate-{}-{test}", std::process::id());
    run("nft", "-V").expect("this test needs nftables");
    run("ip", &format!("netns add {name}-0")).expect("this test needs root and iproute2");
    let machines = Machines { name, folder: tempfile::tempdir().unwrap(), nodes: Vec::new() };
    machines.connect();
    machines
}

fn run(program: &str, arguments: &str) -> Result<(), String> {
    let ran = Command::new(program).args(arguments.split(' ')).stdin(Stdio::null()).output();
    let output = ran.map_err(|error| error.to_string())?;
    if output.status.success() { Ok(()) } else { Err(stderr(&output)) }
}

fn ip(arguments: &str) {
    run("ip", arguments).unwrap_or_else(|error| panic!("ip {arguments}: {error}"));
}

impl Machines {
    /// Connects the machines to a bridge, which has the namespace with the number 0.
    fn connect(&self) {
        let name = &self.name;
        ip(&format!("-n {name}-0 link add switch type bridge"));
        ip(&format!("-n {name}-0 link set switch up"));

        for id in IDS {
            ip(&format!("netns add {name}-{id}"));
            ip(&format!("link add port{id} netns {name}-0 type veth peer name eth0 netns {name}-{id}"));
            ip(&format!("-n {name}-0 link set port{id} master switch up"));
            ip(&format!("-n {name}-{id} link set lo up"));
            ip(&format!("-n {name}-{id} link set eth0 up"));
            self.set_address(id, id);
        }
    }

    /// Gives a machine the address 10.99.0.`last_byte`.
    pub(crate) fn set_address(&self, id: u8, last_byte: u8) {
        ip(&format!("-n {}-{id} address flush dev eth0", self.name));
        ip(&format!("-n {}-{id} address add 10.99.0.{last_byte}/24 dev eth0", self.name));
    }

    /// Sets the addresses to which the names node-1, node-2 and node-3 resolve.
    fn set_names(&self, addresses: [String; 3]) {
        let lines = IDS.iter().zip(addresses).map(|(id, address)| format!("{address} node-{id}\n"));
        self.set_hosts(&lines.collect::<String>());
    }

    /// Sets the file `/etc/hosts` of all machines.
    pub(crate) fn set_hosts(&self, hosts: &str) {
        for id in IDS {
            let folder = self.etc_directory(id);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("hosts"), hosts).unwrap();
        }
    }

    /// The directory whose files `ip netns exec` mounts over those in /etc.
    fn etc_directory(&self, id: u8) -> PathBuf {
        Path::new("/etc/netns").join(format!("{}-{id}", self.name))
    }

    /// Has a machine's firewall drop everything that arrives.
    fn cut(&self, id: u8) {
        self.nft(id, "add table inet cut");
        self.nft(id, "add chain inet cut arrivals { type filter hook input priority 0; policy drop; }");
    }

    fn heal(&self, id: u8) {
        self.nft(id, "delete table inet cut");
    }

    fn nft(&self, id: u8, rule: &str) {
        let output = self.command(id, "nft").arg(rule).output().unwrap();
        assert!(output.status.success(), "{rule}: {}", stderr(&output));
    }

    /// A command on a machine, in the directory that all share.
    pub(crate) fn command(&self, id: u8, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &format!("{}-{id}", self.name), program]);
        command.current_dir(self.folder.path()).stdin(Stdio::null());
        command
    }

    pub(crate) fn quorate(&self, id: u8, arguments: &str) -> Command {
        let mut command = self.command(id, env!("CARGO_BIN_EXE_quorate"));
        command.args(arguments.split_whitespace());
        command
    }

    /// Starts a node on each machine. For a machine's id, `host` returns its name or IP address, and `client`
    /// the address on which its node listens for clients.
    fn serve(&mut self, host: impl Fn(u8) -> String, client: impl Fn(u8) -> String) {
        let names: Vec<_> = IDS.iter().map(|id| format!("{id}={}", host(*id))).collect();
        let issued = output_of(self.quorate(1, &format!("certificate {}", names.join(" "))));
        assert!(issued.status.success(), "{}", stderr(&issued));

        fs::write(self.folder.path().join("password"), "open sesame\n").unwrap();
        let peers: Vec<_> = IDS.iter().map(|id| format!("--peer {id}={}:7101", host(*id))).collect();
        let peers = peers.join(" ");

        for id in IDS {
            let command = self.quorate(
                id,
                &format!(
                    "serve --id {id} --data data-{id} --client {} {peers} --certificates certificates/node-{id} \
                     --client-certificates certificates/node-{id} --client-password-file password --log info",
                    client(id)
                ),
            );
            self.nodes.push(Process::start(command));
        }

        for node in &self.nodes {
            node.wait_for("ready node=");
        }

        let access = "--authority certificates/ca.crt --password-file password";
        let created = output_of(self.quorate(1, &format!("init --client {}:7001 {access}", host(1))));
        assert!(created.status.success(), "{}", stderr(&created));
    }

    /// Sends a command from one machine to the node on another.
    fn ask(&self, from: u8, to: &str, command: &str) -> Output {
        let access = "--authority certificates/ca.crt --password-file password --timeout 2s";
        output_of(self.quorate(from, &format!("client --client {to}:7001 {access} {command}")))
    }

    /// Waits until a command gets this reply.
    pub(crate) fn wait_for_reply(&self, from: u8, to: &str, command: &str, reply: &str) {
        eventually(&format!("{command}: {reply}"), || {
            (stdout(&self.ask(from, to, command)).trim_end() == reply).then_some(())
        });
    }

    fn leader(&self, to: &str) -> u8 {
        eventually("a leader", || {
            let info = stdout(&self.ask(1, to, "INFO replication"));
            info.lines().find_map(|line| line.strip_prefix("raft_leader:")?.trim().parse().ok())
        })
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        self.nodes.clear();
        for id in IDS {
            // The directory exists only if the test has set host names.
            let _ = fs::remove_dir_all(self.etc_directory(id));
            let _ = run("ip", &format!("netns delete {}-{id}", self.name));
        }
        let _ = run("ip", &format!("netns delete {}-0", self.name));
    }
}

fn address(id: u8) -> String {
    format!("10.99.0.{id}")
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn machines_serve_clients_over_tls_while_one_of_them_is_cut_off() {
    let mut machines = machines("cut");
    machines.serve(address, |id| format!("{}:7001", address(id)));
    machines.wait_for_reply(1, &address(2), "SET greeting hello", "OK");
    machines.wait_for_reply(2, &address(3), "GET greeting", "hello");

    let rejected = |arguments: &str| {
        let output = output_of(machines.quorate(1, &format!("client --client 10.99.0.2:7001 {arguments}")));
        assert!(!output.status.success(), "{arguments}");
        stdout(&output) + &stderr(&output)
    };
    assert!(rejected("GET greeting").contains("must be encrypted: pass ca.crt with --authority"));

    let unauthenticated = rejected("--authority certificates/ca.crt GET greeting");
    assert!(unauthenticated.starts_with("NOAUTH Authentication required."), "{unauthenticated}");

    let leader = machines.leader(&address(1));
    let other = IDS.into_iter().find(|id| *id != leader).unwrap();
    machines.cut(leader);
    machines.wait_for_reply(other, &address(other), "SET greeting goodbye", "OK");
    machines.heal(leader);
    machines.wait_for_reply(other, &address(leader), "GET greeting", "goodbye");
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn a_machine_may_move_to_another_address() {
    let mut machines = machines("move");
    machines.set_names(IDS.map(address));
    machines.serve(|id| format!("node-{id}"), |_| "0.0.0.0:7001".to_owned());
    machines.wait_for_reply(1, "node-3", "SET greeting hello", "OK");

    machines.set_address(3, 33);
    machines.set_names([1, 2, 33].map(address));
    machines.wait_for_reply(1, "node-3", "GET greeting", "hello");
    machines.wait_for_reply(3, "node-3", "SET greeting goodbye", "OK");
    machines.wait_for_reply(3, "node-1", "GET greeting", "goodbye");
}

#[test]
#[ignore = "needs root, iproute2 and nftables"]
fn names_may_stand_for_ipv6_addresses_alone() {
    let mut machines = machines("six");
    for id in IDS {
        ip(&format!("-n {}-{id} address flush dev eth0", machines.name));
        ip(&format!("-n {}-{id} address add fd99::{id}/64 dev eth0 nodad", machines.name));
    }

    machines.set_names(IDS.map(|id| format!("fd99::{id}")));
    machines.serve(|id| format!("node-{id}"), |_| "[::]:7001".to_owned());
    machines.wait_for_reply(1, "node-3", "SET greeting hello", "OK");
    machines.wait_for_reply(2, "node-2", "GET greeting", "hello");
}
