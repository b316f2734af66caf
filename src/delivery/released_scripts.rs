//! Turns the sentences of released scripts into fields.
//!
//! These scripts cannot print the fields themselves: a change would restart their services, and machines keep the
//! scripts and logs of earlier releases. A new script prints a keyword instead.

use jiff::civil::DateTime;

use crate::kinds::LoadReport;
use crate::types::{Finding, FindingKind, Severity};

/// From `accounts.sql` and `plan.awk`.
const EXISTING_ADVICE: &str = "; set `existing = true` to use it";
/// From `container_keep.sh`.
const UNSAVED_CONTAINER_FILES: &str = ", which `persist` lacks; ";

/// Parses a line of a load script, without the advice to adopt a database. The script does not know that database's
/// owner, and the inspection that follows does.
pub(crate) fn load_report(line: &str) -> LoadReport<'_> {
    match LoadReport::parse(line) {
        note @ LoadReport::Note(_) => note,
        _ => LoadReport::parse(line.trim_end_matches(EXISTING_ADVICE)),
    }
}

/// Classifies the text of a `grid-note:` line.
pub(crate) fn finding(default_kind: FindingKind, note: &str) -> Finding {
    if note.contains(UNSAVED_CONTAINER_FILES) {
        FindingKind::Data.warning(note)
    } else {
        default_kind.parse_note(Severity::Note, note)
    }
}

/// The generated unit that failed a check. The messages of `check_units` start with its name.
pub(super) fn failed_unit(cause: &str) -> Option<&str> {
    let (unit, _) = cause.split_once(' ')?;
    unit.starts_with("grid.").then_some(unit)
}

/// The name in `run` of a generated unit, which is `grid.MESH.SERVICE.PROCESS.TYPE`.
pub(super) fn process_of(unit: &str) -> Option<&str> {
    let (origin, rest) = unit.split_once('.')?;
    rest.split('.')
        .nth(2)
        .filter(|_| ["grid", "grid-overlap"].contains(&origin))
}

/// The last line of a generated `apply`, `check` or `overlap` that has found a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict<'a> {
    /// This unit, named without `.service`, is not running properly.
    Unit(&'a str),
    /// Nothing listens on this port of the machine.
    ClosedPort(u16),
    /// The container listens on the ports `others` instead.
    WrongContainerPort { port: u16, others: &'a str },
    /// Any other failure of a request or a container's check.
    Unready,
}

impl<'a> Verdict<'a> {
    pub fn parse(line: &'a str) -> Option<Self> {
        const OF_UNIT: [&str; 7] = [
            "is not running",
            "exited right after starting",
            "failed twice in ten minutes",
            "restarted less than 10 seconds ago",
            "failed to ",
            "stopped after a ",
            "kept its old workers ",
        ];
        const OF_URL: [&str; 3] = [
            "answered with status ",
            "gave no HTTP response: ",
            "still redirects after ",
        ];
        const OTHERS: [&str; 4] = [
            "no HTTP response from ",
            "the response from ",
            "the container listens on port ",
            "the image's HEALTHCHECK fails in ",
        ];
        if let Some(rest) = line.strip_prefix("nothing listens on port ") {
            let port = rest.split([' ', ';']).next()?.parse().ok()?;
            return Some(match rest.split_once(" in the container") {
                None => Self::ClosedPort(port),
                Some((_, rest)) => {
                    (rest.strip_prefix(", but on ")).map_or(Self::Unready, |others| {
                        Self::WrongContainerPort { port, others }
                    })
                }
            });
        }
        if let Some(port) = refused_port(line) {
            return Some(Self::ClosedPort(port));
        }
        let (subject, rest) = line.split_once(' ')?;
        let is_unit = subject.contains('.') && !subject.contains(':');
        if is_unit && OF_UNIT.iter().any(|text| rest.starts_with(text)) {
            return Some(Self::Unit(subject.trim_end_matches(".service")));
        }
        let is_of_url =
            subject.starts_with("http") && OF_URL.iter().any(|text| rest.contains(text));
        (is_of_url || OTHERS.iter().any(|text| line.starts_with(text))).then_some(Self::Unready)
    }
}

/// The port of an HTTP check whose connection bash, wget or curl found refused.
fn refused_port(line: &str) -> Option<u16> {
    let (url, cause) = line
        .strip_prefix("no HTTP response from ")?
        .split_once(": ")?;
    let is_refused = cause.contains("refused") || cause.contains("Failed to connect");
    let authority = url.split('/').nth(2).filter(|_| is_refused)?;
    authority.rsplit_once(':')?.1.parse().ok()
}

/// The time, in UTC, in a route's report of its certificate.
pub(crate) fn certificate_expiry(report: &str) -> Option<DateTime> {
    let time = report.strip_prefix("certificate expires ")?;
    time.strip_suffix(" UTC")?.parse().ok()
}

/// A machine's response to a send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// Includes a send that was rolled back.
    Accepted,
    Fenced,
    Refused,
}

