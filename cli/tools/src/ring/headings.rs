//! Recognizes the headings of columns, and other lines that would silently become nodes.

use std::net::Ipv6Addr;

/// A column of a table of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Column {
    Name,
    Weight,
    Domains,
    /// Text for people, which has no effect on the placement.
    Remarks,
}

/// Headings of the names that are also likely names of nodes.
const AMBIGUOUS_HEADINGS: [&str; 4] = ["node", "host", "server", "address"];

const NAME_HEADINGS: [&str; 17] = [
    "name",
    "names",
    "nodes",
    "hosts",
    "servers",
    "addresses",
    "members",
    "computers",
    "hostname",
    "hostnames",
    "nodename",
    "servername",
    "computername",
    "dnshostname",
    "fqdn",
    "ip",
    "ipaddress",
];

const DOMAIN_HEADINGS: [&str; 4] = ["in", "zone", "domain", "location"];

const REMARK_HEADINGS: [&str; 8] =
    ["note", "notes", "remark", "remarks", "comment", "comments", "description", "descriptions"];

impl Column {
    /// The column with this heading. Its case does not matter.
    pub(super) fn of(heading: &str) -> Option<Self> {
        let heading = heading.to_lowercase();
        let is_in = |known: &[&str]| known.iter().any(|known| is_spelled(known, &heading));

        if is_in(&NAME_HEADINGS) || is_in(&AMBIGUOUS_HEADINGS) {
            Some(Self::Name)
        } else if is_in(&DOMAIN_HEADINGS) {
            Some(Self::Domains)
        } else if is_in(&REMARK_HEADINGS) {
            Some(Self::Remarks)
        } else {
            is_in(&["weight"]).then_some(Self::Weight)
        }
    }
}

/// Whether a heading is the known one, perhaps with a separator before its last word, as in `host_name`.
fn is_spelled(known: &str, heading: &str) -> bool {
    match heading.rsplit_once([' ', '_', '-']) {
        Some((start, end @ ("name" | "address"))) => known.strip_suffix(end) == Some(start),
        _ => known == heading,
    }
}

fn is_ambiguous(text: &str) -> bool {
    AMBIGUOUS_HEADINGS.iter().any(|heading| text.eq_ignore_ascii_case(heading))
}

/// Rejects a name without a weight that may be something else than a node.
pub(super) fn check_name(name: &str, is_first_line: bool) -> Result<(), String> {
    let is_heading = matches!(Column::of(name), Some(Column::Name | Column::Weight));
    let kind = if is_heading && (is_first_line || !is_ambiguous(name)) {
        "a header"
    } else if name.contains('|') && name.split('|').all(|cell| Column::of(cell).is_some()) {
        return Err(format!("{name:?} looks like a header: separate the columns with commas"));
    } else if is_rule(name) {
        "a rule"
    } else if is_section(name) {
        "the name of a section"
    } else {
        return Ok(());
    };
    Err(format!("{name:?} looks like {kind}: remove this line, or add a weight if a node has that name"))
}

/// Whether the text is a horizontal line, or an ellipsis.
fn is_rule(text: &str) -> bool {
    let is_stroke = |c: char| "-=_*~+|.…–—".contains(c) || ('─'..='╿').contains(&c);
    !text.is_empty() && text.chars().all(|c| is_stroke(c) || c.is_whitespace())
}

/// Whether the text begins a section of an INI or YAML file.
fn is_section(text: &str) -> bool {
    // A link-local address may end in its interface, as in `[fe80::1%eth0]`.
    let address = text.trim_matches(['[', ']']).split('%').next().unwrap_or_default();
    if address.parse::<Ipv6Addr>().is_ok() {
        return false;
    }

    let is_bracketed = text.starts_with('[') && text.ends_with(']');
    // twemproxy's name for a Unix socket is its path and a colon.
    let is_key = text.ends_with(':') && !text.starts_with('/') && !text.contains('=');
    is_bracketed || is_key
}
