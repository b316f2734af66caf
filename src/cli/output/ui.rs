//! The program's output streams: results go to stdout, everything else to stderr.
//!
//! A closed pipe (`grid status | head`) is not an error.

use std::io::{self, IsTerminal as _, Write};
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use anstream::{AutoStream, ColorChoice};
use serde::Serialize;

use super::advice::MeshOptions;
use super::excerpt::excerpt;
pub use super::line::{Line, TextStyle, clean};
use super::progress::{SharedBars, lock, with_bars_suspended};
use super::{confirmation, redact};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::passphrase::Terminal;
use crate::data::event::DataEvent;
use crate::delivery::{AskPassphrase, Gate};
use crate::types::Finding;
use crate::types::sync::MutexExt as _;

/// When to use colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum Color {
    /// On a terminal, unless `NO_COLOR` is set.
    #[default]
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// Removes every ` (os error N)` from a message.
pub(crate) fn strip_errno(text: &str) -> String {
    let mut parts = text.split(" (os error ");
    let mut kept = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(')') {
            Some((number, rest)) if number.bytes().all(|b| b.is_ascii_digit()) => {
                kept.push_str(rest);
            }
            _ => {
                kept.push_str(" (os error ");
                kept.push_str(part);
            }
        }
    }
    kept
}

/// The terminal width, or `None` if the stream is not a terminal.
fn width_of(stream: &(impl AsFd + io::IsTerminal)) -> Option<usize> {
    let (width, _) = terminal_size::terminal_size_of(stream.as_fd())?;
    (width.0 > 0).then(|| usize::from(width.0))
}

/// Formats an error chain, skipping causes that an outer message already includes.
pub(crate) fn causes(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(|cause| strip_errno(&cause.to_string())) {
        if text.is_empty() {
            text = cause;
        } else if !text.contains(&cause) {
            text.push_str(": ");
            text.push_str(&cause);
        }
    }
    text
}

fn to_json(value: &impl Serialize, one_line: bool) -> serde_json::Result<String> {
    if one_line {
        serde_json::to_string(value)
    } else {
        serde_json::to_string_pretty(value)
    }
}

/// serde_json leaves bidirectional marks and some control characters unescaped.
fn escape_unsafe(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for c in json.chars() {
        if matches!(c, '\n' | ' '..='~') || clean(c.encode_utf8(&mut [0; 4])).starts_with(c) {
            text.push(c)
        } else {
            text.push_str(&format!("\\u{:04x}", u32::from(c)))
        }
    }
    text
}

/// The program's output streams and output options.
pub struct Ui {
    out: AutoStream<io::Stdout>,
    err: AutoStream<io::Stderr>,
    bars: Arc<SharedBars>,
    choice: ColorChoice,
    has_printed_json: bool,
    /// The command's findings so far, for its summary and its JSON.
    findings: Arc<Mutex<Vec<Finding>>>,
    /// The number of those that other output has followed.
    earlier_findings: usize,
    /// Set while [`Ui::ask`] waits, for the signal handler.
    pub(in crate::cli) is_asking: Arc<AtomicBool>,
    /// `--json`.
    pub json: bool,
    /// `-v`.
    pub verbose: bool,
    /// `--quiet`.
    pub quiet: bool,
    /// Whether prompts are possible: stdin and stderr are both terminals.
    pub interactive: bool,
    /// The failures that were printed since the last successful send, which a summary need not repeat.
    pub(super) recent_failures: Vec<(crate::types::NodeName, String)>,
    /// The options that suggested commands need.
    pub(in crate::cli) mesh_options: MeshOptions,
}

impl std::fmt::Debug for Ui {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Ui")
    }
}

impl Ui {
    /// Wraps this process's stdout and stderr.
    pub fn new(color: Color) -> Self {
        let choice = match color {
            Color::Auto => ColorChoice::Auto,
            Color::Always => ColorChoice::Always,
            Color::Never => ColorChoice::Never,
        };
        Self {
            out: AutoStream::new(io::stdout(), choice),
            err: AutoStream::new(io::stderr(), choice),
            bars: Arc::default(),
            findings: Arc::default(),
            choice,
            has_printed_json: false,
            earlier_findings: 0,
            json: false,
            verbose: false,
            quiet: false,
            is_asking: Arc::default(),
            mesh_options: MeshOptions::default(),
            recent_failures: Vec::new(),
            interactive: io::stdin().is_terminal() && io::stderr().is_terminal(),
        }
    }

    /// Enables progress bars if stderr is a terminal. Other output is printed above them.
    pub(crate) fn show_bars(&mut self) -> Option<indicatif::MultiProgress> {
        if self.json || self.quiet || !io::stderr().is_terminal() {
            return None;
        }
        let bars = indicatif::MultiProgress::new();
        *lock(&self.bars) = Some(bars.clone());
        Some(bars)
    }

