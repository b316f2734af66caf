//! Redis and Valkey: an ACL user for each generation, restricted to a prefix of keys and channels.
//!
//! The mark is a selector that permits no command. Users are changed one by one, because `ACL LOAD` disconnects every
//! client on Redis 7.0.

mod clients;

use std::collections::BTreeSet;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::clients::{Keys, RedisClient};
use super::database::url::{Query, Scheme, UrlForm};
use super::database::{AdminLogin, DatabaseKind, flag};
use super::name::{NameError, all, text};
use super::variables::{self, Variables};
use super::{
    Account, Binding, ClientOptions, Connection, Entry, KindError, Owner, ProviderKind as _, Wants,
};
use crate::types::shell::ShellScript;
use crate::types::{Command, Digest, MeshName, ServiceName};

const READ_RULES: &str = "-@all +@read +@connection +@transaction +@pubsub -publish -spublish";
/// Denies the commands that ignore key patterns. Client libraries send INFO when they connect.
const ISOLATION_RULES: &str = "-@admin -@dangerous -scan -randomkey -function -script|flush -script|kill \
                               -script|debug -pubsub|channels -pubsub|shardchannels -client|tracking \
                               -cluster|getkeysinslot +info";

text!(
    /// A key prefix without glob characters.
    KeyPrefix,
    "^[A-Za-z0-9_.:/{}-]{0,128}$",
    "a key prefix must be at most 128 letters, digits and characters of _.:/{}-",
    |text| text.is_empty()
        || all(text, 128, |b| b.is_ascii_alphanumeric()
            || b"_.:/{}-".contains(&b))
);
text!(
    /// A command, or `COMMAND|SUBCOMMAND`.
    CommandName,
    "^[A-Za-z0-9_.|-]{1,64}$",
    "a command must be a name such as \"scan\" or \"config|get\"",
    |text| all(text, 64, |b| b.is_ascii_alphanumeric()
        || b"_.|-".contains(&b))
);

/// One of the 16 databases that a server has by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[schemars(inline)]
struct DatabaseNumber(#[schemars(range(max = 15))] u8);

impl<'de> Deserialize<'de> for DatabaseNumber {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match u8::try_from(i64::deserialize(deserializer)?) {
            Ok(number @ 0..16) => Ok(Self(number)),
            _ => Err(serde::de::Error::custom(
                "a Redis database must be a number from 0 to 15",
            )),
        }
    }
}

/// A consumer's access to its data.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "DataAccess")]
enum Access {
    /// Read only.
    Read,
    /// Read and write.
    #[default]
    Write,
}

/// The settings of a Redis or Valkey provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Redis {
    /// The command that runs the client, with its connection options. Default: `redis-cli` or `valkey-cli` on
    /// 127.0.0.1 and `port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<Command>,
    /// A login that may run ACL, INFO and CONFIG REWRITE. For `requirepass`, the user is `default`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    admin: Option<AdminLogin>,
    /// Save the accounts to the server's ACL or configuration file, and fail if that is impossible. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    persist: Option<bool>,
    /// Also load accounts into a replica. Replication does not copy them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    replicas: bool,
    /// The keys are data, such as queued jobs: log each write, and include the server in backups and moves.
    /// Default: true for a server from `packages` whose consumer names a job framework as its `client`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    data: bool,
    /// Allow other meshes on the server, and different applications in one job queue. They can take each other's jobs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    shared: bool,
}

impl Redis {
    pub(crate) fn holds_data(&self) -> bool {
        self.data
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.shared
    }

    /// Whether `note` is the one by which a load or a check reports the accounts of another mesh.
    pub(crate) fn reports_other_mesh(note: &str) -> bool {
        note.starts_with("shares its server with grid.")
    }

    pub(crate) fn enable_data(&mut self) {
        self.data = true;
    }

    pub(super) fn has_own_client(&self) -> bool {
        self.client.is_some()
    }

    /// A setting that `data` cannot be combined with.
    pub(crate) fn conflict_with_data(&self) -> Option<&'static str> {
        if self.replicas {
            Some("`replicas`")
        } else if self.client.is_some() {
            Some("`client`")
        } else {
            (self.persist == Some(false)).then_some("`persist = false`")
        }
    }

    pub(crate) fn set_default_admin(&mut self, secret: crate::types::SecretName) {
        self.admin =
            serde_json::from_value(serde_json::json!({ "user": "default", "secret": secret })).ok();
    }
}

