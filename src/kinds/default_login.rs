//! Closes the login that a new server offers to every local user: `default` on Redis, and `guest` on RabbitMQ.
//!
//! Several meshes may share a server, so its machine keeps the state, in a directory below [`STATE`].

use super::database::flag;
use super::{ExecOptions, Provider};
use crate::shell_library;
use crate::types::NodeName;
use crate::types::shell::ShellScript;

const STATE: &str = "/etc/grid-servers";

/// A Redis provider whose server is left to grid, so that a port without a server gets one.
#[derive(Debug)]
pub(crate) struct RedisInstance {
    pub mark: String,
    /// Whether a consumer may still use another port.
    pub has_former_clients: bool,
}

impl Provider {
    /// The script of the deploy step `secure`. `None` if the kind's packages install a closed server.
    pub(crate) fn secure_script(
        &self,
        service: &str,
        port: u16,
        tls: bool,
        instance: Option<&RedisInstance>,
    ) -> Option<String> {
        let mut script = ShellScript::default();
        script.include(shell_library::PORTS);
        match self {
            Self::Rabbitmq(_) => script
                .set("states", STATE)
                .include(include_str!("rabbitmq/secure.sh")),
            _ => self
                .include_redis_passwords(service, port, tls, &mut script)?
                .set("may_start_instance", &flag(instance.is_some()))
                .set("mark", instance.map_or("", |instance| &instance.mark))
                .set(
                    "has_former_clients",
                    &flag(instance.is_some_and(|instance| instance.has_former_clients)),
                )
                .include(shell_library::REDIS_INSTANCE)
                .include(include_str!("redis/instance.sh"))
                .include(include_str!("redis/former_ports.sh"))
                .include(include_str!("redis/secure.sh")),
        };
        Some(script.with_prelude())
    }

    fn include_redis_passwords<'s>(
        &self,
        service: &str,
        port: u16,
        tls: bool,
        script: &'s mut ShellScript,
    ) -> Option<&'s mut ShellScript> {
        let Self::Redis(_) = self else {
            return None;
        };
        let (port, has_tls) = self.redis_admin_with_tls(port, tls).unwrap_or((port, tls));
        let has_admin = self.kind().admin_secret().is_some();
        script
            .set("states", STATE)
            .set("service", service)
            .set("port", &port.to_string())
            .set("options", if has_tls { "--tls --insecure" } else { "" })
            .set("has_admin", if has_admin { "1" } else { "" })
            .include(include_str!("redis/passwords.sh"));
        Some(script)
    }

    /// The lines that give the machine's password to the clients of a root script. Empty if the server cannot have one.
    pub(crate) fn machine_login(&self, port: u16, runs: &ExecOptions, is_packaged: bool) -> String {
        let mut script = ShellScript::default();
        if let Self::Redis(redis) = self
            && self.kind().admin_secret().is_none()
            && runs.via.is_none()
            && (is_packaged || !redis.has_own_client())
        {
            script
                .set("port", &port.to_string())
                .set("states", STATE)
                .include(include_str!("redis/machine_login.sh"));
        }
        script.finish()
    }

    /// Makes the script `load` change the admin's password first, if its secret has changed. Unless `owns_password`,
    /// that needs the machine's password.
    pub(crate) fn with_password_change(
        &self,
        load: String,
        service: &str,
        port: u16,
        tls: bool,
        owns_password: bool,
    ) -> String {
        let mut script = ShellScript::default();
        match self.include_redis_passwords(service, port, tls, &mut script) {
            Some(script) => script
                .set("owns_password", if owns_password { "1" } else { "" })
                .include(include_str!("redis/password_change.sh"))
                .line(format!("printf %s \"${{list%.}}\" | (\n{load}\n)"))
                .with_prelude(),
            None => load,
        }
    }

    /// The operator's step that closes the default login of a deployed server, as a clause.
    pub(crate) fn closing_step(
        &self,
        node: &NodeName,
        port: u16,
        has_secure_step: bool,
    ) -> Option<String> {
        let through_push = |name: &str| {
            format!("run `grid exec {node} -- mkdir -p {STATE}/{name}` and `grid push {node}`")
        };
        Some(match self {
            Self::Redis(_) if has_secure_step => through_push(&format!("redis-{port}")),
            Self::Redis(_) => {
                "set `requirepass` on the server, and `admin` in its `provides`".to_owned()
            }
            Self::Rabbitmq(_) if has_secure_step => through_push("rabbitmq"),
            Self::Rabbitmq(_) => format!("run `grid exec {node} -- rabbitmqctl delete_user guest`"),
            Self::Postgresql(_) => {
                "replace `trust` with `scram-sha-256` in its pg_hba.conf".to_owned()
            }
            Self::Mysql(_) => {
                "give that account the socket plugin, and drop anonymous users".to_owned()
            }
            Self::Custom(_) => return None,
        })
    }
}
