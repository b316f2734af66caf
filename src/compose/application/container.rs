//! The script that starts a service's containers, and the lines with which units control them.

use super::ShellScript;
use super::units::quote;
use crate::mesh::Node;
use crate::mesh::extensions::PersistentPath;
use crate::types::{ServiceName, shell};

/// In the service's directory, so that each command finds the image of its own version.
pub(in crate::compose) const LAUNCHER: &str = ".container";
/// The variables that an engine's `--env-file` cannot hold.
pub(in crate::compose) const LONG_VARIABLES: &str = ".container.env";

pub(in crate::compose) struct Container<'a> {
    pub node: &'a Node,
    pub service: &'a ServiceName,
    pub repository: String,
}

impl Container<'_> {
    pub fn launcher(
        &self,
        id: &str,
        volumes: &[PersistentPath],
        long_variables: &[String],
    ) -> String {
        let volumes = Vec::from_iter(volumes.iter().map(|volume| volume.path.as_str()));
        let mut script = ShellScript::default();
        script
            .set("root", self.node.root.as_str())
            .set("service", self.service.as_str())
            .set("repository", &self.repository)
            .set("id", id);
        script
            .set("volumes", &volumes.join("\n"))
            .set("long_variables", &long_variables.join(" "));
        script.include(include_str!("container.sh")).with_prelude()
    }

    fn with_engine(&self, commands: &str) -> String {
        format!(
            "read -r engine <{}/engine; {commands}",
            shell::quote(self.node.root.as_str())
        )
    }

    /// The engine's client is the main process, and the container, which has the unit's name, would outlive it.
    pub(super) fn directives(&self, is_daemon: bool) -> String {
        let line = |key: &str, commands: &str| {
            format!(
                "{key}/bin/sh -c {} %N\n",
                quote(&self.with_engine(&format!("exec >/dev/null 2>&1; {commands}")))
                    .replace('$', "$$")
            )
        };
        // Docker may be removing the container already, as after a power loss.
        let remove = "for _ in $(seq 100); do $engine container inspect $0 || break; $engine kill $0; $engine rm --force $0 || sleep 0.2; done; rm -rf /run/grid-containers/$0";
        // A removal that timed out can leave a name in use whose container cannot be inspected.
        let clear_name = format!("{remove}; $engine rm --force $0; true");
        let mut text = line("ExecStartPre=-", &clear_name)
            + &line("ExecStopPost=-", remove)
            + "KillMode=mixed\n";
        if is_daemon {
            text += &line(
                "ExecStartPost=",
                "until [ \"$($engine container inspect --format {{.State.Running}} $0)\" = true ]; do kill -0 $MAINPID || exit; sleep 0.1; done",
            );
            // The unit's timeout applies instead.
            text += &line("ExecStop=-", "$engine stop -t 86400 $0");
            text += "TimeoutStopFailureMode=kill\n";
        }
        text
    }

    /// Deletes the service's tags.
    pub(super) fn remove(&self, script: &mut ShellScript) {
        let records = shell::quote(&format!("{}/images/{}", self.node.root, self.service));
        script.line(self.with_engine(&format!("for id in $(ls {records}); do $engine rmi {}:$id >/dev/null 2>&1; done; rm -rf {records}", self.repository)));
    }
}
