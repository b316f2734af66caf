//! Hints for failures on a machine. Each needs an observed cause: an error code of the receiving script, an error of the operating
//! system, or the output of a command.

mod not_run;

use super::message::ErrorCode;
use super::receipt::FailedStep;
use crate::kinds::rabbitmq;
use crate::mesh::SITE_SERVICE;
use crate::words::ServiceName;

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
pub(super) fn hint_of(
    step: FailedStep,
    service: Option<&ServiceName>,
    codes: &[ErrorCode],
    cause: &str,
    output: &[String],
) -> Option<String> {
    match service {
        Some(service) if step == FailedStep::Remove => Some(format!(
            "this `remove` came with an earlier push: give {service} its machine back with one that works, push, and take it away again; \
             or, once {service} is gone from there, `grid forget NODE --service {service}` has it go whatever its `remove` says"
        )),
        Some(service) if step.runs_what_is_declared() => of_command(step, service, codes, output),
        _ => of_machine(step, codes, cause).map(str::to_owned),
    }
}

/// The hint for a failed command of a service.
fn of_command(
    step: FailedStep,
    service: &ServiceName,
    codes: &[ErrorCode],
    output: &[String],
) -> Option<String> {
    let is_read_back = codes.contains(&ErrorCode::ReadBack);
    let is_provider = step == FailedStep::Load || is_read_back;
    let status = codes.iter().find_map(|code| match code {
        ErrorCode::Exit(status) => Some(*status),
        _ => None,
    });
    if is_provider && let Some(hint) = rabbitmq::remedy(service, output) {
        return Some(hint);
    }
    if let Some(hint) = not_run::remedy(service, status, output) {
        return Some(hint);
    }
    if let Some(hint) = output.iter().find_map(|line| of_output(line)) {
        return Some(hint.to_owned());
    }
    if codes.contains(&ErrorCode::Timeout) {
        // Reading a list back has the time limit of `load`.
        return limit_of(if is_provider { FailedStep::Load } else { step }, service);
    }
    // A command that a signal killed had no chance to print a reason.
    if output.is_empty() && status.is_some_and(|status| !(129..=192).contains(&status)) {
        return told_nothing(step, service, is_read_back);
    }
    None
}

/// The hint for a line that a service's command printed.
fn of_output(line: &str) -> Option<&'static str> {
    if line.starts_with("this machine has no user ") {
        Some(
            "`as` of the service's `provides`, in the declaration, names that user: make it on the machine, or name one that is there",
        )
    } else if sudo_needs_password(line) {
        Some(
            "a command of the service runs `sudo`, as `as` of `provides` does where the login is not root: the login needs `NOPASSWD` in sudoers \
             for that user, or to be root (`become = \"sudo\"` of the machine, or another `user`)",
        )
    } else if line.contains(".service not found") || line.contains(".service could not be found") {
        Some(
            "systemd has no such unit there: install it, or have `files` of the service put it at /etc/systemd/system, and `apply` run `systemctl \
             daemon-reload` first",
        )
    } else {
        None
    }
}

