//! An HTTP server on loopback that records requests, and answers them itself or through MinIO.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use super::server::Minio;

pub struct Request {
    /// Such as `PUT /grid/mesh/%40root`.
    pub line: String,
    head: String,
    body: Vec<u8>,
    port: u16,
}

impl Request {
    pub fn has_header(&self, name: &str) -> bool {
        self.head.contains(&format!("\r\n{name}:"))
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    /// MinIO's response.
    pub fn forward(&self) -> Vec<u8> {
        let mut server = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let head = format!("{}connection: close\r\n\r\n", self.head);
        let _ = server.write_all(&[head.as_bytes(), &self.body].concat());
        let mut response = Vec::new();
        let _ = server.read_to_end(&mut response);
        response
    }
}

pub fn response(status: u16, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "HTTP/1.1 {status} Mock\r\nETag: \"mock\"\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )
    .into_bytes()
}

pub fn error(status: u16, code: &str) -> Vec<u8> {
    response(status, &format!("<Error><Code>{code}</Code></Error>"))
}

/// Replaces the line of a response that starts with `name`.
pub fn with_header(response: &[u8], name: &str, line: &str) -> Vec<u8> {
    let mut lines: Vec<&[u8]> = response.split_inclusive(|byte| *byte == b'\n').collect();
    if let Some(old) = lines
        .iter_mut()
        .find(|old| old.starts_with(name.as_bytes()))
    {
        *old = line.as_bytes();
    }
    lines.concat()
}

pub struct Proxy {
    pub endpoint: String,
    lines: Arc<Mutex<Vec<String>>>,
}

impl Proxy {
    /// An empty response closes the connection. `CONNECT` opens a tunnel to MinIO.
    pub fn new(
        minio: &Minio,
        respond: impl Fn(&Request) -> Vec<u8> + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = Self {
            endpoint: format!("http://{}", listener.local_addr().unwrap()),
            lines: Arc::default(),
        };
        let (port, respond, lines) = (minio.port, Arc::new(respond), Arc::clone(&proxy.lines));
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let (respond, lines) = (Arc::clone(&respond), Arc::clone(&lines));
                std::thread::spawn(move || {
                    let request = read(&client, port)?;
                    lines.lock().unwrap().push(request.line.clone());
                    if request.line.starts_with("CONNECT") {
                        tunnel(client, port)
                    } else {
                        client.write_all(&respond(&request)).ok()
                    }
                });
            }
        });
        proxy
    }

    pub fn variable(&self) -> (&'static str, &str) {
        ("AWS_ENDPOINT_URL", &self.endpoint)
    }

    /// The requests since the last call.
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.lines.lock().unwrap())
    }
}

fn read(client: &TcpStream, port: u16) -> Option<Request> {
    let (mut reader, mut head) = (BufReader::new(client), String::new());
    while !head.ends_with("\r\n\r\n") {
        reader.read_line(&mut head).ok().filter(|read| *read > 0)?;
    }
    head.truncate(head.len() - 2);
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse::<usize>().unwrap())];
    reader.read_exact(&mut body).ok()?;
    let line = head.split(" HTTP/").next()?.to_owned();
    Some(Request {
        line,
        head,
        body,
        port,
    })
}

fn tunnel(mut client: TcpStream, port: u16) -> Option<()> {
    let mut server = TcpStream::connect(("127.0.0.1", port)).ok()?;
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").ok()?;
    let (mut from, mut to) = (server.try_clone().ok()?, client.try_clone().ok()?);
    std::thread::spawn(move || std::io::copy(&mut from, &mut to));
    std::io::copy(&mut client, &mut server).ok().map(drop)
}
