//! The declaration as written. These types drive both deserialization and the JSON Schema, so editors show their doc
//! comments.
//!
//! Some required keys are `Option`s so that the parser can give a better error than serde when they are missing.

pub(crate) mod application;
mod become_password;
pub(crate) mod drain;
pub(crate) mod rollout;
pub(crate) mod schema;
mod signals;
pub(crate) mod web;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use self::application::{Commands, HttpCheck, Listen, OrTable, Process, Scalar};
use super::strings::{
    AgeKey, Day, Host, Limit, LocalPath, Login, Machines, Metrics, Mode, OwnerAndGroup, Pin,
    Reason, Store, User, Variable, Versions,
};
use crate::mesh::diagnostics::span::At;
use crate::mesh::model::application::ProcessName;
use crate::mesh::model::variables::Values;
use crate::mesh::model::{CourierKind, Move};
use crate::types::{Command, MeshName, NodeName, Region, SecretName, ServiceName, Tag, Zone};

pub(crate) use become_password::BecomePassword;
pub(crate) use signals::{
    Gateway, GatewayTls, Resources, Score, ScoreBy, ScrapeAuth, ServiceSignals, SignalMap, Signals,
    SiteFiles,
};

/// The top-level keys.
pub(crate) const TOP: &[&str] = &[
    "backup", "defaults", "mesh", "nodes", "notify", "secrets", "services", "signals", "tags",
    "vars",
];
/// The keys of `provides` that all kinds share.
pub(crate) const PROVIDES: &[&str] = &["as", "host", "kind", "port", "public", "via"];
/// The keys of `provides` that kinds with TLS support add.
pub(crate) const TLS: &[&str] = &["ca", "tls"];
/// [`PROVIDES`] and [`TLS`] together.
pub(crate) const PROVIDES_WITH_TLS: &[&str] =
    &["as", "ca", "host", "kind", "port", "public", "tls", "via"];
/// The keys of a `consumes` entry that all kinds share.
pub(crate) const CONSUMPTION: &[&str] = &["wait", "test_login"];

/// The desired state of a mesh, declared in `mesh.toml` and `mesh.d/*.toml`.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields, rename = "Declaration")]
#[expect(
    dead_code,
    reason = "only its schema is used: its tables are read one by one"
)]
pub(crate) struct Declaration {
    /// Mesh-wide settings.
    mesh: Option<Mesh>,
    /// Secrets supplied by the operator, for use in templates and when loading grant lists.
    secrets: Option<BTreeMap<SecretName, Secret>>,
    /// Default settings for all machines.
    defaults: Option<Node>,
    /// The machines.
    nodes: Option<BTreeMap<NodeName, Node>>,
    /// The services, including unassigned ones.
    services: Option<BTreeMap<ServiceName, Service>>,
    /// Settings for sharing provider load between sites. If omitted, grid configures no site daemon.
    signals: Option<Signals>,
    /// The URLs to which the machines report their faults, and the controller its pushes.
    notify: Option<Notify>,
    /// The bucket to which each machine uploads its data on a schedule.
    backup: Option<Backup>,
    /// Settings for the machines that have a tag.
    tags: Option<BTreeMap<Tag, TagSettings>>,
    /// Variables for all machines, available to templates as `vars.NAME`.
    vars: Option<Values>,
}

/// Settings for the machines that have a tag.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TagSettings {
    /// Variables that override `[vars]`. The tags of a machine must agree on a variable, unless the machine sets it.
    #[serde(default)]
    #[schemars(with = "Option<Values>")]
    #[expect(dead_code, reason = "read with the spans of its keys")]
    vars: Deferred,
}

/// Mesh-wide settings.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mesh {
    /// The mesh name. It marks the mesh's accounts on providers and is part of the default `root`.
    #[schemars(required)]
    pub name: Option<MeshName>,
    /// The grid versions allowed to push this mesh, like ">=0.1".
    pub grid: Option<At<Versions>>,
    /// The store for delivery state and accounts. "sled" is an embedded database in `.grid/`, next to the declaration.
    /// Several hosts can share "s3://BUCKET/PREFIX" or "etcd://HOST:PORT,HOST:PORT/PREFIX" ("etcds://…" for TLS).
    pub store: Option<Store>,
    /// Additional recipients that can decrypt the stored secrets.
    #[serde(default)]
    pub recipients: Vec<At<Recipient>>,
    /// The whitespace handling of template files. Default: "keep".
    pub whitespace: Option<Whitespace>,
    /// Encrypts TCP between the machines' addresses with WireGuard, except SSH. A table also turns it on.
    pub encrypt: Option<application::OrTable<bool, Encrypt>>,
}

