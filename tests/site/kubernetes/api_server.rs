//! A mock API server, for the faults that a real one does not produce on demand.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::support::site::until;

const API: &str = "grid.praxis.fast/v1alpha1";

#[derive(Clone, Copy)]
pub enum Fault {
    Status(u16),
    Hang,
    Disconnect,
}

#[derive(Default)]
pub struct State {
    pub fault: Option<Fault>,
    /// The objects of each resource. Lists return one per page.
    pub lists: HashMap<&'static str, Vec<Value>>,
    /// Other responses, by the last segment of their path.
    pub documents: HashMap<&'static str, Value>,
    network_watch: Option<TcpStream>,
    open: Vec<TcpStream>,
}

pub struct ApiServer {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

pub fn status(code: u16) -> Value {
    json!({ "kind": "Status", "status": "Failure", "code": code, "message": "injected" })
}

pub fn object(name: &str, spec: Value) -> Value {
    json!({ "metadata": { "name": name, "generation": 1, "resourceVersion": "1" }, "spec": spec })
}

impl ApiServer {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = Self {
            address: listener.local_addr().unwrap(),
            state: Arc::default(),
        };
        let group = json!({ "name": "grid.praxis.fast", "versions": [{ "groupVersion": API, "version": "v1alpha1" }] });
        server.state().documents.extend([
            ("apis", json!({ "groups": [group] })),
            (
                "v1alpha1",
                json!({ "groupVersion": API, "resources": [{ "kind": "GridNetwork" }] }),
            ),
        ]);
        let state = Arc::clone(&server.state);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
                if let Some(target) = head.first().and_then(|line| line.split(' ').nth(1)) {
                    state.lock().unwrap().respond(target, stream);
                }
            }
        });
        server
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn set_secret(&self, name: &'static str, entries: &[(&str, &str)]) {
        let data: Value = entries
            .iter()
            .map(|(key, text)| (*key, STANDARD.encode(text)))
            .collect();
        self.state().documents.insert(name, json!({ "data": data }));
    }

    /// Waits for the next watch of the networks, and returns its response stream.
    pub fn next_network_watch(&self) -> TcpStream {
        until("the networks are watched", || {
            self.state().network_watch.take()
        })
    }
}

impl State {
    fn respond(&mut self, target: &str, mut stream: TcpStream) {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let name = path.rsplit('/').next().unwrap();
        let head = |code| format!("HTTP/1.1 {code} Mock\r\nConnection: close\r\n\r\n");
        let (code, body) = match (self.fault, self.lists.get(name), self.documents.get(name)) {
            (Some(Fault::Disconnect), ..) => return,
            (Some(Fault::Hang), ..) => return self.open.push(stream),
            (Some(Fault::Status(code)), ..) => (code, status(code)),
            (None, Some(_), _) if query.contains("watch=true") => {
                let _ = stream.write_all(head(200).as_bytes());
                match name {
                    "gridnetworks" => self.network_watch = Some(stream),
                    _ => self.open.push(stream),
                }
                return;
            }
            (None, Some(objects), _) => {
                let token = query
                    .split('&')
                    .find_map(|pair| pair.strip_prefix("continue="));
                let page: usize = token.map_or(0, |token| token.parse().unwrap());
                let next = (page + 1 < objects.len()).then(|| (page + 1).to_string());
                let metadata = json!({ "resourceVersion": "1", "continue": next });
                (
                    200,
                    json!({ "metadata": metadata, "items": objects.get(page).as_slice() }),
                )
            }
            (None, None, Some(document)) => (200, document.clone()),
            (None, None, None) => (404, status(404)),
        };
        let _ = stream.write_all(format!("{}{body}", head(code)).as_bytes());
    }
}
