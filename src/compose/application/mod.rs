//! Expands `packages`, `user`, `setup`, `build`, `env`, `run`, `check.http` and `listen` into scripts and unit files.
//!
//! A change to the text of a unit, of `.container` or of a build script restarts users' services. `apply` does not: a new
//! value in it that no other file has must enter [`Commands::inputs`].

pub(super) mod container;
mod context;
pub(super) mod dependencies;
mod http;
mod listener;
mod npm;
mod packaged;
pub(super) mod runtime;
mod setup;
mod units;

pub(super) use self::context::Context;
pub(super) use self::http::HttpRequest;
pub(super) use self::listener::{OpenServer, enforces_tls};
pub(super) use self::packaged::PackagedUnits;
pub(super) use self::setup::{
    named_files, requirements_script, script as setup_script, secure_script,
};
pub(super) use self::units::Units;
pub(super) use self::units::quote as quote_in_unit;
use super::web::WebService;
use crate::mesh::Service;
use crate::mesh::application::HttpCheck;
use crate::state::manifest::Step;
use crate::state::step_inputs::apply_inputs;
use crate::types::shell::ShellScript;
use crate::types::{Command, shell};

const UNIT_STATE: &str = concat!(
    include_str!("../../shell_library/verdicts.sh"),
    include_str!("../../shell_library/journal.sh"),
    include_str!("unit_state.sh")
);

/// Runs `commands` in order, announcing each, and exits at the first failure.
fn sequence(commands: &[Command]) -> String {
    sequence_with(commands, exec)
}

fn sequence_with(commands: &[Command], exec: impl Fn(&Command) -> String) -> String {
    let lines = commands.iter();
    lines
        .map(|command| announced(command, &exec(command)))
        .collect()
}

/// Announces `command`, runs `line` for it, and exits if that fails.
fn announced(command: &Command, line: &str) -> String {
    let title = shell::quote(&command.words().join(" "));
    format!("printf '+ %.200s\\n' {title}\n({line}) || exit\n")
}

fn exec(command: &Command) -> String {
    format!("exec {}", command.to_shell())
}

/// Everything that contributes to the commands of one service on one machine.
pub(super) struct Commands<'a> {
    pub service: &'a Service,
    pub context: &'a Context<'a>,
    /// For `test` and the temporary instance.
    pub early_context: Context<'a>,
    pub units: Option<&'a Units<'a>>,
    pub container: Option<&'a container::Container<'a>>,
    pub packaged: Option<&'a PackagedUnits<'a>>,
    pub web: Option<&'a WebService<'a>>,
    pub request: Option<&'a HttpRequest<'a>>,
    pub server: Option<&'a OpenServer<'a>>,
    /// Lets a declared `check` reach the service's own server.
    pub machine_login: String,
}

