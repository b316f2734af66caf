//! The keys that build and run a service: `user`, `env`, `build`, `run` and `check.http`.
//!
//! They are part of a version and therefore stored, so these types may only gain optional fields.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::types::{Command, MeshName, ReleasePath, ScrapeUrl, ServiceName};

/// Processes are named like services.
pub(crate) type ProcessName = ServiceName;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Application {
    /// A portable user name, which needs no shell quoting.
    pub user: Option<String>,
    /// The values are inline templates.
    pub env: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub docker_env: bool,
    pub build: Option<Steps>,
    pub run: BTreeMap<ProcessName, Process>,
    pub http_check: Option<HttpCheck>,
    /// Units that packages install. The names have their suffix, and need no shell quoting.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub units: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub web: Option<super::web::WebProcess>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dependencies: Option<Dependencies>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<super::image::Image>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runtime: Option<super::runtime::Runtime>,
}

/// Files that are built once for all versions with the same inputs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Dependencies {
    pub inputs: Vec<ReleasePath>,
    pub output: ReleasePath,
    pub build: Steps,
    /// The values are inline templates.
    pub env: BTreeMap<String, String>,
    pub revision: Option<String>,
}

/// Commands that run in order until one fails.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Steps {
    pub commands: Vec<Command>,
    /// For all commands together. `None` for the default.
    pub timeout_seconds: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Process {
    pub command: Command,
    /// An inline template for a [`SocketAddress`].
    pub socket: Option<String>,
    pub schedule: Option<Schedule>,
    /// Whether this is a daemon with `everywhere = false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_single: bool,
    /// Additional lines of the unit files.
    pub directives: BTreeMap<UnitSection, Vec<String>>,
}

impl Process {
    /// Whether this is a daemon that does nothing but start periodic tasks.
    pub fn only_schedules(&self) -> bool {
        let command = self.command.words().join(" ");
        let is_worker =
            |word: &&str| ["worker", "multi", "flower"].contains(word) || word.contains("huey");
        // A shell may start another daemon in the background.
        let starts_several = command.replace("&&", "").replace(">&", "").contains('&');
        self.schedule.is_none()
            && self.socket.is_none()
            && is_scheduler(&command)
            && starts_scheduler_itself(self.command.words())
            && !words_of(&command).iter().any(is_worker)
            && !starts_several
    }
}

/// Whether the scheduler is the command's program, and not a part of an argument or of a path.
fn starts_scheduler_itself(words: &[String]) -> bool {
    const WRAPPERS: [&str; 12] = [
        "-m",
        "artisan",
        "bundle",
        "django-admin",
        "env",
        "exec",
        "manage.py",
        "php",
        "pipenv",
        "poetry",
        "run",
        "uv",
    ];
    let words: Vec<_> = match words {
        [_, option, script, ..]
            if option.starts_with('-') && option.ends_with('c') && script.contains(' ') =>
        {
            let last = script.rsplit("&&").next().unwrap_or_default();
            last.split_whitespace().collect()
        }
        _ => words.iter().map(String::as_str).collect(),
    };
    let commands = words.into_iter().filter(|word| !word.contains('='));
    let mut names = commands.filter_map(|word| word.rsplit('/').next());
    let program = names.find(|name| !WRAPPERS.contains(name) && !name.starts_with("python"));
    program.is_some_and(|name| ["celery", "taskiq"].contains(&name) || is_scheduler(name))
}

fn words_of(command: &str) -> Vec<&str> {
    let is_separator = |c: char| !c.is_alphanumeric() && !"-_.".contains(c);
    command.split(is_separator).collect()
}

