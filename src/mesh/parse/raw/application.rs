//! The values of `build`, `setup`, `env`, `run`, `check` and `listen`.
//!
//! Most have a short and a long form. They do not use serde's untagged enums, which hide the invalid key.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use schemars::JsonSchema;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{self, IntoDeserializer as _};
use serde::{Deserialize, Deserializer};

use crate::mesh::diagnostics::span::At;
use crate::types::{Command, SecretName};

/// A value in its short form, or a table.
#[derive(Debug, Clone, JsonSchema)]
#[schemars(untagged, inline)]
pub(crate) enum OrTable<S, T> {
    Short(S),
    Table(T),
}

impl<'de, S: Deserialize<'de>, T: Deserialize<'de>> Deserialize<'de> for OrTable<S, T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OrTableVisitor(PhantomData))
    }
}

struct OrTableVisitor<S, T>(PhantomData<(S, T)>);

impl<'de, S: Deserialize<'de>, T: Deserialize<'de>> de::Visitor<'de> for OrTableVisitor<S, T> {
    type Value = OrTable<S, T>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a list or a table")
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Self::Value, E> {
        S::deserialize(value.into_deserializer()).map(OrTable::Short)
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Self::Value, E> {
        S::deserialize(value.into_deserializer()).map(OrTable::Short)
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Self::Value, E> {
        S::deserialize(value.into_deserializer()).map(OrTable::Short)
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
        S::deserialize(SeqAccessDeserializer::new(list)).map(OrTable::Short)
    }

    fn visit_map<A: de::MapAccess<'de>>(self, table: A) -> Result<Self::Value, A::Error> {
        T::deserialize(MapAccessDeserializer::new(table)).map(OrTable::Table)
    }
}

/// A string, an integer or a boolean, as text.
#[derive(Debug, Clone)]
pub(crate) struct Scalar(pub String);

/// A single value or a list.
#[derive(Debug, Clone, JsonSchema)]
#[schemars(untagged, inline)]
pub(crate) enum OneOrMany<T> {
    One(T),
    Many(Vec<T>),
}

impl<T> OneOrMany<T> {
    pub fn as_slice(&self) -> &[T] {
        match self {
            Self::One(value) => std::slice::from_ref(value),
            Self::Many(values) => values,
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for OneOrMany<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OneOrManyVisitor(PhantomData))
    }
}

struct OneOrManyVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> de::Visitor<'de> for OneOrManyVisitor<T> {
    type Value = OneOrMany<T>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a single value or a list")
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Self::Value, E> {
        T::deserialize(value.into_deserializer()).map(OneOrMany::One)
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Self::Value, E> {
        T::deserialize(value.into_deserializer()).map(OneOrMany::One)
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Self::Value, E> {
        T::deserialize(value.into_deserializer()).map(OneOrMany::One)
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, list: A) -> Result<Self::Value, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(OneOrMany::Many)
    }
}

struct ScalarVisitor;

impl de::Visitor<'_> for ScalarVisitor {
    type Value = Scalar;

    // A float would lose its spelling: 3.10 is not 3.1.
    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a string, an integer or a boolean")
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Scalar, E> {
        Ok(Scalar(value.to_string()))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Scalar, E> {
        Ok(Scalar(value.to_string()))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Scalar, E> {
        if value.contains('\0') {
            Err(E::custom("a value cannot contain a NUL byte"))
        } else {
            Ok(Scalar(value.to_owned()))
        }
    }
}

impl<'de> Deserialize<'de> for Scalar {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ScalarVisitor)
    }
}

impl JsonSchema for Scalar {
    fn inline_schema() -> bool {
        true
    }
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Scalar".into()
    }
    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({ "type": ["string", "integer", "boolean"] })
    }
}

/// One command, or a list of commands.
pub(crate) type Commands = At<Vec<OneOrMany<String>>>;

