//! The [`ProviderKind`] trait, with its inputs and outputs.

use crate::types::{
    Command, Generation, MeshName, ReleasePath, Salt, Secret, SecretName, ServiceName,
};

use super::Wants;
use crate::template::error::TemplateError;

/// The owner of a grant list. A kind tags accounts with their owner and changes no others, because several meshes or
/// provider declarations may share one server.
#[derive(Debug, Clone, Copy)]
pub struct Owner<'a> {
    /// The mesh.
    pub mesh: &'a MeshName,
    /// The provider service.
    pub provider: &'a ServiceName,
}

impl Owner<'_> {
    /// The ownership tag: `grid.<mesh>.<provider>`.
    pub fn mark(&self) -> String {
        format!("grid.{}.{}", self.mesh, self.provider)
    }
}

/// One entry of a grant list: a generation of a consumer's account, with its permissions.
#[derive(Debug, Clone)]
pub struct Account<'a> {
    /// The owner of the grant list.
    pub owner: Owner<'a>,
    /// The service that uses the account.
    pub consumer: &'a ServiceName,
    /// The account's generation.
    pub generation: Generation,
    /// The password. The grant list holds only a hash if the provider accepts hashes.
    pub secret: &'a Secret,
    /// The salt for the password hash.
    pub salt: Salt,
    /// The consumer's options. While a change of options is in progress, the grant list has the generation twice: with
    /// the old options and with the new.
    pub wants: &'a Wants,
}

impl Account<'_> {
    /// `<mesh>.<consumer>.<generation>`, so that two generations can coexist during a rotation.
    pub fn username(&self) -> String {
        [
            self.owner.mesh.as_str(),
            self.consumer.as_str(),
            &self.generation.number.to_string(),
        ]
        .join(".")
    }
}

/// A provider's grant list in its kind's own format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GrantList {
    /// The file is `grants.<extension>`; `[a-z0-9]{1,16}`.
    pub extension: String,
    /// The file's content, independent of the order of the accounts.
    pub content: Secret,
}

/// The address at which consumers connect to a provider.
#[derive(
    Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema,
)]
pub struct Endpoint {
    /// A host name or IP address. An IPv6 address has no brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl Endpoint {
    /// `host:port` for a URI, with brackets around an IPv6 address.
    pub fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

/// The way that consumers reach a provider, for kinds whose scripts connect to the same server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Connection {
    /// The address.
    pub endpoint: Endpoint,
    /// Whether the connection uses TLS.
    pub tls: bool,
    /// The declared CA certificates, in PEM format.
    pub ca: Option<String>,
    /// For a binding: its absolute directory on the consumer's machine, if known.
    pub(crate) directory: Option<String>,
    /// For scripts: the configuration files that grid delivers to the provider's machine, by path or file name.
    pub(crate) delivered: Vec<String>,
    /// For scripts: the name of the machine on which they run.
    pub(crate) machine: String,
    /// For scripts: whether grid itself makes the server require TLS.
    pub(crate) has_generated_rules: bool,
}

impl Connection {
    /// A connection without TLS.
    pub fn new(endpoint: Endpoint) -> Self {
        Self {
            endpoint,
            tls: false,
            ca: None,
            directory: None,
            delivered: Vec::new(),
            machine: String::new(),
            has_generated_rules: false,
        }
    }

    /// The `certificates` entry, if a CA is declared.
    pub(super) fn certificates(&self) -> Option<Entry> {
        Some(Entry::plain("certificates", self.ca.as_deref()?))
    }
}

/// The value of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    /// A world-readable value.
    Plain(String),
    /// A secret value. Its file has mode 0600, or 0640 if an owner is declared.
    Secret(Secret),
}

impl Value {
    /// The text, whether secret or not.
    pub fn expose(&self) -> &str {
        match self {
            Self::Plain(text) => text,
            Self::Secret(secret) => secret.expose(),
        }
    }
}

/// A named value: a file of the binding, or a variable of the environment file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// An entry's name is `[a-z0-9.-]{1,253}` (servicebinding.io); a variable's `[A-Z_][A-Z0-9_]*`.
    pub name: String,
    /// The value, without a trailing newline.
    pub value: Value,
}

