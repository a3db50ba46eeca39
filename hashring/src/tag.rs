//! Hash tags: the part of a key that determines its slot.

/// Returns the text between the first `{` of a key and the next `}`, or the whole key if there is none or it
/// is empty. Keys with the same tag are in the same slot, so that one operation can use several of them
/// (Redis Cluster specification, "Hash tags").
///
/// ```
/// use quorate_hashring::slots::hash_tag;
///
/// assert_eq!(hash_tag(b"{user1000}.following"), b"user1000");
/// assert_eq!(hash_tag(b"foo{}{bar}"), b"foo{}{bar}");
/// ```
#[cfg_attr(not(feature = "rebalance"), expect(unreachable_pub, reason = "only `slots` exports it"))]
pub fn hash_tag(key: &[u8]) -> &[u8] {
    find_tag(key).unwrap_or(key)
}

fn find_tag(key: &[u8]) -> Option<&[u8]> {
    let open = key.iter().position(|&byte| byte == b'{')?;
    let rest = key.get(open + 1..)?;
    let close = rest.iter().position(|&byte| byte == b'}')?;
    rest.get(..close).filter(|tag| !tag.is_empty())
}