/// The hint for a failure of the receiving script's own work.
fn of_machine(step: FailedStep, codes: &[ErrorCode], cause: &str) -> Option<&'static str> {
    let in_root = codes.contains(&ErrorCode::RootIo);
    let installs = step == FailedStep::Install;
    let of_os = OS_ERRORS.iter().filter(|(text, _)| cause.contains(text));
    // `mkdir -p` fails this way on a file system that takes no new directories, such as /proc.
    let is_virtual = step == FailedStep::Start && cause.ends_with("No such file or directory");
    let mut observed = of_os
        .map(|(_, code)| code)
        .chain(codes)
        .chain(is_virtual.then_some(&ErrorCode::ReadOnly));
    observed.find_map(|code| {
        Some(match code {
            ErrorCode::MissingTools => "install these programs on the machine, where the PATH of its login has them",
            ErrorCode::MissingProc => "grid needs Linux's /proc on the machine: `mount -t proc proc /proc`",
            ErrorCode::Locked => "push again when that process has finished",
            ErrorCode::BadCurrent => "move it away on the machine; `grid push` of the machine then puts in force again what was sent",
            ErrorCode::Chown => {
                "`owner` of the service or of one of its files, in the declaration, names that user: it must be there, and only root can give \
                 files away (`become = \"sudo\"`)"
            }
            ErrorCode::DiskFull if in_root => "free some space on the file system of the machine's `root`",
            ErrorCode::Obstructed if in_root && step == FailedStep::Start => {
                "something that is no folder stands there, or above it: move it away, or name another `root` for the machine, in the declaration"
            }
            ErrorCode::ReadOnly if in_root => {
                "nobody can write there, not even root: mount that disk writable, or name another `root` for the machine, in the declaration"
            }
            ErrorCode::Denied if in_root => {
                "`root` of the machine, in the declaration, names that folder; its login must be able to write there, or be made root by \
                 `become = \"sudo\"`"
            }
            ErrorCode::Obstructed if installs => {
                "something that grid did not put there stands in the way: move it away on the machine, or give the file another path"
            }
            ErrorCode::Denied if installs => {
                "a file with an absolute path is installed by the machine's login, which may not write there: `become = \"sudo\"` of the machine \
                 makes it root"
            }
            _ => return None,
        })
    })
}

/// The hint for a login that printed `output` instead of starting the script.
pub(super) fn of_login(output: &[String]) -> Option<&'static str> {
    output.iter().find_map(|line| {
        if sudo_needs_password(line) {
            Some(
                "the login needs `NOPASSWD` in sudoers for `become = \"sudo\"`; or say `become = \"none\"` of the machine, \
                 whose login then has to be able to write below its `root`",
            )
        } else if line.starts_with("This account is") && line.contains("not available") {
            Some("the login's shell is `nologin`: give it a POSIX shell, or set another `user` for the machine")
        } else {
            None
        }
    })
}

/// Matches the messages of sudo and of sudo-rs.
fn sudo_needs_password(line: &str) -> bool {
    line.starts_with("sudo")
        && (line.ends_with("a password is required")
            || line.ends_with("authentication is required"))
}

/// What to do where the list of a provider that leaves a machine cannot be emptied there.
pub(super) fn of_leaving(service: &ServiceName) -> String {
    format!(
        "{service} leaves this machine, and what came with an earlier push was to close its accounts there before: have it run there once more; or, \
         once it is gone from there, `grid forget NODE --service {service}` has it go all the same"
    )
}

/// That a command failed and did not say why. What loads a list and what reads it back are keys of `provides`, and only of kind `custom`:
/// a script of grid's own ends with an exit code only after it said why.
fn told_nothing(step: FailedStep, service: &ServiceName, is_read_back: bool) -> Option<String> {
    let (key, of) = match step {
        FailedStep::Test => ("test", ""),
        FailedStep::Load => ("load", "the `provides` of "),
        FailedStep::Apply => ("apply", ""),
        FailedStep::Check if is_read_back => ("check", "the `provides` of "),
        FailedStep::Check => ("check", ""),
        _ => return None,
    };
    Some(format!(
        "`{key}` of {of}{} printed nothing: have it say why it fails",
        table_of(service)
    ))
}

/// The table of the declaration where the commands of a service stand.
fn table_of(service: &ServiceName) -> String {
    match service.as_str() {
        SITE_SERVICE => "[signals]".to_owned(),
        name => format!("[services.{name}]"),
    }
}

