//! The entries of `image.options`, and the options that grid reserves.

use camino::Utf8Path;
use serde::{Deserialize, Serialize};

use super::Service;
use super::application::is_template;

const MAX_BYTES: usize = 4096;

/// The options of Docker and podman that take no value.
const SWITCHES: &str = "disable-content-trust http-proxy no-hostname no-hosts oom-kill-disable passwd privileged quiet \
    read-only read-only-tmpfs tls-verify unsetenv-all use-api-socket";

/// The options that grid sets or depends on, with the replacement of each group.
const RESERVED: [(&str, &str); 17] = [
    (
        "name replace cidfile",
        "a container has the name of its process in `run`",
    ),
    (
        "network net network-alias net-alias ip ip6 link pod",
        "use `image.network` and `image.host_ports`",
    ),
    (
        "publish publish-all expose",
        "use `image.port` and `image.publish`",
    ),
    (
        "restart",
        "use `systemd.Service.Restart` of the process in `run`",
    ),
    (
        "stop-timeout",
        "use `systemd.Service.TimeoutStopSec` of the process in `run`",
    ),
    (
        "rm rmi detach attach sig-proxy help",
        "systemd starts and removes the container of each process in `run`",
    ),
    ("interactive tty", "use `grid exec -t`"),
    ("env env-file env-host", "use `env`"),
    ("entrypoint", "use `image.entrypoint`"),
    ("init", "use `image.init`"),
    ("device", "use `image.devices`"),
    ("shm-size", "use `image.shm_size`"),
    (
        "pull platform rootfs",
        "use `image.name` and `image.platform`",
    ),
    (
        "log-driver log-opt",
        "the journal has the output, which `grid logs` shows",
    ),
    (
        "no-healthcheck health-cmd health-interval health-retries health-start-interval health-start-period health-timeout",
        "use `check`",
    ),
    ("volumes-from", "use `persist`"),
    ("uidmap gidmap subuidname subgidname", OWNER_HINT),
];
const SOURCE_FIELDS: &str = "source src";
const OWNER_HINT: &str = "use \"--user\", which also sets the owner of the volumes";

/// The same for a private network, whose containers share the names of its sandbox.
const RESERVED_IF_PRIVATE: [(&str, &str); 3] = [
    (
        "add-host",
        "use `image.host_ports` to reach the machine, or deliver /etc/hosts with `files`",
    ),
    (
        "dns dns-opt dns-option dns-search",
        "deliver /etc/resolv.conf with `files`",
    ),
    (
        "hostname mac-address uts",
        "the private network of `image.port` or `image.network` sets the container's identity",
    ),
];

/// One argument of `docker run`, as `--NAME` or `--NAME=VALUE`. Part of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EngineOption(String);

/// The reason to refuse an option. It never has the value, which may be a secret.
pub(crate) struct OptionError {
    pub message: String,
    pub hint: &'static str,
}

/// The mount of `--volume`, `--mount` or `--tmpfs`.
pub(crate) struct Mount<'a> {
    /// A path of the machine, or the name of an engine's volume. Empty for a mount that ends with its container.
    pub source: &'a str,
    pub target: &'a str,
    pub is_writable: bool,
}

/// A field of `--mount`. A quote inside a value stays doubled.
pub(crate) struct MountField<'a> {
    /// The field as declared, with any quotes.
    pub text: &'a str,
    pub name: &'a str,
    pub value: &'a str,
}

impl<'a> MountField<'a> {
    /// Splits `text` as the engines do, as a line of CSV.
    pub fn all(text: &'a str) -> impl Iterator<Item = Self> {
        let mut is_quoted = false;
        let fields = text.split(move |c| {
            is_quoted ^= c == '"';
            c == ',' && !is_quoted
        });
        fields.map(|text| {
            let quoted = text
                .strip_prefix('"')
                .and_then(|rest| rest.strip_suffix('"'));
            let field = quoted.unwrap_or(text);
            let (name, value) = field.split_once('=').unwrap_or((field, "true"));
            Self { text, name, value }
        })
    }

    pub fn is_source(&self) -> bool {
        is_listed(SOURCE_FIELDS, self.name)
    }
}

fn is_listed(names: &str, name: &str) -> bool {
    names.split(' ').any(|listed| listed == name)
}

/// The names in a container's path, which an engine normalizes without regard to links.
fn components(path: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => _ = names.pop(),
            _ => names.push(name),
        }
    }
    names
}

impl EngineOption {
    pub fn takes_value(name: &str) -> bool {
        !is_listed(SWITCHES, name)
    }

