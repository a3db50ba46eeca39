//! Jepsen's bank workload: transfers between accounts that must keep the total.

use alloc::{
    collections::BTreeSet,
    format,
    string::{String, ToString as _},
    vec::Vec,
};
use core::fmt;

use super::history::{History, Operation, Status, TxnId};

/// An operation of the bank workload.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum BankOp<A> {
    /// Moves an amount from one account to another.
    Transfer {
        /// The account that pays.
        from: A,
        /// The account that receives.
        to: A,
        /// The amount.
        amount: i64,
    },
    /// Reads the balances of all accounts; `None` if one is missing. Reads of transactions that did not
    /// commit are ignored.
    Read(Vec<(A, Option<i64>)>),
}

impl<A: PartialEq> Operation for BankOp<A> {
    fn asks_the_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Transfer { .. }, Self::Transfer { .. }) => self == other,
            (Self::Read(_), Self::Read(_)) => true,
            (Self::Transfer { .. }, Self::Read(_)) | (Self::Read(_), Self::Transfer { .. }) => false,
        }
    }
}

/// The checker for the bank workload, in which transfers must preserve the total balance.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Bank<A> {
    /// The expected total of all balances. If it is `None`, the first read without other faults sets it, so
    /// that reads are compared with each other.
    pub total: Option<i64>,
    /// The existing accounts, if known.
    pub accounts: Option<BTreeSet<A>>,
    /// Whether a balance may be negative.
    pub may_be_negative: bool,
}

impl<A> Default for Bank<A> {
    fn default() -> Self {
        Self { total: None, accounts: None, may_be_negative: false }
    }
}

/// A read that is not possible if transfers are atomic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BankFinding<A> {
    /// The transaction with the read.
    pub reader: TxnId,
    /// The index of the read in the transaction.
    pub op: usize,
    /// The fault.
    pub fault: BankFault<A>,
}

/// What is wrong with a read of all balances.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BankFault<A> {
    /// The account does not exist.
    UnexpectedAccount(A),
    /// An account has no balance.
    NilBalance(A),
    /// A balance is negative.
    NegativeBalance(A, i64),
    /// The total is wrong.
    WrongTotal {
        /// The total of the balances.
        total: i128,
        /// The expected total.
        expected: i128,
    },
}

impl<A: fmt::Display> fmt::Display for BankFinding<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.shown(Places(0)))
    }
}

impl<A: fmt::Display> BankFinding<A> {
    /// The finding as text, with amounts scaled by `places`.
    pub fn shown(&self, places: Places) -> String {
        let Self { reader, op, fault } = self;
        let (name, description) = match fault {
            BankFault::UnexpectedAccount(account) => {
                ("unexpected-key", format!("{account}, which is not an account"))
            }
            BankFault::NilBalance(account) => ("nil-balance", format!("no balance for {account}")),
            BankFault::NegativeBalance(account, balance) => {
                ("negative-value", format!("a balance of {} for {account}", places.show((*balance).into())))
            }
            BankFault::WrongTotal { total, expected } => {
                let [total, expected] = [total, expected].map(|total| places.show(*total));
                ("wrong-total", format!("a total of {total} instead of {expected}"))
            }
        };
        format!("{name}: operation {op} of {reader} reads {description}")
    }
}

/// The number of decimal places of fixed-point amounts, which keep sums exact. With 2 places, 150 means
/// `1.50`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Places(pub u32);

impl Places {
    /// The places that an amount such as `-1.50` needs, or `None` if it is not a decimal number.
    pub fn of(amount: &str) -> Option<Self> {
        let (whole, fraction) = amount.split_once('.').unwrap_or((amount, "0"));
        let digits = whole.strip_prefix('-').unwrap_or(whole);
        let are_digits = [digits, fraction]
            .iter()
            .all(|part| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit()));
        let places = u32::try_from(fraction.trim_end_matches('0').len()).ok()?;
        are_digits.then_some(Self(places))
    }

    /// Parses an amount into fixed-point units. Returns `None` if it is not a number, has more places, or is
    /// too large.
    pub fn count(self, amount: &str) -> Option<i64> {
        let missing = self.0.checked_sub(Self::of(amount)?.0)?;
        let (whole, fraction) = amount.split_once('.').unwrap_or((amount, ""));
        let digits = [whole, fraction.trim_end_matches('0')].concat().parse::<i64>().ok()?;
        digits.checked_mul(10_i64.checked_pow(missing)?)
    }

    /// Formats fixed-point units as a decimal amount.
    pub fn show(self, units: i128) -> String {
        let places = self.0 as usize;
        if places == 0 {
            return units.to_string();
        }

        let sign = if units < 0 { "-" } else { "" };
        let digits = format!("{:0>width$}", units.unsigned_abs(), width = places + 1);
        let (whole, fraction) = digits.split_at(digits.len() - places);
        format!("{sign}{whole}.{fraction}")
    }
}

impl<A: Clone + Ord> Bank<A> {
    /// Finds wrong reads, ordered by their transactions.
    ///
    /// There are no false positives: if transfers read both accounts before they change them, and preserve
    /// the total, then consistent view (Adya's PL-2+) and all stronger models forbid every finding. The
    /// balances are not compared with the transfers. The time is linear in the length of the history.
    pub fn check(&self, history: &History<BankOp<A>>) -> Vec<BankFinding<A>> {
        let mut findings = Vec::new();
        let mut expected = self.total.map(i128::from);
        for (reader, transaction) in history.enumerate() {
            if transaction.status != Status::Committed {
                continue;
            }

            for (op, operation) in transaction.ops.iter().enumerate() {
                let BankOp::Read(balances) = operation else { continue };
                let finding = |fault| BankFinding { reader, op, fault };
                findings.extend(self.wrong_balances(balances).map(finding));

                let Some(total) = self.total_of(balances) else { continue };
                let expected = *expected.get_or_insert(total);
                if total != expected {
                    findings.push(finding(BankFault::WrongTotal { total, expected }));
                }
            }
        }
        findings
    }

    fn is_account(&self, account: &A) -> bool {
        self.accounts.as_ref().is_none_or(|accounts| accounts.contains(account))
    }

    fn wrong_balances<'a>(
        &'a self,
        balances: &'a [(A, Option<i64>)],
    ) -> impl Iterator<Item = BankFault<A>> + 'a {
        balances.iter().filter_map(move |(account, balance)| match balance {
            _ if !self.is_account(account) => Some(BankFault::UnexpectedAccount(account.clone())),
            None => Some(BankFault::NilBalance(account.clone())),
            Some(balance) if *balance < 0 && !self.may_be_negative => {
                Some(BankFault::NegativeBalance(account.clone(), *balance))
            }
            Some(_) => None,
        })
    }

    /// The total of a read, unless it has an unexpected account or a missing balance.
    fn total_of(&self, balances: &[(A, Option<i64>)]) -> Option<i128> {
        let mut total = 0;
        for (account, balance) in balances {
            if !self.is_account(account) {
                return None;
            }
            total += i128::from((*balance)?);
        }
        Some(total)
    }
}