/// One command, with the errors of a [`Command`], or a list of commands.
#[derive(Debug, Clone, JsonSchema)]
#[schemars(untagged, inline)]
pub(crate) enum Sequence {
    One(Command),
    Many(Vec<Command>),
}

impl<'de> Deserialize<'de> for Sequence {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let items = Vec::<OneOrMany<String>>::deserialize(deserializer)?;
        let command = |words: Vec<String>| Command::deserialize(words.into_deserializer());
        let lists = items.iter().map(|item| item.as_slice().to_vec());
        match items
            .iter()
            .filter(|item| matches!(item, OneOrMany::Many(_)))
            .count()
        {
            0 => command(lists.flatten().collect()).map(Self::One),
            count if count == items.len() => {
                lists.map(command).collect::<Result<_, _>>().map(Self::Many)
            }
            _ => Err(de::Error::custom("the command mixes strings and lists")),
        }
    }
}

/// An image that grid builds, pulls or reads from files, and the network of its containers.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Image {
    /// The directory of the build context, like ".".
    pub build: Option<At<String>>,
    /// The file with the instructions, relative to `build`. Default: Containerfile or Dockerfile.
    pub file: Option<String>,
    /// The machines' platform, like "linux/amd64". Default: that of this computer.
    pub platform: Option<String>,
    /// Also leave out of the context the files that git ignores.
    #[serde(default)]
    pub gitignore: bool,
    /// An OCI directory, or an uncompressed archive from `docker save` or `podman save`.
    pub path: Option<String>,
    /// The name of an image, like "redis:7". This computer pulls the image if it has none of that name.
    pub name: Option<String>,
    /// The values of the `ARG` instructions.
    #[serde(default)]
    #[schemars(with = "Option<BTreeMap<String, Scalar>>")]
    pub args: BTreeMap<String, Scalar>,
    /// The stage to build. Default: the last.
    pub target: Option<String>,
    /// The secrets for `RUN --mount=type=secret`: a list of names in `[secrets]`, or a table from IDs to such names.
    pub secrets: Option<OrTable<Vec<SecretName>, BTreeMap<String, SecretName>>>,
    /// The port on which the application listens in the container. It gives the service a private network.
    pub port: Option<super::Port>,
    /// The containers' network. Default: "private" with `port`. Without `port`, it must be set.
    pub network: Option<NetworkMode>,
    /// The machine's port on 127.0.0.1, or its "IP:PORT", that leads to `port`. Default: `port`, unless the service has
    /// `web` or `provides`.
    pub publish: Option<Scalar>,
    /// The ports of the machine's 127.0.0.1 that a private network reaches, besides those of its bindings.
    #[serde(default)]
    #[schemars(with = "Option<Vec<super::Port>>")]
    pub host_ports: Vec<super::Port>,
    /// Whether the engine adds an init as process 1. Default: yes, unless the image has one.
    pub init: Option<bool>,
    /// Replaces the image's `ENTRYPOINT`. With `[]`, commands run directly, and `["{image}"]` starts the unchanged image.
    pub entrypoint: Option<Vec<String>>,
    /// Up to 64 devices, as paths like "/dev/dri" or as CDI names like "nvidia.com/gpu=all".
    #[serde(default)]
    #[schemars(with = "Option<Vec<String>>")]
    pub devices: Vec<At<String>>,
    /// The size of /dev/shm, like "512m" or "8g". Default: the engine's, which is 64 MB.
    pub shm_size: Option<At<String>>,
    /// Up to 64 further arguments of `docker run`, like "--read-only" or "--user=1000", for all processes and commands.
    #[serde(default)]
    #[schemars(with = "Option<Vec<String>>")]
    pub options: Vec<At<String>>,
}

/// The network of a service's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NetworkMode {
    /// The machine's network.
    Host,
    /// A network that only the service's containers share.
    Private,
}

