//! `ProxyCommand` and `ProxyJump`, as child processes that libssh2 talks to over a socket pair.
//!
//! Jumps use the system's `ssh -W`, which also verifies and authenticates to the jump hosts.

use std::ffi::OsString;
use std::io::{self, Read as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use super::config_files::ConfigFiles;
use super::handshakes::FirstHop;
use super::route::Route;
use super::setting::Proxy;
use crate::delivery::error::DeliveryError;
use crate::delivery::openssh::{Client, JumpHost, summarize};
use crate::delivery::settings::CourierSettings;
use crate::types::sync::MutexExt as _;

const MAX_STDERR_BYTES: u64 = 4096;
/// The wait for an exiting proxy's error message.
const STDERR_TIMEOUT: Duration = Duration::from_secs(1);
/// The limit on jump hosts that are followed through the configuration, which may contain a loop.
const MAX_HOPS: usize = 8;

/// A proxy process, killed when dropped.
pub(super) struct ProxyProcess {
    child: Child,
    stderr: Arc<Mutex<Vec<u8>>>,
    _client: Option<Box<Client>>,
}

impl ProxyProcess {
    /// The proxy's last error lines, for use after a disconnect.
    pub(super) fn stderr(&self) -> Option<String> {
        // The reader thread drops its reference at end of file.
        let end = Instant::now() + STDERR_TIMEOUT;
        while Arc::strong_count(&self.stderr) > 1 && Instant::now() < end {
            thread::sleep(Duration::from_millis(5));
        }
        let stderr = self.stderr.locked();
        summarize(&String::from_utf8_lossy(&stderr))
    }
}

impl Drop for ProxyProcess {
    fn drop(&mut self) {
        // The process may already have exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts the proxy for `route`.
pub(super) fn start(
    proxy: &Proxy,
    route: &Route,
    settings: &CourierSettings,
    deadline: Instant,
) -> Result<(UnixStream, ProxyProcess), DeliveryError> {
    let (mut command, client) = match proxy {
        Proxy::Command(line) => {
            let mut command = Command::new("sh");
            command.args(["-c", &format!("exec {}", route.expand(line, |_| None))]);
            (command, None)
        }
        Proxy::Jump(jumps) => {
            let mut client = Client::new(settings, jump(jumps, route)?)?;
            client.prepare(deadline)?;
            (client.command(&[]), Some(Box::new(client)))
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
        .env_remove("GRID_ETCD_PASSWORD")
        .env_remove("GRID_ETCD_KEY")
        .stdin(Stdio::from(OwnedFd::from(input)))
        .stdout(Stdio::from(OwnedFd::from(theirs)))
        .stderr(Stdio::piped())
        // A send in progress must survive Ctrl-C.
        .process_group(0)
        .spawn()
        .map_err(failed)?;
    let stderr = Arc::new(Mutex::new(Vec::new()));
    if let Some(mut pipe) = child.stderr.take() {
        let stderr = Arc::clone(&stderr);
        // If the thread cannot start, the proxy's standard error is closed.
        let _ = thread::Builder::new().spawn(move || {
            let mut buffer = [0; 1024];
            while let Ok(n @ 1..) = pipe.read(&mut buffer) {
                let mut stderr = stderr.locked();
                let is_room = u64::try_from(stderr.len()).is_ok_and(|len| len < MAX_STDERR_BYTES);
                if is_room {
                    stderr.extend_from_slice(buffer.get(..n).unwrap_or_default());
                }
            }
        });
    }
    Ok((
        ours,
        ProxyProcess {
            child,
            stderr,
            _client: client,
        },
    ))
}

/// The host that a connection through `proxy` reaches first, after aliases and the jump hosts' own proxies.
pub(super) fn first_hop(mut proxy: Proxy, config: &ConfigFiles) -> FirstHop {
    for _ in 0..MAX_HOPS {
        let Proxy::Jump(jumps) = &proxy else { break };
        let alias = jumps.first().map_or("", |jump| JumpHost::parse(jump).host);
        let settings = config.of(alias);
        let Some(earlier) = settings.proxy() else {
            let name = settings.of("hostname").and_then(|name| name.word().ok());
            return FirstHop::JumpHost(name.as_deref().unwrap_or("%h").replace("%h", alias));
        };
        proxy = earlier;
    }
    FirstHop::Command
}

/// The `ssh` arguments that forward to the machine through `jumps`, in order.
fn jump(jumps: &[String], route: &Route) -> Result<Vec<OsString>, DeliveryError> {
    let invalid = || DeliveryError::Config {
        file: "~/.ssh/config".to_owned(),
        why: format!("invalid host in ProxyJump {}", jumps.join(",")),
    };
    let jumps: Vec<String> = jumps
        .iter()
        .map(|jump| route.expand(jump, |_| None))
        .collect();
    let is_host = |jump: &&String| !jump.is_empty() && !jump.starts_with('-');
    if !jumps.iter().all(|jump| is_host(&jump)) {
        return Err(invalid());
    }
    let (last, before) = jumps.split_last().ok_or_else(invalid)?;
    let mut arguments = Vec::new();
    if !before.is_empty() {
        arguments.extend(["-J", &before.join(",")].map(OsString::from));
    }
    arguments.extend(["-W", &route.shown()].map(OsString::from));
    arguments.extend(JumpHost::parse(last).destination());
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
    fn proxy_command_tokens_are_expanded() {
        assert_eq!(
            route().expand("nc -x '%r@p' %h %p %n 100%% %q %", |_| None),
            "nc -x 'deploy@p' fe80::1 2222 atlas 100% %q %"
        );
    }

    #[test]
    fn jump_hosts_keep_order_and_option_like_hosts_are_rejected() {
        let jumps = |text: &str| -> Vec<String> { text.split(',').map(str::to_owned).collect() };
        let command = jump(&jumps("a,u@b:22"), &route()).unwrap();
        let words: Vec<_> = command.iter().map(|a| a.to_str().unwrap()).collect();
        assert_eq!(words.join(" "), "-J a -W [fe80::1]:2222 -l u -p 22 -- b");
        assert!(jump(&jumps("a,-oProxyCommand=x"), &route()).is_err());
        assert!(jump(&jumps(""), &route()).is_err());
    }
}
