//! `QUORATE`, the command for operators, and its subcommand `MEMBERS`, which shows and changes the members of
//! the cluster. It is not in the table of commands, so tools for Redis do not list it.

use core::fmt::Write as _;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_host::Address;
use quorate_machine::NodeId;
use quorate_raft::{Members, Role};
use quorate_replica::{Change, Member, MemberRole, checks::moves_member};
use tokio::sync::oneshot;

use super::{STOPPED, Shared, admin};
use crate::{
    core::{Command, Core, Failure},
    number,
    reply::Reply,
};

const USAGE: &str = "ERR usage: QUORATE INIT, QUORATE MEMBERS, QUORATE MEMBERS ADD id address, QUORATE MEMBERS REMOVE id, \
    QUORATE MEMBERS REPLACE id new-id address, QUORATE MEMBERS REPLACE-DISK id address, \
    QUORATE TRANSFER [id], QUORATE OK-TO-STOP id, or QUORATE COMPACT";

/// The node addresses that this node was configured with.
#[derive(Debug)]
pub(crate) struct Known {
    pub(crate) network: quorate_host::Network,
    pub(crate) addresses: BTreeMap<NodeId, Address>,
    /// Whether the node has a password, but no certificates.
    pub(crate) rejects_peers: bool,
}

/// A parsed command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Init,
    List,
    Add(NodeId, Address),
    Remove(NodeId),
    Replace(NodeId, NodeId, Address),
    ReplaceDisk(NodeId, Address),
    Admin(Command),
}

/// Whether this is `QUORATE`, whatever its arguments.
pub(super) fn is_admin_command(words: &[Bytes]) -> bool {
    words.first().is_some_and(|name| name.eq_ignore_ascii_case(b"QUORATE"))
}

/// Returns the error line if the arguments are wrong.
pub(super) fn parse(words: &[Bytes]) -> Result<Request, Reply> {
    let [_, subcommand, rest @ ..] = words else { return Err(Reply::error(USAGE)) };
    let action = rest.first().map_or_default(|word| word.to_ascii_uppercase());
    match (subcommand.to_ascii_uppercase().as_slice(), action.as_slice(), rest) {
        (b"INIT", _, []) => Ok(Request::Init),
        (b"TRANSFER", _, []) => Ok(Request::Admin(Command::TransferLeadership(None))),
        (b"TRANSFER", _, [id]) => Ok(Request::Admin(Command::TransferLeadership(Some(node(id)?)))),
        (b"OK-TO-STOP", _, [id]) => Ok(Request::Admin(Command::OkToStop(node(id)?))),
        (b"COMPACT", _, []) => Ok(Request::Admin(Command::Compact)),
        (b"MEMBERS", _, []) => Ok(Request::List),
        (b"MEMBERS", b"ADD", [_, id, at]) => Ok(Request::Add(node(id)?, address(at)?)),
        (b"MEMBERS", b"REMOVE", [_, id]) => Ok(Request::Remove(node(id)?)),
        (b"MEMBERS", b"REPLACE", [_, id, new, at]) => {
            Ok(Request::Replace(node(id)?, node(new)?, address(at)?))
        }
        (b"MEMBERS", b"REPLACE-DISK", [_, id, at]) => Ok(Request::ReplaceDisk(node(id)?, address(at)?)),
        _ => Err(Reply::error(USAGE)),
    }
}

fn node(text: &[u8]) -> Result<NodeId, Reply> {
    number::unsigned(text).map(NodeId).ok_or(Reply::error("ERR a node id must be a number"))
}

fn address(text: &[u8]) -> Result<Address, Reply> {
    let address = std::str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    address.ok_or(Reply::error("ERR write the address of a node as host:port"))
}

pub(super) async fn answer(shared: &Shared, request: Request) -> Reply {
    match request {
        Request::Init => init(shared).await,
        Request::List => {
            let known = shared.known.addresses.clone();
            let list = move |core: &Core, _: &super::Desk| describe(core, &known);
            shared.handle.inspect(list).await.map_or(Reply::error(STOPPED), Reply::bulk)
        }
        Request::Add(id, address) => change(shared, Some((id, address)), None).await,
        Request::Remove(id) => change(shared, None, Some(id)).await,
        Request::Replace(id, new, address) => change(shared, Some((new, address)), Some(id)).await,
        Request::ReplaceDisk(id, address) => replace_disk(shared, id, &address).await,
        Request::Admin(command) => admin::answer(shared, command).await,
    }
}

async fn init(shared: &Shared) -> Reply {
    let member = match shared.handle.listen_for_cluster(shared.election_timeout).await {
        Ok(Some(member)) => member.0,
        Ok(None) => return admin::answer(shared, Command::NewCluster).await,
        Err(_) => return Reply::error(STOPPED),
    };

    let line = format!(
        "{}. Its node {member} has contacted this node: correct --data, or, if that directory is lost, see \
         `quorate member replace-disk --help`. To start a new cluster instead, stop the nodes of the existing one",
        Failure::ClusterExists
    );
    Reply::Error(line.into())
}

