//! Jump consistent hashing (Lamping and Veach 2014).

use crate::{counted::counted_table, hash::KeyHash};

/// Jump consistent hash: the bucket of a hash, a number below `buckets`; `None` if `buckets` is 0.
///
/// This is the function in figure 1 of the paper (Lamping and Veach 2014), bit for bit. The hash need not be
/// mixed, because the function has its own random generator.
///
/// Guava's `consistentHash` rounds once where the paper rounds twice, and stops early if the generator
/// returns its largest value. So for very rare keys it returns another bucket, which may be far from this
/// one, even with few buckets.
///
/// It takes `ln buckets` steps on average, each with a floating-point division.
/// [`jump_back`](crate::jump_back) is faster but gives other values. The generator has 31 bits, so buckets
/// are equally likely only if there are far fewer than 2³¹.
///
/// ```
/// use quorate_hashring::{KeyHash, jump};
///
/// assert_eq!(jump(KeyHash::new(256), 1024), Some(520));
/// assert_eq!(jump(KeyHash::new(256), 0), None);
/// ```
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_possible_wrap,
    clippy::cast_sign_loss,
    reason = "rounds as the paper does; nothing is negative, and 2⁶³ saturates, which ends the loop"
)]
pub fn jump(hash: KeyHash, buckets: u32) -> Option<u32> {
    /// The multiplier of the paper's generator.
    const MULTIPLIER: u64 = 2_862_933_555_777_941_757;
    const TWO_TO_31: f64 = 2_147_483_648.0;

    let mut state = hash.get();
    let mut bucket = None;
    // Processors convert between floats and signed integers in one instruction.
    let mut next = 0_i64;

    // Each step increases `next` by at least one, since the divisor is at most 2³¹.
    while next < i64::from(buckets) {
        bucket = Some(next as u32);
        state = state.wrapping_mul(MULTIPLIER).wrapping_add(1);
        let divisor = ((state >> 33) as i64 + 1) as f64;
        let jumped = (next + 1) as f64;
        next = (jumped * (TWO_TO_31 / divisor)) as i64;
    }
    bucket
}

counted_table! {
    /// Jump consistent hashing: a table over [`jump`]. Nodes are numbered in the order in which they were
    /// pushed.
    ///
    /// Nodes can be added and removed only at the end. Removing one in the middle would renumber all nodes
    /// after it and move nearly all of their keys. For this reason the table is not
    /// [`Elastic`](crate::Elastic); use [`Anchor`](crate::Anchor) if any node may leave.
    ///
    /// Balance is that of random placement, disruption is the minimum, and a lookup takes `ln n` steps. The
    /// table needs no memory other than the nodes. All nodes have the same weight. Choose it for
    /// compatibility with other implementations; otherwise use [`JumpBack`](crate::JumpBack).
    ///
    /// ```
    /// use quorate_hashring::{Hashing, Jump, KeyHash, Node, Place as _};
    ///
    /// let mut shards = Jump::new(Hashing::default());
    /// for name in ["zero", "one", "two"] {
    ///     shards.push(Node::new(name))?;
    /// }
    /// let owner = shards.locate(KeyHash::new(0xdead_beef)).and_then(|index| shards.nodes().get(index));
    /// assert_eq!(owner.map(Node::name), Some("two"));
    /// # Ok::<(), quorate_hashring::AddError>(())
    /// ```
    #[doc(alias = "JumpHash")]
    Jump by jump
}
