//! Books trips: a hotel, a flight, and the payment, each with an action and a compensation. The services lose
//! requests and responses, and the orchestrator crashes repeatedly. Every trip ends booked in all three
//! services, or in none. Services, disk and time are simulated.
//!
//! ```text
//! $ cargo run --example saga
//! Trip n1-2 is booked for 320.
//! Trip n1-1 is booked for 320.
//! Trip n1-3 is not possible: step card failed.
//! After 5 crashes there is 320 from ann, 320 from bob, a room for ann, a room for bob, a seat for ann, …
//! ```
#![allow(clippy::print_stdout, reason = "it prints what is booked")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the other events need no answer")]
#![allow(clippy::disallowed_types, reason = "the functions share the services")]

use std::{
    collections::BTreeMap,
    error::Error,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use quorate_txn::saga::executor::{Act, Config, Event, Executor, Job, Key, Lab, NodeId, NotDone, Script};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Trip {
    guest: String,
    budget: u32,
}

/// Simulates the three services.
#[derive(Default)]
struct Sales {
    /// Whether the request with each idempotency key has succeeded. A retry only gets this response again.
    responses: BTreeMap<Key, bool>,
    /// What each step has sold, or `None` if that was compensated.
    by_key: BTreeMap<Key, Option<String>>,
    requests: u32,
}

/// `sale` is the `job.resource` of a step, which its action and its compensation share.
enum Request {
    Sell { sale: Key, what: String },
    Cancel { sale: Key },
}

type Services = Arc<Mutex<Sales>>;

fn main() -> Result<(), Box<dyn Error>> {
    book_trips()?;
    Ok(())
}

/// Returns what is sold in the end.
pub(crate) fn book_trips() -> Result<Vec<String>, Box<dyn Error>> {
    let trip = Script::json("trip")
        .stage([Act::undoable("hotel", book_hotel, cancel), Act::undoable("flight", book_flight, cancel)])
        .stage([Act::undoable("card", charge_card, cancel).takes("hotel").takes("flight")]);

    let node = NodeId(1);
    let services = Services::default();
    let mut lab: Lab<Executor> = Lab::new();
    lab.start(node, Config::new(node, vec![trip.plan()]))?;
    for (guest, budget) in [("ann", 400), ("bob", 400), ("cid", 300)] {
        lab.submit(node, trip.begin(None, &Trip { guest: guest.into(), budget })?);
    }

    let mut events = 0;
    while let Some((_, event)) = lab.next_event(Duration::from_secs(60)) {
        match event {
            Event::Run(run) => {
                lab.submit(node, trip.execute_now(Arc::clone(&services), &run));
            }
            Event::Ended { saga, outcome: Ok(results), .. } => {
                println!("Trip {saga} is booked for {}.", trip.result::<u32>(&results, "card")?);
            }
            Event::Ended { saga, outcome: Err(why), .. } => println!("Trip {saga} is not possible: {why}."),
            _ => {}
        }

        events += 1;
        if events % 5 == 0 {
            lab.run(Duration::from_millis(1)); // the last reports reach the disk
            lab.start(node, Config::new(node, vec![trip.plan()]))?; // as after a power cut
        }
    }

    let mut sold: Vec<_> = lock(&services)?.by_key.values().flatten().cloned().collect();
    sold.sort();
    println!("After {} crashes there is {}.", events / 5, sold.join(", "));
    Ok(sold)
}

async fn book_hotel(services: Services, job: Job<Trip>) -> Result<u32, NotDone> {
    let what = format!("a room for {}", job.input.guest);
    send(&services, job.call_key, Request::Sell { sale: job.resource, what })?;
    Ok(120)
}

async fn book_flight(services: Services, job: Job<Trip>) -> Result<u32, NotDone> {
    let what = format!("a seat for {}", job.input.guest);
    send(&services, job.call_key, Request::Sell { sale: job.resource, what })?;
    Ok(200)
}

/// Gets the prices of the hotel and the flight.
async fn charge_card(services: Services, job: Job<Trip, (u32, u32)>) -> Result<u32, NotDone> {
    let (hotel, flight) = job.takes;
    let total = hotel + flight;
    if total > job.input.budget {
        return Err(NotDone::Refused("the total exceeds the budget".into()));
    }
    let what = format!("{total} from {}", job.input.guest);
    send(&services, job.call_key, Request::Sell { sale: job.resource, what })?;
    Ok(total)
}

/// With `job.resource` as its idempotency key, the service would treat this request as a retry of the sale.
async fn cancel(services: Services, job: Job<Trip, Option<u32>>) -> Result<(), NotDone> {
    send(&services, job.call_key, Request::Cancel { sale: job.resource })
}

/// Calls a service over a network that loses some requests and responses.
fn send(services: &Services, idempotency_key: Key, request: Request) -> Result<(), NotDone> {
    let mut sales = lock(services)?;
    sales.requests += 1;
    if sales.requests % 4 == 0 {
        return Err("the request is lost".into());
    }

    let has_succeeded = sales.handle(idempotency_key, request);
    if sales.requests % 5 == 0 {
        return Err("the response is lost".into());
    }
    if has_succeeded { Ok(()) } else { Err(NotDone::Refused("the service has rejected the request".into())) }
}

impl Sales {
    /// Acts once per idempotency key, and rejects a sale whose cancellation came first. Returns whether the request
    /// has succeeded.
    fn handle(&mut self, idempotency_key: Key, request: Request) -> bool {
        if let Some(has_succeeded) = self.responses.get(&idempotency_key) {
            return *has_succeeded;
        }

        let has_succeeded = match request {
            Request::Sell { sale, what } => self.by_key.entry(sale).or_insert(Some(what)).is_some(),
            Request::Cancel { sale } => {
                self.by_key.insert(sale, None);
                true
            }
        };
        self.responses.insert(idempotency_key, has_succeeded);
        has_succeeded
    }
}

fn lock(services: &Services) -> Result<MutexGuard<'_, Sales>, &'static str> {
    services.lock().map_err(|_| "a service has panicked")
}