/// The interpreters of a service.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Runtime {
    /// A series like "3.13", or a release like "3.13.1".
    pub python: Option<At<Scalar>>,
    /// A series like "22", or a release like "22.11.0".
    pub node: Option<At<Scalar>>,
    /// Change this value to get the newest release of each series.
    pub revision: Option<Scalar>,
}

/// The base URLs of the interpreters' downloads.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RuntimeMirror {
    /// Replaces `https://releases.astral.sh`.
    pub python: Option<String>,
    /// Replaces `https://nodejs.org/dist`.
    pub node: Option<String>,
}

/// Libraries that are installed in a directory of their own, and linked into each version.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Dependencies {
    /// The delivered files and directories that the commands see, like "requirements.txt".
    pub inputs: Vec<At<String>>,
    /// The path that the commands create, like "venv" or "node_modules".
    pub output: At<String>,
    /// A command, or a list of commands.
    pub build: Commands,
    /// The commands' variables. They do not get the service's `env`.
    #[serde(default)]
    #[schemars(with = "Option<BTreeMap<String, Scalar>>")]
    pub env: BTreeMap<String, At<Scalar>>,
    /// Change this value to install the dependencies again.
    pub revision: Option<Scalar>,
}

/// A process that systemd runs.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Process {
    /// The program and its arguments.
    pub command: Command,
    /// A port, "IP:PORT" or a path on which systemd listens and which it passes to the process, so that connections wait
    /// during a restart. The program must support socket activation.
    pub socket: Option<At<Scalar>>,
    /// Runs the command at these times instead of continuously, like "daily" or "Mon 03:00". See systemd.time(7).
    pub schedule: Option<At<String>>,
    /// Whether the process runs on every machine of the service, or on one. Default: true, but false with `schedule`,
    /// and for a program that only schedules, like `celery beat`.
    pub everywhere: Option<At<bool>>,
    /// The number of copies of a worker on each machine, from 1 to 64. Each has its number in `GRID_COPY`. A change
    /// restarts nothing, and a rollback keeps it. Default: 1.
    #[schemars(range(min = 1, max = 64))]
    pub count: Option<At<i64>>,
    /// The longest run of a scheduled command, like "30m". Default: no limit.
    pub timeout: Option<At<crate::mesh::parse::strings::JobLimit>>,
    /// Additional directives for the generated units, by section.
    pub systemd: Option<Directives>,
}

/// The directives of one section. A list repeats its directive.
pub(crate) type Section = At<BTreeMap<String, OneOrMany<Scalar>>>;

/// Additional directives for the generated units, like `{ Service = { MemoryMax = "1G" } }`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
pub(crate) struct Directives {
    /// The `[Unit]` section of the service unit.
    pub unit: Option<Section>,
    /// The `[Service]` section.
    pub service: Option<Section>,
    /// The `[Socket]` section. Requires `socket`.
    pub socket: Option<Section>,
    /// The `[Timer]` section. Requires `schedule`.
    pub timer: Option<Section>,
}

/// A health check by an HTTP GET request from the machine.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct HttpCheck {
    /// The URL. Redirects are not followed. `https` needs curl on the machine.
    pub http: At<String>,
    /// The `Host` header, and the name in the certificate. Default: the URL's host.
    pub host: Option<At<String>>,
    /// Additional request headers.
    #[serde(default)]
    pub headers: BTreeMap<String, At<String>>,
    /// The accepted status codes. Default: 200 to 299.
    pub status: Option<At<OneOrMany<u16>>>,
    /// Text that the first MiB of the response must contain.
    pub contains: Option<At<String>>,
    /// Whether the machine restarts a web process that has gone silent. A failing check restarts nothing. Default: true.
    pub restart: Option<bool>,
}

/// The networks from which a PostgreSQL server accepts logins.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Listen {
    /// Networks like "10.0.0.0/24", which replace the addresses of the consumers' machines.
    pub from: Vec<At<String>>,
}
