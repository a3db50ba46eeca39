//! Rescues a node's database and WAL, restores the result, and does the same with the restored node.

use core::error::Error;

use quorate_machine::{Durable as _, NodeId, Rng, Seed};
use quorate_raft::{Image, Index, LogId, Voters};
use quorate_replica::{
    Config,
    persistent::{
        Persistent,
        offline::{Export, Import},
    },
};
use quorate_sim::{Invariant, View, harness::pick, invariant};

use super::{Cluster, database::Database, node::Node, owner};
use crate::cluster::rescues::{NAME, Rescues};

pub(super) fn have_all_writes() -> Box<dyn Invariant<Cluster>> {
    let mut rescues = Rescues::default();
    let mut rng = Rng::new(0);
    invariant(NAME, move |view: &View<'_, Cluster>, step| {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let database = &node.app().database;
        if let Some(machine) = node.machine() {
            let applied = Index(database.disk.borrow().visible.applied);
            rescues.observe(machine.inner.raft(), applied, database.sum())?;
        }
        if !rescues.is_due(step.kind) {
            return Ok(());
        }
        let mut database = database.copy(Rng::new(rng.draw()));
        let mut wal = node.image().clone();
        for generation in 0..2 {
            database.crash();
            let id = NodeId(step.node.0 + generation);
            let (last, restored, new_wal) =
                restore(&database, id, &wal, &mut rng).map_err(|why| why.to_string())?;

            // The first entry of a restored log stands for the backup, even if that is empty.
            if last.index == Index::ZERO {
                return rescues.check(&wal, last, restored.sum());
            }
            if last.index.0 < database.disk.borrow().visible.applied || new_wal.base != last {
                return Err(format!("it ends with {last:?}, and the new log follows {:?}", new_wal.base));
            }

            rescues.check(&wal, last, restored.sum())?;
            database = restored;
            wal = new_wal;
        }
        Ok(())
    })
}

/// Restores the rescue of node `id` as the next node. Returns its last entry, and that node's database and
/// WAL.
fn restore(
    database: &Database,
    id: NodeId,
    wal: &Image,
    rng: &mut Rng,
) -> Result<(LogId, Database, Image), Box<dyn Error>> {
    let mut export = Export::with_log(database, &owner(id), wal)?;
    let restored = Database::new(0, false, Rng::new(rng.draw()));
    let mut new_wal = Image::default();
    let mut state = Persistent::new(restored.clone());
    let mut import = Import::new(&mut state);
    let chunk_bytes = pick(rng, &[40, 300, 1 << 20]);

    loop {
        let chunk = export.read(chunk_bytes).map_err(|why| why.to_string())?;
        if chunk.is_empty() {
            break;
        }
        import.write(&chunk)?;
    }

    let next = NodeId(id.0 + 1);
    let config = Config::new(quorate_raft::Config::new(next, Voters::majority([next])?));
    for record in import.finish(&config, &owner(next), 0, Seed::from_parts(rng.draw(), 0))? {
        Node::absorb(&mut new_wal, record)?;
    }
    Ok((export.last, restored, new_wal))
}