impl Commands<'_> {
    /// The script of each step that has one.
    pub fn scripts(&self) -> impl Iterator<Item = (Step, String)> {
        let scripts = [
            (Step::Test, self.test()),
            (Step::Apply, self.apply()),
            (Step::Check, self.check()),
            (Step::Remove, self.remove()),
        ];
        let scripts = scripts.into_iter();
        scripts.filter_map(|(step, script)| Some((step, script?)))
    }

    fn test(&self) -> Option<String> {
        let mut script = ShellScript::default();
        if self.units.is_some() || self.packaged.is_some() {
            script
                .set("key", if self.units.is_some() { "run" } else { "units" })
                .include(include_str!("preflight.sh"));
        }
        if let Some(units) = self.units {
            units.test(&mut script);
        }
        if let Some(web) = self.web {
            web.test(self.packaged.is_some(), &mut script);
        }
        if let Some(container) = self.container {
            container.test(&mut script);
        }
        end_in_context(&self.early_context, script, self.service.test.as_ref())
    }

    /// The steps that have only the part which all services with `run` share. The receiver does these once for a group.
    pub fn plain_steps(&self) -> String {
        let has_other_parts = self.container.is_some()
            || self.packaged.is_some()
            || self.web.is_some()
            || self.server.is_some();
        let is_plain = |units: &&Units<'_>| !has_other_parts && units.has_only_daemons();
        let Some(units) = self.units.filter(is_plain) else {
            return String::new();
        };
        let service = self.service;
        let steps = [
            (
                Step::Test,
                service.test.is_none() && !units.has_directives(),
            ),
            (Step::Apply, service.apply.is_none()),
            (
                Step::Check,
                service.check.is_none() && self.request.is_none(),
            ),
        ];
        let plain = steps.into_iter().filter(|(_, is_plain)| *is_plain);
        let names: Vec<_> = plain.map(|(step, _)| step.name()).collect();
        names.join(" ") + "\n"
    }

    fn generates_apply(&self) -> bool {
        self.units.is_some() || self.server.is_some() || self.packaged.is_some()
    }

    /// The values that `apply` interpolates and no other file has. `None` if the declared command is all that runs.
    pub fn inputs(&self) -> Option<String> {
        let command = self.service.apply.as_ref().map(Command::to_shell);
        let variables = self.server.map(OpenServer::variables).unwrap_or_default();
        (self.generates_apply() || self.context.is_active())
            .then(|| apply_inputs(command.as_deref(), &variables))
    }

    /// The declared command runs first, so that it can make way for the processes.
    fn apply(&self) -> Option<String> {
        let declared = self.as_login(self.service.apply.as_ref());
        if !self.generates_apply() {
            return declared.map(|line| line + "\n");
        }
        let mut script = ShellScript::default();
        if let Some(line) = declared {
            script.line(format!("({line}) || exit"));
        }
        if let Some(web) = self.web {
            web.on_hop("add", &mut script);
        }
        if let Some(packaged) = self.packaged {
            packaged.call("reload_all", &mut script);
        }
        if let Some(server) = self.server {
            server.call("open_server", &mut script);
        }
        if let Some(container) = self.container {
            container.before_restart(&mut script);
        }
        if let Some(units) = self.units {
            let has_check = self.request.is_some() || self.service.check.is_some();
            units.apply(has_check, &mut script);
        }
        if let Some(container) = self.container {
            container.after_restart(&mut script);
        }
        Some(script.with_prelude())
    }

    fn check(&self) -> Option<String> {
        let mut script = ShellScript::default();
        if let Some(server) = self.server {
            server.call("check_server", &mut script);
        }
        if let Some(units) = self.units {
            units.check(&mut script);
            let has_other_server =
                self.packaged.is_some() || self.web.is_some() || self.service.provides.is_some();
            if units.are_stopped() && !has_other_server {
                return end(script, None);
            }
        }
        if let Some((container, units)) = self.container.zip(self.units) {
            container.check(units, &mut script);
        }
        if let Some(packaged) = self.packaged {
            packaged.call("check_units $units", &mut script);
        }
        if let Some(web) = self.web {
            web.on_hop("check", &mut script);
            if self.request.is_none() {
                web.require_listener(&mut script);
            }
        }
        let lists = [
            self.packaged.map(|_| "$units"),
            self.units.map(|_| "$daemons"),
        ];
        let units = lists.into_iter().flatten().collect::<Vec<_>>().join(" ");
        if let Some(request) = self.request {
            request.check(&units, self.web.is_some(), &mut script);
        }
        if let Some(web) = self.web {
            web.check_pages(web.web.port, &units, &mut script);
        }
        if self.service.check.is_some() {
            script.text(&self.machine_login);
        }
        end_in_context(self.context, script, self.service.check.as_ref())
    }

    /// The part of `check` that concerns visitors.
    pub fn ready(&self) -> Option<String> {
        let (web, unit) = (self.web?, self.units?.web_unit_beside_workers()?);
        let mut script = ShellScript::default();
        script
            .set("prefix", "")
            .set("since", "-1min")
            .set("unit", &unit)
            .include(UNIT_STATE)
            .include(include_str!("ready.sh"));
        match self.request {
            Some(request) => request.check("", true, &mut script),
            None => web.require_listener(&mut script),
        }
        web.check_pages(web.web.port, "", &mut script);
        end_in_context(self.context, script, self.service.check.as_ref())
    }

    fn remove(&self) -> Option<String> {
        let mut script = ShellScript::default();
        if let Some(units) = self.units {
            units.stop(&mut script);
        }
        if let Some(container) = self.container {
            container.remove(&mut script);
        }
        if let Some(web) = self.web {
            web.remove(&mut script);
        }
        if let Some(server) = self.server {
            server.call("close_server", &mut script);
        }
        end(script, self.as_login(self.service.remove.as_ref()))
    }

    /// The line that runs `command` with the login's rights. It leaves a directory that `user` can write to, from which
    /// it could otherwise load that user's scripts, modules or configuration.
    fn as_login(&self, command: Option<&Command>) -> Option<String> {
        let line = exec(command?);
        let path = self.context.runtime_exports();
        Some(match self.context.application.user {
            Some(_) => format!("{path}cd / && {line}"),
            None => path + &line,
        })
    }

    /// The script that controls and checks the temporary instance of the web process.
    pub fn overlap(&self) -> Option<String> {
        let web = self.web?;
        let port = web.web.overlap?.port;
        let (unit, text) = self.units?.overlap(&self.early_context, port)?;
        let mut script = ShellScript::default();
        let is_watched = self.units?.watches_overlap();
        script
            .set("prefix", "")
            .set("is_watched", if is_watched { "1" } else { "" })
            .include(UNIT_STATE);
        if let Some(container) = self.container {
            container.begin_overlap(&unit, &mut script);
        }
        web.overlap(&unit, &text, &mut script);
        if let Some(container) = self.container {
            container.check_overlap(&unit, &mut script);
        }
        if let Some(request) = self.request {
            let url =
                HttpCheck::parse_url(&format!("http://127.0.0.1:{port}{}", request.url.path()))
                    .ok()?;
            HttpRequest {
                url,
                check: request.check,
                headers: request.headers.clone(),
            }
            .check("$unit", true, &mut script);
        }
        web.check_pages(port, "$unit", &mut script);
        Some(script.with_prelude())
    }

    pub fn overlap_settings(&self) -> Option<String> {
        Some(self.web?.overlap_settings(&self.units?.overlap_unit()?))
    }

    /// The script that stops the processes when the next version has no `run`, and so no `apply` that would.
    pub fn stop(&self) -> Option<String> {
        let mut script = ShellScript::default();
        self.units?.stop(&mut script);
        Some(script.with_prelude())
    }
}

fn end_in_context(
    context: &Context<'_>,
    mut script: ShellScript,
    command: Option<&Command>,
) -> Option<String> {
    match command {
        Some(command) if context.is_active() => {
            context.enter(&context.exec(&command.to_shell()), &mut script);
            Some(script.with_prelude())
        }
        _ => end(script, command.map(exec)),
    }
}

/// Ends `script` with a declared command.
fn end(mut script: ShellScript, command: Option<String>) -> Option<String> {
    match (script.is_empty(), command) {
        (true, line) => line.map(|line| line + "\n"),
        (false, Some(line)) => Some(script.line(line).with_prelude()),
        (false, None) => Some(script.with_prelude()),
    }
}
