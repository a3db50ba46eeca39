use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use hyper::{Method, Request, StatusCode};
use quorate_machine::Rng;
use quorate_service::sagas::Key;
use quorate_sim::harness::{Cluster, Process, TIMEOUT, child};
use tokio::net::TcpListener;

use crate::{
    conversion::files,
    drain_trips::{self, trip},
    stored::copy_stored,
};

/// How many trips begin before each kill.
const TRIPS_PER_KILL: u64 = 8;

/// The arguments are `new` or `start`, and the addresses of the services.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_orchestrator(arguments: &[&str]) {
    if let Err(error) = trip::book_trips(services(arguments), trip::CALL_TIMEOUT, arguments[0] == "new").await
    {
        println!("{error}");
    }
}

/// It has the same arguments, and is always new.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_impatient_orchestrator(arguments: &[&str]) {
    trip::book_trips(services(arguments), Duration::from_millis(200), true).await.unwrap();
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run_drain(arguments: &[&str]) {
    drain_trips::drain(services(arguments)).await.unwrap();
}

fn services(arguments: &[&str]) -> trip::Services {
    [1, 2, 3].map(|nth| arguments[nth].parse().unwrap())
}

/// The only node is the orchestrator. The addresses are those of its services, and the setting is its role.
fn cluster(role: &'static str, services: [String; 3]) -> Cluster<&'static str> {
    Cluster::new(services, role, |cluster, mode, _| {
        let mut command = child(cluster.settings);
        command.arg(mode).args(cluster.addresses.values());
        command
    })
}

/// The test acts as all three services, with this listener.
fn with_listener(role: &'static str) -> (Cluster<&'static str>, std::net::TcpListener) {
    let service = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    (cluster(role, [(); 3].map(|()| service.local_addr().unwrap().to_string())), service)
}

/// A request of the orchestrator, to a test that acts as its services.
struct Call {
    stream: TcpStream,
    /// The method and the path.
    request: String,
    key: String,
    body: String,
}

impl Call {
    fn accept(service: &std::net::TcpListener) -> Self {
        loop {
            let (stream, _) = service.accept().unwrap();
            stream.set_read_timeout(Some(TIMEOUT)).unwrap();
            let mut reader = BufReader::new(&stream);
            let lines = reader.by_ref().lines().map(Result::unwrap);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            // A call that times out can close its connection without a request, and is then retried.
            let Some(first_line) = head.first() else { continue };

            let header = |name| head.iter().find_map(|line| line.strip_prefix(name)).expect(name);
            let mut body = vec![0; header("content-length: ").parse().unwrap()];
            reader.read_exact(&mut body).unwrap();

            let request = first_line.trim_end_matches(" HTTP/1.1").to_owned();
            let key = header("idempotency-key: ").to_owned();
            return Self { stream, request, key, body: String::from_utf8(body).unwrap() };
        }
    }

    fn respond(mut self, status: StatusCode) {
        write!(self.stream, "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").unwrap();
        io::copy(&mut self.stream, &mut io::sink()).expect("the orchestrator closes the connection");
    }
}

pub(crate) fn a_call_that_times_out_closes_its_connection() {
    let (cluster, service) = with_listener("impatient trips");
    let orchestrator = cluster.spawn("new", 1);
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
    let (cluster, service) = with_listener("trips");
    let orchestrator = cluster.spawn("new", 1);
    begin(&orchestrator);

    let calls = [("PUT", 0), ("DELETE", 0), ("PUT", 1), ("DELETE", 1), ("PUT", 2)];
    let mut handled = BTreeMap::new();
    while handled.len() < calls.len() {
        let call = Call::accept(&service);
        let first = handled.entry(call.key.clone()).or_insert_with(|| call.request.clone());
        assert_eq!(*first, call.request, "the second request would be skipped as a retry of the first");

        let status = if call.request.ends_with("-2") { StatusCode::CONFLICT } else { StatusCode::OK };
        call.respond(status);
    }

    let saga = handled.keys().next().unwrap().strip_suffix("-0").unwrap();
    let expected = calls.map(|(method, step)| format!("{method} /{saga}-{step}"));
    assert_eq!(handled.into_values().collect::<Vec<_>>(), expected);
    assert_eq!(orchestrator.line(), "Trip ann is not possible: step payment failed: the service is full.");
}

fn begin(orchestrator: &Process) {
    assert_eq!(orchestrator.ask("ann"), "Trip ann begins.");
}

pub(crate) fn only_the_first_start_is_new() {
    let (mut cluster, _service) = with_listener("trips");
    let mut greeting = |mode| {
        let line = cluster.start(mode, 1);
        cluster.take(1).finish();
        line
    };

    assert!(greeting("start").ends_with("run it with `new`"));
    assert_eq!(greeting("new"), "Type a traveler's name.");
    assert!(greeting("new").ends_with("restart it without `new`"));
    assert_eq!(greeting("start"), "Type a traveler's name.");
}

pub(crate) fn no_key_repeats_after_a_lost_directory() {
    let first_saga = || {
        let (cluster, service) = with_listener("trips");
        let orchestrator = cluster.spawn("new", 1);
        begin(&orchestrator);
        Call::accept(&service).key.parse::<Key>().unwrap().saga
    };
    assert_ne!(first_saga(), first_saga());
}

pub(crate) fn a_hung_service_raises_an_alert() {
    let (cluster, _service) = with_listener("impatient trips");
    let orchestrator = cluster.spawn("new", 1);

    begin(&orchestrator);
    orchestrator.wait_for("Overdue calls: ");
}

/// A trip may fail only because a service is full, or has lost all attempts of a call.
pub(crate) fn every_trip_of_a_burst_ends() {
    let services = trip::SERVICES.map(|name| Process::server(child("service").arg(name)));
    let addresses = services.each_ref().map(|(_, address)| address.as_str());
    let cluster = cluster("trips", addresses.map(String::from));
    let orchestrator = cluster.spawn("new", 1);

    let names: Vec<_> = (0..1_000).map(|nth| format!("traveller-{nth}")).collect();
    orchestrator.send(names.join("\n"));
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
    let (cluster, _service) = with_listener("trips");
    let orchestrator = cluster.spawn("new", 1);

    orchestrator.send(b"M\xfcller");
    assert_eq!(orchestrator.line(), "This line is not UTF-8, and is skipped.");
    begin(&orchestrator);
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
    assert_stored_trip_is_paid("2226cb42/trips", "n2733488255-1");
}

pub(crate) fn a_trip_stored_with_json_is_paid() {
    assert_stored_trip_is_paid("117ec2b6/trips", "n2752825459-1");
}

/// The stored trip has its flight and its hotel, which the payment must get, with the key of its earlier attempts.
fn assert_stored_trip_is_paid(stored: &str, saga: &str) {
    let (mut cluster, service) = with_listener("trips");
    copy_stored(stored, &cluster.directory().join("quorate-data/trips"));

    let before = files(cluster.directory());
    for mode in ["new", "start"] {
        let error = cluster.start(mode, 1);
        assert!(error.ends_with("`cargo run -p quorate-examples --example drain_trips`"), "{error}");
        cluster.take(1).finish();
    }
    assert!(files(cluster.directory()) == before, "the directory has changed");

    cluster.settings = "drain_trips";
    let drain = cluster.spawn("start", 1);
    let payment = Call::accept(&service);
    assert_eq!(payment.key, format!("{saga}-2"));
    assert_eq!(payment.body, "anna flight-1 hotel-1");
    payment.respond(StatusCode::OK);
    drain.wait_for(&format!("Trip {saga} is booked."));
    drain.wait_for("No trip of quorate-data/trips is open");
    drain.finish();
    Process::start(cluster.command("start", 1)).assert_fails("there are no trips");

    cluster.settings = "trips";
    cluster.spawn("new", 1).finish();
    assert_eq!(cluster.start("start", 1), "Type a traveler's name.");
    begin(&cluster[1]);
}

/// Books trips, while the process that does so is killed many times.
pub(crate) fn every_trip_is_booked_or_undone(kills: u32) {
    let services = trip::SERVICES.map(|name| Process::server(child("service").arg(name)));
    let addresses = services.each_ref().map(|(_, address)| address.as_str());
    for address in addresses {
        acts_once_and_never_after_an_undo(address.parse().unwrap());
    }

    let cluster = cluster("trips", addresses.map(String::from));
    let start = |mode| cluster.spawn(mode, 1);
    start("new").finish();

    let mut rng = Rng::new(1);
    let mut names = Vec::new();
    let mut ends = BTreeMap::new();
    for _ in 0..kills {
        let mut process = start("start");
        for _ in 0..TRIPS_PER_KILL {
            let name = format!("traveller-{}", names.len());
            process.send(&name);
            names.push(name);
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

    // A name that is typed again gets the outcome of its first trip, if that has begun.
    let process = start("start");
    process.send(names.join("\n"));
    for line in process.finish() {
        read(&line, &mut ends);
    }
    assert_eq!(ends.values().filter(|end| **end != End::Open).count(), names.len());

    let [flights, hotels, payments] = addresses.map(|address| trips_at(address.parse().unwrap()));
    println!(
        "trips: {kills} kills. Of {} trips {} are booked, and the others undone.",
        ends.len(),
        flights.len()
    );
    assert_eq!(flights, hotels);
    assert_eq!(flights, payments);
    for (trip, end) in &ends {
        assert_eq!(*end == End::Booked, flights.contains(trip), "{trip} has ended: {end:?}");
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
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
        _ if news.starts_with("is not possible: ") => End::Undone,
        _ => panic!("{line}"),
    };

    let known = ends.entry(trip.to_owned()).or_insert(End::Open);
    if end != End::Open {
        assert!(*known == End::Open || *known == end, "{known:?}, then {line}");
        *known = end;
    }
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

/// The travellers for whom a service has a booking. None may have two.
fn trips_at(service: SocketAddr) -> BTreeSet<String> {
    let list = ask(service, &Method::GET, "/").1;
    let mut names = BTreeSet::new();
    for line in list.lines() {
        // A line has a path, a booking, the word "for" and the name.
        let name = line.split(' ').nth(3).expect(line);
        assert!(names.insert(name.to_owned()), "{name} has two bookings");
    }
    names
}

/// Sends a request again until there is an answer.
fn ask(service: SocketAddr, method: &Method, path: &str) -> (StatusCode, String) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let head = || Request::builder().method(method).uri(path);
    let attempt = |_| runtime.block_on(trip::request(service, head(), "".into())).ok();
    let (status, text) = (0..10).find_map(attempt).expect("an answer");
    (status, String::from_utf8(text.to_vec()).unwrap())
}
