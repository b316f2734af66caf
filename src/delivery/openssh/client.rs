//! Builds command lines for the system's `ssh`, and queries its effective configuration.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Instant;

use super::askpass::Askpass;
use super::home::Home;
use super::jump::JumpHost;
use super::temp_file::TempFile;
use crate::delivery::error::DeliveryError;
use crate::delivery::link::Link as _;
use crate::delivery::local::start;
use crate::delivery::settings::{AskPassphrase, CourierSettings};
use crate::delivery::ssh_files::has_passphrase;

/// The system-wide client configuration.
pub(in crate::delivery) const SYSTEM_CONFIG: &str = "/etc/ssh/ssh_config";
/// The limit on the output of `ssh -G`, in bytes.
const MAX_OUTPUT: usize = 256 * 1024;
const USER_CONFIG: &str = "~/.ssh/config";
/// The limit on jump hosts that are followed through the configuration, which may contain a loop.
const MAX_JUMPS: usize = 8;
/// No passwords, no shared connections, no new host keys, and errors are logged.
const BATCH_OPTIONS: [&str; 11] = [
    "PasswordAuthentication=no",
    "KbdInteractiveAuthentication=no",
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
    /// The arguments that precede the host.
    arguments: Vec<OsString>,
    host: OsString,
    home: Home,
    config: Option<PathBuf>,
    combined_config: Option<TempFile>,
    mesh_known_hosts: Option<String>,
    prompt: Option<Arc<dyn AskPassphrase>>,
    /// Present if a key on the way has a passphrase.
    askpass: Option<Askpass>,
}

impl Client {
    /// `destination` ends with `--` and the host.
    pub(in crate::delivery) fn new(
        settings: &CourierSettings,
        mut destination: Vec<OsString>,
    ) -> Result<Self, DeliveryError> {
        let host = destination.pop().unwrap_or_default();
        destination.pop();
        let home = Home::new(settings.home.as_deref());
        let config = home.relocated(USER_CONFIG);
        let combined_config = config
            .as_ref()
            .and_then(|path| combine("", path))
            .transpose()?;
        let known_hosts = camino::absolute_utf8(settings.declaration_dir.join("known_hosts"));
        Ok(Self {
            arguments: destination,
            host,
            home,
            config,
            combined_config,
            mesh_known_hosts: known_hosts
                .ok()
                .filter(|path| path.exists())
                .map(String::from),
            prompt: settings.passphrases.clone(),
            askpass: None,
        })
    }

    /// A command that ends with the host. `arguments` come first, so their options take precedence.
    pub(in crate::delivery) fn command(&self, arguments: &[OsString]) -> Command {
        let mut command = self.base_command(arguments);
        command.args(&self.arguments).arg("--").arg(&self.host);
        command
    }

    fn base_command(&self, arguments: &[OsString]) -> Command {
        let mut command = Command::new("ssh");
        command
            .env_remove("GRID_IDENTITY")
            .env_remove("GRID_ETCD_PASSWORD")
            .env_remove("GRID_ETCD_KEY")
            .arg("-T")
            .args(arguments);
        let combined = self.combined_config.as_ref().map(|file| &*file.path);
        if let Some(config) = combined.or(self.config.as_deref()) {
            command.arg("-F").arg(config);
        }
        for option in BATCH_OPTIONS {
            command.args(["-o", option]);
        }
        match &self.askpass {
            Some(askpass) => askpass.configure(&mut command),
            None => _ = command.args(["-o", "BatchMode=yes"]),
        }
        command
    }

    /// Adds the options that depend on the effective configuration. Returns the configured key files.
    pub(in crate::delivery) fn prepare(
        &mut self,
        deadline: Instant,
    ) -> Result<Vec<PathBuf>, DeliveryError> {
        let Some(config) = self.effective_config(deadline) else {
            return Ok(Vec::new());
        };
        for option in self.overrides(&config) {
            self.arguments.push(format!("-o{option}").into());
        }
        let (blocks, jump_keys) = self.jump_blocks(&config, deadline);
        let keys = self.keys(&config);
        // This keyword dates from OpenSSH 8.5. Earlier versions may ignore `$SSH_ASKPASS` or pass it a server's prompts.
        if let (Some(prompt), Some(_)) = (&self.prompt, config.get("pubkeyacceptedalgorithms"))
            && keys.iter().chain(&jump_keys).any(|key| has_passphrase(key))
        {
            self.askpass = Askpass::start(prompt);
        }
        if !blocks.is_empty() {
            let original = self.home.original(USER_CONFIG);
            self.combined_config =
                combine(&blocks, self.config.as_ref().unwrap_or(&original)).transpose()?;
        }
        Ok(keys)
    }

    /// Whether `ssh` has asked for a passphrase; `None` if it cannot.
    pub(super) fn has_prompted(&self) -> Option<bool> {
        self.askpass.as_ref().map(Askpass::was_asked)
    }

