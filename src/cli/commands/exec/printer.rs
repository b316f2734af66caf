//! Prints the events of an [`Execution`], and derives its exit status from them.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::redactor::redact_whole_line;
use super::{Caller, Execution, Mode, stdin};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::{count, first_of};
use crate::cli::output::redact;
use crate::cli::ui::{Line, TextStyle, Ui, clean};
use crate::cli::view::exec::ExecView;
use crate::delivery::exec::ExecEvent;
use crate::delivery::{Failure, Secrets};
use crate::types::NodeName;
use crate::types::text::is_plain_ascii;

pub(super) struct EventPrinter<'a> {
    ui: &'a mut Ui,
    pub secrets: Secrets,
    caller: Caller,
    machine_count: usize,
    name_width: usize,
    /// The machines on which the command has not succeeded.
    failed: BTreeSet<NodeName>,
    last_code: Option<u8>,
    /// Printing ends at its first error, while the commands run on.
    printed: Result<(), CommandError>,
    /// Whether the output differs from the command's own.
    pub is_altered: bool,
    /// Whether a file or a program takes the output for the command's own.
    stands_in: bool,
}

impl<'a> EventPrinter<'a> {
    pub fn new(ui: &'a mut Ui, execution: &Execution, secrets: Secrets) -> Self {
        let nodes = &execution.nodes;
        let widths = nodes.iter().map(|node| node.as_str().len());
        let is_prefixed = execution.mode == Mode::Lines && execution.caller == Caller::Exec;
        Self {
            stands_in: execution.caller == Caller::Transparent && stdin::is_output_kept(),
            ui,
            secrets,
            caller: execution.caller,
            machine_count: nodes.len(),
            name_width: widths.max().unwrap_or(0),
            failed: nodes.clone(),
            last_code: None,
            printed: Ok(()),
            is_altered: is_prefixed && nodes.len() == 1 && stdin::is_output_saved(),
        }
    }

    pub fn record(&mut self, node: NodeName, event: ExecEvent) {
        if let ExecEvent::Finished(Ok(code)) = event {
            self.last_code = Some(code);
            if code == 0 {
                self.failed.remove(&node);
            }
        }
        if self.printed.is_ok() {
            self.printed = match event {
                ExecEvent::Output {
                    lines, truncated, ..
                } if self.ui.json => self.print_json(&node, &lines, truncated),
                ExecEvent::Output {
                    lines,
                    truncated,
                    is_binary,
                } => {
                    self.is_altered |= is_binary;
                    self.print_block(&node, &lines, truncated)
                }
                ExecEvent::Warning(text) => {
                    let text = self.secrets.redact(text);
                    self.ui.note(&Line::of(format!("warning: {node}: {text}")));
                    Ok(())
                }
                ExecEvent::Finished(result) => self.print_end(node, result),
            };
        }
    }

    fn print_json(
        &mut self,
        node: &NodeName,
        lines: &str,
        truncated: bool,
    ) -> Result<(), CommandError> {
        lines.split('\n').try_for_each(|line| {
            let event = ExecView::Output {
                node: node.clone(),
                line: self.secrets.redact(line.to_owned()),
                truncated,
            };
            self.ui.json(&event, true)
        })
    }

    /// Prints the lines in one write. A secret is recognised within a line, so the end of a block cannot hide one.
    fn print_block(
        &mut self,
        node: &NodeName,
        lines: &str,
        truncated: bool,
    ) -> Result<(), CommandError> {
        let (style, width) = (self.ui.result_style(TextStyle::Strong), self.name_width);
        let is_prefixed = self.caller != Caller::Transparent;
        let prefix = format!("{style}{:width$} |{style:#}", node.as_str());
        let may_have_key = redact::may_have_key(lines);
        let (mut text, mut start) = (String::with_capacity(lines.len() * 2), 0);
        for end in memchr::memchr_iter(b'\n', lines.as_bytes()).chain([lines.len()]) {
            let line = lines.get(start..end).unwrap_or_default();
            start = end + 1;
            let shown = self.printable(line, may_have_key, truncated);
            if is_prefixed {
                let shown = shown.trim_end_matches(' ');
                text.extend([
                    prefix.as_str(),
                    if shown.is_empty() { "" } else { " " },
                    shown,
                ]);
            } else {
                text.push_str(&shown);
            }
            text.push_str(if truncated { " [truncated]\n" } else { "\n" });
        }
        self.is_altered |= truncated;
        self.ui.result_block(&text)
    }

