//! Hints for failures on a machine. Each needs an observed cause: an error code of the receiving script, an error of
//! the operating system, or the output of a command.

mod not_run;

use super::message::ErrorCode;
use super::step_output::{Run, StepOutput};
use super::verdict::Verdict;
use crate::delivery::Failure;
use crate::delivery::receipt::{FailedStep, StepKind};
use crate::kinds::Provider;
use crate::mesh::SITE_SERVICE;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::state::release::Directories;
use crate::state::steps::{DeployStep, Effect, SETUP};
use crate::types::ServiceName;

/// Errors of the operating system as tools print them. A shell script has no other access to `errno`.
const OS_ERRORS: [(&str, ErrorCode); 6] = [
    ("No space left on device", ErrorCode::DiskFull),
    ("Disk quota exceeded", ErrorCode::DiskFull),
    ("Read-only file system", ErrorCode::ReadOnly),
    ("Permission denied", ErrorCode::Denied),
    ("Not a directory", ErrorCode::Obstructed),
    ("File exists", ErrorCode::Obstructed),
];

/// The hint for a failure that the receiving script reported.
pub(super) fn failure_hint(
    provider: Option<&Provider>,
    name: &str,
    service: Option<&ServiceName>,
    codes: &[ErrorCode],
    cause: &str,
    output: &[String],
) -> Option<String> {
    let step = FailedStep::named(name).kind;
    match service {
        Some(service) if step == StepKind::Remove => Some(format!(
            "this `remove` is from an earlier push: assign {service} to the machine again with a working `remove`, push, then unassign it; \
             or remove it by hand and run `grid forget NODE --service {service}`"
        )),
        Some(service) if codes.contains(&ErrorCode::WrittenDatabase) => Some(format!(
            "put that `persist` line in {}; a database that {service} can recreate belongs in `caches` instead",
            table_of(service)
        )),
        Some(service) if codes.contains(&ErrorCode::EarlierListener) => Some(format!(
            "set `provides.public = true` in {} to keep the port open; or list those clients in `firewall.allow`, \
             and set `provides.public = false`",
            table_of(service)
        )),
        Some(service) if codes.contains(&ErrorCode::HomePage) => Some(format!(
            "if {service} is only slow to warm up, raise `limits.check` in {}; `web.pages = []` turns this test off",
            table_of(service)
        )),
        Some(service) if codes.contains(&ErrorCode::WrittenFiles) => Some(format!(
            "put one of those lines in {}, or push with `--accept-data {service}`, which sets the files aside once",
            table_of(service)
        )),
        Some(service)
            if codes.contains(&ErrorCode::CarriedFiles)
                && matches!(step, StepKind::Apply | StepKind::Check) =>
        {
            Some(format!(
                "{service} has got the files that it had written outside `persist`; if this version cannot read them, \
             `grid push --keep-versions --accept-data {service}` starts it without them"
            ))
        }
        Some(service) if step.runs_what_is_declared() => {
            command_hint(provider, DeployStep::named(name)?, service, codes, output)
        }
        _ => machine_hint(step, codes, cause).map(str::to_owned),
    }
}

/// The hint for a command that was denied a path in a private directory.
pub(super) fn private_directory_hint(closed: &Directories, output: &[String]) -> Option<String> {
    let is_denied = |name: &&ServiceName| {
        let paths = [format!("/services/{name}/"), format!("/data/{name}/")];
        output.iter().any(|line| {
            line.contains("Permission denied") && paths.iter().any(|path| line.contains(path))
        })
    };
    let name = (closed.private.iter().chain(&closed.unchanged)).find(is_denied)?;
    Some(format!(
        "only the `user` of {name} and that user's group can read its directory; if another user must, set \
         `private = false` in {}",
        table_of(name)
    ))
}

/// The hint for a route, the firewall or the tunnel, which have no table in the declaration.
pub(super) fn generated_service_hint(
    service: Option<&ServiceName>,
    name: &str,
    codes: &[ErrorCode],
    cause: &str,
    output: &[String],
) -> Option<String> {
    let step = FailedStep::named(name).kind;
    let hint = match output.iter().find_map(|line| output_hint(line)) {
        _ if !step.runs_what_is_declared() => machine_hint(step, codes, cause),
        None if codes.contains(&ErrorCode::Timeout) && name != SETUP.name => Some(
            "if the machine is slow, give it a longer `sync_timeout`, which also applies to grid's own services",
        ),
        hint => hint,
    };
    if service.is_none_or(|service| service.as_str() != FIREWALL_SERVICE) {
        return hint.map(str::to_owned);
    }
    let first = hint.map(|hint| format!("{hint}; or ")).unwrap_or_default();
    Some(format!(
        "{first}set `firewall = false` to leave the machine's ports open"
    ))
}

