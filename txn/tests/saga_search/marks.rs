//! The rare situations that the runs must reach.

use std::collections::BTreeSet;

/// Those that one run has reached.
pub(super) type Marks = BTreeSet<&'static str>;

pub(super) const COMPLETED: &str = "a saga completes";
pub(super) const FAILED: &str = "a saga ends with a failed step";
pub(super) const CANCELLED: &str = "a saga ends as cancelled";
pub(super) const UNRECORDED: &str = "a restart loses the reason for a compensation";
pub(super) const MANY_ABANDONED: &str = "a saga ends after more than 64 of its queued calls were abandoned";
pub(super) const ID_RECORDED_LATE: &str = "a WAL with sagas lacks the id of its node";
pub(super) const UNKNOWN_PLAN: &str = "a start names no plan";
pub(super) const BUSY: &str = "a start finds too many open sagas";
pub(super) const INVALID_PLAN: &str = "an input gives no valid plan";
pub(super) const TOO_LARGE: &str = "an input or a result is too large";
pub(super) const LARGEST: &str = "an input or a result has the largest size";
pub(super) const NOT_RUNNING: &str = "a report is about no open call";
pub(super) const INVALID_RESULT: &str = "a result has another type than its step";
pub(super) const OTHER_CALL: &str = "a completion names another step";
pub(super) const COMPLETION: &str = "a completion ends a call";
pub(super) const NOT_STUCK: &str = "an open call cannot be settled";
pub(super) const SETTLED_RUNNING: &str = "a running call is settled";
pub(super) const SETTLED_BLOCKED: &str = "a resumed compensation is settled while it waits for later steps";
pub(super) const SETTLED_AFTER_END: &str = "a settlement becomes durable after its saga has ended";
pub(super) const UNKNOWN_SAGA: &str = "a cancellation names no started saga";
pub(super) const TOO_LATE: &str = "a cancellation is too late";
pub(super) const CANCELLED_RUNNING: &str = "a saga is cancelled while all its calls run";
pub(super) const CANCELLED_BETWEEN_STAGES: &str = "a saga is cancelled between two stages";
pub(super) const CANCELLED_PIVOT: &str = "a saga is cancelled while its pivot is queued";
pub(super) const SLOW: &str = "a call keeps running without its slot";
pub(super) const CALLED_AFTER_WAIT: &str = "a step is called again after its wait";
pub(super) const EXHAUSTED_AFTER_WAIT: &str = "a step that has waited in its last attempt is abandoned";
pub(super) const REFUSED_AFTER_WAIT: &str = "a step refuses after its wait";
pub(super) const EXPIRED: &str = "a step is still pending after its wait";
pub(super) const LONGEST_BACKOFF: &str = "a backoff has stopped doubling";
pub(super) const OVERTAKEN: &str = "a compensation overtakes a stuck one";
pub(super) const HELD_INDIRECTLY: &str = "a stuck compensation holds back a step that it takes indirectly";
pub(super) const LIMITED: &str = "a call waits for the limit of its name while a slot is free";
pub(super) const SHARED_FAIRLY: &str = "a slot goes to a name with fewer calls than another that waits";
pub(super) const COMMAND_BEFORE_WAKE: &str = "a command is the first input of a node with open sagas";
pub(super) const INDEXED_WITH_TAKES: &str = "a compensation of `undoable_with_takes` has an index above 0";
pub(super) const LACKS_VALUE: &str = "a function is not called, because a value that it needs is missing";
pub(super) const EFFECT_OF_FAILURE: &str = "the step that has failed its saga has had an effect";
pub(super) const ENDED_AGAIN: &str = "a restart repeats an outcome";
pub(super) const CHANGE_REJECTED: &str = "a node does not start with a changed plan";
pub(super) const CHANGE_BEFORE_RECORD: &str = "a plan changes while a saga has no recorded step";
pub(super) const CHANGE_ACCEPTED: &str = "a node with open sagas starts with a changed plan";
pub(super) const TYPE_CHANGED: &str = "a script cannot decode a stored value";
pub(super) const JSON_TUPLE: &str = "a step that takes several results as JSON is called";
pub(super) const OTHER_FORMAT: &str = "a completion has the other format";
pub(super) const FORMAT_CHANGED: &str = "a node does not start with the other format";
pub(super) const ENDED_IN_OUTAGE: &str = "the last sagas end while a service stays down";
pub(super) const INVALID_ID: &str = "a start has an empty or overlong id";
pub(super) const REPEATED_BEFORE_SYNC: &str = "a start is repeated before it is durable";
pub(super) const REPEATED_AFTER_RESTART: &str = "the start of an open saga is repeated after a restart";
pub(super) const REPEATED_AFTER_END: &str = "a start is repeated after the end of its saga";
pub(super) const REPEATED_AFTER_BOTH: &str = "a start is repeated after the end and a restart";
pub(super) const ID_OF_OPEN_SAGA: &str = "another start has the id of an open saga";
pub(super) const ID_OF_ENDED_SAGA: &str = "another start has the id of a remembered saga";
pub(super) const ID_REUSED: &str = "a start has a forgotten id";
pub(super) const TOO_MANY_OUTCOMES: &str = "a start finds too many young outcomes";
pub(super) const RESULTS_REMEMBERED: &str = "the results of a saga are remembered";
pub(super) const RESULTS_DROPPED: &str = "the results of a saga are too large to be remembered";
pub(super) const KEPT_ALTHOUGH_OLD: &str = "an old outcome is kept, because no limit is exceeded";
pub(super) const KEPT_ALTHOUGH_FULL: &str = "a young outcome is kept, although a limit is exceeded";
pub(super) const FORGOTTEN_FOR_BYTES: &str = "an outcome is forgotten for `remember_bytes`";
pub(super) const FORGOTTEN_FOR_COUNT: &str = "an outcome is forgotten for `remembered_max`";
pub(super) const FORGOTTEN_FROM_THE_FUTURE: &str =
    "an outcome that a wrong clock puts into the future is forgotten";
