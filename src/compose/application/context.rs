//! The user and the environment in which an application's commands and processes run.

use super::{ShellScript, npm, runtime, sequence_with};
use crate::mesh::Mesh;
use crate::mesh::application::{Application, Steps};
use crate::shell_library;
use crate::types::{Command, Digest, ServiceName, shell};

/// Starts the script again with `$output` mounted read-only, where the machine allows that.
const MOUNT_READ_ONLY: &str = r#"[ "${1-}" ] || ! unshare -m true 2>/dev/null || exec unshare -m sh -c 'mount --bind -o ro "$1" "$1"; exec sh "$0" mounted' "$0" "$(readlink "$output")""#;

/// Variables that bash or dash refuses to set, or changes by itself.
const SHELL_VARIABLES: [&str; 12] = [
    "UID",
    "EUID",
    "PPID",
    "GROUPS",
    "RANDOM",
    "SECONDS",
    "LINENO",
    "OPTIND",
    "BASHPID",
    "BASHOPTS",
    "SHELLOPTS",
    "FUNCNAME",
];

#[derive(Clone, Copy)]
pub(in crate::compose) struct Context<'a> {
    pub service: &'a ServiceName,
    pub application: &'a Application,
    pub is_consumer: bool,
    /// Whether paths of bindings are redirected to the command's own release. A URL names its CA file under `current`,
    /// which lacks a new one before the switch.
    pub redirects_bindings: bool,
}

impl Context<'_> {
    /// Whether the service uses any of the keys that give its commands a context.
    pub fn is_active(&self) -> bool {
        self.application.has_context()
    }

    /// The context of the commands that run before their release is current.
    pub fn before_switch(self, mesh: &Mesh) -> Self {
        let declared = mesh.services.get(self.service).into_iter();
        let providers = declared.flat_map(|service| service.consumes.keys());
        let mut providers = providers.filter_map(|name| mesh.services.get(name)?.provides.as_ref());
        Self {
            redirects_bindings: self.is_consumer && providers.any(|provides| provides.ca.is_some()),
            ..self
        }
    }

    /// Shell commands, each ending in `; `, that export the environment. They run as the user, who owns the file and
    /// could otherwise make root read another one.
    pub(super) fn exports(&self) -> String {
        if self.application.image.is_some() {
            return String::new();
        }
        let file = format!("\"$GRID_RELEASE/{}.env\"", self.service);
        let mut commands = Vec::new();
        if let Some(user) = &self.application.user {
            commands.push(format!("[ -w \"$HOME\" ] || HOME=/home/{user}"));
        }
        if self.is_consumer {
            commands.push("export SERVICE_BINDING_ROOT=\"$GRID_RELEASE/bindings\"".to_owned());
        }
        let reserved = self.shell_variables().collect::<Vec<_>>().join("|");
        let renaming = (!reserved.is_empty()).then(|| format!("s/^({reserved})=/GRID_&/"));
        let load_edited =
            |edits: &str| format!("eval \"$(sed -E '{edits}' {file} || echo exit 1)\"");
        if self.redirects_bindings {
            let bindings = format!("/[^=\" ,:]*/current/services/{}/bindings/", self.service);
            let renaming = renaming.unwrap_or_default();
            let load = load_edited(&format!(
                "s|{bindings}|$GRID_RELEASE/bindings/|g; {renaming}"
            ));
            commands.push(format!(
                "set -a; ! [ -e {file} -o -L {file} ] || {load}; set +a"
            ));
        } else if let Some(renaming) = renaming {
            commands.push(format!("set -a; {}; set +a", load_edited(&renaming)));
        } else if !self.application.env.is_empty() {
            commands.push(format!("set -a; . {file}; set +a"));
        } else if self.is_consumer {
            // A binding need not have variables.
            commands.push(format!(
                "set -a; ! [ -e {file} -o -L {file} ] || . {file}; set +a"
            ));
        }
        let variables = commands.iter().flat_map(|command| [command, "; "]);
        variables.collect::<String>() + &self.runtime_exports()
    }

    /// The part of [`Self::exports`] that sets the path.
    pub(super) fn runtime_exports(&self) -> String {
        runtime::path_exports(self.service, self.application.runtime.as_ref())
    }

    /// These are read under other names, and set through the arguments of `env`, which must not have a secret.
    fn shell_variables(&self) -> impl Iterator<Item = &'static str> {
        let is_public = |text: &String| !text.contains("secrets") && !text.contains("bindings");
        SHELL_VARIABLES
            .into_iter()
            .filter(move |name| self.application.env.get(*name).is_some_and(is_public))
    }

    /// The line that replaces the shell with `words`, after [`Self::exports`].
    pub(super) fn exec(&self, words: &str) -> String {
        if self.application.image.is_some() {
            return format!(
                "exec sh \"$GRID_RELEASE/{}\" \"${{GRID_CONTAINER:--}}\" {words}",
                super::container::LAUNCHER
            );
        }
        match self
            .shell_variables()
            .map(|name| format!("\"{name}=$GRID_{name}\" "))
            .collect::<String>()
            .as_str()
        {
            "" => format!("exec {words}"),
            assignments => format!("exec env {assignments}{words}"),
        }
    }

    /// Ends `script` by running `body` in the context, with the script's arguments.
    pub(super) fn enter(&self, body: &str, script: &mut ShellScript) {
        let body = self.exports() + body;
        match &self.application.user {
            Some(user) => script
                .set("user", user)
                .include(shell_library::BECOME)
                .line(format!("become sh -c {} grid \"$@\"", shell::quote(&body))),
            None => script.line(body),
        };
    }

    fn script(&self, body: &str) -> ShellScript {
        let mut script = ShellScript::default();
        self.enter(body, &mut script);
        script
    }

    pub fn command(&self, command: &Command) -> String {
        self.script(&self.exec(&command.to_shell())).with_prelude()
    }

    /// The script through which `grid exec --service` runs its arguments.
    pub fn launcher(&self) -> String {
        self.script(&self.exec("\"$@\"")).with_prelude()
    }

    /// A build can bake `env` and templates into its output, so the script changes with `inputs`.
    pub fn build(&self, build: &Steps, inputs: Digest) -> String {
        let commands = sequence_with(&build.commands, |command| self.exec(&command.to_shell()));
        let mut script = self.build_with(&commands);
        script.line(format!("# inputs {}", inputs.short()));
        script.with_prelude()
    }

    /// The script that has the same result as [`Self::build`] in less time, if there is one.
    pub fn faster_build(&self) -> Option<String> {
        let commands = npm::reusing_sequence(self, self.application.build.as_ref()?)?;
        Some(self.build_with(&commands).with_prelude())
    }

    fn build_with(&self, commands: &str) -> ShellScript {
        // Paths that a build records must be those of the final directory.
        let body = format!("cd -P . || exit\nGRID_RELEASE=$PWD\n{commands}");
        let mut script = ShellScript::default();
        // File modes do not stop root.
        if let (Some(dependencies), None) = (&self.application.dependencies, &self.application.user)
        {
            script
                .set("output", &format!("./{}", dependencies.output))
                .line(MOUNT_READ_ONLY);
        }
        self.enter(&body, &mut script);
        script
    }
}