/// The hint for a failed command of a service.
fn command_hint(
    provider: Option<&Provider>,
    step: &DeployStep,
    service: &ServiceName,
    codes: &[ErrorCode],
    output: &[String],
) -> Option<String> {
    let is_read_back = codes.contains(&ErrorCode::ReadBack);
    let is_provider = step.effect == Effect::Load || is_read_back;
    let status = codes.iter().find_map(|code| match code {
        ErrorCode::Exit(status) => Some(*status),
        _ => None,
    });
    if codes.contains(&ErrorCode::OutOfMemory) {
        return Some("the kernel killed a process for lack of memory: add swap or memory to the machine, or make the command use less".to_owned());
    }
    if is_provider
        && let Some(hint) = provider.and_then(|provider| provider.kind().diagnose(service, output))
    {
        return Some(hint);
    }
    let is_denied = |line: &String| {
        line.contains("Permission denied") || line.contains("failed to map segment")
    };
    if codes.contains(&ErrorCode::NoExec) && (status == Some(126) || output.iter().any(is_denied)) {
        return Some("the machine's `root` is on a file system that is mounted with `noexec`: remount it with `exec`, or set another `root`".to_owned());
    }
    if let Some(hint) = not_run::remedy(service, status, output) {
        return Some(hint);
    }
    if service.as_str() == SITE_SERVICE && output.iter().any(|line| lacks_supervisor(line)) {
        return Some("to let grid install and run the daemon, set `managed = true` in [signals], without `apply` and `remove`".to_owned());
    }
    // The check of a managed daemon reports its stopped unit instead.
    let has_exited = |line: &String| line.contains("the site daemon is not running");
    if service.as_str() == SITE_SERVICE && output.iter().any(has_exited) {
        return Some("without `managed = true` in [signals], your own supervisor must run the daemon: start it in `apply`, or set that key instead".to_owned());
    }
    if step.timeout_key == "check" && output.last().is_some_and(|line| is_still_starting(line)) {
        return Some(format!(
            "if {service} {MAY_BE_SLOW} in {}",
            table_of(service)
        ));
    }
    if let Some(hint) = output.iter().find_map(|line| output_hint(line)) {
        return Some(hint.to_owned());
    }
    if codes.contains(&ErrorCode::Timeout) {
        // Verifying a grant list has the time limit of `load`.
        return Some(timeout_hint(
            if is_provider {
                "load"
            } else {
                step.timeout_key
            },
            service,
        ));
    }
    // A command that a signal killed had no chance to print a reason.
    if output.is_empty() && status.is_some_and(|status| !(129..=192).contains(&status)) {
        // Built-in provider scripts always print a cause, so a silent one belongs to a `custom` provider.
        let of = if is_provider {
            "the `provides` of "
        } else {
            ""
        };
        return Some(format!(
            "`{}` of {of}{} {PRINTED_NOTHING}",
            step.name,
            table_of(service)
        ));
    }
    None
}

/// Corrects the `hint` of a check with the state of the processes. More time cures no crash.
pub(super) fn process_hint(
    hint: Option<String>,
    output: &StepOutput,
    shown: Option<&Run>,
    service: &ServiceName,
) -> Option<String> {
    if shown.is_some_and(Run::has_ended) {
        let blames_check =
            |hint: &String| hint.contains(MAY_BE_SLOW) || hint.ends_with(PRINTED_NOTHING);
        return hint.filter(|hint| !blames_check(hint));
    }
    // A process may open another port, such as that of its metrics, long before the declared one.
    let if_slow = format!("if it {MAY_BE_SLOW} in {}", table_of(service));
    let verdict = output.last_lines().last();
    match verdict.and_then(|line| output.verdict(line)) {
        Some(Verdict::WrongContainerPort { port, others }) => Some(format!(
            "the container listens on {others}, not on {port}: {if_slow}; otherwise correct `image.port`, or the application's port"
        )),
        Some(Verdict::ClosedPort(port)) => {
            let listens_elsewhere =
                |run: &&Run| !run.ports.is_empty() && !run.ports.contains(&port);
            let Some(run) = output.runs.iter().find(listens_elsewhere) else {
                return hint;
            };
            let ports = run
                .ports
                .iter()
                .map(u16::to_string)
                .collect::<Vec<_>>()
                .join(" ");
            Some(format!(
                "{} listens on {ports}, not on {port}: {if_slow}; otherwise make it use port {port}, \
                 or correct the port in the declaration",
                run.process()
            ))
        }
        _ => hint,
    }
}

