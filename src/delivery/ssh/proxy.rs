//! Machines that are reached through a child: ProxyCommand, and ProxyJump by way of the system's `ssh -W`.
//!
//! The child speaks over a socket pair, so that libssh2 takes it for a connection. A jump is done by `ssh` itself, nested
//! ones included: whose key a jump host has, and how it is logged in to, is then as `ssh` knows it.

use std::ffi::OsString;
use std::io::{self, Read as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use super::super::error::DeliveryError;
use super::super::openssh::{Client, summarize};
use super::super::settings::CourierSettings;
use super::config_files::ConfigFiles;
use super::handshakes::FirstHop;
use super::route::{Proxy, Route};

/// What a child says on standard error, in bytes that are kept.
const SAID: u64 = 4096;
/// How long a child that ends may take to say why.
const LAST_WORDS: Duration = Duration::from_secs(1);
/// The limit on jump hosts that are followed through the configuration, which may contain a loop.
const MAX_HOPS: usize = 8;

/// A child that leads to the machine; ended with its connection.
pub(super) struct Lead {
    child: Child,
    said: Arc<Mutex<Vec<u8>>>,
    _client: Option<Client>,
}

impl Lead {
    /// The last lines that the child printed for people, once its connection has broken.
    pub(super) fn said(&self) -> Option<String> {
        // Whoever reads it holds it too, until there is no more; a child that goes on is not waited for.
        let end = Instant::now() + LAST_WORDS;
        while Arc::strong_count(&self.said) > 1 && Instant::now() < end {
            thread::sleep(Duration::from_millis(5));
        }
        let said = self.said.lock().unwrap_or_else(PoisonError::into_inner);
        summarize(&String::from_utf8_lossy(&said))
    }
}

impl Drop for Lead {
    fn drop(&mut self) {
        // It may have ended by itself meanwhile.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts the child that leads to the machine of `route`.
///
/// # Errors
/// When it cannot be started.
pub(super) fn start(
    proxy: &Proxy,
    route: &Route,
    settings: &CourierSettings,
    deadline: Instant,
) -> Result<(UnixStream, Lead), DeliveryError> {
    let (mut command, client) = match proxy {
        Proxy::Command(line) => {
            let mut command = Command::new("sh");
            command.args(["-c", &format!("exec {}", route.filled(line, |_| None))]);
            (command, None)
        }
        Proxy::Jump(jumps) => {
            let client = Client::new(settings, jump(jumps, route)?)?;
            let known_hosts = client.known_hosts_option(deadline);
            (client.command(known_hosts.as_slice()), Some(client))
        }
    };
    let program = command.get_program().to_string_lossy().into_owned();
    let failed = |error: io::Error| DeliveryError::Spawn {
        program: program.clone(),
        why: error.to_string(),
    };
    let (ours, theirs) = UnixStream::pair().map_err(failed)?;
    let input = theirs.try_clone().map_err(failed)?;
    let mut child = command
        .env_remove("GRID_IDENTITY")
        .stdin(Stdio::from(OwnedFd::from(input)))
        .stdout(Stdio::from(OwnedFd::from(theirs)))
        .stderr(Stdio::piped())
        // Ctrl-C on the controller's terminal is not for it: what is under way is finished.
        .process_group(0)
        .spawn()
        .map_err(failed)?;
    let said = Arc::new(Mutex::new(Vec::new()));
    if let Some(mut stderr) = child.stderr.take() {
        let said = Arc::clone(&said);
        // Without the thread nothing is said, and the child may find its standard error closed.
        let _ = thread::Builder::new().spawn(move || {
            let mut buffer = [0; 1024];
            while let Ok(n @ 1..) = stderr.read(&mut buffer) {
                let mut said = said.lock().unwrap_or_else(PoisonError::into_inner);
                let is_room = u64::try_from(said.len()).is_ok_and(|len| len < SAID);
                if is_room {
                    said.extend_from_slice(buffer.get(..n).unwrap_or_default());
                }
            }
        });
    }
    Ok((
        ours,
        Lead {
            child,
            said,
            _client: client,
        },
    ))
}

/// The host that a connection through `proxy` reaches first, after aliases and the jump hosts' own proxies.
pub(super) fn first_hop(mut proxy: Proxy, config: &ConfigFiles) -> FirstHop {
    for _ in 0..MAX_HOPS {
        let Proxy::Jump(jumps) = &proxy else { break };
        let first = jumps
            .first()
            .map_or("", |jump| jump.trim_start_matches("ssh://"));
        let address = first.rsplit('@').next().unwrap_or(first);
        let alias = match address.strip_prefix('[') {
            Some(bracketed) => bracketed.split(']').next(),
            None => address.split(':').next(),
        };
        let alias = alias.unwrap_or(address);
        let settings = config.of(alias);
        let Some(earlier) = settings.proxy() else {
            let name = settings.of("hostname").and_then(|name| name.word().ok());
            return FirstHop::JumpHost(name.as_deref().unwrap_or("%h").replace("%h", alias));
        };
        proxy = earlier;
    }
    FirstHop::Command
}

/// The arguments of `ssh` for `a,b`: to `b` by way of `a`, and from there to the machine.
fn jump(jumps: &[String], route: &Route) -> Result<Vec<OsString>, DeliveryError> {
    let wrong = || DeliveryError::Config {
        file: "~/.ssh/config".to_owned(),
        why: format!("ProxyJump {} names no host", jumps.join(",")),
    };
    let jumps: Vec<String> = jumps
        .iter()
        .map(|jump| route.filled(jump, |_| None))
        .collect();
    let is_host = |jump: &&String| !jump.is_empty() && !jump.starts_with('-');
    if !jumps.iter().all(|jump| is_host(&jump)) {
        return Err(wrong());
    }
    let (last, before) = jumps.split_last().ok_or_else(wrong)?;
    let to = if route.host.contains(':') {
        format!("[{}]:{}", route.host, route.port)
    } else {
        format!("{}:{}", route.host, route.port)
    };
    let mut arguments = Vec::new();
    if !before.is_empty() {
        arguments.extend(["-J", &before.join(",")].map(OsString::from));
    }
    // `user@host:port` or a URI; only in the latter form ssh takes a port.
    let last = match last.strip_prefix("ssh://") {
        Some(_) => last.clone(),
        None => format!("ssh://{last}"),
    };
    arguments.extend(["-W", &to, "--", &last].map(OsString::from));
    Ok(arguments)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route() -> Route {
        Route {
            name: "atlas".into(),
            host: "fe80::1".into(),
            port: 2222,
            user: "deploy".into(),
            ..Route::default()
        }
    }

    #[test]
    fn a_proxy_command_has_its_tokens_filled_in() {
        assert_eq!(
            route().filled("nc -x '%r@p' %h %p %n 100%% %q %", |_| None),
            "nc -x 'deploy@p' fe80::1 2222 atlas 100% %q %"
        );
    }

    #[test]
    fn nested_jumps_go_in_their_order_and_what_looks_like_an_option_is_refused() {
        let jumps = |text: &str| -> Vec<String> { text.split(',').map(str::to_owned).collect() };
        let command = jump(&jumps("a,u@b:22"), &route()).unwrap();
        let words: Vec<_> = command.iter().map(|a| a.to_str().unwrap()).collect();
        assert!(words.ends_with(&["-J", "a", "-W", "[fe80::1]:2222", "--", "ssh://u@b:22"]));
        assert!(jump(&jumps("a,-oProxyCommand=x"), &route()).is_err());
        assert!(jump(&jumps(""), &route()).is_err());
    }
}
