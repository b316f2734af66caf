//! The systemd units of `run`, and the scripts that control them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Display, Write as _};
use std::path::Path;

use super::{Context, ShellScript};
use crate::mesh::application::{Process, ProcessName, SocketAddress, UnitSection, unit_prefix};
use crate::mesh::copies::copy_name;
use crate::mesh::{Node, Service};
use crate::shell_library;
use crate::state::processes::FIRST_COPY_FILE;
use crate::types::{MeshName, shell};

/// Protects the system without getting in the way of an ordinary application, which writes where its user may.
const HARDENING: &str = "\
NoNewPrivileges=yes
ProtectSystem=full
ProtectControlGroups=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
RestrictSUIDSGID=yes
LockPersonality=yes
";

/// With `User`, the other directives imply `NoNewPrivileges` up to systemd 254.
const HARDENING_WITH_NEW_PRIVILEGES: &str = "ProtectSystem=full\nProtectControlGroups=yes\n";
/// Each process gets SIGTERM only when its parent has ended, so that a parent can let its workers finish.
const STOP_PARENTS_FIRST: &str = r#"exec 2>/dev/null; set -- $MAINPID; while :; do \
[ $# = 0 ] || kill "$@" || exit; for p; do while kill -0 $p; do sleep 0.05; done; done; set --; \
for p in $(cat "/sys/fs/cgroup$(sed -n s/^0:://p /proc/self/cgroup)/cgroup.procs"); do \
[ $p = $$ ] || ! grep -qx PPid:.1 /proc/$p/status || set -- "$@" $p; done; [ $# != 0 ] || exit 0; done"#;
/// Records the settings with which a socket started, so that `apply` can tell whether they have changed.
const COPY_UNIT_FILE: &str = "/bin/cp /etc/systemd/system/%n /run/%n";
/// systemd sets HOME only with `User`.
const DEFAULT_HOME: &str = "export HOME=\"${HOME:-/root}\"; ";
/// A job stays in the directory of its version, and the open descriptor keeps the receiver from deleting it.
const PIN_DIRECTORY: &str =
    "GRID_RELEASE=$(cd -P \"$GRID_RELEASE\" && pwd) && exec 9<\"$GRID_RELEASE\"; ";

/// The processes of one service on one machine.
pub(in crate::compose) struct Units<'a> {
    pub mesh: &'a MeshName,
    pub node: &'a Node,
    pub service: &'a Service,
    pub context: &'a Context<'a>,
    pub container: Option<&'a super::container::Container<'a>>,
    /// The units of the providers on the same machine.
    pub after: Vec<String>,
    /// The daemons that only another machine runs.
    pub elsewhere: BTreeSet<ProcessName>,
    /// A stopped daemon has no unit. A stopped schedule loses only its timer, so that its current run finishes.
    pub stopped: BTreeSet<ProcessName>,
    pub sockets: BTreeMap<&'a ProcessName, SocketAddress>,
}

impl Units<'_> {
    /// The name and text of each unit file.
    pub fn files(&self) -> Vec<(String, String)> {
        let processes = self.processes();
        processes
            .flat_map(|(name, process)| [self.files_of(name, process), self.copies(name, process)])
            .flatten()
            .collect()
    }

    /// The number of a worker's first copy, and the units of the others. The first copy's unit does not depend on `count`.
    fn copies(&self, name: &ProcessName, process: &Process) -> Vec<(String, String)> {
        if !self.service.can_have_copies(name) {
            return Vec::new();
        }
        let number = |copy| match self.container {
            Some(_) => format!("[Service]\n{}", super::container::number(process, copy)),
            None => format!("[Service]\nEnvironment=GRID_COPY={copy}\n"),
        };
        let mut first = number(1);
        if self.service.count(name) > 1 && runtime_directories(process).next().is_some() {
            first += "RuntimeDirectoryPreserve=yes\n";
        }
        let mut files = vec![(self.unit(name, "service") + FIRST_COPY_FILE, first)];
        for copy in 2..=self.service.count(name) {
            let label = copy_name(name, copy);
            let unit = self.service_unit(self.context, (name, copy), process, None);
            let text = format!("{}{unit}\n{}", self.head(&label), number(copy));
            files.push((self.unit(&label, "service"), text));
        }
        files
    }

    pub(super) fn processes(&self) -> impl Iterator<Item = (&ProcessName, &Process)> {
        let all = self.context.application.run.iter();
        all.filter(|(name, _)| !self.elsewhere.contains(*name))
            .filter(|(name, process)| process.schedule.is_some() || !self.stopped.contains(*name))
    }

    /// Whether `stopped` has taken the last daemon of this machine, or else every schedule.
    pub(super) fn are_stopped(&self) -> bool {
        let application = self.context.application;
        let is_stopped = |name: &ProcessName| self.stopped.contains(name);
        if application.daemons().any(|(name, _)| is_stopped(name)) {
            return self
                .processes()
                .all(|(_, process)| process.schedule.is_some());
        }
        application.run.keys().all(is_stopped)
    }

    /// Whether there are daemons, and no socket or job.
    pub(super) fn has_only_daemons(&self) -> bool {
        let is_daemon = |process: &Process| process.schedule.is_none() && process.socket.is_none();
        self.processes().next().is_some() && self.processes().all(|(_, process)| is_daemon(process))
    }

    pub(super) fn has_directives(&self) -> bool {
        self.processes()
            .any(|(_, process)| !process.directives.is_empty())
    }

    fn prefix(&self) -> String {
        unit_prefix(self.mesh, &self.service.name)
    }

    fn unit(&self, process: impl Display, kind: &str) -> String {
        format!("{}{process}.{kind}", self.prefix())
    }

    fn head(&self, process: impl Display) -> String {
        let (service, mesh) = (&self.service.name, self.mesh);
        format!("[Unit]\nDescription={process} of {service} in the mesh {mesh}\n")
    }

    /// The calendar event, if this machine has the process's timer.
    fn calendar<'p>(&self, name: &ProcessName, process: &'p Process) -> Option<&'p str> {
        let schedule = process.schedule.as_ref()?;
        let is_here = schedule.is_everywhere || self.service.nodes.first() == Some(&self.node.name);
        (is_here && !self.stopped.contains(name)).then_some(schedule.calendar.as_str())
    }

    fn files_of(&self, name: &ProcessName, process: &Process) -> Vec<(String, String)> {
        let head = self.head(name);
        let mut files = vec![(
            self.unit(name, "service"),
            head.clone() + &self.service_unit(self.context, (name, 1), process, None),
        )];
        if let Some(address) = self.sockets.get(name) {
            let text = format!(
                "{head}\n[Socket]\n{}{}{}\n[Install]\nWantedBy=sockets.target\n",
                self.listen(address),
                self.socket_commands(process),
                directives(process, UnitSection::Socket),
            );
            files.push((self.unit(name, "socket"), text));
        }
        if let Some(calendar) = self.calendar(name, process) {
            let text = format!(
                "{head}\n[Timer]\nOnCalendar={calendar}\nAccuracySec=1s\nPersistent=yes\n{}\n\
                 [Install]\nWantedBy=timers.target\n",
                directives(process, UnitSection::Timer),
            );
            files.push((self.unit(name, "timer"), text));
        }
        files
    }

    fn listen(&self, address: &SocketAddress) -> String {
        match address {
            SocketAddress::Port(port) if self.node.host().contains(':') => {
                format!("ListenStream=[::]:{port}\nBindIPv6Only=both\n")
            }
            // A dual-stack socket would show IPv4 clients as ::ffff:A.B.C.D, which lists of trusted proxies miss.
            SocketAddress::Port(port) => format!("ListenStream=0.0.0.0:{port}\n"),
            // At boot, sockets start before the machine has its addresses.
            SocketAddress::Ip(address) => format!("ListenStream={address}\nFreeBind=yes\n"),
            SocketAddress::Unix(path) => format!("ListenStream={path}\n"),
        }
    }

    /// The commands of a socket unit, with their settings.
    fn socket_commands(&self, process: &Process) -> String {
        let has_owner = ["SocketUser", "SocketGroup"]
            .iter()
            .any(|key| values(process, UnitSection::Socket, key).next().is_some());
        if !has_owner || !runtime_directories(process).any(|name| self.may_hold_socket(name)) {
            return format!("ExecStartPost={COPY_UNIT_FILE}\n");
        }
        // systemd gives the process every file in a runtime directory that it does not own yet, including the socket.
        // Any command before the socket opens creates the directory with its final owner.
        let mut text = format!("ExecStartPre=/bin/true\nExecStartPost=+{COPY_UNIT_FILE}\n");
        if let Some(user) = &self.context.application.user {
            let _ = writeln!(text, "User={user}");
        }
        for key in ["User", "Group", "RuntimeDirectory", "RuntimeDirectoryMode"] {
            for value in values(process, UnitSection::Service, key) {
                let _ = writeln!(text, "{key}={value}");
            }
        }
        text + "RuntimeDirectoryPreserve=yes\n"
    }

    /// The name and text of the unit for the temporary instance of the web process, which runs in `@DIRECTORY@`.
    pub(super) fn overlap(&self, context: &Context<'_>, port: u16) -> Option<(String, String)> {
        let application = self.context.application;
        let (name, process) = application
            .run
            .get_key_value(application.web.as_ref()?.process.as_ref()?)?;
        // No command waits for the stop, so none would reset a failure.
        let head = "[Unit]\nCollectMode=inactive-or-failed\n".to_owned();
        Some((
            self.overlap_unit()?,
            head + &self.service_unit(context, (name, 1), process, Some(port)),
        ))
    }

    pub(super) fn overlap_unit(&self) -> Option<String> {
        let web = self.context.application.web.as_ref()?;
        let unit = self.unit(web.overlap.and(web.process.as_ref())?, "service");
        Some(unit.replacen("grid", "grid-overlap", 1))
    }

    /// Whether the watch of the temporary instance can replace that of all daemons.
    pub(super) fn watches_overlap(&self) -> bool {
        let web = self.context.application.web.as_ref();
        let Some(name) = web.and_then(|web| web.overlap.and(web.process.as_ref())) else {
            return false;
        };
        let mut daemons = self
            .processes()
            .filter(|(_, process)| process.schedule.is_none());
        // A declared `apply` may disturb the temporary instance.
        self.service.apply.is_none() && daemons.all(|(other, _)| other == name)
    }

    /// The unit of the web process, if the service has other daemons, which may be slow to stop.
    pub(super) fn web_unit_beside_workers(&self) -> Option<String> {
        let web = self.context.application.web.as_ref()?.process.as_ref()?;
        let mut others = self.processes().filter(|(name, _)| *name != web);
        let has_workers = others.any(|(_, process)| process.schedule.is_none());
        has_workers.then(|| self.unit(web, "service"))
    }

    fn web_port(&self, name: &ProcessName) -> Option<u16> {
        let web = self.context.application.web.as_ref();
        web.filter(|web| web.process.as_ref() == Some(name))
            .map(|web| web.port)
    }

    /// The service unit, after its description.
    fn service_unit(
        &self,
        context: &Context<'_>,
        (name, copy): (&ProcessName, u8),
        process: &Process,
        overlap_port: Option<u16>,
    ) -> String {
        let root = self.node.root.as_str();
        let directory = match overlap_port {
            Some(_) => format!("{root}/@DIRECTORY@"),
            None => format!("{root}/current/services/{}", self.service.name),
        };
        let is_daemon = process.schedule.is_none();
        let mut text =
            "Wants=network-online.target\nAfter=network-online.target\nStartLimitIntervalSec=0\n"
                .to_owned();
        if self.container.is_some() {
            text += "After=docker.service\n";
        }
        for unit in &self.after {
            let _ = writeln!(text, "After={unit}");
        }
        if self.sockets.contains_key(name) {
            let _ = writeln!(text, "Requires={0}\nAfter={0}", self.unit(name, "socket"));
        }
        text += &directives(process, UnitSection::Unit);
        text += "\n[Service]\n";
        text += if is_daemon {
            "Type=exec\nRestart=always\nRestartSec=2\n"
        } else {
            "Type=oneshot\n"
        };
        if let Some(user) = &self.context.application.user {
            let _ = writeln!(text, "User={user}");
        }
        if let Some(seconds) = process
            .schedule
            .as_ref()
            .and_then(|schedule| schedule.timeout_seconds)
        {
            let _ = writeln!(text, "TimeoutStartSec={seconds}");
        }
        let home = if self.context.application.user.is_none() {
            DEFAULT_HOME
        } else {
            ""
        };
        let pin = if is_daemon { "" } else { PIN_DIRECTORY };
        let port = overlap_port.or(self.web_port(name)).map(|port| {
            format!(
                "export {}PORT={port}; ",
                if self.container.is_some() {
                    "GRID_"
                } else {
                    ""
                }
            )
        });
        let command = [
            home,
            pin,
            &context.exports(),
            &port.unwrap_or_default(),
            &self.context.exec(&process.command.to_shell()),
        ]
        .concat();
        // The directory is gone when a removed service stops.
        let _ = writeln!(text, "WorkingDirectory=-{}", directory.replace('%', "%%"));
        let _ = writeln!(
            text,
            "Environment={}",
            quote(&format!("GRID_RELEASE={directory}"))
        );
        let _ = writeln!(
            text,
            "ExecStart=/bin/sh -c {}",
            quote(&command).replace('$', "$$")
        );
        let label = copy_name(name, copy);
        let _ = writeln!(text, "SyslogIdentifier={}.{label}", self.service.name);
        text += &match self.container {
            Some(container) => container.directives(name, process, overlap_port),
            None => {
                self.confinement(process, &directory) + &directives(process, UnitSection::Service)
            }
        };
        // systemd deletes these directories when the unit stops, although a socket or the main instance still uses them.
        let is_shared = |name| overlap_port.is_some() || copy > 1 || self.may_hold_socket(name);
        if runtime_directories(process).any(is_shared) {
            text += "RuntimeDirectoryPreserve=yes\n";
        }
        if is_daemon && overlap_port.is_none() {
            text += "\n[Install]\nWantedBy=multi-user.target\n";
        }
        text
    }

    /// Whether a socket of any process may be in this directory below `/run`.
    fn may_hold_socket(&self, runtime_directory: &str) -> bool {
        // Only systemd can expand a specifier.
        let has_specifier = runtime_directory.contains('%');
        let directories = ["/run", "/var/run"].map(|run| Path::new(run).join(runtime_directory));
        let holds = |path: &Path| directories.iter().any(|parent| path.starts_with(parent));
        self.sockets.values().any(|address| match address {
            SocketAddress::Unix(path) => has_specifier || holds(Path::new(path)),
            SocketAddress::Port(_) | SocketAddress::Ip(_) => false,
        })
    }

    /// The directives that stop and confine a process that runs directly on the machine.
    fn confinement(&self, process: &Process, directory: &str) -> String {
        let (root, is_daemon, mut text) = (
            self.node.root.as_str(),
            process.schedule.is_none(),
            String::new(),
        );
        let declared = process
            .directives
            .get(&UnitSection::Service)
            .into_iter()
            .flatten();
        let mut keys = declared.filter_map(|line| Some(line.split_once('=')?.0));
        if keys
            .any(|key| ["ExecStop", "KillMode", "KillSignal", "RestartKillSignal"].contains(&key))
        {
            text += "KillMode=mixed\n";
        } else if is_daemon {
            let stop = STOP_PARENTS_FIRST.replace('$', "$$");
            let _ = writeln!(
                text,
                "ExecStop=-/bin/sh -c '{stop}'\nTimeoutStopFailureMode=kill"
            );
        }
        // The wait fits the timeout of `apply`.
        text += "TimeoutStopSec=30\n";
        text += if allows_new_privileges(process) {
            HARDENING_WITH_NEW_PRIVILEGES
        } else {
            HARDENING
        };
        if self.context.application.dependencies.is_some() {
            let _ = writeln!(
                text,
                "ReadOnlyPaths={}",
                quote(&format!("-{root}/dependencies"))
            );
        }
        if !["/tmp/", "/var/tmp/"]
            .iter()
            .any(|hidden| directory.starts_with(hidden))
        {
            text += "PrivateTmp=yes\n";
        }
        text
    }

    /// The units of one kind whose processes match, separated by spaces.
    fn list(&self, kind: &str, matches: impl Fn(&ProcessName, &Process) -> bool) -> String {
        let processes = self
            .processes()
            .filter(|(name, process)| matches(name, process));
        processes
            .flat_map(|(name, _)| self.service.copy_names(name))
            .map(|name| self.unit(name, kind))
            .collect::<Vec<_>>()
            .join(" ")
    }

    fn lists(&self) -> [String; 3] {
        [
            self.list("service", |_, process| process.schedule.is_none()),
            self.list("socket", |_, process| process.socket.is_some()),
            self.list("timer", |name, process| {
                self.calendar(name, process).is_some()
            }),
        ]
    }

    /// The argument of `load_units` in `unit_files.sh`.
    pub fn line(&self) -> String {
        format!("{} {}\n", self.prefix(), self.lists().join(" "))
    }

    fn include(&self, script: &mut ShellScript) {
        let [daemons, sockets, timers] = self.lists();
        let jobs = self.list("service", |_, process| process.schedule.is_some());
        script
            .set("prefix", &self.prefix())
            .set("daemons", &daemons)
            .set("jobs", &jobs)
            .set("sockets", &sockets)
            .set("timers", &timers)
            .include(super::UNIT_STATE)
            .include(shell_library::UNIT_FILES)
            .include(include_str!("systemd.sh"));
    }

    pub(super) fn test(&self, script: &mut ShellScript) {
        if self.has_directives() {
            script.include(include_str!("settings.sh"));
        }
        for (name, process) in self.processes() {
            if let Some(schedule) = &process.schedule {
                script.line(format!(
                    "test_schedule {name} {}",
                    shell::quote(&schedule.calendar)
                ));
            }
            if !process.directives.is_empty() {
                for (unit, text) in self.files_of(name, process) {
                    script
                        .set("unit_text", &text)
                        .line(format!("test_directives {unit} \"$unit_text\""))
                        .line(format!("test_settings {unit} \"$unit_text\""));
                }
            }
        }
    }

    /// With `has_check`, the check vouches for the processes that have a socket or a web port, which traffic would keep busy.
    pub(super) fn apply(&self, has_check: bool, script: &mut ShellScript) {
        self.include(script);
        let unchecked = self.list("service", |name, process| {
            self.web_port(name).is_none() && !(has_check && process.socket.is_some())
        });
        script.set("unchecked", &unchecked).line("restart_all");
        if self.watches_overlap() {
            script
                .include(include_str!("overlap_watch.sh"))
                .line("watch_overlap")
        } else {
            script.line("watch_start")
        };
    }

    pub(super) fn check(&self, script: &mut ShellScript) {
        self.include(script);
        script.line("check_units $sockets $timers $daemons");
        script.line("check_sockets");
        if let Some(port) = self.callee_port_to_check() {
            script
                .include(shell_library::PORTS)
                .include(include_str!("callee.sh"))
                .line(format!("require_callee {port}"));
        }
    }

    /// The port of a callee that has a stopped daemon. The declaration need not show which daemon is the server.
    fn callee_port_to_check(&self) -> Option<u16> {
        let (application, provides) = (self.context.application, self.service.provides.as_ref()?);
        // Any other `host` may forward the calls to another port.
        let is_local = |host: &str| host == self.node.host() || crate::types::is_loopback(host);
        let is_due = self.service.traits().is_callee
            && provides.host.as_deref().is_none_or(is_local)
            && application.container_port().is_none()
            && application
                .daemons()
                .any(|(name, _)| self.stopped.contains(name));
        is_due.then_some(provides.port)
    }

    /// Stops every unit, unless the receiver lists those that are to run.
    pub(super) fn stop(&self, script: &mut ShellScript) {
        script
            .set("prefix", &self.prefix())
            .line("daemons= jobs= sockets= timers=")
            .include(super::UNIT_STATE)
            .include(shell_library::UNIT_FILES)
            .include(include_str!("systemd.sh"))
            .include(include_str!("scale.sh"))
            .line("scale_to ${GRID_LISTED_UNITS-}");
    }
}

