//! Checks the names of the functions on a design page. The tests of several crates include this file.

use std::{fs, path::Path};

/// The last column of a page's tables has lists such as "`file.rs`: `first`, `second`; `other.rs`: `third`". Checks that each
/// of these functions is in its file, and returns their number. Both paths are relative to the crate.
pub(crate) fn count_existing(page: &str, sources: &str) -> usize {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(root.join(page)).expect(page);
    let last_cells = text.lines().filter_map(|line| line.strip_suffix(" |")?.rsplit("| ").next());

    let mut count = 0;
    for list in last_cells.flat_map(|cell| cell.split("; ")) {
        let Some((file, functions)) = list.split_once("`: ") else { continue };
        let file = file.trim_start_matches('`');
        let source = fs::read_to_string(root.join(sources).join(file)).expect(file);

        for name in functions.split(", ") {
            let name = name.trim_matches('`');
            assert!(source.contains(&format!("fn {name}(")), "{file} has no function `{name}`");
            count += 1;
        }
    }
    count
}
