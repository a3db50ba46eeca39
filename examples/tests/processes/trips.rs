use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, BufRead, BufReader, Write},
    net::SocketAddr,
    time::Duration,
};

use hyper::{Method, Request, StatusCode};
use quorate_machine::Rng;
use quorate_sim::harness::{Process, TIMEOUT, child};
use tokio::net::TcpListener;

use crate::{stored::copy_stored, trip};

/// How many trips begin before each kill.
const TRIPS_PER_KILL: u64 = 8;

/// The arguments are the addresses of the services.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_orchestrator(addresses: &[&str]) {
    trip::book_trips([0, 1, 2].map(|nth| addresses[nth].parse().unwrap()), trip::CALL_TIMEOUT).await.unwrap();
}

/// The argument is the address of all three services.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_impatient_orchestrator(arguments: &[&str]) {
    trip::book_trips([arguments[0].parse().unwrap(); 3], Duration::from_millis(200)).await.unwrap();
}

pub(crate) fn a_call_that_times_out_closes_its_connection() {
    let folder = tempfile::tempdir().unwrap();
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = service.local_addr().unwrap().to_string();
    let (orchestrator, _) = Process::server(child("impatient trips").arg(address).current_dir(&folder));
    orchestrator.send("ann");

    // Two steps run concurrently, so the third call is a retry.
    for _ in 0..3 {
        let (mut call, _) = service.accept().unwrap();
        call.set_read_timeout(Some(TIMEOUT)).unwrap();
        io::copy(&mut call, &mut io::sink()).expect("the orchestrator closes the connection");
    }
}

/// The test acts as all three services, with one set of idempotency keys. It rejects the payment.
pub(crate) fn a_service_that_acts_once_per_key_cancels() {
    let folder = tempfile::tempdir().unwrap();
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = service.local_addr().unwrap().to_string();
    let (orchestrator, _) = Process::server(child("trips").args([&address; 3]).current_dir(&folder));
    let trip = begin(&orchestrator);

    let calls = [("PUT", 0), ("DELETE", 0), ("PUT", 1), ("DELETE", 1), ("PUT", 2)];
    let expected = calls.map(|(method, step)| format!("{method} /{trip}-{step}"));
    let mut handled = BTreeMap::new();
    while handled.len() < expected.len() {
        let (mut call, _) = service.accept().unwrap();
        call.set_read_timeout(Some(TIMEOUT)).unwrap();
        let lines = BufReader::new(&call).lines().map(Result::unwrap);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        // A call that times out can close its connection without a request, and is then retried.
        let Some(first_line) = head.first() else { continue };
        let request = first_line.trim_end_matches(" HTTP/1.1");
        let key =
            head.iter().find_map(|line| line.strip_prefix("idempotency-key: ")).expect("an idempotency key");

        let first = handled.entry(key.to_owned()).or_insert_with(|| request.to_owned());
        assert_eq!(first, request, "the second request would be skipped as a retry of the first");

        let status = if request.ends_with("-2") { StatusCode::CONFLICT } else { StatusCode::OK };
        write!(call, "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").unwrap();
        io::copy(&mut call, &mut io::sink()).expect("the orchestrator closes the connection");
    }

    assert_eq!(handled.into_values().collect::<Vec<_>>(), expected);
    assert_eq!(orchestrator.line(), format!("Trip {trip} is not possible."));
}

/// Begins a trip, and returns its id.
fn begin(orchestrator: &Process) -> String {
    let reply = orchestrator.ask("ann");
    reply.strip_prefix("Trip ").and_then(|rest| rest.strip_suffix(" begins.")).expect(&reply).to_owned()
}

pub(crate) fn no_key_repeats_after_a_lost_directory() {
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = service.local_addr().unwrap().to_string();
    let first_trip = || {
        let folder = tempfile::tempdir().unwrap();
        let (orchestrator, _) = Process::server(child("trips").args([&address; 3]).current_dir(&folder));
        begin(&orchestrator)
    };
    assert_ne!(first_trip(), first_trip());
}

pub(crate) fn a_hung_service_raises_an_alert() {
    let folder = tempfile::tempdir().unwrap();
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = service.local_addr().unwrap().to_string();
    let (orchestrator, _) = Process::server(child("impatient trips").arg(address).current_dir(&folder));

    let trip = begin(&orchestrator);
    orchestrator.wait_for(&format!("The first is {trip}-"));
}

/// A trip may fail only because a service is full, or has lost all attempts of a call.
pub(crate) fn every_trip_of_a_burst_ends() {
    let folder = tempfile::tempdir().unwrap();
    let services =
        trip::SERVICES.map(|name| Process::server(child("service").arg(name).current_dir(&folder)));
    let addresses = services.each_ref().map(|(_, address)| address.as_str());
    let (orchestrator, _) = Process::server(child("trips").args(addresses).current_dir(&folder));

    orchestrator.send(["ann"; 1_000].join("\n"));
    let mut ends = BTreeMap::new();
    let begins_and_ends = orchestrator.lines().filter(|line| line.starts_with("Trip "));
    for line in begins_and_ends.take(2_000) {
        read(&line, &mut ends);
    }
    orchestrator.finish();
    assert_eq!(ends.values().filter(|end| **end != End::Open).count(), 1_000);

    ends.retain(|_, end| *end == End::Booked);
    let booked: BTreeSet<_> = ends.into_keys().collect();
    for address in addresses {
        assert_eq!(trips_at(address.parse().unwrap()), booked);
    }
    // At most 250 hotels and 142 flights are full, and a seventh of the payments fails.
    assert!(booked.len() > 510, "only {} trips are booked", booked.len());
}

