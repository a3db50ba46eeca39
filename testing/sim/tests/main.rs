//! All tests of the simulator in one program, so that shared code is compiled and linked only once.

mod adaptive;
mod application;
mod endurance;
mod explore;
mod explore_timers;
mod export;
mod golden;
mod history_check;
mod laws;
mod models;
mod picture;
mod plan;
mod register;
mod resolve;
mod seeded_bugs;
mod shift;
mod values;