fn lacks_supervisor(line: &str) -> bool {
    [
        "grid-site.service does not exist",
        "grid-site.service not found",
        "no site daemon has run here",
    ]
    .iter()
    .any(|text| line.contains(text))
}

/// Whether a check found the processes running, but not ready.
fn is_still_starting(line: &str) -> bool {
    line.ends_with("answered with status 503")
        || line.starts_with("no HTTP response from ")
        || line.starts_with("nothing listens on port ")
}

/// The hint for a line that a service's command printed.
fn output_hint(line: &str) -> Option<&'static str> {
    if line.starts_with("no port was closed, ") {
        Some(
            "list the clients that must stay in `firewall = { allow = [\"…\"], confirmed = true }` for this machine",
        )
    } else if line.starts_with("this store has never loaded ") {
        Some(
            "another store deploys this mesh: use that store, which `grid store migrate` can share, or give this copy \
             another `mesh.name`; only if that store is lost, push with `--take-over`, which replaces the accounts",
        )
    } else if line.contains("No space left on device") {
        Some(
            "a file system of the machine is full: free some space; `grid status --probe` shows where it is short",
        )
    } else if line.contains("Unrecognized option or bad number of args for: '-e'") {
        Some(
            "this redis-cli is older than 6.2, and grid needs Redis 7 or Valkey: install a newer one, or run the server with `image`",
        )
    } else if line.starts_with("this machine has no user ") {
        Some("create this user on the machine, or correct `as` in the service's `provides`")
    } else if sudo_needs_password(line) {
        Some(
            "the command runs `sudo` (as `provides.as` does for a non-root login): give the login `NOPASSWD` in sudoers for that user, \
             or run as root with `become = \"sudo\"`",
        )
    } else if sudo_needs_terminal(line) {
        Some(REQUIRETTY)
    } else if line.contains(".service not found") || line.contains(".service could not be found") {
        Some(
            "systemd unit not found: install it, or add it to the service's `files` under /etc/systemd/system and run `systemctl \
             daemon-reload` first in `apply`",
        )
    } else {
        None
    }
}

/// The hint for a failure of the receiving script's own work.
fn machine_hint(step: StepKind, codes: &[ErrorCode], cause: &str) -> Option<&'static str> {
    let in_root = codes.contains(&ErrorCode::RootIo);
    let installs = step == StepKind::Install;
    let of_os = OS_ERRORS.iter().filter(|(text, _)| cause.contains(text));
    // `mkdir -p` fails this way on a file system that takes no new directories, such as /proc.
    let is_virtual = step == StepKind::Start && cause.ends_with("No such file or directory");
    let mut observed = of_os
        .map(|(_, code)| code)
        .chain(codes)
        .chain(is_virtual.then_some(&ErrorCode::ReadOnly));
    observed.find_map(|code| {
        Some(match code {
            ErrorCode::MissingTools => "install these programs on the machine, in the login's PATH",
            ErrorCode::MissingProc => "grid needs Linux's /proc on the machine: `mount -t proc proc /proc`",
            ErrorCode::Timeout => "raise the machine's `sync_timeout` if its disk is slow",
            ErrorCode::Locked => "push again when that process has finished",
            ErrorCode::BadCurrent => "move it away on the machine, then run `grid push NODE` to reactivate the release",
            ErrorCode::Chown => {
                "the declared `owner` must exist on the machine, and changing ownership requires root (`become = \"sudo\"`)"
            }
            ErrorCode::DiskFull if in_root => FREE_SPACE,
            ErrorCode::Obstructed if in_root && step == StepKind::Start => {
                "part of the path is not a directory: move it away, or set another `root` for the machine"
            }
            ErrorCode::ReadOnly if in_root => {
                "the file system is read-only: remount it writable, or set another `root` for the machine"
            }
            ErrorCode::Denied if in_root => {
                "give the login write access to the machine's `root` directory, or set `become = \"sudo\"`"
            }
            ErrorCode::Obstructed if installs => {
                "an unmanaged file or directory is in the way: move it away on the machine, or give the file another path"
            }
            ErrorCode::Denied if installs => {
                "give the login write access to the install path, or set `become = \"sudo\"` for the machine"
            }
            _ => return None,
        })
    })
}

