//! RabbitMQ: a vhost and a user for each consumer.
//!
//! The grant list is a RabbitMQ definitions document, which `admit.sh` loads and verifies. Users and vhosts that grid
//! creates carry the owner's tag.

mod definitions;
pub mod hints;
mod names;
mod wants;

pub use wants::RabbitmqWants;

use serde::{Deserialize, Serialize};

use super::Wants;
use super::database::flag;
use super::kind::{
    Account, Binding, Connection, Entry, GrantList, KindError, Owner, ProviderKind, Script,
    Templates,
};
use super::percent::encode;
use super::variables;
use crate::types::shell::ShellScript;
use crate::types::{Command, Secret, ServiceName};

/// The kind's name: in the declaration, and as the `type` of its bindings.
const NAME: &str = "rabbitmq";
/// AMQP 0-9-1 without TLS (IANA).
const PORT: u16 = 5672;
/// AMQP over TLS (IANA).
const TLS_PORT: u16 = 5671;
/// The program that runs when the declaration names none.
const RABBITMQCTL: &str = "rabbitmqctl";

/// The settings of a RabbitMQ provider.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Rabbitmq {
    /// The command that runs `rabbitmqctl` on the provider's machine; it must forward standard input. For a container,
    /// use `["docker", "exec", "-i", "NAME", "rabbitmqctl"]`; for another node, add `"-n", "NODE"`. Default:
    /// `["rabbitmqctl"]`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rabbitmqctl: Option<Command>,
}

impl Rabbitmq {
    /// The definition of the shell function `ctl`.
    fn ctl(&self) -> String {
        let rabbitmqctl = self
            .rabbitmqctl
            .as_ref()
            .map_or_else(|| RABBITMQCTL.to_owned(), Command::to_shell);
        format!("ctl() {{ LC_ALL=C.UTF-8 {rabbitmqctl} \"$@\"; }}")
    }

    /// The script that counts the messages in `vhosts`.
    pub(crate) fn count_script(&self, vhosts: &[&str]) -> Script {
        let mut script = ShellScript::default();
        script.line(self.ctl()).set("vhosts", &vhosts.join("\n"));
        Script(script.include(include_str!("rabbitmq/count.sh")).finish())
    }

    fn script(&self, owner: Owner<'_>, mode: &str) -> Script {
        Script(format!(
            "mode={mode}\nmark={}\n{}\nctl_stdin() {{ ctl \"$1\"{}; }}\nis_ctl_declared={}\n{}{}",
            owner.mark(),
            self.ctl(),
            self.stdin_option(),
            flag(self.rabbitmqctl.is_some()),
            include_str!("rabbitmq/erl_call.sh"),
            include_str!("rabbitmq/admit.sh")
        ))
    }

    /// The option, if one is needed, that lets `eval` and `import_definitions` read standard input.
    ///
    /// RabbitMQ 4's launcher starts Erlang with `-noinput` unless the command is the only argument or some argument
    /// contains `decode`. Both commands ignore the global option `--file`, so it can carry that word. Turning
    /// `-n NODE` into an environment variable would not work through `docker exec`, `sudo` rules or wrapper scripts.
    fn stdin_option(&self) -> &'static str {
        let command = self.rabbitmqctl.as_ref();
        match command.and_then(|command| command.words().last()) {
            // An option, or the path of a script that may add options.
            Some(word) if word != RABBITMQCTL => " --file=decode",
            _ => "",
        }
    }
}

fn wants<'a>(account: &Account<'a>) -> Result<&'a RabbitmqWants, KindError> {
    match account.wants {
        Wants::Rabbitmq(wants) => Ok(wants),
        _ => Err(KindError::Wants {
            consumer: account.consumer.clone(),
            kind: NAME,
        }),
    }
}

impl ProviderKind for Rabbitmq {
    fn default_port(&self, tls: bool) -> Option<u16> {
        Some(if tls { TLS_PORT } else { PORT })
    }

    fn diagnose(&self, provider: &ServiceName, output: &[String]) -> Option<String> {
        hints::diagnose(provider, output)
    }

