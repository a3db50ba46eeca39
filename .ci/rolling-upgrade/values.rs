//! The service that `values.py` upgrades. It is compiled against both releases, so it uses only the API that they share.
//!
//! Usage: `values VARIANT ID DATA HTTP NODE-1 NODE-2 …`

use std::{collections::BTreeMap, env, error::Error, io};

use axum::{
    Json, Router,
    extract::{Path, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{get, post, put},
};
use quorate_service::{
    Config, Encoding, Error as Failure, Node, Role, Session, Sessions, SnapshotError, SnapshotReader,
    SnapshotWriter, StateMachine,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value, json};
use tokio::{net::TcpListener, signal};

trait Data: Clone + Serialize + DeserializeOwned + Send + Sync + 'static {}

impl<T: Clone + Serialize + DeserializeOwned + Send + Sync + 'static> Data for T {}

/// A state machine that its clients see as a map of JSON values. It replies to a write with the value.
trait Table: StateMachine<Command: Data, Reply: Data> + Default + Send + 'static {
    fn command(key: String, value: Value) -> serde_json::Result<Self::Command>;

    fn to_json(&self) -> Value;
}

/// Stores any JSON value. The first word of its key says in which kind of type.
#[derive(Default, Serialize, Deserialize)]
struct Values {
    options: BTreeMap<String, Option<Value>>,
    flattened: BTreeMap<String, Labeled>,
    tagged: BTreeMap<String, Tagged>,
}

/// A label with the key `name` cannot be stored.
#[derive(Serialize, Deserialize)]
struct Labeled {
    name: String,
    #[serde(flatten)]
    labels: Map<String, Value>,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Required { value: Value },
    Optional { value: Option<Value> },
}

#[derive(Clone, Serialize, Deserialize)]
enum Put {
    Option(Value),
    /// With `null`, the command itself is a value that 0.2.0 cannot store.
    Command(Option<Value>),
    Flattened(Map<String, Value>),
    Tagged(Value),
    TaggedOption(Value),
}

impl StateMachine for Values {
    type Command = (String, Put);
    /// With `null`, 0.2.0 cannot store the reply in its session, even if it can store the command and the state.
    type Reply = Option<Value>;

    fn apply(&mut self, (key, put): Self::Command) -> Self::Reply {
        match put {
            Put::Option(value) => {
                self.options.insert(key, Some(value.clone()));
                Some(value)
            }
            Put::Command(value) => {
                self.options.insert(key, value.clone());
                value
            }
            Put::Flattened(labels) => {
                self.flattened.insert(key.clone(), Labeled { name: key, labels: labels.clone() });
                Some(labels.into())
            }
            Put::Tagged(value) => {
                self.tagged.insert(key, Tagged::Required { value: value.clone() });
                Some(value)
            }
            Put::TaggedOption(value) => {
                self.tagged.insert(key, Tagged::Optional { value: Some(value.clone()) });
                Some(value)
            }
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(self)
    }
}

impl Table for Values {
    fn command(key: String, value: Value) -> serde_json::Result<Self::Command> {
        let put = match key.split('-').next() {
            Some("command") => Put::Command(Some(value)),
            Some("flattened") => Put::Flattened(serde_json::from_value(value)?),
            Some("tagged") => Put::Tagged(value),
            Some("tagged_option") => Put::TaggedOption(value),
            _ => Put::Option(value),
        };
        Ok((key, put))
    }

    /// It omits a `None`, so a client notices if `Some(Value::Null)` has become one.
    fn to_json(&self) -> Value {
        let mut all = Map::new();
        for (key, value) in &self.options {
            if let Some(value) = value {
                all.insert(key.clone(), value.clone());
            }
        }
        for Labeled { name, labels } in self.flattened.values() {
            all.insert(name.clone(), labels.clone().into());
        }
        for (key, tagged) in &self.tagged {
            if let Tagged::Required { value } | Tagged::Optional { value: Some(value) } = tagged {
                all.insert(key.clone(), value.clone());
            }
        }
        all.into()
    }
}

/// Has only types that positions can store.
#[derive(Default)]
struct Ledger<P, const BY_POSITION: bool>(BTreeMap<String, P>);

#[derive(Clone, Default, Serialize, Deserialize)]
struct Payment {
    account: u64,
    amount: u64,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct ReorderedPayment {
    amount: u64,
    account: u64,
}

impl<P: Data, const BY_POSITION: bool> StateMachine for Ledger<P, BY_POSITION> {
    const ENCODING: Encoding = if BY_POSITION { Encoding::Positions } else { Encoding::Names };
    type Command = (String, P);
    type Reply = P;

