//! All tests of the simulator in one program, so that shared code is compiled and linked only once.

mod aimed;
mod application;
mod endurance;
mod explore;
mod export;
mod golden;
mod judged;
mod laws;
mod models;
mod picture;
mod plan;
mod register;
mod seeded_bugs;
mod values;
