//! Prints the events of `grid exec`, and derives its exit status from them.

use std::collections::BTreeSet;

use super::{Arguments, stdin};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::{count, first_of};
use crate::cli::ui::{Line, TextStyle, Ui, clean};
use crate::cli::view::exec::ExecView;
use crate::delivery::Secrets;
use crate::delivery::exec::ExecEvent;
use crate::types::NodeName;

pub(super) struct EventPrinter<'a> {
    ui: &'a mut Ui,
    secrets: Secrets,
    machine_count: usize,
    name_width: usize,
    /// The machines on which the command has not succeeded.
    failed: BTreeSet<NodeName>,
    /// Printing ends at its first error, while the commands run on.
    printed: Result<(), CommandError>,
    /// Whether the output differs from the command's own.
    is_altered: bool,
    /// Whether altered output gets a note about `--raw`.
    suggests_raw: bool,
}

impl<'a> EventPrinter<'a> {
    pub fn new(
        ui: &'a mut Ui,
        arguments: &Arguments,
        nodes: &BTreeSet<NodeName>,
        secrets: Secrets,
    ) -> Self {
        let widths = nodes.iter().map(|node| node.as_str().len());
        let is_prefixed = arguments.passthrough_option().is_none();
        Self {
            secrets,
            machine_count: nodes.len(),
            name_width: widths.max().unwrap_or(0),
            failed: nodes.clone(),
            printed: Ok(()),
            is_altered: is_prefixed && nodes.len() == 1 && stdin::is_output_saved(),
            suggests_raw: !arguments.is_generated && !ui.json && !ui.result_is_on_a_terminal(),
            ui,
        }
    }

    pub fn record(&mut self, node: NodeName, event: ExecEvent) {
        if let ExecEvent::Output { line, truncated } = &event {
            self.is_altered = self.is_altered
                || *truncated
                || line.contains('\u{fffd}')
                || clean(&self.secrets.redact(line.clone())) != *line;
        }
        if matches!(event, ExecEvent::Finished(Ok(0))) {
            self.failed.remove(&node);
        }
        if self.printed.is_ok() {
            self.printed = print(self.ui, &view(node, event, &self.secrets), self.name_width);
        }
    }

    /// Prints the standard error of a command with `--raw`.
    pub fn print_errors(&self, lines: &[String]) {
        let print_error = self.ui.stderr_printer();
        for line in lines {
            print_error(&Line::of(line));
        }
    }

    pub fn finish(self) -> crate::cli::Result {
        self.printed?;
        if self.is_altered && self.suggests_raw {
            self.ui.note(&Line::note(
                "the output is not as the command wrote it: lines were prefixed, cut or altered; --raw passes it \
                 through unchanged",
            ));
        }
        if self.failed.is_empty() {
            return Ok(Exit::Done);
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

fn view(node: NodeName, event: ExecEvent, secrets: &Secrets) -> ExecView {
    match event {
        ExecEvent::Output { line, truncated } => ExecView::Output {
            node,
            line: secrets.redact(line),
            truncated,
        },
        ExecEvent::Finished(Ok(code)) => ExecView::Exited { node, code },
        ExecEvent::Finished(Err(failure)) => ExecView::Failed {
            node,
            failure: failure.into(),
        },
    }
}

fn print(ui: &mut Ui, event: &ExecView, width: usize) -> Result<(), CommandError> {
    let prefix =
        |style, node: &NodeName| Line::new().look(style, format!("{:width$} | ", node.as_str()));
    match event {
        _ if ui.json => ui.json(event, true)?,
        ExecView::Output {
            node,
            line,
            truncated,
        } => {
            let line = prefix(TextStyle::Strong, node).plain(line.trim_end_matches('\r'));
            ui.result(
                &line
                    .plain(if *truncated { " [truncated]" } else { "" })
                    .verbatim(),
            )?;
        }
        ExecView::Exited { code: 0, .. } => {}
        ExecView::Exited { node, code } => {
            ui.note(&prefix(TextStyle::Bad, node).plain(format!("command exited with {code}")))
        }
        ExecView::Failed { node, failure } => {
            for line in std::iter::once(&failure.cause)
                .chain(&failure.output)
                .chain(&failure.hint)
            {
                ui.note(&prefix(TextStyle::Bad, node).plain(line));
            }
        }
    }
    Ok(())
}