/// Whether `command` starts a known scheduler, each instance of which would enqueue every periodic task.
pub(crate) fn is_scheduler(command: &str) -> bool {
    let words = words_of(command);
    let has = |any: &[&str]| words.iter().any(|word| any.contains(word));
    // RedBeat takes a lock.
    (has(&["celery"]) && has(&["beat", "--beat", "-B"]) && !command.contains("redbeat"))
        || has(&[
            "celerybeat",
            "clockwork",
            "runapscheduler",
            "supercronic",
            "periodiq",
        ])
        || (has(&["huey_consumer", "huey_consumer.py", "run_huey"])
            && !has(&["-n", "--no-periodic"]))
        || (has(&["taskiq"]) && has(&["scheduler"]))
        || command.contains("schedule:work")
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Schedule {
    /// A calendar event, as in systemd.time(7).
    pub calendar: String,
    /// Otherwise only the service's first machine has the timer.
    pub is_everywhere: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum UnitSection {
    Unit,
    Service,
    Socket,
    Timer,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HttpCheck {
    /// An inline template.
    pub url: String,
    /// The values are inline templates.
    pub headers: BTreeMap<String, String>,
    /// Empty for any 2xx status.
    pub statuses: Vec<u16>,
    pub contains: Option<String>,
}

/// An address on which systemd listens for a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SocketAddress {
    Port(u16),
    Ip(SocketAddr),
    Unix(String),
}

impl SocketAddress {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let is_path_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte);
        match (text.parse(), text.parse::<SocketAddr>()) {
            (Ok(port @ 1..), _) => Ok(Self::Port(port)),
            (_, Ok(address)) if address.port() > 0 => Ok(Self::Ip(address)),
            // The size of `sun_path`.
            _ if text.starts_with('/') && text.len() < 108 && text.bytes().all(is_path_byte) => {
                Ok(Self::Unix(text.to_owned()))
            }
            _ => Err(
                "expected a port, an IP address with a port, or the absolute path of a Unix socket",
            ),
        }
    }
}

impl HttpCheck {
    pub fn parse_url(text: &str) -> Result<ScrapeUrl, &'static str> {
        ScrapeUrl::new(text).map_err(
            |_| "expected a URL like http://127.0.0.1:8000/health, without credentials, spaces or a fragment",
        )
    }

    pub fn parse_header(text: &str) -> Result<String, &'static str> {
        if text.is_empty() || text.contains(char::is_control) {
            Err("expected one line of text")
        } else {
            Ok(text.to_owned())
        }
    }
}

/// Whether a value in the declaration has template tags. Other values are taken literally.
pub(crate) fn is_template(text: &str) -> bool {
    text.contains("{{") || text.contains("{%")
}

/// The start of the names of a service's units. Names have no dots, so no other service's units share it.
pub(crate) fn unit_prefix(mesh: &MeshName, service: &ServiceName) -> String {
    format!("grid.{mesh}.{service}.")
}

/// The name of a value that may be a template. Errors show it in place of a file name.
#[derive(Debug, Clone, Copy)]
pub(crate) enum InlineKey<'a> {
    Variable(&'a str),
    DependencyVariable(&'a str),
    Socket(&'a ProcessName),
    Url,
    Header(&'a str),
}

impl InlineKey<'_> {
    pub fn template_name(self, service: &ServiceName) -> String {
        match self {
            Self::Variable(name) => format!("services.{service}.env.{name}"),
            Self::DependencyVariable(name) => format!("services.{service}.dependencies.env.{name}"),
            Self::Socket(process) => format!("services.{service}.run.{process}.socket"),
            Self::Url => format!("services.{service}.check.http"),
            Self::Header(name) => format!("services.{service}.check.headers.{name}"),
        }
    }
}

impl Application {
    /// Whether commands get a user or an environment that they did not have before these keys existed.
    pub fn has_context(&self) -> bool {
        self.user.is_some()
            || !self.env.is_empty()
            || self.build.is_some()
            || self.dependencies.is_some()
            || self.image.is_some()
            || self.runtime.is_some()
            || !self.run.is_empty()
    }

    /// The name and text of each value that is a template.
    pub fn templates<'a>(
        &'a self,
        service: &'a ServiceName,
    ) -> impl Iterator<Item = (String, &'a str)> {
        let env = self.env.iter();
        let env = env.map(|(name, text)| (InlineKey::Variable(name), text));
        let sockets = self.run.iter().filter_map(|(name, process)| {
            Some((InlineKey::Socket(name), process.socket.as_ref()?))
        });
        let check = self.http_check.iter().flat_map(|check| {
            let headers = check.headers.iter();
            let headers = headers.map(|(name, text)| (InlineKey::Header(name), text));
            headers.chain([(InlineKey::Url, &check.url)])
        });
        let own = self
            .dependencies
            .iter()
            .flat_map(|dependencies| &dependencies.env);
        let env = env.chain(own.map(|(name, text)| (InlineKey::DependencyVariable(name), text)));
        let all = env.chain(sockets).chain(check);
        all.filter(|(_, text)| is_template(text))
            .map(|(key, text)| (key.template_name(service), text.as_str()))
    }
}
