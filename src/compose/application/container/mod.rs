//! The scripts that start and check a service's containers, and the lines with which units control them.
//!
//! A container has the name of its unit, and never outlives that unit.

pub(crate) mod limits;
pub(in crate::compose) mod mounts;
pub(in crate::compose) mod ports;
mod trial;

use std::net::SocketAddr;

use super::ShellScript;
use super::units::quote;
use crate::kinds;
use crate::mesh::application::{Process, ProcessName, unit_prefix};
use crate::mesh::engine_option::MountField;
use crate::mesh::image::{ASSETS_DIRECTORY, DEFAULT_COMMAND, Image};
use crate::mesh::{Node, Service};
use crate::shell_library;
use crate::state::images::{CONTROL_FILE, repository};
use crate::state::steps::TRIAL_FILE;
use crate::types::is_loopback;
use crate::types::{Command, MeshName, shell};

/// In the service's directory, so that each command finds the image of its own version.
pub(in crate::compose) const LAUNCHER: &str = ".container";
/// The variables that an engine's `--env-file` cannot hold.
pub(in crate::compose) const LONG_VARIABLES: &str = ".container.env";

// The commands of a unit. They are inline, because a unit may stop after its release is gone. `$0` is the container.

/// Docker may be removing the container already, as after a power loss.
const REMOVE: &str = "for _ in $(seq 100); do $engine container inspect $0 || break; $engine kill $0; \
    $engine rm --force --volumes $0 || sleep 0.2; done; rm -rf /run/grid-containers/$0 /run/grid-containers/$0.*";
const AWAIT_START: &str = "until [ \"$($engine container inspect --format {{.State.Running}} $0)\" = true ]; do \
    kill -0 $MAINPID || exit; sleep 0.1; done";
/// The proxy stops listening first, and then gets 5 s to pass on the last responses. The unit's timeout bounds the stop.
const STOP: &str = "read -r proxy </run/grid-containers/$0.pid && kill -USR1 $proxy; $engine stop -t 86400 $0; \
    for _ in $(seq 50); do kill -0 $proxy || break; sleep 0.1; done";

/// The containers of one service on one machine.
pub(in crate::compose) struct Container<'a> {
    pub mesh: &'a MeshName,
    pub node: &'a Node,
    pub service: &'a Service,
    pub image: &'a Image,
    pub id: String,
    /// Whether the image is known to have a `USER` other than root.
    pub has_user: bool,
    /// The machine's addresses that lead to `image.port`.
    pub listeners: Vec<SocketAddr>,
    /// Each `HOST:PORT` that a private network must reach as the machine does.
    pub endpoints: Vec<String>,
}

/// The line that runs an action of the control script, which is beside the calling one.
fn call(action: &str) -> String {
    format!("sh \"${{0%/*}}/{CONTROL_FILE}\" {action} || exit")
}

/// The line of a unit that gives its container `GRID_COPY`. A new variable for the launcher would restart all containers.
pub(super) fn number(process: &Process, copy: u8) -> String {
    let options = limits::Limits::of(process).options.join(" ");
    let assignment = format!("GRID_LIMITS={options} --env=GRID_COPY={copy}");
    format!("Environment={}\n", quote(&assignment))
}