/// The URLs for notifications. Both are templates, and may read secrets.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Notify {
    /// Gets each message as a POST of `{"text": "…"}`, as Slack, Mattermost, Discord and ntfy take it.
    pub webhook: Option<At<String>>,
    /// Each machine requests this URL every five minutes, unless it has a fault that nobody was told of. It must differ
    /// between machines.
    pub heartbeat: Option<At<String>>,
}

/// Scheduled backups, which need a shared `store`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Backup {
    /// The bucket and the path, like "s3://my-bucket/backups".
    pub to: At<String>,
    /// A template for the access key, as "ID:SECRET". It must be able to write below `to`, and not to the store.
    pub key: At<String>,
    /// A calendar event, as in systemd.time(7). Default: "03:00 UTC".
    pub schedule: Option<At<String>>,
    /// The URL at which the machines reach the server, like "https://s3.example.net". Default: AWS.
    pub endpoint: Option<At<String>>,
    /// The bucket's region. Default: the one that the server names, or else "us-east-1".
    pub region: Option<At<String>>,
}

/// The settings of the tunnels between machines.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Encrypt {
    /// WireGuard's UDP port on every machine. Default: 51820.
    pub port: Option<std::num::NonZeroU16>,
}

/// The handling of whitespace around block tags.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Whitespace {
    /// Keeps all whitespace.
    Keep,
    /// Removes the newline after a block tag, as Ansible does.
    Ansible,
}

/// A recipient that can decrypt the stored secrets.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Recipient {
    /// A display name.
    #[schemars(required)]
    pub name: Option<Reason>,
    /// The recipient's age public key, `age1…`.
    #[schemars(required)]
    pub key: Option<AgeKey>,
}

/// A secret for templates. Set exactly one of `stored`, `file`, `command`, `env` and `generate`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Secret {
    /// `true`: the value is in the store, where `grid secret set` puts it.
    pub stored: Option<bool>,
    /// A file encrypted with age to the operator's identity, relative to the declaration.
    pub file: Option<LocalPath>,
    /// A command that prints the secret. One trailing newline is removed.
    pub command: Option<Command>,
    /// An environment variable on the controller that holds the secret.
    pub env: Option<Variable>,
    /// The number of random bytes to mint once, as URL-safe text. Only `grid rotate --secret` changes the value.
    #[schemars(range(min = 16, max = 1024))]
    pub generate: Option<At<usize>>,
}

/// A privilege escalation method.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Become {
    /// `sudo`, without a password unless `become_password` is set.
    Sudo,
    /// No privilege escalation. Overrides `[defaults]`.
    None,
}