    /// The overrides of each jump host as ssh_config text: jumps inherit `-F`, but not `-o`. Also returns their keys.
    fn jump_blocks(&self, config: &EffectiveConfig, deadline: Instant) -> (String, Vec<PathBuf>) {
        let mut keys = Vec::new();
        let (mut blocks, mut pending) = (Vec::new(), config.jumps());
        for _ in 0..MAX_JUMPS {
            let Some(jump) = pending.pop() else { break };
            let jump = JumpHost::parse(&jump);
            let mut command = self.base_command(&["-G".into()]);
            let Some(config) = EffectiveConfig::read(command.args(jump.destination()), deadline)
            else {
                continue;
            };
            pending.extend(config.jumps());
            keys.extend(self.keys(&config));
            let options = self.overrides(&config).join("\n");
            if !options.is_empty() {
                blocks.push(format!(
                    "Match originalhost {}\n{options}\nHost *\n",
                    quoted(jump.host)
                ));
            }
        }
        (blocks.concat(), keys)
    }

    /// Options that keep standard input open and add the files of the mesh and of a relocated `$HOME`.
    fn overrides(&self, config: &EffectiveConfig) -> Vec<String> {
        let mut options = Vec::new();
        // OpenSSH before 8.7 rejects this option, and never reports it.
        if config.get("stdinnull") == Some("yes") {
            options.push("StdinNull=no".to_owned());
        }
        for (keyword, mesh) in [
            ("userknownhostsfile", None),
            ("globalknownhostsfile", self.mesh_known_hosts.clone()),
        ] {
            let Some(configured) = config.get(keyword) else {
                continue;
            };
            // `ssh -G` does not quote paths, so a space only separates two where an absolute path follows.
            let configured = configured.replace(" /", "\n/").replace(" ~", "\n~");
            let files = configured.lines().filter(|file| *file != "none");
            let relocated = files.clone().filter_map(|file| self.home.relocated(file));
            let added: Vec<String> = relocated
                .map(|file| file.display().to_string())
                .chain(mesh)
                .collect();
            if !added.is_empty() {
                let files: Vec<String> = files
                    .chain(added.iter().map(String::as_str))
                    .map(quoted)
                    .collect();
                options.push(format!("{keyword}={}", files.join(" ")));
            }
        }
        // Naming one key disables the default keys, so all are named.
        if config
            .all("identityfile")
            .any(|key| self.home.relocated(key).is_some())
        {
            for key in self.keys(config) {
                options.push(format!("IdentityFile={}", quoted(&key.to_string_lossy())));
            }
        }
        options
    }

    fn keys(&self, config: &EffectiveConfig) -> Vec<PathBuf> {
        let candidates = config.all("identityfile").flat_map(|key| {
            let original = self.home.original(key);
            [
                self.home.relocated(key),
                original.exists().then_some(original),
            ]
        });
        candidates.flatten().collect()
    }

    /// `None` if `ssh -G` fails; the connection that follows then reports the error.
    pub(in crate::delivery) fn effective_config(
        &self,
        deadline: Instant,
    ) -> Option<EffectiveConfig> {
        EffectiveConfig::read(&mut self.command(&["-G".into()]), deadline)
    }
}

/// The output of `ssh -G`.
pub(in crate::delivery) struct EffectiveConfig(String);

impl EffectiveConfig {
    fn read(command: &mut Command, deadline: Instant) -> Option<Self> {
        let mut pipe = start(command).ok()?;
        let (mut output, mut buffer) = (Vec::new(), [0; 4096]);
        while output.len() <= MAX_OUTPUT {
            match pipe.read(&mut buffer, deadline).ok()? {
                0 => {
                    return Some(Self(String::from_utf8_lossy(&output).into_owned()));
                }
                n => output.extend_from_slice(buffer.get(..n)?),
            }
        }
        None
    }

    pub(in crate::delivery) fn get(&self, keyword: &str) -> Option<&str> {
        self.all(keyword).next()
    }

    fn all<'a>(&'a self, keyword: &str) -> impl Iterator<Item = &'a str> {
        let lines = self.0.lines();
        lines.filter_map(move |line| line.strip_prefix(keyword)?.strip_prefix(' '))
    }

    fn jumps(&self) -> Vec<String> {
        let jumps = self.all("proxyjump").flat_map(|list| list.split(','));
        jumps.map(str::to_owned).collect()
    }
}

/// Quotes one word of an option's value.
pub(super) fn quoted(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\""))
}

/// A file for `-F` with `prefix`, then the user's and the system's files; `None` if `Include` would expand the path.
fn combine(prefix: &str, user_config: &Path) -> Option<Result<TempFile, DeliveryError>> {
    let path = user_config.to_str().filter(|path| {
        path.starts_with('/') && !path.contains(['"', '\\', '*', '?', '[', '%', '$', '\n'])
    })?;
    Some(TempFile::new(&format!(
        "{prefix}Include \"{path}\"\nInclude {SYSTEM_CONFIG}\n"
    )))
}
