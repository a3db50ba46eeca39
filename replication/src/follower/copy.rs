use alloc::vec::Vec;

use super::{
    epochs::{Epochs, Fenced},
    leader::{Answer, Base, Leader, Question, Reply},
};

/// The side of a copy: knows what it has, and what to ask for.
///
/// ```
/// use quorate_replication::follower::{Change, Epochs, Follower, Leader};
///
/// let log = ["a", "b", "c"];
/// let mut leader = Leader::new(1, Epochs::default())?;
/// leader.append(3);
///
/// let mut follower = Follower::default();
/// let answer = leader.answer(follower.ask(), 2, |index| log.get(index as usize - 1).copied())?;
/// assert_eq!(follower.receive(answer)?, Change::Append(vec!["a", "b"]));
/// assert_eq!(follower.lag(), 1);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Follower {
    /// The newest epoch that this copy knows.
    epoch: u64,
    epochs: Epochs,
    /// The index of the leader's last entry when it last answered.
    end: u64,
}

/// What to do with the copy. Do it, and sync it, before you send the next question: the question says that it is done.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Change<E> {
    /// Append these entries, if there are any.
    Append(Vec<E>),
    /// Remove all entries after this index. An earlier leader had written them, but the present one never got them. If the copy has only a
    /// state that includes some of them, begin anew with an empty copy, and [`fence`](Follower::fence) it.
    Cut {
        /// The index of the last entry that stays; 0 if none does.
        after: u64,
    },
}

impl Follower {
    /// Goes on with a copy that has these entries. After a restart, also [`fence`](Self::fence) the [`epoch`](Self::epoch) that you have stored.
    pub fn new(epochs: Epochs) -> Self {
        let last = epochs.last();
        Self { epoch: last.epoch, end: last.index, epochs }
    }

    /// Refuses leaders of earlier epochs from now on. Call it when a new leader is appointed, before that one begins: then the old one
    /// can reach no copy any more. Otherwise this copy learns of the epoch from the new leader's first answer.
    pub fn fence(&mut self, epoch: u64) {
        self.epoch = self.epoch.max(epoch);
    }

    /// The newest epoch that this copy knows. It refuses leaders of earlier ones. Store it when it has changed, before you send the next question:
    /// the entries alone do not say which leaders were refused.
    pub const fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The question to send to the leader. Send it after each answer that had entries, when the leader says that there are new ones, and
    /// from time to time, because messages may be lost.
    pub fn ask(&self) -> Question {
        Question { epoch: self.epoch, last: self.epochs.last() }
    }

    /// Takes the leader's answer. One that is late or repeated changes nothing.
    ///
    /// # Errors
    /// If an old leader has sent it.
    pub fn receive<E>(&mut self, answer: Answer<E>) -> Result<Change<E>, Fenced> {
        let Answer { epoch, end, asked, reply } = answer;
        self.hear(epoch, end)?;
        if asked != self.epochs.last() {
            return Ok(Change::Append(Vec::new()));
        }
        Ok(match reply {
            Reply::Append(entries) => {
                for (epoch, _) in &entries {
                    self.epochs.append(*epoch, 1);
                }
                Change::Append(entries.into_iter().map(|(_, entry)| entry).collect())
            }
            Reply::Cut { end } => {
                let after = end.index.min(self.epochs.end_of(end.epoch).index);
                self.epochs.cut(after);
                Change::Cut { after }
            }
        })
    }

    /// Takes over the state that a leader has sent instead of entries. Returns whether to replace the whole copy by it; if not, it is late or
    /// repeated, and the copy has more.
    ///
    /// # Errors
    /// If an old leader has sent it.
    pub fn replace(&mut self, base: Base) -> Result<bool, Fenced> {
        let Base { epoch, end, epochs } = base;
        self.hear(epoch, end)?;
        let is_new = epochs.last() > self.epochs.last();
        if is_new {
            self.epochs = epochs;
        }
        Ok(is_new)
    }

    /// A leader of this epoch says where its log ends.
    fn hear(&mut self, epoch: u64, end: u64) -> Result<(), Fenced> {
        if epoch < self.epoch {
            return Err(Fenced { old: epoch, new: self.epoch });
        }
        self.fence(epoch);
        self.end = end;
        Ok(())
    }

    /// How many entries the leader had more than this copy when it last answered.
    pub fn lag(&self) -> u64 {
        self.end.saturating_sub(self.epochs.last().index)
    }

    /// Which epoch wrote which entries, to be stored with the copy.
    pub const fn epochs(&self) -> &Epochs {
        &self.epochs
    }

    /// Becomes the leader of a new epoch. What this copy has not got is lost, so choose the one whose last entry has the greatest
    /// [`Place`](super::Place).
    ///
    /// # Errors
    /// If this copy knows another leader of this epoch or of a later one.
    pub fn lead(&self, epoch: u64) -> Result<Leader, Fenced> {
        if epoch <= self.epoch {
            return Err(Fenced { old: epoch, new: self.epoch });
        }
        Leader::new(epoch, self.epochs.clone())
    }
}
