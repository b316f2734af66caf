//! Connects a push to the operator's identity, prompts and output.

use std::cell::{OnceCell, RefCell};
use std::sync::Arc;

use camino::Utf8Path;
use jiff::civil::Date;

use super::context::{Context, InProgress, recipients};
use super::exit::{CommandError, Exit};
use super::hints::rollout::RolloutAdvice;
use super::output::narrator::{Heading, Narrator};
use super::output::phrases;
use super::ui::{Line, Ui, clean};
use super::view::{PushEvent, PushOutput, PushSummary};
use crate::data::event::DataEvent;
use crate::delivery::{CourierSettings, Couriers, Failure, Gate};
use crate::mesh::{Loaded, Recipient};
use crate::ops::git::GitCheckout;
use crate::ops::push::{Declaration, Frontend, Notice, Observer, Presentation, PushRequest};
use crate::ops::sources::FsSources;
use crate::ops::store::{Reading, Writing};
use crate::push::problems::{OpenProblem, ProblemKind};
use crate::push::{Event, Problem, PushError, PushResult};
use crate::store::{Entry, Holder, MeshStore};
use crate::types::sync::MutexExt as _;
use crate::types::{FindingKind, ServiceName};

const MAX_SENDER_CHARS: usize = 400;

pub(super) struct Terminal<'a> {
    pub context: &'a mut Context,
    /// Replaces the progress output.
    pub listener: Option<&'a mut dyn FnMut(&Event)>,
}

impl<'a> Terminal<'a> {
    pub fn new(context: &'a mut Context) -> Self {
        Self {
            context,
            listener: None,
        }
    }
}

impl Frontend for Terminal<'_> {
    type Error = CommandError;

    fn today(&self) -> Date {
        self.context.today
    }

    fn author(&self) -> String {
        clean(&self.context.holder("").who)
    }

    fn is_ci_job(&self) -> bool {
        super::who::ci_job().is_some()
    }

    fn sender(&self, git: Option<&GitCheckout>) -> String {
        let (who, typed) = (self.author(), &self.context.typed);
        let mut parts = vec![format!("{who} grid {} {typed}", env!("CARGO_PKG_VERSION"))];
        parts.extend(git.map(ToString::to_string));
        parts.extend(super::who::ci_job());
        clean(&parts.join(", "))
            .chars()
            .take(MAX_SENDER_CHARS)
            .collect()
    }

    fn lock(
        &mut self,
        (directory, loaded): Declaration,
        request: &PushRequest,
    ) -> Result<Writing, CommandError> {
        let wait = request.wait.unwrap_or_default();
        self.context.set_take_over(request.options.take_over);
        self.context
            .writing_to(directory, loaded, Holder::PUSH, wait)
    }

    fn read(
        &self,
        (directory, loaded): Declaration,
    ) -> Result<(Reading, Option<MeshStore>), CommandError> {
        let reading = self.context.reading_of(directory, loaded)?;
        let open = || self.context.open_reading(&reading.folder, "read");
        let store = reading.has_store.then(open).transpose()?;
        Ok((reading, store))
    }

    fn gate(&mut self) -> Result<Gate, CommandError> {
        self.context.gate()
    }

    fn stop_prompt(&self, gate: Gate) -> Box<dyn Fn(&ServiceName) -> bool> {
        let (is_confirmed, ask) = (self.context.yes, self.context.ui.confirmation_prompt(gate));
        Box::new(move |name| {
            is_confirmed || ask(&format!("{}. Is it stopped?", phrases::other_writers(name)))
        })
    }

    fn question_prompt(&self, gate: Gate) -> Box<dyn Fn(&str) -> bool> {
        let ui = &self.context.ui;
        let (is_asked, ask) = (
            ui.is_interactive() && !self.context.yes && self.listener.is_none(),
            ui.confirmation_prompt(gate),
        );
        Box::new(move |question| is_asked && ask(question))
    }

    fn couriers(&self, mut settings: CourierSettings, loaded: &Loaded) -> Couriers {
        settings.passphrases = self.context.ui.passphrase_prompt(&settings.gate);
        let prompt = super::commands::trust::prompt(self.context, &settings);
        self.context
            .couriers(settings, loaded)
            .with_host_key_prompt(prompt)
    }

    fn sources(
        &self,
        directory: &Utf8Path,
        loaded: &Loaded,
        recipients: &[Recipient],
    ) -> Arc<FsSources> {
        let sources = self.context.sources_of(directory, loaded, recipients);
        if loaded.mesh.notify.is_some() {
            self.context.activity.locked().sources = Some(sources.clone());
        }
        sources
    }

    fn entry(
        &self,
        writing: &Writing,
        outcome: Option<&Result<PushResult, CommandError>>,
    ) -> Entry {
        let exit = match outcome {
            None => Exit::Done,
            Some(Ok(result)) => Exit::of_push(result),
            Some(Err(error)) => error.exit,
        };
        if outcome.is_some() {
            self.context.activity.locked().has_news |= exit != Exit::Done;
            self.context.address_post(writing);
        }
        self.context.entry(writing, exit)
    }

    fn describe(problem: &Problem) -> (String, Option<&Failure>) {
        (phrases::problem(problem), phrases::failure_of(problem))
    }

    fn notify(&mut self, notice: Notice) {
        match notice {
            Notice::Finding(finding) => self.context.ui.report(finding),
            Notice::Remark(text) => self.context.ui.chat(&Line::note(text)),
            Notice::PendingAccess(access) => recipients::note_pending(self.context, &access),
        }
    }

    fn shows_findings_inline(&self) -> bool {
        self.listener.is_none() && !self.context.ui.json
    }

    fn present(
        &mut self,
        presentation: Presentation<'_>,
        push: impl FnOnce(Observer<'_>) -> Result<PushResult, PushError>,
    ) -> Result<PushResult, CommandError> {
        let (report, remark) = (self.context.ui.reporter(), self.context.ui.remark_printer());
        let in_progress = self.context.under_way.clone();
        let activity = (!presentation.is_dry_run).then(|| Arc::clone(&self.context.activity));
        let print_progress = self.context.ui.progress_printer();
        let run = |print: &mut dyn FnMut(&Event), print_progress: &dyn Fn(&DataEvent)| {
            let mut advice = RolloutAdvice::default();
            let result = push(Observer {
                event: &mut |event| {
                    track_sends(&in_progress, event);
                    advice.record(event);
                    if let Some(activity) = &activity {
                        activity.locked().record(event, phrases::failure_of);
                    }
                    print(event);
                },
                note: &report,
                remark: &remark,
                progress: &|event| {
                    print_progress(&event);
                    in_progress.track_transfer(&event);
                },
            });
            for note in advice.notes(presentation.loaded) {
                report(FindingKind::Declaration.note(note));
            }
            result
        };
        match &mut self.listener {
            Some(listener) => {
                let result = run(*listener, &print_progress)?;
                // No summary follows that would replace them.
                result.services.findings.iter().cloned().for_each(&report);
                Ok(result)
            }
            None if self.context.ui.json => print_json(&mut self.context.ui, &presentation, run),
            None => narrate(self.context, &presentation, |print| {
                run(print, &print_progress)
            }),
        }
    }
}

