//! A server with the layout of the publishers of Python and Node. Its interpreters only print their release.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard};

use grid::testing::types::Digest;

const PYTHON_INDEX: &str = "/github/versions/main/v1/python-build-standalone.ndjson";

/// A fault in the downloads of archives.
#[derive(Clone, Copy)]
pub enum Fault {
    Altered,
    CutOff,
    Stalled,
    Missing,
}

#[derive(Default)]
pub struct State {
    pub files: BTreeMap<String, Vec<u8>>,
    pub fault: Option<Fault>,
    pub requests: usize,
}

pub struct Mirror {
    pub url: String,
    state: Arc<Mutex<State>>,
}

impl Mirror {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                _ = respond(&stream.unwrap(), &mut shared.lock().unwrap());
            }
        });
        Self { url, state }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn append(&self, path: &str, content: impl AsRef<[u8]>) {
        self.state()
            .files
            .entry(path.to_owned())
            .or_default()
            .extend(content.as_ref());
    }

    pub fn add_node(&self, release: &str) {
        self.add_node_script(release, &format!("echo {release}"));
    }

    pub fn add_node_script(&self, release: &str, script: &str) {
        let name = format!("node-v{release}-linux-x64");
        let archive = archive(&name, "node", script);
        let (other, checksum) = (Digest::of(b""), Digest::of(&archive));
        self.append(
            "/index.tab",
            format!("v{release}\t2026-01-01\theaders,linux-x64,src\t10.9.0\n"),
        );
        self.append(
            &format!("/v{release}/SHASUMS256.txt"),
            format!("{checksum}  {name}.tar.gz\n{other}  {name}.tar.xz\n"),
        );
        self.append(&format!("/v{release}/{name}.tar.gz"), archive);
    }

    /// The index also lists other builds of the release, which the server lacks.
    pub fn add_python(&self, release: &str, flavour: &str) {
        let archive = archive("python", "python3", &format!("echo {release}"));
        let path = |build: &str| {
            format!(
                "python-build-standalone/releases/download/20260101/cpython-{release}%2B20260101-{build}.tar.gz"
            )
        };
        let offered = format!("x86_64-unknown-linux-gnu-{flavour}");
        let artifacts = [
            "x86_64-unknown-linux-gnu-freethreaded-install_only_stripped",
            "x86_64-unknown-linux-gnu-install_only",
            &offered,
            "x86_64-unknown-linux-musl-install_only_stripped",
            "x86_64_v3-unknown-linux-gnu-install_only_stripped",
        ]
        .map(|build| {
            let url = format!("https://origin.invalid/{}", path(build));
            serde_json::json!({ "url": url, "sha256": Digest::of(&archive).to_string() })
        });
        let line =
            serde_json::json!({ "version": format!("{release}+20260101"), "artifacts": artifacts });
        self.append(PYTHON_INDEX, format!("{line}\n"));
        self.append(&format!("/github/{}", path(&offered)), archive);
    }
}

fn archive(name: &str, program: &str, script: &str) -> Vec<u8> {
    let directory = tempfile::tempdir().unwrap();
    let bin = directory.path().join(name).join("bin");
    std::fs::create_dir_all(&bin).unwrap();
    std::fs::write(bin.join(program), format!("#!/bin/sh\n{script}\n")).unwrap();
    let mut tar = Command::new("tar");
    tar.args(["-cz", "--mode=755", name])
        .current_dir(&directory);
    tar.output().unwrap().stdout
}

fn respond(mut stream: &TcpStream, state: &mut State) -> std::io::Result<()> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: String = lines.take_while(|line| !line.is_empty()).collect();
    let path = head.split(' ').nth(1).unwrap_or_default();
    state.requests += 1;
    let fault = state.fault.filter(|_| path.ends_with(".tar.gz"));
    let body = state.files.get(path).cloned();
    let Some(mut body) = body.filter(|_| !matches!(fault, Some(Fault::Missing))) else {
        return write!(stream, "HTTP/1.0 404 Not Found\r\n\r\n");
    };
    write!(
        stream,
        "HTTP/1.0 200 OK\r\nContent-Length: {}\r\n\r\n",
        body.len()
    )?;
    match fault {
        // This is in gzip's timestamp, so the archive still unpacks.
        Some(Fault::Altered) => body[4] ^= 1,
        Some(Fault::CutOff) => body.truncate(body.len() / 2),
        Some(Fault::Stalled) => _ = std::io::copy(&mut stream, &mut std::io::sink()),
        _ => {}
    }
    stream.write_all(&body)
}
