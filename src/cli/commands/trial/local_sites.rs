//! The site daemons and simulated model servers of the signals demo.
//!
//! All are threads that listen on loopback, so none outlives the process or is reachable from another machine.

use std::fmt::Display;
use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use camino::{Utf8Path, Utf8PathBuf};

use super::{check_interrupt, write_file};
use crate::cli::exit::CommandError;
use crate::compose::site::CONFIG;
use crate::delivery::Gate;
use crate::signals::overlay::{Overlay, SignalState};
use crate::signals::site::Site;
use crate::site::{self, RunError};
use crate::types::AbsolutePath;

const DECLARATION: &str = include_str!("../../../../examples/try/signals/mesh.toml.in");
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(120);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_REQUEST_BYTES: u64 = 8192;

struct DemoSite {
    name: &'static str,
    /// The sites of a mesh use the same ports, so each needs its own address.
    address: Ipv4Addr,
    metrics: &'static str,
}

const ATLAS: DemoSite = DemoSite {
    name: "atlas",
    address: Ipv4Addr::new(127, 0, 9, 1),
    metrics: "vllm:num_requests_waiting 90\nvllm:kv_cache_usage_perc 0.88\n",
};
const BOREALIS: DemoSite = DemoSite {
    name: "borealis",
    address: Ipv4Addr::new(127, 0, 9, 2),
    metrics: "vllm:num_requests_waiting 4\nvllm:kv_cache_usage_perc 0.31\n",
};
const SITES: [DemoSite; 2] = [ATLAS, BOREALIS];

/// Two sites whose daemons have not started.
pub(super) struct LocalSites<'a> {
    directory: &'a Utf8Path,
    declaration: String,
    /// Keeps other programs off the daemons' ports during the push.
    reservations: (TcpListener, TcpListener, UdpSocket),
}

impl<'a> LocalSites<'a> {
    /// Starts the model servers, and reserves ports for the daemons.
    pub(super) fn prepare(directory: &'a Utf8Path) -> Result<Self, CommandError> {
        Self::bind(directory).map_err(failed("listen on", ATLAS.address))
    }

    fn bind(directory: &'a Utf8Path) -> io::Result<Self> {
        // Every port is chosen on one address, so that concurrent demos cannot choose the same one.
        let any_port = SocketAddr::from((ATLAS.address, 0));
        let signals = TcpListener::bind(any_port)?;
        let metrics = TcpListener::bind(any_port)?;
        let swim = UdpSocket::bind(any_port)?;
        // A mesh declares one state directory. The demo's commands query atlas.
        let state = toml::Value::from(ATLAS.state(directory).as_str());
        let declaration = DECLARATION
            .replace("@SIGNALS_PORT@", &signals.local_addr()?.port().to_string())
            .replace("@METRICS_PORT@", &metrics.local_addr()?.port().to_string())
            .replace("@SWIM_PORT@", &swim.local_addr()?.port().to_string())
            .replace("@ATLAS_ADDRESS@", &ATLAS.address.to_string())
            .replace("@BOREALIS_ADDRESS@", &BOREALIS.address.to_string())
            .replace("@ATLAS_METRICS@", &serve_metrics(any_port, ATLAS.metrics)?)
            .replace(
                "@BOREALIS_METRICS@",
                &serve_metrics(any_port, BOREALIS.metrics)?,
            )
            .replace("@STATE@", &state.to_string());
        Ok(Self {
            directory,
            declaration,
            reservations: (signals, metrics, swim),
        })
    }

    pub(super) fn declaration(&self) -> &str {
        &self.declaration
    }

    /// Starts the daemons from the pushed files, and waits until each has the load of both sites.
    pub(super) fn start(self, gate: &Gate) -> Result<(), CommandError> {
        let configs = [
            ATLAS.configure(self.directory)?,
            BOREALIS.configure(self.directory)?,
        ];
        drop(self.reservations);
        let (sender, errors) = mpsc::channel();
        for config in configs {
            start_daemon(config, sender.clone()).map_err(failed("start", "a site daemon"))?;
        }
        wait_for_exchange(self.directory, &errors, gate)
    }
}

