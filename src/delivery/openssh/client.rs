//! Builds command lines for the system's `ssh`, and queries its effective configuration.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

use nix::unistd::{Uid, User};

use super::temp_file::TempFile;
use crate::delivery::error::DeliveryError;
use crate::delivery::link::Link as _;
use crate::delivery::local::start;
use crate::delivery::settings::CourierSettings;

/// The system-wide client configuration.
pub(in crate::delivery) const SYSTEM_CONFIG: &str = "/etc/ssh/ssh_config";
/// The limit on the output of `ssh -G`, in bytes.
const MAX_OUTPUT: usize = 256 * 1024;
/// No prompts, no shared connections, no new host keys, and errors are logged.
const BATCH_OPTIONS: [&str; 10] = [
    "BatchMode=yes",
    "StrictHostKeyChecking=yes",
    "UpdateHostKeys=no",
    "ControlMaster=no",
    "ControlPath=none",
    "ClearAllForwardings=yes",
    "ForwardAgent=no",
    "RemoteCommand=none",
    "ServerAliveInterval=15",
    "LogLevel=INFO",
];

/// The system's `ssh` for one destination. It must outlive the processes that it starts, which read its temporary file.
pub(in crate::delivery) struct Client {
    /// The arguments up to and including the host.
    destination: Vec<OsString>,
    config: Option<PathBuf>,
    combined_config: Option<TempFile>,
    mesh_known_hosts: Option<String>,
}

impl Client {
    pub(in crate::delivery) fn new(
        settings: &CourierSettings,
        destination: Vec<OsString>,
    ) -> Result<Self, DeliveryError> {
        let config = relocated_config(settings);
        // `-F` drops the system's file, so it gets a file that includes both, unless `Include` would expand the path.
        let literal = config.as_ref().and_then(|path| path.to_str());
        let literal = literal.filter(|path| {
            path.starts_with('/') && !path.contains(['"', '\\', '*', '?', '[', '%', '$', '\n'])
        });
        let combined_config = literal
            .map(|path| TempFile::new(&format!("Include \"{path}\"\nInclude {SYSTEM_CONFIG}\n")))
            .transpose()?;
        let known_hosts = camino::absolute_utf8(settings.declaration_dir.join("known_hosts"));
        Ok(Self {
            destination,
            config,
            combined_config,
            mesh_known_hosts: known_hosts
                .ok()
                .filter(|path| path.exists())
                .map(String::from),
        })
    }

    /// A command that ends with the host. `arguments` come first, so their options take precedence.
    pub(in crate::delivery) fn command(&self, arguments: &[OsString]) -> Command {
        let mut command = Command::new("ssh");
        command
            .env_remove("GRID_IDENTITY")
            .arg("-T")
            .args(arguments);
        let combined = self.combined_config.as_ref().map(|file| &file.path);
        if let Some(config) = combined.or(self.config.as_ref()) {
            command.arg("-F").arg(config);
        }
        for option in BATCH_OPTIONS {
            command.args(["-o", option]);
        }
        command.args(&self.destination);
        command
    }

    /// The option that adds the mesh's `known_hosts`, if it has one, to the configured files.
    pub(in crate::delivery) fn known_hosts_option(&self, deadline: Instant) -> Option<OsString> {
        let mesh = self.mesh_known_hosts.as_deref()?;
        let config = self.effective_config(deadline)?;
        // `ssh -G` does not quote paths, so a space only separates two where an absolute path follows.
        let configured = config.get("globalknownhostsfile")?;
        let configured = configured.replace(" /", "\n/").replace(" ~", "\n~");
        let files = configured.lines().filter(|file| *file != "none");
        let files: Vec<String> = files.chain([mesh]).map(quoted).collect();
        Some(format!("-oGlobalKnownHostsFile={}", files.join(" ")).into())
    }

    /// `None` if `ssh -G` fails; the connection that follows then reports the error.
    pub(in crate::delivery) fn effective_config(
        &self,
        deadline: Instant,
    ) -> Option<EffectiveConfig> {
        let mut pipe = start(&mut self.command(&["-G".into()])).ok()?;
        let (mut output, mut buffer) = (Vec::new(), [0; 4096]);
        while output.len() <= MAX_OUTPUT {
            match pipe.read(&mut buffer, deadline).ok()? {
                0 => {
                    return Some(EffectiveConfig(
                        String::from_utf8_lossy(&output).into_owned(),
                    ));
                }
                n => output.extend_from_slice(buffer.get(..n)?),
            }
        }
        None
    }
}

/// The output of `ssh -G`.
pub(in crate::delivery) struct EffectiveConfig(String);

impl EffectiveConfig {
    pub(in crate::delivery) fn get(&self, keyword: &str) -> Option<&str> {
        let mut lines = self.0.lines();
        lines.find_map(|line| line.strip_prefix(keyword)?.strip_prefix(' '))
    }
}

/// Quotes one word of an option's value.
pub(super) fn quoted(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\""))
}

/// The user's configuration if `ssh` would miss it: `ssh` takes the home directory from the user database, not from
/// `$HOME`.
fn relocated_config(settings: &CourierSettings) -> Option<PathBuf> {
    let user = User::from_uid(Uid::current()).ok().flatten()?;
    let home = settings.home.as_ref()?;
    let config = home.join(".ssh/config");
    (user.dir.canonicalize().ok() != home.canonicalize().ok() && config.is_file()).then_some(config)
}
