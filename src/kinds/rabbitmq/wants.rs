//! A consumer's options for a RabbitMQ provider.

use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize};

use super::names::{DEFAULT, Permission, Vhost, WantError};
use crate::kinds::ClientOptions;
use crate::kinds::variables::Variables;
use crate::types::ServiceName;

/// A consumer's options for a RabbitMQ provider.
#[derive(
    Debug,
    Clone,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RabbitmqWants")]
struct RawWants {
    /// The vhost, which consumers may share. Default: the consumer's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    vhost: Option<Vhost>,
    /// A regular expression for the queues and exchanges that the consumer may declare and delete. Default: all.
    #[serde(default, skip_serializing_if = "Permission::is_all")]
    configure: Permission,
    /// A regular expression for the resources that the consumer may publish to. Default: all.
    #[serde(default, skip_serializing_if = "Permission::is_all")]
    write: Permission,
    /// A regular expression for the resources that the consumer may read from. Default: all.
    #[serde(default, skip_serializing_if = "Permission::is_all")]
    read: Permission,
    /// Use an existing vhost, which grid never creates, tags or purges.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    existing: bool,
    /// Environment variables, each set to a binding entry. Default: `{ AMQP_URL = "uri" }`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    env: Option<Variables>,
}

/// A consumer's vhost and permissions on a RabbitMQ provider.
// Every copy of an account holds the options, so clones share them.
#[derive(
    Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(try_from = "RawWants", into = "RawWants")]
#[schemars(with = "RawWants")]
pub struct RabbitmqWants(Arc<RawWants>);

/// Most consumers have no options.
static DEFAULT_WANTS: LazyLock<Arc<RawWants>> = LazyLock::new(Arc::default);

impl Default for RabbitmqWants {
    fn default() -> Self {
        Self(Arc::clone(&DEFAULT_WANTS))
    }
}

impl RabbitmqWants {
    pub(crate) fn client_options(&self) -> ClientOptions<'_> {
        ClientOptions::new(None, None, self.0.env.as_ref())
    }

    pub fn vhost<'a>(&'a self, consumer: &'a ServiceName) -> &'a str {
        self.0
            .vhost
            .as_ref()
            .map_or(consumer.as_str(), Vhost::as_str)
    }

    pub(crate) fn has_default_vhost(&self) -> bool {
        self.0.vhost.is_none()
    }

    /// Selects the default vhost of a former name, or else of the consumer. Every service name is a valid vhost name.
    pub(crate) fn use_vhost_of(&mut self, former: Option<&ServiceName>) {
        Arc::make_mut(&mut self.0).vhost = former.and_then(|name| Vhost::new(name.as_str()).ok());
    }

    /// The queues and exchanges that the consumer may declare and delete.
    pub fn configure(&self) -> &Permission {
        &self.0.configure
    }

    /// The resources that the consumer may publish to.
    pub fn write(&self) -> &Permission {
        &self.0.write
    }

    /// The resources that the consumer may read from.
    pub fn read(&self) -> &Permission {
        &self.0.read
    }

    /// Whether the vhost is managed outside grid.
    pub fn existing(&self) -> bool {
        self.0.existing
    }

    pub(super) fn env(&self) -> Option<&Variables> {
        self.0.env.as_ref()
    }
}

impl TryFrom<RawWants> for RabbitmqWants {
    type Error = WantError;
    fn try_from(raw: RawWants) -> Result<Self, WantError> {
        match &raw.vhost {
            Some(vhost) if vhost.as_str() == DEFAULT && !raw.existing => {
                Err(WantError::DefaultVhost)
            }
            None if raw == **DEFAULT_WANTS => Ok(Self::default()),
            _ => Ok(Self(Arc::new(raw))),
        }
    }
}

impl From<RabbitmqWants> for RawWants {
    fn from(wants: RabbitmqWants) -> RawWants {
        Arc::unwrap_or_clone(wants.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<RabbitmqWants, toml::de::Error> {
        toml::from_str(text)
    }

    #[test]
    fn default_wants_are_consumer_vhost_with_full_permissions() {
        let wants = read("").unwrap();
        assert_eq!(wants, RabbitmqWants::default());
        assert_eq!(
            wants.vhost(&ServiceName::new("billing").unwrap()),
            "billing"
        );
        assert_eq!(wants.configure().as_str(), ".*");
        assert!(!wants.existing());
        assert_eq!(serde_json::to_string(&wants).unwrap(), "{}");
    }

    #[test]
    fn wants_round_trip_through_json() {
        let wants = read(
            r#"vhost = "/"
            existing = true
            configure = ""
            read = "^billing\\."
        "#,
        )
        .unwrap();
        let json = serde_json::to_string(&wants).unwrap();
        assert_eq!(
            json,
            r#"{"vhost":"/","configure":"","read":"^billing\\.","existing":true}"#
        );
        assert_eq!(serde_json::from_str::<RabbitmqWants>(&json).unwrap(), wants);
    }

    #[test]
    fn invalid_wants_are_rejected_with_location_and_expected_value() {
        let errors: Vec<String> = [
            "vhost = \"\"",
            "vhost = \"a/b\"",
            "vhost = \"it's\"",
            "vhost = \" a\"",
            "vhost = \"/\"",
            "read = \"a\\nb\"",
            "exising = true",
        ]
        .into_iter()
        .map(|text| read(text).unwrap_err().to_string())
        .collect();
        insta::assert_snapshot!(errors.join("\n"), @r#"
        TOML parse error at line 1, column 9
          |
        1 | vhost = ""
          |         ^^
        the vhost name is empty

        TOML parse error at line 1, column 9
          |
        1 | vhost = "a/b"
          |         ^^^^^
        a vhost name must not contain '/', except for the default vhost "/"

        TOML parse error at line 1, column 9
          |
        1 | vhost = "it's"
          |         ^^^^^^
        a vhost name must not contain quotes, backslashes or control characters, or start or end with a space

        TOML parse error at line 1, column 9
          |
        1 | vhost = " a"
          |         ^^^^
        a vhost name must not contain quotes, backslashes or control characters, or start or end with a space

        the default vhost "/" requires existing = true

        TOML parse error at line 1, column 8
          |
        1 | read = "a\nb"
          |        ^^^^^^
        a permission must be a regular expression on one line, without control characters

        TOML parse error at line 1, column 1
          |
        1 | exising = true
          | ^^^^^^^
        unknown field `exising`, expected one of `vhost`, `configure`, `write`, `read`, `existing`, `env`
        "#);
        assert_eq!(
            Vhost::new(&"a".repeat(256)),
            Err(WantError::VhostTooLong(256))
        );
        assert_eq!(
            Permission::new(&"a".repeat(1025)),
            Err(WantError::PermissionTooLong(1025))
        );
    }
}