/// The declared values of one directive.
fn values<'p>(
    process: &'p Process,
    section: UnitSection,
    key: &'static str,
) -> impl Iterator<Item = &'p str> {
    let lines = process.directives.get(&section).into_iter().flatten();
    lines.filter_map(move |line| line.strip_prefix(key)?.strip_prefix('='))
}

/// The directories and links that the process's `RuntimeDirectory` directives name.
fn runtime_directories(process: &Process) -> impl Iterator<Item = &str> {
    values(process, UnitSection::Service, "RuntimeDirectory")
        .flat_map(|value| value.split([' ', '\t', ':', '"', '\'']))
        .filter(|name| !name.is_empty())
}

fn allows_new_privileges(process: &Process) -> bool {
    let declared = directives(process, UnitSection::Service).to_lowercase();
    let value = declared
        .lines()
        .rev()
        .find_map(|line| line.strip_prefix("nonewprivileges="));
    matches!(
        value.map(str::trim),
        Some("no" | "n" | "false" | "f" | "off" | "0")
    )
}

fn directives(process: &Process, section: UnitSection) -> String {
    let lines = process.directives.get(&section).into_iter().flatten();
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Quotes one word of a unit file, as in systemd.syntax(7), and escapes specifiers.
pub(in crate::compose) fn quote(word: &str) -> String {
    let mut quoted = String::from('"');
    for byte in word.bytes() {
        match byte {
            b'"' | b'\\' => quoted.extend(['\\', char::from(byte)]),
            b'%' => quoted.push_str("%%"),
            b' '..=b'~' => quoted.push(char::from(byte)),
            _ => _ = write!(quoted, "\\x{byte:02x}"),
        }
    }
    quoted + "\""
}