/// The hint for a login that printed `output` instead of starting the script.
pub(super) fn login_hint(output: &[String]) -> Option<String> {
    if let Some(user) = output.iter().find_map(|line| cloud_login(line)) {
        return Some(format!(
            "the cloud's image refuses this login: set `user = \"{user}\"` and `become = \"sudo\"` for the machine"
        ));
    }
    let hint = output.iter().find_map(|line| {
        if sudo_needs_password(line) {
            Some(
                "set `become_password = \"prompt\"` for the machine, or give the login `NOPASSWD` in sudoers",
            )
        } else if sudo_needs_terminal(line) {
            Some(REQUIRETTY)
        } else if ["head: Permission denied", "dd: Permission denied"].iter().any(|end| line.ends_with(end)) {
            Some("the shell cannot start programs, which sudo's `noexec` causes: add `Defaults:LOGIN !noexec` to sudoers, and no `NOEXEC` tag")
        } else if line.starts_with("This account is") && line.contains("not available") {
            Some("the login's shell is `nologin`: give it a POSIX shell, or set another `user` for the machine")
        } else {
            None
        }
    });
    hint.map(str::to_owned)
}

/// The user to which cloud-init's entry in root's `authorized_keys` refers.
fn cloud_login(line: &str) -> Option<&str> {
    let (user, _) = line
        .strip_prefix("Please login as the user \"")?
        .split_once('"')?;
    Some(user)
}

const REQUIRETTY: &str = "sudo has `requiretty`: add `Defaults:LOGIN !requiretty` to sudoers";

fn sudo_needs_terminal(line: &str) -> bool {
    line.starts_with("sudo") && line.contains("must have a tty")
}

/// Matches the messages of sudo and of sudo-rs.
fn sudo_needs_password(line: &str) -> bool {
    line.starts_with("sudo")
        && (line.ends_with("a password is required")
            || line.ends_with("authentication is required"))
}

/// The hint for a provider whose accounts could not be closed during its removal.
pub(super) fn removal_hint(service: &ServiceName) -> String {
    format!(
        "{service} must close its accounts before it is removed from this machine: start it and push again; or, if it is \
         permanently gone, run `grid forget NODE --service {service}`"
    )
}

/// The declaration table that defines a service's commands.
fn table_of(service: &ServiceName) -> String {
    match service.as_str() {
        SITE_SERVICE => "[signals]".to_owned(),
        name => format!("[services.{name}]"),
    }
}

impl Failure {
    /// Names the cause of a write that has failed on a full disk. dash calls every failed write an I/O error.
    pub(super) fn on_full_disk(mut self) -> Self {
        let is_of_dash = |line: &&mut String| {
            line.contains("printf: I/O error") || line.contains("echo: I/O error")
        };
        let lines = self.output.iter_mut().chain([&mut self.cause]);
        for line in lines.filter(is_of_dash) {
            *line = line.replace("I/O error", "No space left on device");
            self.hint = Some(FREE_SPACE.to_owned());
        }
        self
    }

    /// Corrects the hint for a service whose declaration has no `apply`.
    pub(crate) fn omit_advice_on_apply(&mut self) {
        self.hint = self
            .hint
            .take()
            .map(|hint| hint.replace(APPLY_MUST_EXIT, ""));
    }
}

const FREE_SPACE: &str = "free some space on the file system of the machine's `root`";
const MAY_BE_SLOW: &str = "needs longer to start, raise `limits.check`";
pub(super) const PRINTED_NOTHING: &str = "printed nothing: make it print the cause of the failure";
const APPLY_MUST_EXIT: &str = "; `apply` must exit, so start a daemon in the background, for example with `[\"sh\", \"-c\", \"… &\"]`";