/// A machine.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Node {
    /// A host name or IP address (IPv6 without brackets). Default: the machine name, resolved through ssh_config and
    /// DNS.
    pub address: Option<At<Host>>,
    /// The SSH port. Default: from ssh_config, otherwise 22.
    pub port: Option<Port>,
    /// The SSH user. Default: from ssh_config, otherwise your local user.
    pub user: Option<Login>,
    /// A private key file to try in addition to those from the agent and ssh_config. The path is absolute, starts with
    /// `~/`, or is relative to the declaration.
    pub identity: Option<At<LocalPath>>,
    /// The directory for releases on the machine. With the "local" courier, it may be relative to the declaration.
    /// Default: `/var/lib/grid/<mesh>`.
    pub root: Option<At<LocalPath>>,
    /// The privilege escalation method on the machine. Default: "none".
    #[serde(rename = "become")]
    pub become_root: Option<Become>,
    /// The password for sudo: "prompt", or `{ secret = "NAME" }`. Default: sudo must not require one.
    pub become_password: Option<At<BecomePassword>>,
    /// The delivery method. "manifests" writes the site's resources to `folder` instead of connecting. By default grid
    /// uses its built-in SSH client, and the system `ssh` if the configuration or the server requires that.
    pub courier: Option<CourierKind>,
    /// The output directory for `courier = "manifests"`, relative to the declaration.
    pub folder: Option<At<LocalPath>>,
    /// The timeout for flushing written files to the machine's disks, up to one hour. A longer one also applies to the
    /// steps of routes, the firewall and the tunnel. Default: "20s".
    pub sync_timeout: Option<Limit>,
    /// The base URL from which the machine downloads the interpreters of `runtime`, or a table with one for each.
    /// Default: the servers of their publishers.
    pub runtime_mirror: Option<At<application::OrTable<String, application::RuntimeMirror>>>,
    /// Whether the ports that grid opens are closed to all but the machines that need them. A table means true.
    /// Default: only new ports are closed, on a machine with `run`, `units`, `image` or a server from `packages`.
    pub firewall: Option<application::OrTable<bool, Firewall>>,
    /// The machine's tags. `@tag` selects all machines with that tag.
    pub tags: Option<Vec<Tag>>,
    /// Suspends deliveries to the machine. A reason, or `{ reason = "…", until = 2026-12-01 }`.
    pub hold: Option<Hold>,
    /// One or two SHA-256 fingerprints (64 hexadecimal digits) of an externally issued site certificate. With `pins`,
    /// grid delivers a site to the machine only if `site` is also set.
    pub pins: Option<At<Vec<At<Pin>>>>,
    /// The site's region. Default: from `[signals]`.
    pub region: Option<Region>,
    /// The site's zone. Default: from `[signals]`, unless the machine sets a region.
    pub zone: Option<Zone>,
    /// The gateway endpoint: `host:port` (default port: 443), or
    /// `{ address = "…", tls = "mutual", serverName = "…" }`.
    pub gateway: Option<At<Gateway>>,
    /// Paths on the machine of an externally issued site identity; grid delivers the remaining site files. With `trust
    /// = "pin"`, `pins` is also required.
    pub site: Option<At<SiteFiles>>,
    /// Variables that override those of `[vars]` and of the machine's tags.
    #[serde(default)]
    #[schemars(with = "Option<Values>")]
    vars: Deferred,
}

/// The settings of a machine's firewall.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Firewall {
    /// Further networks that may connect, like "10.0.0.0/24".
    #[serde(default)]
    pub allow: Vec<At<String>>,
    /// Closes a port although it has other clients or manually issued accounts.
    #[serde(default)]
    pub confirmed: bool,
    /// Closes the ports of a RabbitMQ from `packages`. Default: only if the firewall is on when grid installs it.
    pub brokers: Option<bool>,
}

impl Node {
    /// Fills in unset keys from `defaults`.
    pub fn with_defaults(self, defaults: &Self) -> Self {
        fn or<T: Clone>(own: Option<T>, default: &Option<T>) -> Option<T> {
            own.or_else(|| default.clone())
        }
        Self {
            address: or(self.address, &defaults.address),
            port: or(self.port, &defaults.port),
            user: or(self.user, &defaults.user),
            identity: or(self.identity, &defaults.identity),
            root: or(self.root, &defaults.root),
            become_root: or(self.become_root, &defaults.become_root),
            become_password: or(self.become_password, &defaults.become_password),
            courier: or(self.courier, &defaults.courier),
            folder: self.folder,
            sync_timeout: or(self.sync_timeout, &defaults.sync_timeout),
            runtime_mirror: or(self.runtime_mirror, &defaults.runtime_mirror),
            firewall: or(self.firewall, &defaults.firewall),
            tags: or(self.tags, &defaults.tags),
            hold: or(self.hold, &defaults.hold),
            pins: self.pins,
            site: self.site,
            vars: self.vars,
            // A machine that sets its own region must not inherit the zone of another region.
            zone: match self.region {
                Some(_) => self.zone,
                None => or(self.zone, &defaults.zone),
            },
            region: or(self.region, &defaults.region),
            gateway: or(self.gateway, &defaults.gateway),
        }
    }
}

/// A TCP port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Port(pub u16);