    pub(crate) fn hide_bars(&mut self) {
        if let Some(bars) = lock(&self.bars).take() {
            // Fails only if the terminal has closed.
            let _ = bars.clear();
        }
    }

    /// The terminal width, or `None` if stdout is not a terminal.
    pub fn width(&self) -> Option<usize> {
        width_of(&io::stdout())
    }

    /// The width for a layout that needs one even in a pipe. `watch` sets `$COLUMNS`.
    pub(in crate::cli) fn layout_width(&self) -> usize {
        const DEFAULT_WIDTH: usize = 80;
        let columns = || std::env::var("COLUMNS").ok()?.parse().ok();
        let width = self.width().or_else(columns).filter(|width| *width > 0);
        width.unwrap_or(DEFAULT_WIDTH)
    }

    /// Whether stdout is a terminal.
    pub fn result_is_on_a_terminal(&self) -> bool {
        io::stdout().is_terminal()
    }

    /// The escape sequences of `style` on stdout, which are none without colour.
    pub(in crate::cli) fn result_style(&self, style: TextStyle) -> anstyle::Style {
        match self.out.current_choice() {
            ColorChoice::Never => anstyle::Style::new(),
            _ => style.style(),
        }
    }

    /// Prints text that is clean already, and has only the styles of [`Ui::result_style`], without another pass.
    pub(in crate::cli) fn result_block(&mut self, text: &str) -> Result<(), CommandError> {
        check_written(io::stdout().write_all(text.as_bytes()))
    }

    /// Prints a line to stdout.
    /// Fails if the write fails for any reason other than a closed pipe.
    pub fn result(&mut self, line: &Line) -> Result<(), CommandError> {
        self.results(std::slice::from_ref(line))
    }

    /// Prints lines to stdout in one write.
    pub fn results(&mut self, lines: &[Line]) -> Result<(), CommandError> {
        self.results_within(lines, self.width())
    }

    /// Like [`Ui::results`], but wraps at `width`.
    pub(in crate::cli) fn results_within(
        &mut self,
        lines: &[Line],
        width: Option<usize>,
    ) -> Result<(), CommandError> {
        let mut text = String::new();
        for line in lines {
            text.push_str(&line.with_options(&self.mesh_options).styled(width));
        }
        self.write_out(text.as_bytes())
    }

    /// Lays out a borderless table, to be printed with [`Ui::results`]: the header, then one line for each row, so
    /// callers can insert detail lines. Empty if there are no rows. Put free text in the last column, which wraps.
    pub(crate) fn table(&self, headers: &[&str], rows: Vec<Vec<Line>>) -> Vec<Line> {
        super::line::table(headers, rows)
    }

    /// Prints JSON to stdout. Set `one_line` for event streams.
    pub fn json(&mut self, value: &impl Serialize, one_line: bool) -> Result<(), CommandError> {
        let text = to_json(value, one_line).and_then(|text| {
            if redact::keys(&text) == text && !self.mesh_options.apply_to(&text) {
                return Ok(text);
            }
            let mut value = serde_json::to_value(value)?;
            redact::keys_in_json(&mut value);
            self.mesh_options.add_to_json(&mut value);
            to_json(&value, one_line)
        });
        let mut text =
            escape_unsafe(&text.map_err(|error| CommandError::new(Exit::Failed, error))?);
        text.push('\n');
        self.has_printed_json = true;
        self.write_out(text.as_bytes())
    }

    /// Whether `--json` is set, and no document has been printed yet.
    pub(in crate::cli) const fn owes_json(&self) -> bool {
        self.json && !self.has_printed_json
    }

    /// Writes to stdout without sanitising. Only for output that grid generates, such as man pages and manifests.
    pub fn own_bytes(&mut self, bytes: &[u8]) -> Result<(), CommandError> {
        self.write_out(bytes)
    }

    /// Prints a line to stderr.
    pub fn note(&mut self, line: &Line) {
        let line = line.with_options(&self.mesh_options);
        let text = line.styled(width_of(&io::stderr()));
        self.write_err(text.as_bytes());
    }

    /// Prints a line to stderr unless `--quiet` is set.
    pub fn chat(&mut self, line: &Line) {
        if !self.quiet {
            self.note(line);
        }
    }

    /// Prints a `next:` hint to stderr.
    pub fn hint(&mut self, hint: &str) {
        self.note(
            &Line::new()
                .column(TextStyle::Strong, "next:", 6)
                .plain(hint),
        );
    }

