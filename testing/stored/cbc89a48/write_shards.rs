//! Wrote `checksum`: a shard whose log has the checksum of its initial state, and one write.
//!
//! It ran as an example of `quorate-shards`, in the directory of the data.

mod tariff;

use std::error::Error;

use quorate_shards::{Config, Layout, Shards, block_on};
use tariff::Tariff;

fn main() -> Result<(), Box<dyn Error>> {
    let mut config = Config::new("checksum", 1, "checksum/1", [(1, "127.0.0.1:0")])?;
    config.settings.layout = Layout::Hash(1);
    config.settings.snapshot_log_bytes_min = 16 << 20;

    let node = Shards::<Tariff<100>>::start(config)?;
    block_on(node.new_cluster())?;
    block_on(node.write(1, 5))?;
    block_on(node.stop())?;
    Ok(())
}