impl<'de> Deserialize<'de> for Port {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Number;
        impl serde::de::Visitor<'_> for Number {
            type Value = Port;
            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a port from 1 to 65535")
            }
            fn visit_i64<E: serde::de::Error>(self, number: i64) -> Result<Port, E> {
                u16::try_from(number)
                    .ok()
                    .filter(|port| *port > 0)
                    .map(Port)
                    .ok_or_else(|| E::invalid_value(serde::de::Unexpected::Signed(number), &self))
            }
        }
        deserializer.deserialize_i64(Number)
    }
}

impl JsonSchema for Port {
    fn inline_schema() -> bool {
        true
    }
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Port".into()
    }
    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({ "type": "integer", "minimum": 1, "maximum": 65535 })
    }
}

/// Suspends deliveries to a machine: a reason, or a table with a reason and an end date.
#[derive(Debug, Clone, JsonSchema)]
#[schemars(untagged)]
pub(crate) enum Hold {
    /// The reason shown to operators.
    Reason(Reason),
    /// A reason and an end date.
    Until(HoldUntil),
}

/// A hold with an optional end date.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct HoldUntil {
    /// The reason shown to operators.
    #[schemars(required)]
    pub reason: Option<Reason>,
    /// The day on which deliveries resume.
    pub until: Option<Day>,
}

// Not derived, because serde's untagged enums do not report which key was invalid.
impl<'de> Deserialize<'de> for Hold {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::IntoDeserializer as _;
        struct Either;
        impl<'de> serde::de::Visitor<'de> for Either {
            type Value = Hold;
            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a reason in quotes, or `{ reason = \"…\", until = 2026-12-01 }`")
            }
            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Hold, E> {
                Reason::deserialize(text.into_deserializer()).map(Hold::Reason)
            }
            fn visit_map<A: serde::de::MapAccess<'de>>(self, map: A) -> Result<Hold, A::Error> {
                HoldUntil::deserialize(serde::de::value::MapAccessDeserializer::new(map))
                    .map(Hold::Until)
            }
        }
        deserializer.deserialize_map(Either)
    }
}