/// Returns the error line if this would move a member to an address at which it does not respond.
async fn check_move(shared: &Shared, id: NodeId, address: &Address) -> Result<(), Reply> {
    let text = address.to_string();
    let is_move = shared.handle.inspect(move |core, _| moves_member(core.raft(), id, &text)).await;
    if !is_move.map_err(|_| Reply::error(STOPPED))? {
        return Ok(());
    }

    let outcome = shared.handle.check_move(id, address).await.map_err(|_| Reply::error(STOPPED))?;
    outcome.map_err(|error| Reply::Error(format!("ERR {error}").into()))
}

/// Returns the error line if this node may not connect to the address.
fn check_address(shared: &Shared, address: &Address) -> Result<(), Reply> {
    if shared.known.rejects_peers {
        return Err(Reply::error(
            "ERR a node with a password needs certificates to have peers: restart it with --certificates",
        ));
    }

    let Some(address) = address.to_socket() else { return Ok(()) };
    shared.known.network.check(address).map_err(|error| Reply::Error(format!("ERR {error}").into()))
}

async fn replace_disk(shared: &Shared, id: NodeId, address: &Address) -> Reply {
    if let Err(rejection) = check_address(shared, address) {
        return rejection;
    }

    admin::answer(shared, Command::ReplaceDisk(id, address.to_string().into())).await
}

/// Replies as soon as the change has begun. Getting the log to a new member can take long.
async fn change(shared: &Shared, add: Option<(NodeId, Address)>, remove: Option<NodeId>) -> Reply {
    if let Some((_, address)) = &add
        && let Err(rejection) = check_address(shared, address)
    {
        return rejection;
    }

    let ids = shared.handle.inspect(|core, _| core.raft().members().target()).await;
    let Ok(ids) = ids else { return Reply::error(STOPPED) };
    let added = add.as_ref().map(|(id, _)| *id);

    // A replacement may be retried after it has removed the old node.
    let is_retry = added.is_some_and(|id| ids.contains(&id));
    if let Some(removed) = remove
        && !is_retry
        && !ids.contains(&removed)
    {
        let members: Vec<_> = ids.iter().map(|id| id.0.to_string()).collect();
        let members = members.join(", ");
        let line = format!("ERR node {} is not a member; the members are {members}", removed.0);
        return Reply::Error(line.into());
    }

    if added.is_some() && added == remove {
        return Reply::error(
            "ERR the new node needs another id; to keep the id, run `quorate member replace-disk`",
        );
    }

    if let Some((id, address)) = &add
        && let Err(rejection) = check_move(shared, *id, address).await
    {
        return rejection;
    }

    let add = add.map(|(id, address)| (id, address.to_string().into()));
    let change = Change { add: add.into_iter().collect(), remove: remove.into_iter().collect() };

    let (outcome, outcome_receiver) = oneshot::channel();
    let entered =
        shared.handle.enter(|desk, commands| desk.submit(Command::Change(change), outcome, commands)).await;
    if entered.is_err() {
        return Reply::error(STOPPED);
    }

    match outcome_receiver.await {
        Ok(Ok(_)) => Reply::OK,
        Ok(Err(failure)) => Reply::Error(failure.to_string().into()),
        Err(_) => Reply::error("UNKNOWN the node has stopped; the change may or may not have begun"),
    }
}

/// A line about the cluster, and one for each member.
fn describe(core: &Core, known: &BTreeMap<NodeId, Address>) -> String {
    let raft = core.raft();
    let members = core.raft().members();
    let status = raft.status();
    let mut text = String::new();
    let leader = status.leader.map_or_else(|| "none".to_owned(), |leader| leader.0.to_string());

    // Writing to a string cannot fail.
    let _ = write!(
        text,
        "node={} leads={} leader={leader} term={} changed-at={} settled={} log={}",
        status.id.0,
        u8::from(status.role == Role::Leader),
        status.term.0,
        members.at().0,
        u8::from(raft.are_members_settled()),
        status.last.index.0
    );
    if let Some(waiting) = core.waiting() {
        let _ = write!(text, " waiting={} message={waiting}", waiting.label());
    }
    text.push('\n');

    for Member { id, role, progress, .. } in core.members() {
        let state = if role == MemberRole::Voter { "member" } else { role.as_str() };
        let _ = write!(text, "id={id} state={state} address={}", address_of(NodeId(id), members, known));
        if let Some(peer) = raft.progress().find(|peer| peer.id == NodeId(id) && peer.last_contact.is_some())
        {
            let _ = write!(text, " log={}", peer.matched.0);
        }
        if let Some(progress) = progress {
            let _ =
                write!(text, " lag={} snapshot={}", progress.lag, u8::from(progress.is_receiving_snapshot));
            if let Some(since) = progress.last_contact {
                let _ = write!(text, " contact-ms={}", since.as_millis());
            }
            if progress.has_other_wal {
                text.push_str(" other-directory=1");
            }
        }
        if raft.has_restored_wal(NodeId(id)) {
            text.push_str(" restored=1");
        }
        text.push('\n');
    }

    text
}

/// A node's peer address. Initial members may not have announced theirs in the log.
pub(super) fn address_of(id: NodeId, members: &Members, known: &BTreeMap<NodeId, Address>) -> String {
    match members.addresses().get(&id) {
        Some(announced) if !announced.is_empty() => String::from_utf8_lossy(announced).into_owned(),
        _ => known.get(&id).map_or_default(ToString::to_string),
    }
}