/// A consumer's options for a Redis or Valkey provider.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
struct Options {
    /// The prefix of keys and channels, which consumers may share. `""` permits all. Default: `MESH:CONSUMER:`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    prefix: Option<KeyPrefix>,
    /// The number of the database, which keeps the queues of two applications apart. Default: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    database: Option<DatabaseNumber>,
    /// The access to those keys and channels. Default: `write`.
    #[serde(default)]
    access: Access,
    /// Additional commands to permit, such as `scan`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    commands: BTreeSet<CommandName>,
    /// Environment variables, each set to a binding entry. Default: `{ REDIS_URL = "uri", REDIS_PREFIX = "prefix" }`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    env: Option<Variables>,
    /// The client library, which selects the form of the URL and further keys and channels. With `prefix`, it adds no keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<RedisClient>,
    /// Replaces the scheme of the URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    scheme: Option<Scheme>,
    /// Sets query parameters of the URL. `""` removes one, and `{ca}` stands for the file of the trusted CAs.
    #[serde(default, skip_serializing_if = "Query::is_empty")]
    query: Query,
    /// The former name of the consumer, which the default prefix has. Unlike `prefix`, it leaves the keys of `client` open.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    origin: Option<ServiceName>,
}

/// A consumer's key prefix and access on a Redis or Valkey provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(transparent)]
pub struct RedisWants(#[schemars(with = "Options")] Arc<Options>);

/// Reads the stored form.
impl<'de> Deserialize<'de> for RedisWants {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Stored {
            origin: Option<ServiceName>,
            #[serde(flatten)]
            options: Options,
        }
        let Stored { origin, options } = Stored::deserialize(deserializer)?;
        Ok(Self(Arc::new(Options { origin, ..options })))
    }
}

impl RedisWants {
    /// Reads the keys of a declaration.
    pub(super) fn read<'de, D: serde::Deserializer<'de>>(keys: D) -> Result<Self, D::Error> {
        Options::deserialize(keys).map(|options| Self(Arc::new(options)))
    }

    pub(super) fn has_default_prefix(&self) -> bool {
        self.0.prefix.is_none() && self.0.origin.is_none()
    }

    /// Selects the default prefix of a former name, or else of the consumer.
    pub(super) fn use_prefix_of(&mut self, former: Option<&ServiceName>) {
        Arc::make_mut(&mut self.0).origin = former.cloned();
    }

    pub(crate) fn prefix_of(&self, mesh: &MeshName, consumer: &ServiceName) -> String {
        self.0.prefix(mesh, consumer)
    }

    pub(crate) fn database(&self) -> u8 {
        self.0.database.map_or(0, |number| number.0)
    }

    /// The name of the job framework that `client` selects, unless the consumer only reads.
    pub(crate) fn job_framework(&self) -> Option<&'static str> {
        self.0
            .client
            .filter(|_| self.0.access == Access::Write)?
            .job_framework()
    }

    /// The start of the keys that the consumer reaches whatever its mesh is called.
    pub(crate) fn fixed_prefix(&self) -> Option<&str> {
        match (&self.0.prefix, self.0.client_keys()) {
            (Some(prefix), _) => Some(prefix.as_str()),
            (None, Keys::Pattern(pattern)) => Some(pattern.trim_end_matches('*')),
            (None, Keys::OutsideMesh) => Some(""),
            (None, Keys::None) => None,
        }
    }

    pub(super) fn client_options(&self) -> ClientOptions<'_> {
        let dialect = self.0.client.map(|client| client.profile().tls_dialect());
        ClientOptions::new(dialect, Some(&self.0.query), self.0.env.as_ref())
    }

    pub(super) fn may_write(&self) -> bool {
        self.0.access == Access::Write
    }

    /// Describes the keys and channels that `client` opens beyond the consumer's prefix.
    pub(crate) fn shared(&self, mesh: &MeshName) -> Option<String> {
        let profile = self.0.client?.profile();
        profile.shared(self.0.client_keys(), mesh.as_str())
    }
}