/// The hint for a step that timed out.
fn timeout_hint(key: &str, service: &ServiceName) -> String {
    let table = table_of(service);
    let suffix = match key {
        "apply" => APPLY_MUST_EXIT,
        _ => "",
    };
    format!("to allow more time, set `limits = {{ {key} = \"…\" }}` in {table}{suffix}")
}

#[cfg(test)]
mod tests {
    use super::ErrorCode::{Exit, MissingTools, ReadBack, ReadOnly, RootIo, Timeout};
    use super::StepKind::{Start, Unpack};
    use super::*;

    fn command(step: &str, service: &str, codes: &[ErrorCode], output: &str) -> Option<String> {
        let output: Vec<String> = output.lines().map(str::to_owned).collect();
        failure_hint(
            Some(&Provider::Rabbitmq(Default::default())),
            step,
            Some(&ServiceName::new(service).unwrap()),
            codes,
            "",
            &output,
        )
    }

    #[test]
    fn a_timeout_names_the_limit_of_its_step() {
        for (step, service, codes, key, table) in [
            ("test", "web", &[Timeout][..], "test", "services.web"),
            ("setup", "web", &[Timeout], "setup", "services.web"),
            ("build", "web", &[Timeout], "build", "services.web"),
            ("apply", "web", &[Timeout], "apply", "services.web"),
            ("load", "db", &[Timeout], "load", "services.db"),
            ("check", "db", &[ReadBack, Timeout], "load", "services.db"),
            ("check", "site", &[Timeout], "check", "signals"),
        ] {
            let hint = command(step, service, codes, "").unwrap();
            let expected =
                format!("to allow more time, set `limits = {{ {key} = \"…\" }}` in [{table}]");
            assert!(hint.starts_with(&expected), "{hint}");
        }
    }

    #[test]
    fn a_command_that_fails_silently_is_named() {
        for (step, service, codes, named) in [
            ("test", "web", &[Exit(1)][..], "`test` of [services.web]"),
            ("apply", "web", &[Exit(1)], "`apply` of [services.web]"),
            ("check", "site", &[Exit(1)], "`check` of [signals]"),
            (
                "load",
                "db",
                &[Exit(1)],
                "`load` of the `provides` of [services.db]",
            ),
            (
                "check",
                "db",
                &[ReadBack, Exit(1)],
                "`check` of the `provides` of [services.db]",
            ),
        ] {
            let expected =
                format!("{named} printed nothing: make it print the cause of the failure");
            assert_eq!(command(step, service, codes, ""), Some(expected));
            assert_eq!(command(step, service, codes, "no route to host"), None);
        }
        assert_eq!(command("load", "db", &[], ""), None);
    }

    #[test]
    fn sudoers_is_named_only_when_sudo_asked_for_a_password() {
        let (asked, other) = (
            "sudo: a password is required",
            "sudo: unable to resolve host a",
        );
        assert!(
            command("load", "db", &[Exit(1)], asked)
                .unwrap()
                .contains("NOPASSWD")
        );
        assert!(
            login_hint(&[asked.to_owned()])
                .unwrap()
                .contains("NOPASSWD")
        );
        assert_eq!(command("load", "db", &[Exit(1)], other), None);
        assert_eq!(login_hint(&[other.to_owned()]), None);
    }

    #[test]
    fn an_unusable_root_gets_the_hint_of_its_observed_cause() {
        for (codes, cause, expected) in [
            (
                &[RootIo][..],
                "mkdir: Not a directory",
                "is not a directory",
            ),
            (&[RootIo], "mkdir: File exists", "is not a directory"),
            (&[RootIo], "mkdir: Read-only file system", "is read-only"),
            (&[RootIo, ReadOnly], "", "is read-only"),
            (
                &[RootIo],
                "cat: Permission denied",
                "write access to the machine's `root`",
            ),
            (&[RootIo], "tar: Disk quota exceeded", "free some space"),
            (&[MissingTools], "", "install these programs"),
        ] {
            let hint = machine_hint(Start, codes, cause).unwrap();
            assert!(hint.contains(expected), "{cause}: {hint}");
        }
        assert_eq!(machine_hint(Unpack, &[RootIo], "tar: I/O error"), None);
        assert_eq!(machine_hint(Start, &[], "this machine lacks: tar"), None);
    }
}