/// A line of a machine's log: `TIME SENDER: DIGEST RESULT[ (FAILURE)]`.
pub(crate) struct LogEntry<'a> {
    pub admission: Admission,
    /// The sender's git commit.
    pub commit: Option<&'a str>,
}

impl<'a> LogEntry<'a> {
    pub fn parse(line: &'a str) -> Self {
        // The sender and the failure are free text.
        let result = line.split(": ").skip(1).find_map(|part| {
            let mut words = part.split(' ');
            words.next().filter(|digest| is_hex(digest))?;
            words.next()
        });
        Self {
            admission: match result {
                Some("fenced") => Admission::Fenced,
                Some("refused") => Admission::Refused,
                _ => Admission::Accepted,
            },
            commit: commit_in(line),
        }
    }
}

/// The commit follows a comma, as `[BRANCH@]HASH[+changes]`.
fn commit_in(line: &str) -> Option<&str> {
    line.split(", ").skip(1).find_map(|part| {
        let hash = part.split([' ', '+', ':']).next()?.rsplit('@').next()?;
        (hash.len() == 7 && is_hex(hash)).then_some(hash)
    })
}

fn is_hex(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::FailedAccounts;

    #[test]
    fn a_failed_load_loses_the_advice_of_both_scripts() {
        assert!(include_str!("../kinds/postgresql/accounts.sql").contains(EXISTING_ADVICE));
        assert!(include_str!("../kinds/mysql/plan.awk").contains(EXISTING_ADVICE));
        assert_eq!(
            load_report(&format!("grid-failed: app shop exists{EXISTING_ADVICE}")),
            LoadReport::Failed(FailedAccounts::Named("app"), "shop exists")
        );
    }

    #[test]
    fn the_note_on_unsaved_container_files_is_a_data_warning() {
        let script = include_str!("../shell_library/container_keep.sh").replace('\\', "");
        let note = script.lines().find(|line| line.contains("also wrote"));
        let found = finding(FindingKind::Process, note.unwrap());
        assert_eq!(
            (found.kind, found.severity),
            (FindingKind::Data, Severity::Warning)
        );
        let other = finding(FindingKind::Process, "3 jobs wait");
        assert_eq!(other, FindingKind::Process.note("3 jobs wait"));
    }

    #[test]
    fn only_a_leading_generated_unit_counts_as_failed() {
        let unit = "grid.prod.shop.mailer.service";
        assert_eq!(failed_unit(&format!("{unit} is not running")), Some(unit));
        assert_eq!(failed_unit(&format!("cannot reach {unit} now")), None);
        assert_eq!(failed_unit("nginx.service is not running"), None);
    }

    #[test]
    fn a_certificate_report_gives_its_expiry() {
        let expiry = jiff::civil::date(2030, 4, 2).at(9, 30, 0, 0);
        assert_eq!(
            certificate_expiry("certificate expires 2030-04-02 09:30 UTC"),
            Some(expiry)
        );
        assert_eq!(certificate_expiry("certificate is missing"), None);
    }

    #[test]
    fn the_result_in_a_log_entry_is_found_by_position() {
        for (result, admission) in [
            ("applied", Admission::Accepted),
            ("fenced", Admission::Fenced),
            ("refused (lock - it is held)", Admission::Refused),
            (
                "rolled-back (check web Connection refused (111))",
                Admission::Accepted,
            ),
        ] {
            let line =
                format!("day maria@a push, main@12ab34c+changes, job: deploy 7: 56ef {result}");
            let entry = LogEntry::parse(&line);
            assert_eq!(
                (entry.admission, entry.commit),
                (admission, Some("12ab34c")),
                "{line}"
            );
        }
    }
}