/// The open problems of a push, with the cause of each machine's failure.
pub(super) fn problems_with_causes(result: &PushResult) -> Vec<OpenProblem> {
    let mut problems = result.problems.clone();
    for problem in &mut problems {
        if matches!(problem.kind, ProblemKind::Failed | ProblemKind::Fenced) {
            let failed = problem
                .node
                .as_ref()
                .and_then(|node| result.report.failed.get(node));
            problem.cause = failed.map(phrases::problem);
        }
    }
    problems
}

fn track_sends(in_progress: &InProgress, event: &Event) {
    match event {
        Event::Sending { node, .. } => in_progress.send_started(node),
        Event::Sent { node, .. }
        | Event::Failed { node, .. }
        | Event::Emptied { node }
        | Event::KeptBack { node } => in_progress.send_finished(node),
        _ => {}
    }
}

fn print_json(
    ui: &mut Ui,
    presentation: &Presentation<'_>,
    run: impl FnOnce(&mut dyn FnMut(&Event), &dyn Fn(&DataEvent)) -> Result<PushResult, PushError>,
) -> Result<PushResult, CommandError> {
    let (ui, output_error) = (RefCell::new(ui), OnceCell::new());
    let keep_error = |printed: Result<(), CommandError>| {
        if let Err(error) = printed {
            output_error.get_or_init(|| error);
        }
    };
    let print_event = &mut |event: &Event| {
        if let Some(view) = PushEvent::of(event, presentation.is_dry_run) {
            keep_error(ui.borrow_mut().json(&view, true));
        }
    };
    let result = run(print_event, &|event| {
        keep_error(ui.borrow_mut().json(event, true))
    })?;
    let last = PushOutput {
        event: PushEvent::Ended(Box::new(PushSummary::of(&result, presentation.is_dry_run))),
        problems: problems_with_causes(&result),
        findings: [ui.borrow().findings(), result.services.findings.clone()].concat(),
        services: result.services.outcomes.clone(),
    };
    ui.borrow_mut().json(&last, true)?;
    output_error.into_inner().map_or(Ok(result), Err)
}

fn narrate(
    context: &mut Context,
    presentation: &Presentation<'_>,
    run: impl FnOnce(&mut dyn FnMut(&Event)) -> Result<PushResult, PushError>,
) -> Result<PushResult, CommandError> {
    let heading = Heading {
        git: presentation.git.map(ToString::to_string),
        who: context.holder("").who,
        dry_run: presentation.is_dry_run,
    };
    let mesh = &presentation.loaded.mesh;
    let mut narrator = Narrator::new(&mut context.ui, mesh, heading);
    #[cfg(debug_assertions)]
    let stop_after = crate::cli::stop_after::StopAfter::default();
    let result = run(&mut |event| {
        narrator.on_event(event);
        #[cfg(debug_assertions)]
        stop_after.on_event(event);
    });
    let finished = narrator.finish();
    let result = result?;
    finished?;
    Ok(result)
}