    pub fn new(name: &str, value: Option<&str>, is_private: bool) -> Result<Self, OptionError> {
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if !(2..=64).contains(&name.len()) || name.starts_with('-') || !name.chars().all(is_plain) {
            return Err(OptionError {
                message: "invalid option".to_owned(),
                hint: "write each one like \"--read-only\" or \"--cap-add=NET_ADMIN\"",
            });
        }
        let option = Self(match value {
            Some(value) => format!("--{name}={value}"),
            None => format!("--{name}"),
        });
        let mut reserved = RESERVED
            .iter()
            .chain(RESERVED_IF_PRIVATE.iter().filter(|_| is_private));
        let fault = match reserved.find(|(names, _)| is_listed(names, name)) {
            Some((_, hint)) => Some(("is reserved for grid", *hint)),
            None => option.value_fault(),
        };
        match fault {
            Some((cause, hint)) => Err(OptionError {
                message: format!("--{name} {cause}"),
                hint,
            }),
            None => Ok(option),
        }
    }

    /// The cause and the hint.
    fn value_fault(&self) -> Option<(&'static str, &'static str)> {
        let (name, value) = self.parts();
        let is_account = |part: &str| {
            (1..=64).contains(&part.len())
                && part
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
        };
        Some(if value.is_empty() && Self::takes_value(name) {
            ("has no value", "add \"=VALUE\", or \"=true\" for a switch")
        } else if value.len() > MAX_BYTES || value.contains(char::is_control) {
            (
                "has an invalid value",
                "write one line of at most 4,096 bytes",
            )
        } else if is_template(value) {
            (
                "cannot be a template",
                "pass secrets and variables in `env`",
            )
        } else if name == "user" && !value.splitn(2, ':').all(is_account) {
            (
                "has an invalid value",
                "write USER or USER:GROUP, as names or numbers",
            )
        } else if name == "userns" && value != "host" {
            ("is reserved for grid", OWNER_HINT)
        } else if name == "volume" && self.mount()?.source.is_empty() {
            (
                "has no source",
                "use `persist`, or \"--tmpfs\" for temporary files",
            )
        } else if !self.mount()?.has_absolute_paths() {
            (
                "needs absolute paths",
                "write a mount like \"--volume=/srv/maps:/maps:ro\"",
            )
        } else {
            return None;
        })
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The name and the value.
    pub fn parts(&self) -> (&str, &str) {
        let text = self.0.trim_start_matches('-');
        text.split_once('=').unwrap_or((text, ""))
    }

    pub fn mount(&self) -> Option<Mount<'_>> {
        match self.parts() {
            ("volume", value) => Some(Mount::of_volume(value)),
            ("mount", value) => Some(Mount::of_fields(value)),
            ("tmpfs", value) => Some(Mount::of_volume(value.split(':').next()?)),
            _ => None,
        }
    }
}

impl<'a> Mount<'a> {
    /// Parses `[SOURCE:]TARGET[:FLAGS]`.
    pub fn of_volume(text: &'a str) -> Self {
        let (source, rest) = text.split_once(':').unwrap_or(("", text));
        let (target, flags) = rest.split_once(':').unwrap_or((rest, ""));
        Self {
            source,
            target,
            is_writable: !flags.split(',').any(|flag| flag == "ro"),
        }
    }

    fn of_fields(text: &'a str) -> Self {
        let field = |names: &str| {
            let fields = MountField::all(text).filter(|field| is_listed(names, field.name));
            fields.last().map_or("", |field| field.value)
        };
        let has_source = matches!(field("type"), "" | "bind" | "volume");
        Self {
            source: if has_source { field(SOURCE_FIELDS) } else { "" },
            target: field("target destination dest dst"),
            is_writable: !matches!(field("readonly ro"), "true" | "1"),
        }
    }

    fn has_absolute_paths(&self) -> bool {
        let is_name = !self.source.starts_with('.') && !self.source.contains(['/', '~', '$']);
        self.target.starts_with('/') && (is_name || self.source.starts_with('/'))
    }

    /// Whether the target is `path`, in any spelling.
    pub fn is_at(&self, path: &str) -> bool {
        components(self.target) == components(path)
    }

    /// Whether the target is `path`, or lies inside it.
    fn is_within(&self, path: &str) -> bool {
        components(self.target).starts_with(&components(path))
    }

    /// Whether an earlier version omits this mount. `persist` is no part of a version, and has the current files.
    pub fn is_replaced_by(&self, declared: &Service) -> bool {
        let mut others = declared.application.mounts();
        let is_withdrawn = self.may_have_data()
            && !others.any(|other| other.is_at(self.target) || other.source == self.source);
        let mut paths = declared.persist.iter().map(|entry| entry.path.as_str());
        paths.any(|path| self.is_at(path) || (is_withdrawn && self.is_within(path)))
    }

    /// Whether the container can leave lasting files in the source.
    pub fn may_have_data(&self) -> bool {
        let source = Utf8Path::new(self.source);
        let is_volatile = ["/dev", "/proc", "/run", "/sys", "/var/run"]
            .iter()
            .any(|parent| source.starts_with(parent));
        self.is_writable
            && !self.source.is_empty()
            && !is_volatile
            && source.extension() != Some("sock")
    }
}