/// Files and commands deployed to machines. A service can be a provider, a consumer, or both.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Service {
    /// The machine name or "@tag" to deploy to. A service without `node` or `nodes` is unassigned.
    pub node: Option<At<Machines>>,
    /// The machine names and "@tag" selectors to deploy to.
    pub nodes: Option<At<Vec<At<Machines>>>>,
    /// Makes the service a provider, on which other services get accounts.
    #[serde(default)]
    #[schemars(with = "Option<schema::Provides>")]
    #[expect(dead_code, reason = "read on its own: its keys depend on the kind")]
    provides: Deferred,
    /// The providers on which the service needs an account: a list of names, or a table with options for each.
    #[serde(default)]
    #[schemars(with = "Option<schema::Consumes>")]
    #[expect(dead_code, reason = "read on its own: its keys depend on the kind")]
    consumes: Deferred,
    /// Packages to install with the machine's package manager if they are missing. None is upgraded or removed.
    #[serde(default)]
    pub packages: Vec<At<String>>,
    /// The user that builds and runs the service, and the default `owner`. It is created if it is missing.
    pub user: Option<User>,
    /// A command, or a list of commands, that prepares the machine after `packages` and `user`. It runs as the login,
    /// and again only when it changes.
    pub setup: Option<Commands>,
    /// Whether grid opens a database server to its consumers. Default: true if `packages` includes the server and the
    /// service has no `apply`.
    pub listen: Option<OrTable<bool, Listen>>,
    /// Environment variables for the service's commands and processes. A string may be a template.
    #[serde(default)]
    #[schemars(with = "Option<BTreeMap<String, Scalar>>")]
    pub env: BTreeMap<String, At<Scalar>>,
    /// Also writes the variables to `NAME.docker.env`, without quotes, for `docker run --env-file`.
    #[serde(default)]
    pub docker_env: bool,
    /// The container image in which the processes and commands run: a name, or a table.
    pub image: Option<At<application::OrTable<String, application::Image>>>,
    /// The versions of Python and Node that are first on the service's path.
    pub runtime: Option<At<application::Runtime>>,
    /// Libraries that are installed once for all versions with the same inputs.
    pub dependencies: Option<At<application::Dependencies>>,
    /// A command, or a list of commands, that runs on each machine in a new version's directory, before `test` and
    /// `migrate`.
    pub build: Option<Commands>,
    /// The processes that systemd runs, by name: a command, or a table.
    #[serde(default)]
    #[schemars(with = "Option<BTreeMap<ProcessName, OrTable<Command, Process>>>")]
    pub run: BTreeMap<ProcessName, At<OrTable<Command, Process>>>,
    /// The processes and schedules in `run` that must not run, like ["worker"]. A rollback keeps them stopped.
    #[serde(default)]
    pub stopped: Vec<ProcessName>,
    /// Whether the service's directory and data are closed to all but `user` and that user's group. Default: true for a
    /// new service whose processes all run as `user`. A deployed directory keeps its mode.
    pub private: Option<bool>,
    /// The owner of the bindings and the default owner of the files, as `user` or `user:group`. By default, files that
    /// contain secrets are readable only by their owner and group.
    pub owner: Option<OwnerAndGroup>,
    /// The files to deliver.
    #[serde(default)]
    #[schemars(with = "Option<Vec<File>>")]
    #[expect(dead_code, reason = "read one by one")]
    files: Deferred,
    /// Tests a new release, which is not activated if this command fails. `{release}` expands to the service's
    /// directory in that release.
    pub test: Option<Command>,
    /// Runs on one machine, with the service's bindings, before any machine activates a new version. It may run again
    /// after a lost connection. May be a list of commands.
    pub migrate: Option<At<application::Sequence>>,
    /// Delivers a new version in waves, and halts at the first failure. Default: all machines at once.
    pub rollout: Option<rollout::Rollout>,
    /// A service whose versions this one follows: it changes only after that service's migration, and halts and rolls
    /// back with it.
    pub follows: Option<ServiceName>,
    /// The service's former name, or all of them with the first one first. The service keeps its database, its `persist`
    /// data and its backups.
    pub renamed_from: Option<application::OneOrMany<ServiceName>>,
    /// Takes a machine out of its load balancers while the service restarts.
    pub drain: Option<At<drain::Drain>>,
    /// Directories of hashed assets in the service's directory, like ["static/"]. During a rollout, every machine has
    /// the files of the old and the new version.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub assets: Vec<At<String>>,
    /// Paths in the service's directory that outlive versions, rollbacks and the service's removal, like
    /// ["media/", "db.sqlite3"]. A trailing slash marks a directory.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub persist: Vec<At<String>>,
    /// Patterns of files that the service writes and can recreate, like ["tmp/", "*.pyc"]. They are never set aside.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub caches: Vec<At<String>>,
    /// One command, or a list of commands, that makes the service load its new files.
    pub apply: Option<application::Sequence>,
    /// Serves the service on a domain, with HTTPS.
    pub web: Option<At<web::Web>>,
    /// The systemd units of packaged daemons, like "nginx". They are enabled, reloaded on a change, and checked.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub units: Vec<At<String>>,
    /// The health check, retried until it succeeds or times out: a command, or `{ http = "URL" }`.
    pub check: Option<OrTable<Command, HttpCheck>>,
    /// Runs when the service is removed from a machine.
    pub remove: Option<Command>,
    /// The metrics URL that the machine's site daemon scrapes, like "http://127.0.0.1:15692/metrics". With `web`, it
    /// may be a path on the service's port.
    pub metrics: Option<Metrics>,
    /// Scoring, metric mappings, and settings for scraping and routing.
    pub signals: Option<ServiceSignals>,
    /// The order of stopping and starting when a service without consumers moves. Default: "stop-first", and with `web`
    /// "start-first".
    #[serde(rename = "move")]
    pub moves: Option<Move>,
    /// The timeout of each step.
    pub limits: Option<Limits>,
}

/// A placeholder for a value that is deserialized separately.
#[derive(Debug, Clone, Default)]
struct Deferred;

impl<'de> Deserialize<'de> for Deferred {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        serde::de::IgnoredAny::deserialize(deserializer).map(|_| Self)
    }
}