pub(crate) fn a_line_that_is_not_utf8_is_skipped() {
    let folder = tempfile::tempdir().unwrap();
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = service.local_addr().unwrap().to_string();
    let (orchestrator, _) = Process::server(child("trips").args([&address; 3]).current_dir(&folder));

    orchestrator.send(b"M\xfcller");
    assert_eq!(orchestrator.line(), "This line is not UTF-8, and is skipped.");
    let reply = orchestrator.ask("ann");
    assert!(reply.ends_with("begins."), "{reply}");
}

/// The argument is the name of the service. It chooses an address, and prints it.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_service(arguments: &[&str]) {
    let name = trip::SERVICES.into_iter().find(|service| *service == arguments[0]).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    println!("{}", listener.local_addr().unwrap());
    trip::serve(name, listener).await.unwrap();
}

pub(crate) fn a_trip_stored_with_postcard_is_paid() {
    assert_stored_trip_is_paid("2226cb42/trips");
}

pub(crate) fn a_trip_stored_with_json_is_paid() {
    assert_stored_trip_is_paid("117ec2b6/trips");
}

/// The stored trip has its flight and its hotel, which the payment must get.
fn assert_stored_trip_is_paid(stored: &str) {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("quorate-data/trips");
    fs::create_dir_all(&data).unwrap();
    copy_stored(stored, &data);

    let (payment, address) = Process::server(child("service").arg("payment").current_dir(&folder));
    let (orchestrator, _) = Process::server(child("trips").args([&address; 3]).current_dir(&folder));
    payment.wait_for("for anna flight-1 hotel-1: 200 OK");
    orchestrator.wait_for("-1 is booked.");
}

/// Books trips, while the process that does so is killed many times.
pub(crate) fn every_trip_is_booked_or_undone(kills: u32) {
    let folder = tempfile::tempdir().unwrap();
    let services =
        trip::SERVICES.map(|name| Process::server(child("service").arg(name).current_dir(&folder)));
    let addresses = services.each_ref().map(|(_, address)| address.as_str());
    for address in addresses {
        acts_once_and_never_after_an_undo(address.parse().unwrap());
    }

    let start = || Process::server(child("trips").args(addresses).current_dir(&folder)).0;
    let mut rng = Rng::new(1);
    let mut ends = BTreeMap::new();
    for _ in 0..kills {
        let mut process = start();
        for nth in 0..TRIPS_PER_KILL {
            process.send(format!("traveller {nth}"));
        }
        // It says that each begins and how it ends.
        for _ in 0..rng.below(2 * TRIPS_PER_KILL) {
            read(&process.line(), &mut ends);
        }
        process.kill();
        for line in process.lines() {
            read(&line, &mut ends);
        }
    }
    for line in start().finish() {
        read(&line, &mut ends);
    }

    let [flights, hotels, payments] = addresses.map(|address| trips_at(address.parse().unwrap()));
    println!(
        "trips: {kills} kills. Of {} trips {} are booked, and the others undone.",
        ends.len(),
        flights.len()
    );
    assert_eq!(flights, hotels);
    assert_eq!(flights, payments);
    for (trip, end) in ends.iter().filter(|(_, end)| **end != End::Open) {
        assert_eq!(*end == End::Booked, flights.contains(trip), "{trip} has ended: {end:?}");
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// It has begun. If the process was killed before it could say how the trip has ended, this is all that
    /// is known.
    Open,
    Booked,
    Undone,
}

/// Notes what the process says of a trip. After a crash it may say it again.
fn read(line: &str, ends: &mut BTreeMap<String, End>) {
    let Some((trip, news)) = line.strip_prefix("Trip ").and_then(|line| line.split_once(' ')) else { return };
    let end = match news {
        "begins." => End::Open,
        "is booked." => End::Booked,
        "is not possible." => End::Undone,
        _ => panic!("{line}"),
    };
    let before = ends.insert(trip.to_owned(), end);
    assert!(before.is_none_or(|before| before == End::Open || before == end), "{before:?}, then {line}");
}

fn acts_once_and_never_after_an_undo(service: SocketAddr) {
    let booked = ask(service, &Method::PUT, "/first-0");
    assert_eq!(booked.0, StatusCode::OK);
    assert_eq!(ask(service, &Method::PUT, "/first-0"), booked);
    for path in ["/first-0", "/second-0"] {
        assert_eq!(ask(service, &Method::DELETE, path).0, StatusCode::OK);
        assert_eq!(ask(service, &Method::PUT, path).0, StatusCode::CONFLICT);
    }
}

/// The trips for which a service has a booking.
fn trips_at(service: SocketAddr) -> BTreeSet<String> {
    let list = ask(service, &Method::GET, "/").1;
    // A line is the path of a step, such as /n1-7-0, and its booking.
    let paths = list.lines().filter_map(|line| line.strip_prefix('/')?.split(' ').next());
    paths.filter_map(|path| Some(path.rsplit_once('-')?.0.to_owned())).collect()
}

/// Sends a request again until there is an answer.
fn ask(service: SocketAddr, method: &Method, path: &str) -> (StatusCode, String) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let head = || Request::builder().method(method).uri(path);
    let attempt = |_| runtime.block_on(trip::request(service, head(), "".into())).ok();
    let (status, text) = (0..10).find_map(attempt).expect("an answer");
    (status, String::from_utf8(text.to_vec()).unwrap())
}