pub(super) const REASON_RECOVERED: &str = "a restart finds the reason for a compensation";
pub(super) const REASON_WITHOUT_FAILURE: &str =
    "a crash keeps a reason, and loses the record that follows it";
pub(super) const COMPLETED_COMPENSATION: &str = "a completion has the key of a compensation";

pub(super) const ALL: &[&str] = &[
    COMPLETED,
    FAILED,
    CANCELLED,
    UNRECORDED,
    MANY_ABANDONED,
    ID_RECORDED_LATE,
    UNKNOWN_PLAN,
    BUSY,
    INVALID_PLAN,
    TOO_LARGE,
    LARGEST,
    NOT_RUNNING,
    INVALID_RESULT,
    OTHER_CALL,
    COMPLETION,
    NOT_STUCK,
    SETTLED_RUNNING,
    SETTLED_BLOCKED,
    SETTLED_AFTER_END,
    UNKNOWN_SAGA,
    TOO_LATE,
    CANCELLED_RUNNING,
    CANCELLED_BETWEEN_STAGES,
    CANCELLED_PIVOT,
    SLOW,
    CALLED_AFTER_WAIT,
    EXHAUSTED_AFTER_WAIT,
    REFUSED_AFTER_WAIT,
    EXPIRED,
    LONGEST_BACKOFF,
    OVERTAKEN,
    HELD_INDIRECTLY,
    LIMITED,
    SHARED_FAIRLY,
    COMMAND_BEFORE_WAKE,
    INDEXED_WITH_TAKES,
    LACKS_VALUE,
    EFFECT_OF_FAILURE,
    ENDED_AGAIN,
    CHANGE_REJECTED,
    CHANGE_BEFORE_RECORD,
    CHANGE_ACCEPTED,
    TYPE_CHANGED,
    JSON_TUPLE,
    OTHER_FORMAT,
    FORMAT_CHANGED,
    ENDED_IN_OUTAGE,
    INVALID_ID,
    REPEATED_BEFORE_SYNC,
    REPEATED_AFTER_RESTART,
    REPEATED_AFTER_END,
    REPEATED_AFTER_BOTH,
    ID_OF_OPEN_SAGA,
    ID_OF_ENDED_SAGA,
    ID_REUSED,
    TOO_MANY_OUTCOMES,
    RESULTS_REMEMBERED,
    RESULTS_DROPPED,
    KEPT_ALTHOUGH_OLD,
    KEPT_ALTHOUGH_FULL,
    FORGOTTEN_FOR_BYTES,
    FORGOTTEN_FOR_COUNT,
    FORGOTTEN_FROM_THE_FUTURE,
    REASON_RECOVERED,
    REASON_WITHOUT_FAILURE,
    COMPLETED_COMPENSATION,
];
