//! The output of a service's step, and that of its processes, which `receive/crashes.sh` sends before a failure.
//!
//! After `step output`, the first line is `UNIT SINCE RESULT [PORT...]`, and the others are one run's output.
//! A run that began before the send has none.
//! After `step journal`, the lines are the end of a unit's journal, which is never shown.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use super::verdict::Verdict;
use crate::delivery::redact::CUT_LINE_BYTES;
use crate::delivery::released_scripts::process_of;
use crate::types::excerpt::{
    MAX_LINES, ROUTINE_VARIANTS, excerpt, excerpt_with_tail, heading, is_complaint, is_error,
    without_times,
};

const OUTPUT_STEP: &str = "output";
const JOURNAL_STEP: &str = "journal";
const TEST_STEP: &str = "test";
/// A test runner ends with its failures. Earlier errors may be those that passing tests have logged.
const TEST_TAIL_LINES: usize = 20;
const MAX_SHOWN_RUNS: usize = 3;
const MIN_RUN_LINES: usize = 5;
/// The lines of the step itself, beside those of a process that has ended.
const MAX_STEP_LINES: usize = 10;
/// Hints look no further back, since a command may have recovered from an earlier error.
const HINT_LINES: usize = 20;

/// One run of a process.
#[derive(Debug, Clone)]
pub(super) struct Run {
    unit: String,
    /// A time before its start, in seconds since 1970 on the machine's clock.
    since: NonZeroU32,
    /// How the run ended, as a predicate. `None` if it still runs.
    ending: Option<String>,
    /// Whether the process itself has ended. Otherwise only systemd's lines tell why the unit is down.
    has_status: bool,
    /// Whether systemd has recorded a result. Otherwise the run is up, or something else has stopped it.
    has_result: bool,
    pub ports: Vec<u16>,
    lines: Vec<String>,
}

impl Run {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        let (unit, since, result) = (words.next()?, words.next()?, words.next()?);
        Some(Self {
            unit: unit.to_owned(),
            since: since.split('.').next()?.parse().ok()?,
            ending: match result.split_once(':') {
                None if result == "running" => None,
                None => Some("has stopped".to_owned()),
                Some(("exited", status)) => Some(format!("exited with status {status}")),
                Some(("killed" | "dumped", signal)) => Some(format!("died of signal {signal}")),
                Some((_, "oom-kill")) => Some("was killed for lack of memory".to_owned()),
                Some((_, result)) => Some(format!("failed with the result {result}")),
            },
            has_status: result.ends_with("oom-kill")
                || (result.contains(':') && !result.starts_with("failed:")),
            has_result: result.contains(':'),
            ports: words.filter_map(|port| port.parse().ok()).collect(),
            lines: Vec::new(),
        })
    }

    pub fn process(&self) -> &str {
        process_of(&self.unit).unwrap_or(&self.unit)
    }

    pub fn has_ended(&self) -> bool {
        self.ending.is_some()
    }

    /// Appends the lines and the ending in which a `later` run differs, so that a crash loop shows each cause once.
    fn add_differences(&mut self, later: &Self) {
        self.update_errors(later);
        let known: BTreeSet<_> = self.lines.iter().map(|line| wording(line)).collect();
        let variants = self.new_variants(later);
        let new: Vec<_> = (later.lines.iter().enumerate())
            .filter(|(index, line)| variants.contains(index) || !known.contains(&wording(line)))
            .map(|(_, line)| line.clone())
            .collect();
        let ending = later.ending.as_deref().unwrap_or_default();
        if !new.is_empty() {
            let source = format!("new lines of a later run, which {ending}");
            self.lines.push(heading(&source));
            self.lines.extend(new);
        } else if later.has_status && later.ending != self.ending {
            self.lines.push(format!("[a later run {ending}]"));
        }
    }

    /// The indexes of the errors of a `later` run that this one lacks, if only for a number other than a time.
    fn new_variants(&self, later: &Self) -> BTreeSet<usize> {
        let mut seen: BTreeSet<_> = self.lines.iter().map(|line| without_times(line)).collect();
        let mut indexes = BTreeSet::new();
        for mut errors in later.errors_by_wording().into_values() {
            errors.retain(|(_, line)| seen.insert(without_times(line)));
            // Otherwise the number is a counter or an ID.
            if errors.len() < ROUTINE_VARIANTS {
                indexes.extend(errors.iter().map(|(index, _)| *index));
            }
        }
        indexes
    }

    /// An error that differs only in a number, such as a port, may have another cause. The later one is the lasting one.
    /// Errors of one wording correspond in their order, and only if both runs have equally many.
    fn update_errors(&mut self, later: &Self) {
        let updates = later.errors_by_wording();
        let mut lines = self.lines.clone();
        for (words, errors) in self.errors_by_wording() {
            let updates = updates
                .get(&words)
                .filter(|updates| updates.len() == errors.len());
            for ((index, _), (_, update)) in errors.into_iter().zip(updates.into_iter().flatten()) {
                if let Some(line) = lines.get_mut(index) {
                    line.clone_from(update);
                }
            }
        }
        self.lines = lines;
    }

    fn errors_by_wording(&self) -> BTreeMap<Vec<&str>, Vec<(usize, &String)>> {
        let mut errors = BTreeMap::<_, Vec<_>>::new();
        for (index, line) in self.lines.iter().enumerate() {
            if is_error(line) || is_complaint(line) {
                errors.entry(wording(line)).or_default().push((index, line));
            }
        }
        errors
    }

    fn heading(&self) -> String {
        let process = self.process();
        match &self.ending {
            Some(ending) if self.lines.is_empty() => {
                format!("[{process} {ending}, without output]")
            }
            Some(ending) => heading(&format!("output of {process}, which {ending}")),
            None if self.lines.is_empty() => format!("[{process} was running, without output]"),
            None => heading(&format!("output of {process}, which was still running")),
        }
    }
}

