use clap::{Parser, Subcommand};

use crate::{
    bench, certificate, check, client, clock, cluster, curves, demo, dump, gossip, history, member, phi,
    play, rescue, restore, ring, serve, sim, status,
};

const EXAMPLES: &str = "\
Examples:
  quorate cluster                           three nodes on this machine, until Ctrl-C
  quorate certificate 1=10.0.0.1 2=10.0.0.2 certificates for nodes on several machines
  quorate client SET greeting hello         one command, to any node
  quorate client                            a prompt
  quorate member replace 3 4 10.0.0.4:7101  a new node for a lost one
  quorate bench --seconds 5                 throughput and latency
  quorate demo                              a tour of 15 seconds
  quorate play                              see Raft and a replicated store at work, in your browser
  quorate check --model cas-register FILE   is a recorded history linearizable?
  quorate clock draw LOG -o log.svg         a diagram of events with vector clocks
  quorate ring compare                      what a change of nodes moves, for every algorithm
  quorate phi ping tcp:127.0.0.1:7001       watch an address with a failure detector
  quorate gossip --id 1 --listen 7301       a member of a group, which sees who is alive

Any Redis client works too: redis-cli -p 7002 GET greeting";

/// A replicated, crash-safe key-value store that speaks the Redis protocol.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, after_help = EXAMPLES, arg_required_else_help = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Serve(serve::Options),
    Cluster(cluster::Options),
    Certificate(certificate::Options),
    Client(client::Options),
    Status(status::Options),
    Member(member::Options),
    Bench(bench::Options),
    Sim(sim::Options),
    Check(check::Options),
    History(history::Options),
    Clock(clock::Options),
    Ring(ring::Options),
    Phi(phi::Options),
    Gossip(gossip::Options),
    Curves(curves::Options),
    Play(play::Options),
    Demo(demo::Options),
    Dump(dump::Options),
    Restore(restore::Options),
    Rescue(rescue::Options),
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::Arguments;

    #[test]
    fn the_arguments_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn every_command_and_every_option_is_explained() {
        for command in Arguments::command().get_subcommands() {
            assert!(command.get_about().is_some(), "{} has no explanation", command.get_name());
            assert!(command.get_after_help().is_some(), "{} has no examples", command.get_name());
            for option in command.get_arguments() {
                assert!(
                    option.get_help().is_some(),
                    "{} {} has no help",
                    command.get_name(),
                    option.get_id()
                );
            }
        }
    }
}