/// The settings in `provides` that all kinds share.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct ProvidesCommon {
    /// The provider kind.
    #[schemars(skip)]
    pub kind: Option<At<String>>,
    /// The host that consumers connect to. Required for a provider on several machines. Default: the machine's address.
    pub host: Option<Host>,
    /// The port that consumers connect to. Default: the standard port of the provider kind.
    pub port: Option<Port>,
    /// `true` leaves the provider's ports open to every network. `false` closes them to all but its consumers, also if
    /// they were open before. Default: the firewall closes the ports that are new.
    pub public: Option<bool>,
    /// The user that loads and checks the grant list. Default: the user that grid runs as on the machine.
    #[serde(rename = "as")]
    pub user: Option<User>,
    /// A prefix for the commands that load and check the grant list, for a provider in a container, like
    /// `["podman", "exec", "-i", "broker"]`. Default: none.
    pub via: Option<Command>,
}

/// The TLS settings in `provides`.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct ProvidesTls {
    /// Whether consumers connect over TLS. Required for a managed database at a public address, and otherwise false by
    /// default. Changes the binding's URI and the default port. The server's own TLS listener must be configured
    /// separately.
    pub tls: Option<bool>,
    /// A PEM file of CA certificates, relative to the declaration, that consumers receive as the binding entry
    /// `certificates`. Requires `tls = true`.
    pub ca: Option<At<LocalPath>>,
}

/// The options of a `consumes` entry that all kinds share.
#[derive(Debug, Default, Deserialize, JsonSchema)]
pub(crate) struct ConsumptionCommon {
    /// Whether to delay starting the service until its account exists on the provider. Use `false` for a service that
    /// retries its connection. Default: true.
    pub wait: Option<bool>,
    /// Whether pushes and probes log in with the binding from the service's machines. Use `false` for a service that
    /// reaches the provider in another way. Default: true.
    pub test_login: Option<bool>,
}

/// A file of a service. Set exactly one of `template`, `source`, `content`, `directory`, `link` and `absent`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct File {
    /// The destination: an absolute path on the machine, or a path relative to the service's directory in the release.
    #[schemars(required, length(min = 1))]
    pub path: Option<At<String>>,
    /// A Jinja2 template, relative to the declaration.
    pub template: Option<At<String>>,
    /// A file or directory to copy unchanged, relative to the declaration. "." is the declaration's directory, without
    /// the declaration, stores, exports, keys and encrypted secrets.
    pub source: Option<At<String>>,
    /// Patterns of files to skip in a directory source, as in .gitignore, like ["*.log", "!keep.log", "/tests/"].
    #[serde(default)]
    pub exclude: Vec<At<String>>,
    /// Whether a directory source skips the files that the project's .gitignore files name. Default: false.
    pub gitignore: Option<At<bool>>,
    /// Makes `path` a directory.
    pub directory: Option<At<bool>>,
    /// Makes `path` a symbolic link to this target.
    pub link: Option<At<String>>,
    /// Removes the file or link at an absolute `path`. It is restored when this entry is removed.
    pub absent: Option<At<bool>>,
    /// The content, given inline.
    pub content: Option<At<String>>,
    /// The file mode, like "0640". Default: 0644; for a file that contains a secret, 0640 with an owner and 0600
    /// without.
    pub mode: Option<Mode>,
    /// The owner, as `user` or `user:group`. Default: the service's `owner`, otherwise the user that grid runs as on
    /// the machine.
    pub owner: Option<OwnerAndGroup>,
}

/// The timeout of each step of a service, like "30s" or "2m", up to one hour.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    /// The timeout for `packages` and `setup` together, and that for `runtime`. Default: "30m".
    pub setup: Option<Limit>,
    /// The timeout for `build`, and that for `dependencies`. Default: "30m".
    pub build: Option<Limit>,
    /// The timeout for `test`. Default: "30s".
    pub test: Option<Limit>,
    /// The timeout for `migrate`. Default: "10m".
    pub migrate: Option<Limit>,
    /// The timeout for loading a grant list. Default: "60s".
    pub load: Option<Limit>,
    /// The timeout for `apply`. Default: "60s".
    pub apply: Option<Limit>,
    /// The timeout for `check`, including retries. Default: "30s".
    pub check: Option<Limit>,
    /// The timeout for `remove`. Default: "60s".
    pub remove: Option<Limit>,
}