impl DemoSite {
    fn home(&self, directory: &Utf8Path) -> Utf8PathBuf {
        directory.join("sites").join(self.name)
    }

    fn state(&self, directory: &Utf8Path) -> Utf8PathBuf {
        self.home(directory).join("state")
    }

    /// Pushed files assume one site per host. Returns a copy that has this site's own address and state directory.
    fn configure(&self, directory: &Utf8Path) -> Result<Utf8PathBuf, CommandError> {
        let pushed = directory.join(format!("machines/{}/grid/current/services/site", self.name));
        let home = self.home(directory);
        copy_files(&pushed, &home).map_err(failed("copy", &pushed))?;
        let path = home.join(CONFIG);
        let bytes = fs::read(&path).map_err(failed("read", &path))?;
        let mut config = Site::read(&bytes).map_err(failed("read", &path))?;
        let state = self.state(directory);
        config.state = AbsolutePath::new(state.as_str()).map_err(failed("use", &state))?;
        config.settings.listen = self.address.into();
        config.metrics.set_ip(self.address.into());
        write_file(&path, &config.write().map_err(failed("write", &path))?)?;
        Ok(path)
    }

    fn has_load_of_all_sites(&self, directory: &Utf8Path) -> bool {
        let bytes = fs::read(self.state(directory).join("overlay.json")).unwrap_or_default();
        let Ok(overlay) = Overlay::read(&bytes) else {
            return false;
        };
        let depths = overlay.rows.iter().map(|row| row.signals.queue_depth);
        let fresh = depths.filter(|depth| matches!(depth, SignalState::Fresh { .. }));
        fresh.count() == SITES.len()
    }
}

fn start_daemon(config: Utf8PathBuf, errors: Sender<RunError>) -> io::Result<()> {
    thread::Builder::new().spawn(move || {
        if let Err(error) = site::run(&[config.into()]) {
            // After the wait has ended, the next command that needs the daemon fails instead.
            let _ = errors.send(error);
        }
    })?;
    Ok(())
}

fn wait_for_exchange(
    directory: &Utf8Path,
    errors: &Receiver<RunError>,
    gate: &Gate,
) -> Result<(), CommandError> {
    let started = Instant::now();
    for site in SITES {
        while !site.has_load_of_all_sites(directory) {
            if let Ok(error) = errors.recv_timeout(CHECK_INTERVAL) {
                return Err(error.into());
            }
            check_interrupt(gate)?;
            if started.elapsed() > EXCHANGE_TIMEOUT {
                let (name, seconds) = (site.name, EXCHANGE_TIMEOUT.as_secs());
                let message =
                    format!("{name} did not get the load of both sites within {seconds} s");
                let hint = format!("see `waits_for` in {}/status.json", site.state(directory));
                return Err(CommandError::failed(message).hint(hint));
            }
        }
    }
    Ok(())
}

fn copy_files(from: &Utf8Path, to: &Utf8Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in from.read_dir_utf8()? {
        let entry = entry?;
        fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}

/// Answers every request with `metrics`, and returns the URL.
fn serve_metrics(address: SocketAddr, metrics: &'static str) -> io::Result<String> {
    let listener = TcpListener::bind(address)?;
    let url = format!("http://{}/metrics", listener.local_addr()?);
    thread::Builder::new().spawn(move || {
        for stream in listener.incoming().flatten() {
            // The daemon repeats a failed scrape.
            let _ = respond(&stream, metrics);
        }
    })?;
    Ok(url)
}

fn respond(mut stream: &TcpStream, body: &str) -> io::Result<()> {
    stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
    // Closing a socket with unread input would reset the connection.
    for line in BufReader::new(stream.take(MAX_REQUEST_BYTES)).lines() {
        if line?.is_empty() {
            break;
        }
    }
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )
}

fn failed<E: Display>(
    action: &'static str,
    subject: impl Display,
) -> impl FnOnce(E) -> CommandError {
    move |error| CommandError::failed(format!("failed to {action} {subject}: {error}"))
}