/// The words of a line, without those that have a digit, such as times and IDs.
fn wording(line: &str) -> Vec<&str> {
    let words = line.split(|c: char| !c.is_alphanumeric() && c != '-');
    words
        .filter(|word| !word.is_empty() && !word.contains(char::is_numeric))
        .collect()
}

/// Whether a script has printed the logged line `whole` as `line`, which the receiver cuts earlier.
fn is_copy(line: &str, whole: &str) -> bool {
    // The cut may fall within a character.
    let start = line.trim_end_matches(char::REPLACEMENT_CHARACTER);
    line == whole || (line.len() >= CUT_LINE_BYTES && whole.starts_with(start))
}

/// The destination of the next line.
#[derive(Debug, Default, Clone, Copy)]
enum Section {
    #[default]
    Step,
    RunHeader,
    Run,
    Journal,
}

/// Redacted lines. The parser limits their total size.
#[derive(Debug, Default)]
pub(super) struct StepOutput {
    section: Section,
    lines: Vec<String>,
    pub runs: Vec<Run>,
    journal: BTreeSet<String>,
    /// The keywords for the next line.
    pub keywords: Option<String>,
    /// The keywords of each line that describes a verdict.
    verdicts: BTreeMap<String, String>,
}

/// Whether `step` only introduces the output of a process, and so is no step of the push.
pub(super) fn is_report(step: &str) -> bool {
    [OUTPUT_STEP, JOURNAL_STEP].contains(&step)
}

impl StepOutput {
    pub fn begin(&mut self, step: &str) {
        match step {
            OUTPUT_STEP => self.section = Section::RunHeader,
            JOURNAL_STEP => self.section = Section::Journal,
            // These run no command, and may come between the output of one and its failure.
            "activated" | "tidy" => self.section = Section::Step,
            _ => *self = Self::default(),
        }
    }

