//! Redis and Valkey: an ACL user for each generation, restricted to a prefix of keys and channels.
//!
//! The mark is a selector that permits no command. Users are changed one by one, because `ACL LOAD` disconnects every
//! client on Redis 7.0.

use std::collections::BTreeSet;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::database::{Access, AdminLogin, DatabaseKind, flag};
use super::name::{NameError, all, text};
use super::tls_profile::{TlsProfile, rewrite_uri};
use super::variables::{self, Variables};
use super::{Account, Binding, Entry, KindError, ProviderKind as _, Wants};
use crate::types::{Command, Digest};

pub(super) const TLS: TlsProfile = TlsProfile {
    default_port: Redis::PORT,
    adapt: |binding| {
        rewrite_uri(binding, |uri| uri.replacen("redis:", "rediss:", 1));
        binding.entries.push(Entry::plain("ssl", "true"));
    },
};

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
    |text| text.is_empty() || all(text, 128, |b| b.is_ascii_alphanumeric() || b"_.:/{}-".contains(&b))
);
text!(
    /// A command, or `COMMAND|SUBCOMMAND`.
    CommandName,
    "^[A-Za-z0-9_.|-]{1,64}$",
    "a command must be a name such as \"scan\" or \"config|get\"",
    |text| all(text, 64, |b| b.is_ascii_alphanumeric() || b"_.|-".contains(&b))
);

/// The settings of a Redis or Valkey provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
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
    /// The access to those keys and channels. Default: `write`.
    #[serde(default)]
    access: Access,
    /// Additional commands to permit, such as `scan`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    commands: BTreeSet<CommandName>,
    /// Environment variables, each set to a binding entry. Default: `{ REDIS_URL = "uri", REDIS_PREFIX = "prefix" }`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    env: Option<Variables>,
}

/// A consumer's key prefix and access on a Redis or Valkey provider.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(transparent)]
pub struct RedisWants(#[schemars(with = "Options")] Arc<Options>);

impl Options {
    fn of<'a>(account: &Account<'a>) -> Result<&'a Self, KindError> {
        match account.wants {
            Wants::Redis(wants) => Ok(&wants.0),
            _ => Err(Redis::wrong_options(account)),
        }
    }

    fn prefix(&self, account: &Account<'_>) -> String {
        match &self.prefix {
            Some(prefix) => prefix.as_str().to_owned(),
            // Keys cannot carry a mark, so the mesh's name keeps two meshes on one server apart.
            None => format!("{}:{}:", account.owner.mesh, account.consumer),
        }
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
    const SCRIPT: &'static str = include_str!("redis/load.sh");

    fn client(&self) -> Option<&Command> {
        self.client.as_ref()
    }

    fn admin(&self) -> Option<&AdminLogin> {
        self.admin.as_ref()
    }

    fn script_variables(&self) -> Vec<(&'static str, &'static str)> {
        vec![
            ("persist", flag(self.persist.unwrap_or(true))),
            ("replicas", flag(self.replicas)),
            ("plan_awk", include_str!("redis/plan.awk")),
        ]
    }

    fn rows(&self, accounts: &[Account<'_>]) -> Result<Vec<String>, KindError> {
        let row = |account: &Account<'_>| {
            let options = Options::of(account)?;
            Ok(format!(
                "{} {} {}* {}",
                self.username(account),
                Digest::of(account.secret.expose().as_bytes()),
                options.prefix(account),
                options.command_rules()
            ))
        };
        accounts.iter().map(row).collect()
    }

    fn bind(
        &self,
        account: &Account<'_>,
        mut entries: Vec<Entry>,
        uri: &str,
    ) -> Result<Binding, KindError> {
        let options = Options::of(account)?;
        let prefix = options.prefix(account);
        entries.push(Entry::plain("prefix", prefix.as_str()));
        entries.push(Entry::secret("uri", uri));
        let env = vec![
            Entry::secret("REDIS_URL", uri),
            Entry::plain("REDIS_PREFIX", prefix),
        ];
        variables::apply(Binding { entries, env }, options.env.as_ref(), account)
    }
}