    fn list(
        &self,
        owner: Owner<'_>,
        accounts: &[Account<'_>],
        _: Templates<'_>,
    ) -> Result<GrantList, KindError> {
        let accounts = accounts
            .iter()
            .map(|account| Ok((account, wants(account)?)))
            .collect::<Result<Vec<_>, KindError>>()?;
        Ok(GrantList {
            extension: "json".to_owned(),
            content: Secret::new(definitions::document(owner, &accounts)?),
        })
    }

    fn scripts(&self, owner: Owner<'_>, _: &Connection) -> [Script; 2] {
        ["load", "check"].map(|mode| self.script(owner, mode))
    }

    fn binding(&self, to: &Connection, account: &Account<'_>) -> Result<Binding, KindError> {
        let endpoint = &to.endpoint;
        let scheme = if to.tls { "amqps" } else { "amqp" };
        let vhost = wants(account)?.vhost(account.consumer);
        let username = account.username();
        let password = account.secret.expose();
        let uri = format!(
            "{scheme}://{}:{}@{}/{}",
            encode(&username),
            encode(password),
            endpoint.authority(),
            encode(vhost)
        );
        let mut binding = Binding {
            entries: vec![
                Entry::plain("type", NAME),
                Entry::plain("provider", NAME),
                Entry::plain("host", endpoint.host.as_str()),
                Entry::plain("port", endpoint.port.to_string()),
                Entry::plain("username", username),
                Entry::secret("password", password),
                Entry::plain("virtual-host", vhost),
                Entry::secret("uri", uri.as_str()),
            ],
            env: vec![Entry::secret("AMQP_URL", uri)],
        };
        binding.entries.extend(to.certificates());
        variables::apply(binding, wants(account)?.env(), account)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::Endpoint;
    use crate::types::{Era, Generation, MeshName, Salt, ServiceName};

    #[test]
    fn binding_has_amqp_entries_and_escaped_uri() {
        let mesh = MeshName::new("prod").unwrap();
        let provider = ServiceName::new("broker").unwrap();
        let consumer = ServiceName::new("billing").unwrap();
        let bound = |wants: &str, host: &str, password: &str| {
            let wants = Wants::Rabbitmq(toml::from_str(wants).unwrap());
            let account = Account {
                owner: Owner {
                    mesh: &mesh,
                    provider: &provider,
                },
                consumer: &consumer,
                generation: Generation {
                    number: 7,
                    era: Era(1),
                },
                secret: &Secret::new(password.to_owned()),
                salt: Salt([0; 16]),
                wants: &wants,
            };
            let endpoint = Endpoint {
                host: host.to_owned(),
                port: 5672,
            };
            let binding = Rabbitmq::default()
                .binding(&Connection::new(endpoint), &account)
                .unwrap();
            let lines: Vec<String> = binding
                .entries
                .iter()
                .chain(&binding.env)
                .map(|entry| format!("{}={}", entry.name, entry.value.expose()))
                .collect();
            lines.join("\n")
        };
        insta::assert_snapshot!(bound("", "10.0.0.1", "aB-_9"), @"
type=rabbitmq
provider=rabbitmq
host=10.0.0.1
port=5672
username=prod.billing.7
password=aB-_9
virtual-host=billing
uri=amqp://prod.billing.7:aB-_9@10.0.0.1:5672/billing
AMQP_URL=amqp://prod.billing.7:aB-_9@10.0.0.1:5672/billing
");
        insta::assert_snapshot!(
            bound("vhost = \"/\"\nexisting = true", "2001:db8::1", "it's a:b/c@d"),
            @"
type=rabbitmq
provider=rabbitmq
host=2001:db8::1
port=5672
username=prod.billing.7
password=it's a:b/c@d
virtual-host=/
uri=amqp://prod.billing.7:it%27s%20a%3Ab%2Fc%40d@[2001:db8::1]:5672/%2F
AMQP_URL=amqp://prod.billing.7:it%27s%20a%3Ab%2Fc%40d@[2001:db8::1]:5672/%2F
"
        );
    }

    #[test]
    fn script_sets_declared_rabbitmqctl_and_owner_tag() {
        let mesh = MeshName::new("prod").unwrap();
        let provider = ServiceName::new("broker").unwrap();
        let owner = Owner {
            mesh: &mesh,
            provider: &provider,
        };
        let settings: Rabbitmq =
            toml::from_str("rabbitmqctl = ['sudo', '-n', 'rabbitmqctl']").unwrap();
        let head = |Script(text): Script| {
            let head: Vec<&str> = text.lines().take(3).collect();
            head.join("\n")
        };
        let to = Connection::new(Endpoint {
            host: "127.0.0.1".to_owned(),
            port: PORT,
        });
        let [load, _] = settings.scripts(owner, &to);
        let [_, check] = Rabbitmq::default().scripts(owner, &to);
        insta::assert_snapshot!(head(load), @r#"
mode=load
mark=grid.prod.broker
ctl() { LC_ALL=C.UTF-8 'sudo' '-n' 'rabbitmqctl' "$@"; }
"#);
        insta::assert_snapshot!(head(check), @r#"
mode=check
mark=grid.prod.broker
ctl() { LC_ALL=C.UTF-8 rabbitmqctl "$@"; }
"#);
    }
}