    fn apply(&mut self, (key, payment): Self::Command) -> P {
        self.0.insert(key, payment.clone());
        payment
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

impl<P: Data + Default, const BY_POSITION: bool> Table for Ledger<P, BY_POSITION> {
    fn command(key: String, value: Value) -> serde_json::Result<Self::Command> {
        Ok((key, serde_json::from_value(value)?))
    }

    fn to_json(&self) -> Value {
        json!(self.0)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(io::stderr).init();

    let args: Vec<String> = env::args().collect();
    let [_, variant, id, data, http, nodes @ ..] = &args[..] else {
        return Err("expected VARIANT ID DATA HTTP NODE-1 NODE-2 …".into());
    };
    let mut config = Config::new("values", id.parse()?, data, (1..).zip(nodes.iter().map(String::as_str)))?;
    config.replica.snapshot_log_bytes_min = 16 << 10;

    match variant.as_str() {
        "json" => serve::<Values>(config, http).await,
        "positions" => serve::<Ledger<Payment, true>>(config, http).await,
        "names" => serve::<Ledger<Payment, false>>(config, http).await,
        "reordered" => serve::<Ledger<ReorderedPayment, false>>(config, http).await,
        _ => Err(format!("there is no variant {variant}").into()),
    }
}

/// Serves until the process gets SIGTERM, or the node fails. The operator's routes are those of the example `seats`.
async fn serve<T: Table>(config: Config, http: &str) -> Result<(), Box<dyn Error>> {
    #[cfg(unix)]
    let mut terminated = signal::unix::signal(signal::unix::SignalKind::terminate())?;
    #[cfg(windows)]
    let mut terminated = signal::windows::ctrl_c()?;

    let listener = TcpListener::bind(http).await?;
    let node = Node::start(config, Sessions::new(T::default()))?;
    let router = Router::new()
        .route("/values", get(read))
        .route("/values/{key}/{session}/{number}", put(write))
        .route("/members/{id}/replace-disk", post(replace_disk))
        .route("/{operation}", get(operate).post(operate))
        .with_state(node.clone());
    tokio::spawn(axum::serve(listener, router).into_future());

    tokio::select! {
        _ = terminated.recv() => Ok(node.stop().await?),
        why = node.ended() => Err(why.into()),
    }
}

type NodeState<T> = State<Node<Sessions<T>>>;

async fn read<T: Table>(State(node): NodeState<T>) -> Result<String, HttpError> {
    Ok(node.read(|table| table.state().to_json()).await?.to_string())
}

async fn write<T: Table>(
    State(node): NodeState<T>,
    Path((key, id, number)): Path<(String, u64, u64)>,
    Json(value): Json<Value>,
) -> Result<String, HttpError> {
    let command = T::command(key, value).map_err(|_| HttpError(Failure::NotEncoded))?;
    let reply = Session { node, id, number, attempts_max: 1 }.retry(command).await?;
    Ok(json!(reply).to_string())
}

async fn replace_disk<T: Table>(
    State(node): NodeState<T>,
    Path(id): Path<u64>,
    address: String,
) -> Result<StatusCode, HttpError> {
    let Ok(address) = address.parse() else { return Ok(StatusCode::BAD_REQUEST) };
    node.replace_disk(id, address).await?;
    Ok(StatusCode::OK)
}

async fn operate<T: Table>(
    State(node): NodeState<T>,
    Path(operation): Path<String>,
) -> Result<String, HttpError> {
    match operation.as_str() {
        "cluster" => node.new_cluster().await?,
        "compact" => node.compact().await?,
        "transfer" => node.transfer_leadership(None).await?,
        "metrics" => return Ok(node.metrics().await?),
        "sessions" => return Ok(json!({ "session": Session::open(&node, 1_000).await?.id }).to_string()),
        "status" => {
            let status = node.status().await?;
            let body = json!({
                "leads": status.role == Role::Leader,
                "first_index": status.first_index,
                "last_index": status.last_index,
            });
            return Ok(body.to_string());
        }
        _ => return Err(HttpError(Failure::Unsupported)),
    }
    Ok(String::new())
}

struct HttpError(Failure);

impl From<Failure> for HttpError {
    fn from(failure: Failure) -> Self {
        Self(failure)
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let code = match self.0 {
            Failure::Unknown
            | Failure::NoLeader
            | Failure::NotLeader { .. }
            | Failure::Waiting(_)
            | Failure::NotAMember
            | Failure::CatchingUp
            | Failure::Busy
            | Failure::Stopped => StatusCode::SERVICE_UNAVAILABLE,
            Failure::Expired => StatusCode::GONE,
            Failure::NotReadable { .. } | _ => StatusCode::UNPROCESSABLE_ENTITY,
        };
        (code, self.0.to_string()).into_response()
    }
}