impl Entry {
    /// A world-readable entry.
    pub fn plain(name: &str, value: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            value: Value::Plain(value.into()),
        }
    }

    /// An entry that holds a secret.
    pub fn secret(name: &str, value: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            value: Value::Secret(Secret::new(value.into())),
        }
    }
}

/// The connection details that a consumer receives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Binding {
    /// The files of `bindings/<provider>/`, following the Service Binding specification. Includes `type`.
    pub entries: Vec<Entry>,
    /// The variables of `<consumer>.env`.
    pub env: Vec<Entry>,
}

/// A POSIX shell script. It runs on the provider's machine with a timeout, in the service's release directory, with the
/// grant list on standard input. Its output is shown to the operator and must contain no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Script(pub String);

/// A failure to render a grant list or a binding.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KindError {
    /// A template failed to render.
    #[error(transparent)]
    Template(Box<TemplateError>),
    /// A value cannot be represented in the kind's format.
    #[error("{what} of {consumer}: {why}")]
    Value {
        /// The affected consumer.
        consumer: ServiceName,
        /// The name of the value.
        what: &'static str,
        /// The cause.
        why: String,
    },
    /// The grant list failed to serialize.
    #[error("failed to serialize the grant list: {why}")]
    Format {
        /// The serializer's error, which contains no values.
        why: String,
    },
    /// A consumer's options belong to another kind.
    #[error("the `consumes` options of {consumer} are not valid for a {kind} provider")]
    Wants {
        /// The affected consumer.
        consumer: ServiceName,
        /// The provider's kind.
        kind: &'static str,
    },
}

/// Reads a template file that a kind's settings refer to.
pub type Templates<'a> = &'a dyn Fn(&str) -> Result<String, KindError>;

/// An invalid setting in a `provides` table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingError {
    /// The key, with a dot before the key of a subtable.
    pub key: String,
    /// The problem.
    pub message: String,
    /// A suggested fix.
    pub hint: String,
}

/// The behaviour of a provider kind, implemented on its settings. Every method is deterministic.
pub trait ProviderKind {
    /// The default port, which may depend on TLS. `None` if the declaration must set one.
    fn default_port(&self, tls: bool) -> Option<u16>;

    /// The files that the settings refer to, relative to the declaration.
    fn sources(&self) -> Vec<&ReleasePath> {
        Vec::new()
    }

    /// The commands that the declaration supplies for `load` and `check`, by key. Empty if the kind has built-in scripts.
    fn declared_commands(&self) -> Vec<(&'static str, &Command)> {
        Vec::new()
    }

    /// Checks declared settings. Deserialization cannot be this strict, because it must accept settings that are already
    /// deployed.
    fn validate(&self) -> Vec<SettingError> {
        Vec::new()
    }

    /// Finds undefined names in the kind's template files, including branches that rendering does not reach.
    fn lint_templates(&self, _templates: Templates<'_>) -> Vec<TemplateError> {
        Vec::new()
    }

    /// A hint for a failed load or check, if the script's output shows a known cause.
    fn diagnose(&self, _provider: &ServiceName, _output: &[String]) -> Option<String> {
        None
    }

    /// The entry of `[secrets]` that the scripts log in with. They read its value as one line before the grant list.
    fn admin_secret(&self) -> Option<&SecretName> {
        None
    }

    /// The account's name on the server.
    fn username(&self, account: &Account<'_>) -> String {
        account.username()
    }

    /// Renders the grant list. `accounts` is sorted by consumer and generation; an empty list revokes every account.
    fn list(
        &self,
        owner: Owner<'_>,
        accounts: &[Account<'_>],
        templates: Templates<'_>,
    ) -> Result<GrantList, KindError>;

    /// Renders the list that revokes every account when the provider leaves a machine.
    fn removal_list(
        &self,
        owner: Owner<'_>,
        templates: Templates<'_>,
    ) -> Result<GrantList, KindError> {
        self.list(owner, &[], templates)
    }

    /// The load and check scripts for the server at a given address.
    ///
    /// The first creates, updates and revokes accounts to match the grant list. It changes only objects with the owner's
    /// tag, and fails if an untagged object has a name that the list needs. The second only verifies the accounts.
    fn scripts(&self, owner: Owner<'_>, to: &Connection) -> [Script; 2];

    /// Renders the binding for the consumer of `account`.
    fn binding(&self, to: &Connection, account: &Account<'_>) -> Result<Binding, KindError>;
}