/// Which limit of the declaration gives a step more time.
fn limit_of(step: FailedStep, service: &ServiceName) -> Option<String> {
    let key = match step {
        FailedStep::Test => "test",
        FailedStep::Load => "load",
        FailedStep::Apply => "apply",
        FailedStep::Check => "check",
        _ => return None,
    };
    let table = table_of(service);
    let ends = match step {
        FailedStep::Apply => {
            "; an `apply` has to end, so a daemon has to run in the background, as by `[\"sh\", \"-c\", \"… &\"]`"
        }
        _ => "",
    };
    Some(format!(
        "if it only takes longer: `limits = {{ {key} = \"…\" }}` of {table} gives it more time{ends}"
    ))
}

#[cfg(test)]
mod tests {
    use super::ErrorCode::{Exit, MissingTools, ReadBack, ReadOnly, RootIo, Timeout};
    use super::FailedStep::{Apply, Check, Load, Start, Test, Unpack};
    use super::*;

    fn command(
        step: FailedStep,
        service: &str,
        codes: &[ErrorCode],
        output: &str,
    ) -> Option<String> {
        let output: Vec<String> = output.lines().map(str::to_owned).collect();
        hint_of(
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
            (Test, "web", &[Timeout][..], "test", "services.web"),
            (Apply, "web", &[Timeout], "apply", "services.web"),
            (Load, "db", &[Timeout], "load", "services.db"),
            (Check, "db", &[ReadBack, Timeout], "load", "services.db"),
            (Check, "site", &[Timeout], "check", "signals"),
        ] {
            let hint = command(step, service, codes, "").unwrap();
            let expected =
                format!("if it only takes longer: `limits = {{ {key} = \"…\" }}` of [{table}]");
            assert!(hint.starts_with(&expected), "{hint}");
        }
    }

    #[test]
    fn a_command_that_fails_silently_is_named() {
        for (step, service, codes, named) in [
            (Test, "web", &[Exit(1)][..], "`test` of [services.web]"),
            (Apply, "web", &[Exit(1)], "`apply` of [services.web]"),
            (Check, "site", &[Exit(1)], "`check` of [signals]"),
            (
                Load,
                "db",
                &[Exit(1)],
                "`load` of the `provides` of [services.db]",
            ),
            (
                Check,
                "db",
                &[ReadBack, Exit(1)],
                "`check` of the `provides` of [services.db]",
            ),
        ] {
            let expected = format!("{named} printed nothing: have it say why it fails");
            assert_eq!(command(step, service, codes, ""), Some(expected));
            assert_eq!(command(step, service, codes, "no route to host"), None);
        }
        assert_eq!(command(Load, "db", &[], ""), None);
    }

    #[test]
    fn sudoers_is_named_only_when_sudo_asked_for_a_password() {
        let (asked, other) = (
            "sudo: a password is required",
            "sudo: unable to resolve host a",
        );
        assert!(
            command(Load, "db", &[Exit(1)], asked)
                .unwrap()
                .contains("NOPASSWD")
        );
        assert!(of_login(&[asked.to_owned()]).unwrap().contains("NOPASSWD"));
        assert_eq!(command(Load, "db", &[Exit(1)], other), None);
        assert_eq!(of_login(&[other.to_owned()]), None);
    }

    #[test]
    fn an_unusable_root_gets_the_hint_of_its_observed_cause() {
        for (codes, cause, expected) in [
            (&[RootIo][..], "mkdir: Not a directory", "is no folder"),
            (&[RootIo], "mkdir: File exists", "is no folder"),
            (&[RootIo], "mkdir: Read-only file system", "not even root"),
            (&[RootIo, ReadOnly], "", "not even root"),
            (&[RootIo], "cat: Permission denied", "must be able to write"),
            (&[RootIo], "tar: Disk quota exceeded", "free some space"),
            (&[MissingTools], "", "install these programs"),
        ] {
            let hint = of_machine(Start, codes, cause).unwrap();
            assert!(hint.contains(expected), "{cause}: {hint}");
        }
        assert_eq!(of_machine(Unpack, &[RootIo], "tar: I/O error"), None);
        assert_eq!(of_machine(Start, &[], "this machine lacks: tar"), None);
    }
}