impl Container<'_> {
    fn assets(&self) -> Vec<&str> {
        let paths = self.service.assets.iter();
        paths
            .filter_map(|path| path.as_str().strip_prefix(ASSETS_DIRECTORY))
            .collect()
    }

    /// The variables and functions that both scripts use.
    fn library(&self) -> ShellScript {
        let name = &self.service.name;
        let volumes = self.service.persist.iter();
        let volumes: Vec<_> = volumes.map(|volume| volume.path.as_str()).collect();
        let port = self.image.port().map(|port| port.to_string());
        let mut script = ShellScript::default();
        script
            .set("root", self.node.root.as_str())
            .set("service", name.as_str())
            .set("key", &format!("{}.{name}", self.mesh))
            .set("repository", &repository(self.mesh, name))
            .set("id", &self.id)
            .set("volumes", &volumes.join("\n"))
            .set("assets", &self.assets().join("\n"))
            .set("is_private", if self.image.is_private() { "1" } else { "" })
            .set("port", &port.unwrap_or_default())
            .set("endpoints", &self.endpoints.join(" "))
            .include(shell_library::CONTAINER_IMAGE)
            .include(include_str!("network.sh"));
        script
    }

    /// Other services keep their launcher, since a change would restart them.
    fn needs_options_script(&self) -> bool {
        !self.image.declared_options.is_empty()
            || (self.has_user && self.image.devices().next().is_some())
    }

    fn include_options(&self, script: &mut ShellScript) {
        let options = self
            .image
            .declared_options
            .iter()
            .map(|option| option.as_str());
        // Listing a quoted source would restart deployed containers. The engine refuses a missing source of `--mount`.
        let unquoted = self.image.declared_options.iter().filter(|option| {
            let (name, value) = option.parts();
            name != "mount"
                || !MountField::all(value)
                    .any(|field| field.is_source() && field.text.starts_with('"'))
        });
        let sources = unquoted.filter_map(|option| Some(option.mount()?.source));
        let paths: Vec<_> = sources.filter(|source| source.starts_with('/')).collect();
        script
            .set("declared_options", &options.collect::<Vec<_>>().join("\n"))
            .set("declared_user", self.image.user().unwrap_or_default())
            .set(
                "devices",
                &self.image.devices().collect::<Vec<_>>().join("\n"),
            )
            .set("machine_paths", &paths.join("\n"))
            .include(shell_library::CONTAINER_USER)
            .include(include_str!("options.sh"));
    }

    /// The text of [`LAUNCHER`].
    pub fn launcher(&self, mounts: &[String], long_variables: &[String]) -> String {
        let mut script = self.launcher_functions(mounts, long_variables);
        if self.needs_options_script() {
            script.line("add_declared_options");
        }
        script.include(include_str!("start.sh")).with_prelude()
    }

    fn launcher_functions(&self, mounts: &[String], long_variables: &[String]) -> ShellScript {
        let init = self.image.init.map(|init| init.to_string());
        let entrypoint = self.image.entrypoint.as_ref();
        let program = entrypoint.and_then(|words| Command::new(words.clone()).ok());
        let mut script = self.library();
        let mut options = self.image.options.clone();
        if self.needs_options_script() {
            options.retain(|option| !option.starts_with("--device="));
        }
        if !options.is_empty() {
            let options = options.join(" ");
            script.line(format!("GRID_LIMITS=\"${{GRID_LIMITS-}} {options}\""));
        }
        script
            .set("overrides_entrypoint", entrypoint.map_or("", |_| "1"))
            .set(
                "entrypoint",
                &program.as_ref().map(Command::to_shell).unwrap_or_default(),
            )
            .set("init", &init.unwrap_or_default())
            .set("mounts", &mounts.join("\n"))
            .set("long_variables", &long_variables.join(" "))
            .include(include_str!("launch.sh"))
            .line("require_image");
        if self.needs_options_script() {
            self.include_options(&mut script);
        }
        script
    }

    /// The text of [`CONTROL_FILE`].
    pub fn control(&self) -> String {
        self.library()
            .include(shell_library::VERDICTS)
            .include(shell_library::CONTAINER_VOLUMES)
            .include(shell_library::CONTAINER_KEEP)
            .include(shell_library::JOURNAL)
            .include(include_str!("control.sh"))
            .with_prelude()
    }

    /// The script of the step `build`, which gives the assets of each image a directory of their own.
    pub fn build(&self) -> Option<String> {
        let (assets, line) = (self.assets(), call("extract-assets"));
        (!assets.is_empty()).then(|| format!("{line}\n# inputs {} {assets:?}\n", self.id))
    }

    fn name(&self, process: &str) -> String {
        format!("{}{process}", unit_prefix(self.mesh, &self.service.name))
    }

    fn has_declared_check(&self) -> bool {
        self.service.check.is_some() || self.service.application.http_check.is_some()
    }

    pub(super) fn test(&self, script: &mut ShellScript) {
        let web = self.service.application.web.as_ref();
        let key = match self.service.provides {
            Some(_) => "provides.port",
            None => "image.publish",
        };
        let ports = self.listeners.iter().map(SocketAddr::port);
        // `web` tests its own port.
        for port in ports.filter(|port| web.is_none_or(|web| web.port != *port)) {
            let owner = format!("/grid[.]{}[.]", self.mesh);
            script
                .include(shell_library::PORTS)
                .line(format!("require_port {port} '{owner}' '; set `{key}`'"));
        }
        if !self.has_declared_check() && web.is_some_and(|web| web.overlap.is_some()) {
            script.line(call("require-healthcheck"));
        }
        // The engine would report a missing device only after the old version has stopped.
        for device in self.image.devices() {
            script.line(match device.split_once('=') {
                Some((kind, _)) => format!(
                    "grep -rqsF {kind} /etc/cdi /run/cdi || fail 'no specification in /etc/cdi or /run/cdi has {kind}'"
                ),
                None => {
                    let path = device.split(':').next().unwrap_or(device);
                    format!("[ -e {path} ] || fail 'the machine has no device {path}'")
                }
            });
        }
        if !self.image.declared_options.is_empty() {
            // The receiver requests only the trial before it copies a mount.
            script
                .line(format!("sh \"${{0%/*}}/{TRIAL_FILE}\" || exit"))
                .line("[ \"${GRID_ACTION-}\" != trial ] || exit 0");
        }
        script.line(call("prepare"));
    }

    pub(super) fn before_restart(&self, script: &mut ShellScript) {
        if !self.service.persist.is_empty() {
            script.line(call("before-restart"));
        }
    }

    pub(super) fn after_restart(&self, script: &mut ShellScript) {
        script.line(call("after-restart"));
        if !self.image.is_private() && !self.has_declared_check() {
            script.line(call("note-healthcheck"));
        }
    }

    /// The actions that check the container `name` of a daemon.
    fn checks(&self, name: &str, (key, process): (&ProcessName, &Process)) -> Vec<String> {
        let is_main = self.service.application.main_process() == Some(key);
        let has_port = is_main && self.image.port().is_some();
        let mut actions = Vec::new();
        if self.image.is_private() {
            actions.push(format!("check-sandbox {name}"));
        }
        if has_port {
            actions.push(format!("check-port {name}"));
        }
        if let Some((port, kind)) = self.server().filter(|_| is_main) {
            actions.push(format!("check-server {name} {port} {kind}"));
        }
        // A worker often shares its image, but not the HEALTHCHECK, with a web process.
        let runs_default = self.image.is_private() && process.command.words() == [DEFAULT_COMMAND];
        if (has_port || runs_default) && !self.has_declared_check() {
            actions.push(format!("check-health {name}"));
        }
        actions
    }

    /// The port and the kind of the provider's server, unless it may run on another machine.
    fn server(&self) -> Option<(u16, &str)> {
        let provides = self.service.provides.as_ref()?;
        let host = provides.host.as_deref();
        let is_here = host.is_none_or(|host| is_loopback(host) || host == self.node.host());
        let port = self.image.port().or(is_here.then_some(provides.port))?;
        let kind = provides.provider.name();
        kinds::is_built_in(kind).then_some((port, kind))
    }

    pub(super) fn check(&self, units: &super::Units<'_>, script: &mut ShellScript) {
        for daemon in units
            .processes()
            .filter(|(_, process)| process.schedule.is_none())
        {
            let copies = self.service.copy_names(daemon.0);
            for action in copies.flat_map(|copy| self.checks(&self.name(&copy), daemon)) {
                script.line(call(&action));
            }
        }
    }

    /// Starts the script of the temporary instance `unit`. The receiver runs a copy, with no control script beside it.
    pub(super) fn begin_overlap(&self, unit: &str, script: &mut ShellScript) {
        let clear = format!("sh -c \"$control\" grid clear {unit}");
        script.set("control", &self.control()).line(format!(
            "[ \"$GRID_ACTION\" != end ] || trap '{clear}' EXIT"
        ));
    }

    /// Checks the temporary instance, after [`Self::begin_overlap`].
    pub(super) fn check_overlap(&self, unit: &str, script: &mut ShellScript) {
        let application = &self.service.application;
        let main = application.main_process();
        let main = main.and_then(|name| application.run.get_key_value(name));
        let Some(daemon) = main.filter(|_| self.image.is_private()) else {
            return;
        };

        for action in self.checks(unit.strip_suffix(".service").unwrap_or(unit), daemon) {
            script.line(format!("sh -c \"$control\" grid {action} || exit"));
        }
    }

    /// Deletes the service's network and tags.
    pub(super) fn remove(&self, script: &mut ShellScript) {
        script.line(call("remove"));
    }

    fn unit_command(&self, key: &str, commands: &str) -> String {
        let root = shell::quote(self.node.root.as_str());
        let script = format!("read -r engine <{root}/engine; exec >/dev/null 2>&1; {commands}");
        format!("{key}/bin/sh -c {} %N\n", quote(&script).replace('$', "$$"))
    }

    /// The value of `GRID_LISTEN`, in HAProxy's syntax.
    fn listen(&self, name: &ProcessName, overlap_port: Option<u16>) -> String {
        let is_main = self.service.application.main_process() == Some(name);
        if !is_main || self.image.port().is_none() {
            return String::new();
        }
        let text = |address: &SocketAddr| format!("{}:{}", address.ip(), address.port());
        match overlap_port {
            Some(port) => format!("127.0.0.1:{port}"),
            None => self
                .listeners
                .iter()
                .map(text)
                .collect::<Vec<_>>()
                .join(" "),
        }
    }

    /// The lines of the `[Service]` section that control the container, and the declared ones that the engine does not
    /// take. The engine's client is the main process, and the container would outlive it.
    pub(super) fn directives(
        &self,
        name: &ProcessName,
        process: &Process,
        overlap_port: Option<u16>,
    ) -> String {
        // A removal that timed out can leave a name in use whose container cannot be inspected.
        let clear_name = format!("{REMOVE}; $engine rm --force $0; true");
        let mut text = self.unit_command("ExecStartPre=-", &clear_name);
        text += &self.unit_command("ExecStopPost=-", REMOVE);
        text += "KillMode=mixed\nTimeoutStopSec=30\nEnvironment=GRID_CONTAINER=%N\n";
        if process.schedule.is_none() {
            text += &self.unit_command("ExecStartPost=", AWAIT_START);
            text += &self.unit_command("ExecStop=-", STOP);
            // An init reports a program that SIGTERM has ended with this status.
            text += "TimeoutStopFailureMode=kill\nSuccessExitStatus=143\n";
        }
        let limits = limits::Limits::of(process);
        let variables = [
            ("GRID_LISTEN", self.listen(name, overlap_port)),
            ("GRID_LIMITS", limits.options.join(" ")),
        ];
        for (variable, value) in variables.iter().filter(|(_, value)| !value.is_empty()) {
            text += &format!("Environment={}\n", quote(&format!("{variable}={value}")));
        }
        text.extend(limits.remaining.into_iter().flat_map(|line| [line, "\n"]));
        text
    }
}