    /// Prints an error with its causes and hints.
    pub fn error(&mut self, error: &CommandError) {
        // A PEM key spans lines, so it is masked before the text is split.
        let text = redact::keys(&causes(&error.cause)).into_owned();
        let mut lines: &[&str] = &text.lines().collect::<Vec<_>>();
        let mut prefix = Line::new().column(TextStyle::Bad, "error:", 7);
        while let [line, rest @ ..] = lines {
            lines = rest;
            self.note(&std::mem::take(&mut prefix).plain(line));
            while let Some(shown) = excerpt(lines, width_of(&io::stderr())) {
                lines = lines.get(shown.len()..).unwrap_or_default();
                for line in shown {
                    self.note(&Line::of(line).verbatim());
                }
            }
        }
        for hint in &error.hints {
            self.hint(hint);
        }
    }

    /// Prints a usage error, keeping clap's styling.
    pub(crate) fn usage(&mut self, text: &str) {
        self.write_err(redact::keys(text).as_bytes());
    }

    /// Prints clap's help or version text.
    pub(crate) fn help(&mut self, help: &clap::Error) {
        let text = help.render().ansi().to_string();
        if help.use_stderr() {
            self.write_err(text.as_bytes());
        } else {
            // Help is best effort.
            let _ = self.write_out(text.as_bytes());
        }
    }