    /// Adds a line, and returns whether it is output to show.
    pub fn push(&mut self, line: &str) -> bool {
        self.verdicts.extend(
            self.keywords
                .take()
                .map(|keywords| (line.to_owned(), keywords)),
        );
        let lines = match (self.section, self.runs.last_mut()) {
            (Section::RunHeader, _) => {
                let run = Run::parse(line);
                self.section = run.as_ref().map_or(Section::Journal, |_| Section::Run);
                self.runs.extend(run);
                return false;
            }
            (Section::Journal, _) => {
                self.journal.insert(line.to_owned());
                return false;
            }
            (Section::Run, Some(run)) => &mut run.lines,
            _ => &mut self.lines,
        };
        lines.push(line.to_owned());
        true
    }

    pub fn verdict(&self, line: &str) -> Option<Verdict<'_>> {
        Verdict::parse(self.verdicts.get(line)?)
    }

    pub fn last_lines(&self) -> &[String] {
        let first = self.lines.len().saturating_sub(HINT_LINES);
        self.lines.get(first..).unwrap_or_default()
    }

    /// The step's own lines. A generated script prints the end of the journal before each verdict.
    fn last_try(&self) -> Vec<String> {
        let is_verdict = |line: &String| self.verdict(line).is_some();
        if !self.lines.iter().any(is_verdict) {
            return self.lines.clone();
        }
        let is_of_journal = |line: &String| {
            let mut logged = self.runs.iter().flat_map(|run| &run.lines);
            self.journal.contains(line) || logged.any(|whole| is_copy(line, whole))
        };
        let own = self.lines.iter();
        let mut own: Vec<_> = own
            .filter(|line| is_verdict(line) || !is_of_journal(line))
            .cloned()
            .collect();
        // A user's check may print a line that only resembles a verdict.
        if !own.last().is_some_and(is_verdict) {
            return own;
        }
        let previous = own.iter().rev().skip(1).position(is_verdict);
        own.split_off(previous.map_or(0, |distance| own.len().saturating_sub(distance + 1)))
    }

    /// A time before the start of the processes, unless a command of the user's `apply` has failed.
    pub fn since(&self, step: &str) -> Option<NonZeroU32> {
        let has_verdict = self.lines.iter().any(|line| self.verdict(line).is_some());
        let run = self.runs.first()?;
        (has_verdict || step != "apply").then_some(run.since)
    }

    /// The runs, with those of a unit that have ended joined into one.
    fn joined_runs(&self) -> Vec<Run> {
        let mut runs = Vec::<Run>::new();
        for run in &self.runs {
            match runs.last_mut() {
                Some(first) if first.unit == run.unit && run.has_ended() => {
                    first.add_differences(run);
                }
                _ => runs.push(run.clone()),
            }
        }
        runs
    }

    /// The runs that may explain the failure of `step`, the likeliest first.
    /// `None` if the step failed for another reason, or only systemd's lines have the cause.
    fn suspects(&self, step: &str, last_try: &[String]) -> Option<Vec<Run>> {
        let all = self.joined_runs();
        let was_restarted =
            |run: &Run| all.iter().filter(|other| other.unit == run.unit).count() > 1;
        let is_telling = |run: &&Run| run.has_status || !run.lines.is_empty() || was_restarted(run);
        let mut runs: Vec<_> = all.iter().filter(is_telling).cloned().collect();
        match last_try.last().and_then(|line| self.verdict(line)) {
            Some(Verdict::Unit(unit)) => {
                runs.retain(|run| {
                    run.has_result && run.unit.strip_suffix(".service") == Some(unit)
                });
                _ = runs.first()?;
            }
            None if step == "apply" => return None,
            _ => _ = all.first()?,
        }
        runs.sort_by_key(|run| {
            let has_recovered = run.has_ended() && was_restarted(run);
            let has_error = run.lines.iter().any(|line| is_error(line));
            (has_recovered, !run.has_ended(), !has_error)
        });
        runs.truncate(MAX_SHOWN_RUNS);
        Some(runs)
    }

    /// The lines to show for the failure of `step`, and the first run among them.
    pub fn shown(&self, step: &str) -> (Vec<String>, Option<Run>) {
        if step == TEST_STEP {
            return (
                excerpt_with_tail(&self.lines, MAX_LINES, TEST_TAIL_LINES),
                None,
            );
        }
        let last_try = self.last_try();
        let Some(mut runs) = self.suspects(step, &last_try) else {
            return (excerpt(&self.lines, MAX_LINES), None);
        };
        let needed: usize = runs.iter().map(|run| run.lines.len() + 1).sum();
        let reserved = if runs.iter().any(Run::has_ended) {
            MAX_LINES - MAX_STEP_LINES
        } else {
            MIN_RUN_LINES
        };
        // A check repeats its lines with each try.
        let wanted = MAX_STEP_LINES.max(2 * last_try.iter().collect::<BTreeSet<_>>().len());
        let mut shown = excerpt(&last_try, wanted.min(MAX_LINES - needed.min(reserved)));
        let room = MAX_LINES.saturating_sub(shown.len());
        if needed > room {
            runs.truncate(room / MIN_RUN_LINES);
        }
        for (done, run) in runs.iter().enumerate() {
            let share = MAX_LINES.saturating_sub(shown.len()) / (runs.len() - done);
            shown.push(run.heading());
            shown.extend(excerpt(&run.lines, share.saturating_sub(1)));
        }
        (shown, runs.into_iter().next())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(own: &[&str], runs: &[(&str, &[&str])]) -> String {
        let mut output = StepOutput::default();
        for line in own {
            let port = line.strip_prefix("nothing listens on port ");
            output.keywords = port.map(|port| format!("closed-port {port}"));
            output.push(line);
        }
        for (result, lines) in runs {
            output.begin(OUTPUT_STEP);
            output.push(&format!("grid.shop.app.web.service 1 {result}"));
            for line in *lines {
                output.push(line);
            }
        }
        output.shown("check").0.join("\n")
    }

    #[test]
    fn an_error_that_changes_only_in_a_number_is_shown_as_it_lasts() {
        let text = shown(
            &[],
            &[
                ("exited:1", &["Error: connect ECONNREFUSED 127.0.0.1:5432"]),
                ("exited:1", &["Error: connect ECONNREFUSED 127.0.0.1:6379"]),
            ],
        );
        assert!(text.ends_with(":6379") && !text.contains(":5432"), "{text}");
    }

    /// The ports in the shown errors of two runs. Each line has its own time, and a trace of `frames` lines.
    fn shown_ports(first: &[u16], later: &[u16], frames: usize) -> Vec<u16> {
        let log = |minute: u8, ports: &[u16]| {
            let mut lines = Vec::new();
            for (second, port) in ports.iter().enumerate() {
                lines.push(format!(
                    "12:0{minute}:0{second} ERROR cannot reach db:{port}"
                ));
                lines.extend((0..frames).map(|frame| format!("    at frame {frame}")));
            }
            lines
        };
        let logs = [log(1, first), log(2, later)];
        let [first, later] = logs
            .each_ref()
            .map(|lines| lines.iter().map(String::as_str).collect::<Vec<_>>());
        let text = shown(&[], &[("exited:1", &first), ("exited:1", &later)]);
        let ports = text.lines().filter_map(|line| line.split_once("db:"));
        ports.map(|(_, port)| port.parse().unwrap()).collect()
    }

    #[test]
    fn errors_that_differ_only_in_a_number_are_each_shown() {
        for frames in [0, 40] {
            let ports = |first: &[u16], later: &[u16]| shown_ports(first, later, frames);
            assert_eq!(ports(&[5432], &[5432]), [5432]);
            assert_eq!(ports(&[5432], &[6379]), [6379]);
            assert_eq!(ports(&[5432, 6379], &[5432, 6379]), [5432, 6379]);
            assert_eq!(ports(&[25, 53, 80], &[25, 53, 81]), [25, 53, 81]);
            assert_eq!(ports(&[5432], &[5432, 6379]), [5432, 6379]);
            assert_eq!(ports(&[5432, 6379], &[9200]), [5432, 6379, 9200]);
        }
    }

    #[test]
    fn a_complaint_is_shown_as_it_lasts_and_a_repeated_error_once() {
        let first = ["cannot reach db:5432", "Error: no start"];
        let later = ["cannot reach db:6379", "Error: no start", "Error: no start"];
        assert_eq!(
            shown(&[], &[("exited:1", &first), ("exited:1", &later)]),
            "[output of web, which exited with status 1:]\ncannot reach db:6379\nError: no start"
        );
    }

    #[test]
    fn a_later_complaint_is_shown_although_it_is_repeated() {
        let (first, later) = (["cannot reach db:5432"], ["cannot reach db:6379"; 2]);
        let text = shown(&[], &[("exited:1", &first), ("exited:1", &later)]);
        for port in [":5432", ":6379"] {
            assert_eq!(text.matches(port).count(), 1, "{text}");
        }
    }

    /// A run that logs `errors` retries, each before `infos` other lines, and then its cause.
    /// `stamp` starts each retry, with the run for `M` and the retry for `SS`.
    fn retries(stamp: &str, run: u8, errors: u8, infos: u8, frames: u8) -> Vec<String> {
        let mut lines = vec!["starting".to_owned()];
        for error in 0..errors {
            let stamp = stamp.replace('M', &run.to_string());
            let stamp = stamp.replace("SS", &format!("{error:02}"));
            lines.push(format!("{stamp} ERROR metrics push failed, retrying"));
            lines.extend((0..infos).map(|info| format!("{stamp} INFO warm {info}")));
        }
        lines.push("settings.py needs SMTP_HOST".to_owned());
        lines.extend((0..frames).map(|frame| format!("    at frame {frame}")));
        lines
    }

    const TIMES: [&str; 4] = [
        "12:0M:SS",
        "2027-01-0MT12:00:00.0SSZ",
        "1799000MSS.25",
        "1799000000MSS",
    ];
    const ID: &str = "[request MSS]";

    #[test]
    fn more_copies_of_an_error_are_no_new_lines() {
        let cases = TIMES
            .into_iter()
            .flat_map(|time| [(time, 1), (time, 3), (time, 10)]);
        for (stamp, errors) in cases.chain([(ID, 3), (ID, 10)]) {
            let logs = [
                retries(stamp, 1, errors, 0, 10),
                retries(stamp, 2, errors + 1, 0, 10),
            ];
            let [first, later] = logs
                .each_ref()
                .map(|lines| lines.iter().map(String::as_str).collect::<Vec<_>>());
            let text = shown(&[], &[("exited:1", &first), ("exited:1", &later)]);
            assert!(text.ends_with(&first.join("\n")), "{text}");
        }
    }

    #[test]
    fn copies_of_an_error_leave_room_for_the_cause() {
        let cases = TIMES.into_iter().flat_map(|time| [(time, 3), (time, 4)]);
        for (stamp, errors) in cases.chain([(ID, 4)]) {
            let lines = retries(stamp, 1, errors, 5, 15);
            let lines: Vec<_> = lines.iter().map(String::as_str).collect();
            let text = shown(&["not ready"], &[("exited:1", &lines)]);
            assert!(text.contains("SMTP_HOST"), "{text}");
        }
    }

    #[test]
    fn the_cut_copy_of_a_long_logged_line_is_not_shown() {
        let whole = format!("{}üü the cause", "x".repeat(499));
        let copy = format!("{}\u{fffd}", "x".repeat(499));
        let own = [&copy, "x", "nothing listens on port 8000"];
        let text = shown(&own, &[("running", &[&whole])]);
        assert!(text.starts_with("x\nnothing listens"), "{text}");
        assert!(text.ends_with(&whole), "{text}");
    }

    #[test]
    fn the_repeated_line_of_a_check_leaves_room_for_the_process() {
        let lines: Vec<_> = (1..=12).map(|number| format!("line {number}")).collect();
        let lines: Vec<_> = lines.iter().map(String::as_str).collect();
        let text = shown(&["no answer"; 40], &[("running", &lines)]);
        assert!(text.ends_with(&lines.join("\n")), "{text}");
    }
}