    /// `line` without secrets, private keys, and control characters other than tabs. A pipe or a file gets
    /// those of `grid run`.
    fn printable<'l>(&mut self, line: &'l str, may_have_key: bool, is_cut: bool) -> Cow<'l, str> {
        let redacted = if self.stands_in && !is_cut {
            redact_whole_line(&self.secrets, line)
        } else {
            self.secrets.redacted(0, line)
        };
        if redacted.is_none() && !may_have_key && is_plain_ascii(line) {
            return line.into();
        }
        let text = redacted.as_deref().unwrap_or(line);
        let shown = if self.stands_in {
            redact::keys(text).into_owned()
        } else {
            let masked = redact::keys(text.trim_end_matches('\r'));
            masked.split('\t').map(clean).collect::<Vec<_>>().join("\t")
        };
        self.is_altered |= shown != line;
        shown.into()
    }

    fn print_end(
        &mut self,
        node: NodeName,
        result: Result<u8, Failure>,
    ) -> Result<(), CommandError> {
        let width = self.name_width;
        let prefix = Line::new().look(TextStyle::Bad, format!("{:width$} | ", node.as_str()));
        let event = match result {
            Ok(code) => ExecView::Exited { node, code },
            Err(mut failure) => {
                if self.caller != Caller::Exec {
                    failure.cause = failure.cause.replace(" (--timeout)", "");
                }
                let failure = failure.into();
                ExecView::Failed { node, failure }
            }
        };
        match &event {
            _ if self.ui.json => self.ui.json(&event, true)?,
            ExecView::Exited {
                code: code @ 1.., ..
            } if self.caller != Caller::Transparent => {
                self.ui
                    .note(&prefix.plain(format!("command exited with {code}")));
            }
            ExecView::Failed { failure, .. } => {
                for line in std::iter::once(&failure.cause)
                    .chain(&failure.output)
                    .chain(&failure.hint)
                {
                    self.ui.note(&prefix.clone().plain(line));
                }
            }
            ExecView::Exited { .. } | ExecView::Output { .. } => {}
        }
        Ok(())
    }

    /// Prints the standard error of a command in [`Mode::Raw`].
    pub fn print_errors(&self, lines: &[String]) {
        let print_error = self.ui.stderr_printer();
        let stream: String = lines
            .iter()
            .flat_map(|line| [line.as_str(), "\n"])
            .collect();
        for line in self.secrets.redact_cut_start(&stream).lines() {
            let line = self.secrets.redact(line.to_owned());
            print_error(&Line::of(line.replace('\t', " ")).verbatim());
        }
    }

    pub fn finish(self) -> crate::cli::Result {
        self.printed?;
        let is_altered = self.is_altered && !self.ui.json;
        if is_altered && self.caller == Caller::Exec && !self.ui.result_is_on_a_terminal() {
            self.ui.note(&Line::note(
                "the output is not as the command wrote it: lines were prefixed, cut or altered; --raw passes it \
                 through unchanged",
            ));
        }
        if is_altered && self.stands_in {
            let (exit, outcome) = match self.last_code {
                Some(0) => (Exit::Incomplete, "succeeded".to_owned()),
                Some(code) => (Exit::Command(code), format!("exited with {code}")),
                None => (Exit::Incomplete, "did not finish".to_owned()),
            };
            let cause = anyhow::anyhow!(
                "the command {outcome}, and grid has altered its output: it had a secret, an overlong line or binary data"
            );
            let hint = "--raw passes the output through unchanged, with its secrets";
            return Err(CommandError::new(exit, cause).hint(hint));
        }
        if self.failed.is_empty() {
            return Ok(Exit::Done);
        }
        if let (Caller::Transparent, Some(code)) = (self.caller, self.last_code) {
            return Ok(Exit::Command(code));
        }
        let failures = self.failed.len();
        let machines = count(self.machine_count, "machine");
        let names = first_of(self.failed.iter().take(10), failures);
        self.ui.note(&Line::of(format!(
            "failed on {failures} of {machines}: {names}"
        )));
        Ok(Exit::Incomplete)
    }
}