impl Options {
    fn of<'a>(account: &Account<'a>) -> Result<&'a Self, KindError> {
        match account.wants {
            Wants::Redis(wants) => Ok(&wants.0),
            _ => Err(Redis::wrong_options(account)),
        }
    }

    fn prefix(&self, mesh: &MeshName, consumer: &ServiceName) -> String {
        match &self.prefix {
            Some(prefix) => prefix.as_str().to_owned(),
            // Keys cannot carry a mark, so the mesh's name keeps two meshes on one server apart.
            None => format!("{mesh}:{}:", self.origin.as_ref().unwrap_or(consumer)),
        }
    }

    /// A consumer that declares a prefix also configures its client to use it.
    fn client_keys(&self) -> Keys {
        let client = self.client.filter(|_| self.prefix.is_none());
        client.map_or(Keys::None, |client| client.profile().keys)
    }

    /// The grant list field `PATTERN`, or `KEY,KEY...|CHANNEL,CHANNEL...`.
    fn patterns(&self, account: &Account<'_>) -> String {
        let own = format!("{}*", self.prefix(account.owner.mesh, account.consumer));
        let mut keys = self.client_keys().patterns(account.owner.mesh.as_str());
        let channels = match self.client.and_then(|client| client.profile().channels) {
            // The server rejects other patterns beside `*`, and drops duplicates.
            Some(shared) if shared == "*" || shared == own => shared.to_owned(),
            Some(shared) if own != "*" => format!("{own},{shared}"),
            _ => own.clone(),
        };
        if keys.is_empty() && channels == own {
            return own;
        }
        keys.insert(0, own);
        format!("{}|{channels}", keys.join(","))
    }

    fn command_rules(&self) -> String {
        let base = match self.access {
            Access::Read => READ_RULES,
            Access::Write => "+@all",
        };
        let extra: String = self
            .commands
            .iter()
            .flat_map(|name| [" +", name.as_str()])
            .collect();
        format!("{base} {ISOLATION_RULES}{extra}")
    }
}

impl DatabaseKind for Redis {
    const NAME: &'static str = "redis";
    const PORT: u16 = 6379;
    const MAX_USERNAME_BYTES: usize = usize::MAX;
    const CONNECT: &'static str = include_str!("redis/connect.sh");
    const SCRIPT: &'static str = include_str!("redis/load.sh");

    fn script_end(&self) -> String {
        let mut script = ShellScript::default();
        script.text(include_str!("redis/other_meshes.sh"));
        if self.data {
            script.include(include_str!("redis/append_only.sh"));
        }
        script.text(include_str!("redis/accounts.sh")).finish()
    }

    fn client(&self) -> Option<&Command> {
        self.client.as_ref()
    }

    fn admin(&self) -> Option<&AdminLogin> {
        self.admin.as_ref()
    }

    fn script_variables(&self, _: Owner<'_>, to: &Connection) -> Vec<(&'static str, String)> {
        vec![
            ("persist", flag(self.persist.unwrap_or(true))),
            ("replicas", flag(self.replicas)),
            ("shared", flag(self.shared)),
            ("delivered", to.delivered.join("\n")),
            ("plan_awk", include_str!("redis/plan.awk").to_owned()),
        ]
    }

    fn rows(&self, accounts: &[Account<'_>]) -> Result<Vec<String>, KindError> {
        let row = |account: &Account<'_>| {
            let options = Options::of(account)?;
            Ok(format!(
                "{} {} {} {}",
                self.username(account),
                Digest::of(account.secret.expose().as_bytes()),
                options.patterns(account),
                options.command_rules()
            ))
        };
        accounts.iter().map(row).collect()
    }

    fn bind(
        &self,
        account: &Account<'_>,
        mut entries: Vec<Entry>,
        authority: &str,
        to: &Connection,
    ) -> Result<Binding, KindError> {
        let options = Options::of(account)?;
        let mut trust = Vec::new();
        let mut form = UrlForm::new(if to.tls { "rediss" } else { "redis" });
        if let Some(client) = options.client.filter(|_| to.tls) {
            form = client.profile().verify(form, &mut trust, to);
        }
        let form = form.customized(options.scheme.as_ref(), &options.query, to);
        let mut location = authority.to_owned();
        if let Some(DatabaseNumber(number)) = options.database {
            location += &format!("/{number}");
            entries.push(Entry::plain("database", number.to_string()));
        }
        let (prefix, uri) = (
            options.prefix(account.owner.mesh, account.consumer),
            form.render(&location),
        );
        entries.push(Entry::plain("prefix", prefix.as_str()));
        entries.push(Entry::secret("uri", uri.as_str()));
        entries.extend(to.tls.then(|| Entry::plain("ssl", "true")));
        let env = vec![
            Entry::secret("REDIS_URL", uri),
            Entry::plain("REDIS_PREFIX", prefix),
        ];
        let mut binding =
            variables::apply(Binding { entries, env }, options.env.as_ref(), account)?;
        binding.env.extend(trust);
        Ok(binding)
    }
}