    /// Returns a callback that prints `line` to stderr from any thread.
    pub(crate) fn announcement(&self, line: Line) -> impl FnOnce() + Send + 'static {
        let print = self.stderr_printer();
        move || print(&line)
    }

    /// Returns a callback that prints lines to stderr from any thread.
    pub(crate) fn stderr_printer(&self) -> impl Fn(&Line) + Send + Sync + 'static {
        let (bars, choice) = (Arc::clone(&self.bars), self.choice);
        let options = self.mesh_options.clone();
        move |line| {
            let mut err = AutoStream::new(io::stderr(), choice);
            let line = line.with_options(&options);
            let text = line.styled(width_of(&io::stderr()));
            write_err(&mut err, &bars, text.as_bytes());
        }
    }

    /// Returns a callback that prints a finding to stderr, and keeps it.
    pub(in crate::cli) fn reporter(&self) -> impl Fn(Finding) + Send + Sync + 'static {
        let (findings, print) = (Arc::clone(&self.findings), self.stderr_printer());
        move |finding| {
            print(&Line::finding(&finding));
            #[cfg(debug_assertions)]
            crate::cli::stop_after::on_note(&finding.message);
            findings.locked().push(finding);
        }
    }

    /// Returns a callback that prints a line of progress to stderr.
    pub(in crate::cli) fn remark_printer(&self) -> impl Fn(String) + Send + Sync + 'static {
        let print = self.stderr_printer();
        move |text| {
            print(&Line::note(&text));
            #[cfg(debug_assertions)]
            crate::cli::stop_after::on_note(&text);
        }
    }

    /// The findings that would stand just above a summary.
    pub(super) fn findings_in_view(&self) -> Vec<Finding> {
        let file = |stat: rustix::fs::Stat| (stat.st_dev, stat.st_ino);
        let is_one_stream = self.json
            || rustix::fs::fstat(io::stdout()).map(file)
                == rustix::fs::fstat(io::stderr()).map(file);
        let latest = self.findings().into_iter().skip(self.earlier_findings);
        latest.filter(|_| is_one_stream).collect()
    }

    pub(in crate::cli) fn report(&self, finding: Finding) {
        self.reporter()(finding);
    }

    /// Keeps a finding that no longer holds out of the summary and the JSON.
    pub(in crate::cli) fn withdraw(&mut self, finding: &Finding) {
        let mut findings = self.findings.locked();
        if let Some(index) = findings.iter().position(|shown| shown == finding) {
            findings.remove(index);
            self.earlier_findings -= usize::from(index < self.earlier_findings);
        }
    }

    pub(in crate::cli) fn findings(&self) -> Vec<Finding> {
        self.findings.locked().clone()
    }

    /// Returns a callback that prints the progress of a transfer to stderr, unless `--quiet` is set.
    pub(in crate::cli) fn progress_printer(&self) -> impl Fn(&DataEvent) + Send + Sync + 'static {
        let print = (!self.quiet).then(|| self.stderr_printer());
        move |event| {
            if let Some(print) = &print {
                print(&Line::of(event));
            }
        }
    }

    /// Returns a callback that hides the progress bars permanently and prints a final line to stderr.
    pub(crate) fn final_printer(&self) -> impl FnOnce(&Line) + Send + 'static {
        let (bars, print) = (Arc::clone(&self.bars), self.stderr_printer());
        move |line| {
            if let Some(bars) = lock(&bars).take() {
                // Fails only if the terminal has closed.
                let _ = bars.clear();
                bars.set_draw_target(indicatif::ProgressDrawTarget::hidden());
            }
            print(line);
        }
    }

    /// A passphrase prompt that works until `gate` closes, or `None` without a terminal.
    pub(crate) fn passphrase_prompt(&self, gate: &Gate) -> Option<Arc<dyn AskPassphrase>> {
        let terminal = Terminal::new(Arc::clone(&self.bars), gate.clone());
        self.interactive
            .then(|| Arc::new(terminal) as Arc<dyn AskPassphrase>)
    }

    /// The terminal for a password prompt, which works even if standard input is redirected.
    pub(in crate::cli) fn terminal(&self) -> Option<Terminal> {
        let terminal = Terminal::new(Arc::clone(&self.bars), Gate::default());
        io::stderr().is_terminal().then_some(terminal)
    }

    pub(in crate::cli) fn is_interactive(&self) -> bool {
        self.interactive
    }

    /// Returns a callback that asks a yes/no question between progress bars, until `gate` closes.
    pub(in crate::cli) fn confirmation_prompt(&self, gate: Gate) -> impl Fn(&str) -> bool + use<> {
        self.prompt_within(confirmation::ANSWER_TIMEOUT, gate)
    }

    pub(in crate::cli) fn prompt_within(
        &self,
        timeout: std::time::Duration,
        gate: Gate,
    ) -> impl Fn(&str) -> bool + use<> {
        let (bars, options) = (Arc::clone(&self.bars), self.mesh_options.clone());
        move |question| {
            let text = Line::of(options.add_to(question))
                .plain(" [y/N]")
                .styled(width_of(&io::stderr()));
            with_bars_suspended(&bars, || confirmation::ask(text.trim_end(), timeout, &gate))
                .unwrap_or(false)
        }
    }

    /// Asks for a line of text. Returns `None` if the input ends, or nobody answers.
    pub(in crate::cli) fn ask_for_line(&self, question: &str) -> Option<String> {
        let text = Line::of(self.mesh_options.add_to(question)).styled(width_of(&io::stderr()));
        self.is_asking.store(true, Ordering::SeqCst);
        let answer = confirmation::read_line(
            text.trim_end(),
            confirmation::ANSWER_TIMEOUT,
            &Gate::default(),
        );
        self.is_asking.store(false, Ordering::SeqCst);
        answer.ok().flatten()
    }

    /// Asks a yes/no question. Returns `None` without a terminal.
    pub fn ask(&mut self, question: &str) -> Option<bool> {
        if !self.interactive {
            return None;
        }
        let text = Line::of(self.mesh_options.add_to(question))
            .plain(" [y/N]")
            .styled(width_of(&io::stderr()));
        self.is_asking.store(true, Ordering::SeqCst);
        self.write_err(text.trim_end().as_bytes());
        self.write_err(b" ");
        let mut answer = String::new();
        let read =
            io::BufRead::read_line(&mut io::Read::take(io::stdin().lock(), 100), &mut answer);
        self.is_asking.store(false, Ordering::SeqCst);
        read.ok()?;
        Some(confirmation::is_yes(&answer))
    }

    fn write_out(&mut self, bytes: &[u8]) -> Result<(), CommandError> {
        if !self.json {
            self.earlier_findings = self.findings.locked().len();
        }
        let out = &mut self.out;
        let written = with_bars_suspended(&self.bars, || {
            out.write_all(bytes).and_then(|()| out.flush())
        });
        check_written(written)
    }

    fn write_err(&mut self, bytes: &[u8]) {
        self.earlier_findings = self.findings.locked().len();
        write_err(&mut self.err, &self.bars, bytes);
    }
}

fn check_written(written: io::Result<()>) -> Result<(), CommandError> {
    match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(CommandError::new(
            Exit::Failed,
            anyhow::Error::new(error).context("cannot write to stdout"),
        )),
        Ok(()) => Ok(()),
    }
}

fn write_err(err: &mut AutoStream<io::Stderr>, bars: &SharedBars, bytes: &[u8]) {
    // There is nowhere to report a failure of stderr.
    let _ = with_bars_suspended(bars, || err.write_all(bytes).and_then(|()| err.flush()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cause_already_in_error_message_is_not_repeated() {
        let denied = || anyhow::Error::new(io::Error::from(io::ErrorKind::PermissionDenied));
        let says = |text: &str| causes(&denied().context(text.to_owned()));
        assert_eq!(
            strip_errno("a: b (os error 13); c (os error x)"),
            "a: b; c (os error x)"
        );
        assert_eq!(says("cannot open x"), "cannot open x: permission denied");
        assert_eq!(
            says("cannot open x: permission denied"),
            "cannot open x: permission denied"
        );
    }
}
