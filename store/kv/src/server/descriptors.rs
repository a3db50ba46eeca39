//! Divides the file descriptors between clients and the node.

use crate::platform;

/// For the journal, snapshots, listening sockets, metrics and the rest of the program.
const RESERVED: usize = 128;

/// The most clients that leave enough descriptors for the node's own files and for `peers` connections of
/// other nodes.
pub(super) fn clients_max(wanted: usize, peers: usize) -> usize {
    let open_max = platform::open_files_max().and_then(|max| usize::try_from(max).ok());
    let fit = fitting(wanted, peers, open_max.unwrap_or(usize::MAX));
    if fit < wanted {
        tracing::warn!(wanted, fit, open_max, "fewer clients may connect: the limit of open files is low");
    }
    fit
}

fn fitting(wanted: usize, peers: usize, open_max: usize) -> usize {
    // If the limit on the connections of peers is out of reach, they would get all descriptors.
    let peers = if peers < open_max.saturating_sub(RESERVED) { peers } else { open_max / 2 };
    wanted.min(open_max.saturating_sub(RESERVED + peers).max(1))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_node_keeps_descriptors_for_itself() {
        assert_eq!(super::fitting(10_000, 67, usize::MAX), 10_000);
        assert_eq!(super::fitting(10_000, 67, 1_024), 1_024 - 128 - 67);
        assert_eq!(super::fitting(10_000, 600, 1_024), 1_024 - 128 - 600);
        assert_eq!(super::fitting(10_000, 67, 100), 1);
        assert_eq!(super::fitting(10_000, usize::MAX, 1_024), 512 - 128);
    }
}
