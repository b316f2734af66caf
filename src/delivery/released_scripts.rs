//! Parses the sentences of output that a machine may have from an earlier release: that of load scripts, checks and
//! balancers, and its log. New output has a keyword instead.

use jiff::civil::DateTime;

use crate::kinds::LoadReport;

/// From `accounts.sql` and `plan.awk`.
const EXISTING_ADVICE: &str = "; set `existing = true` to use it";

/// Parses a line of a load script, without the advice to adopt a database. The script does not know that database's
/// owner, and the inspection that follows does.
pub(crate) fn load_report(line: &str) -> LoadReport<'_> {
    match LoadReport::parse(line) {
        note @ LoadReport::Note(_) => note,
        _ => LoadReport::parse(line.trim_end_matches(EXISTING_ADVICE)),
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
