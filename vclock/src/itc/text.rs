use alloc::vec::Vec;
use core::{fmt, str::FromStr};

use super::{
    Limits, Stamp,
    tree::{Builder, Tree},
};
use crate::{
    error::{TextError, TextMistake},
    text::Scanner,
};

/// In the notation of the paper: `((1, 0), (0, 1, 0))` is the id and the history.
impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(")?;
        write_tree(f, &self.id, false)?;
        f.write_str(", ")?;
        write_tree(f, &self.history, true)?;
        f.write_str(")")
    }
}

impl fmt::Debug for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The parents of a history have a base, `(base, left, right)`; those of an id have none, `(left, right)`.
fn write_tree(f: &mut fmt::Formatter<'_>, tree: &Tree, has_bases: bool) -> fmt::Result {
    // For each open parent, whether its left half has been written.
    let mut open: Vec<bool> = Vec::new();
    for node in &tree.nodes {
        if !node.is_leaf() {
            f.write_str("(")?;
            if has_bases {
                write!(f, "{}, ", node.base)?;
            }
            open.push(false);
            continue;
        }

        write!(f, "{}", node.base)?;
        // Close the parents that this leaf completes.
        while let Some(left_written) = open.last_mut() {
            if !*left_written {
                *left_written = true;
                f.write_str(", ")?;
                break;
            }
            open.pop();
            f.write_str(")")?;
        }
    }
    Ok(())
}

/// Parses the output of `Display`, with or without spaces after commas. Like [`Stamp::decode`], it rejects
/// trees that are not in normal form or exceed the [default limits](Limits::default). The result is a copy of
/// the stamp: only one may record events.
impl FromStr for Stamp {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        let mut scanner = Scanner::new(text);
        scanner.space();
        scanner.expect('(')?;
        let id = read_tree(&mut scanner, false)?;
        comma(&mut scanner)?;
        let history = read_tree(&mut scanner, true)?;
        scanner.expect(')')?;
        scanner.end(Self { id, history, limits: Limits::default() })
    }
}

/// A parent whose closing bracket has not been read yet.
struct OpenParent {
    /// The sum of the bases down to it.
    sum: u64,
    is_left_read: bool,
}

/// Reads what [`write_tree`] writes, without recursion.
fn read_tree(scanner: &mut Scanner<'_>, has_bases: bool) -> Result<Tree, TextError> {
    let start = *scanner;
    let Limits { nodes_max, depth_max } = Limits::default();
    let mut built = Builder::default();
    // The numbers as they stand in the text, in prefix order.
    let mut written = Vec::new();
    let mut open: Vec<OpenParent> = Vec::new();

    while written.is_empty() || !open.is_empty() {
        let node = *scanner;
        if written.len() >= nodes_max || open.len() > depth_max {
            return Err(node.mistake(TextMistake::Limit));
        }

        let is_parent = scanner.take('(');
        let base = if is_parent && !has_bases { 0 } else { scanner.number()? };
        let above = open.last().map_or(0, |parent| parent.sum);
        let sum = above.checked_add(base).ok_or_else(|| node.mistake(TextMistake::TooLarge))?;
        written.push(base);

        if is_parent {
            if has_bases {
                comma(scanner)?;
            }
            built.open(None);
            open.push(OpenParent { sum, is_left_read: false });
            continue;
        }

        built.leaf(sum);
        while let Some(parent) = open.last_mut() {
            if !parent.is_left_read {
                parent.is_left_read = true;
                comma(scanner)?;
                break;
            }
            open.pop();
            scanner.expect(')')?;
        }
    }

    // The builder normalizes, so it changes exactly the trees that were not in normal form.
    let tree = built.finish();
    let is_normal = tree.nodes.iter().map(|node| &node.base).eq(&written);
    // The leaves of an id are 0 or 1.
    let is_valid = is_normal && (has_bases || written.iter().all(|value| *value <= 1));
    if is_valid { Ok(tree) } else { Err(start.mistake(TextMistake::NotNormal)) }
}

fn comma(scanner: &mut Scanner<'_>) -> Result<(), TextError> {
    scanner.expect(',')?;
    scanner.space();
    Ok(())
}
