//! The tests of the values that sagas store. Their many types take far longer to optimize than to test, so `.ci/full` runs this
//! program without optimization.

mod checked_once;
mod converted_values;
#[path = "../driver.rs"]
#[allow(dead_code, reason = "the other test program uses the rest")]
mod driver;
mod json_deployments;
mod json_losses;
mod json_normalized;
mod json_values;
mod misread_values;
mod other_scripts;
mod types;
mod unstorable;
