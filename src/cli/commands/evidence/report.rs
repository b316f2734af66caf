//! `grid evidence report`: a reporter for script-driven gateways, whose state is kept in a file.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, ValueEnum};

use crate::cli::context::Context;
use crate::cli::duration::parse_limit;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::{Line, TextStyle};
use crate::cli::view::{ReportStatus, ReportView, ReportedView};
use crate::evidence::reporter::{Count, MAX_STATE_BYTES, Reporter, ReporterError, StateError};
use crate::evidence::storage::{AtomicFile, Lock, StorageError};
use crate::evidence::{AnyReplica, Protocol};
use crate::ops::reports::{Settlement, StopReason, send_all};
use crate::site::Endpoint;
use crate::store::SystemRandom;
use crate::types::{PeerHost, SIGNALS_PORT};

const STATE_MODE: u32 = 0o600;
/// Long enough for another reporter with the same state file to finish sending.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);

/// Arguments of `grid evidence report`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("flag").args(["clean", "not_clean"]),
    group = ArgGroup::new("to").args(["config", "certificate"]).required(true),
    after_help = "Examples:\n  \
        grid evidence report --state gw.json --config site.toml --protocol standard --replica gw-0 --new-process --clean\n  \
        grid evidence report --state gw.json --config site.toml --add 1 --not-clean     one more ingest was rejected\n  \
        grid evidence report --state gw.json --config site.toml --rejected 7 --clean    seven in total, clean now\n  \
        grid evidence report --state gw.json --config site.toml                         resend pending reports\n\n\
        The state file holds the epoch, sequence, count and unacknowledged reports. It is written before anything is sent, \
        so after a crash or a lost response the same report is resent, followed by any later ones. An increased count is \
        evidence of a rejection even with --clean; a later clean report with the same \
        count resolves it.\n\n\
        Exits with 0 if the site acknowledged every report, 4 if reports are pending (gossip mode, an older daemon, \
        no response or a full ledger), and 1 if the site rejected a report."
)]
pub(super) struct Arguments {
    /// The reporter's state file, created by the first report
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    state: PathBuf,
    /// The site's site.toml, which provides its address and identity
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    config: Option<PathBuf>,
    /// The site's certificate (PEM), instead of --config
    #[arg(long, value_name = "FILE", requires = "key", value_hint = clap::ValueHint::FilePath)]
    certificate: Option<PathBuf>,
    /// The certificate's private key (PEM)
    #[arg(long, value_name = "FILE", requires = "certificate", conflicts_with = "config", value_hint = clap::ValueHint::FilePath)]
    key: Option<PathBuf>,
    /// The site's address. Default: 127.0.0.1
    #[arg(long, requires = "certificate", conflicts_with = "config", value_parser = |text: &str| PeerHost::new(text))]
    host: Option<PeerHost>,
    /// The site's port. Default: 9091
    #[arg(long, requires = "certificate", conflicts_with = "config", value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Total number of ingests rejected since the process started
    #[arg(long, value_name = "N", requires = "flag", conflicts_with = "add")]
    rejected: Option<u64>,
    /// Number of ingests rejected since the last report
    #[arg(long, value_name = "N", requires = "flag")]
    add: Option<u64>,
    /// The process is not currently rejecting ingests
    #[arg(long)]
    clean: bool,
    /// The process is rejecting ingests, or may be
    #[arg(long)]
    not_clean: bool,
    /// The process name, remembered for later reports
    #[arg(long, value_name = "NAME")]
    replica: Option<AnyReplica>,
    /// The header form, remembered for later reports. Default: legacy
    #[arg(long, value_name = "FORM")]
    protocol: Option<HeaderForm>,
    /// The process has restarted: start a new epoch and count from 0
    #[arg(long)]
    new_process: bool,
    /// Stop retrying after this time
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = parse_limit)]
    timeout: Duration,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum HeaderForm {
    /// As gateways send it, with x-grid-ingest-skew
    Standard,
    /// For daemons of any grid version, with x-grid-ingest-clean
    Legacy,
}

impl Arguments {
    fn endpoint(&self) -> Result<Endpoint, CommandError> {
        match (&self.config, &self.certificate, &self.key) {
            (Some(config), None, None) => Ok(Endpoint::Config(config.clone())),
            (None, Some(certificate), Some(key)) => Ok(Endpoint::Named {
                host: match &self.host {
                    Some(host) => host.clone(),
                    None => PeerHost::Address(std::net::Ipv4Addr::LOCALHOST.into()),
                },
                port: self.port.unwrap_or(SIGNALS_PORT),
                certificate: certificate.clone(),
                key: key.clone(),
            }),
            _ => Err(CommandError::usage(
                "pass either --config, or --certificate and --key",
            )),
        }
    }

    /// The count and clean flag to report. `None` if this run only resends.
    fn observed(&self) -> Option<(Count, bool)> {
        let count = match self.rejected {
            Some(rejected) => Count::To(rejected),
            None => Count::By(self.add.unwrap_or(0)),
        };
        (self.clean || self.not_clean).then_some((count, self.clean))
    }
}

impl From<ReporterError> for CommandError {
    fn from(error: ReporterError) -> Self {
        let (exit, hint) = match error {
            ReporterError::Decreased { .. } => (
                Exit::Usage,
                "the count cannot decrease within a process; pass --new-process after a restart",
            ),
            ReporterError::TooGreat | ReporterError::Terminal | ReporterError::Exhausted => {
                (Exit::Usage, "pass --new-process to start a new epoch")
            }
            ReporterError::TooManyProcesses => (
                Exit::Failed,
                "run without --new-process to send the pending reports first",
            ),
        };
        Self::new(exit, error).hint(hint)
    }
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let endpoint = arguments.endpoint()?;
    let (mut state, mut reporter) = StateFile::open(arguments)?;
    if arguments.new_process && state.written.is_some() {
        reporter.start(&mut SystemRandom)?;
    }
    if let Some(form) = arguments.protocol {
        reporter.set_protocol(match form {
            HeaderForm::Standard => Protocol::Standard,
            HeaderForm::Legacy => Protocol::Legacy,
        });
    }
    if let Some(AnyReplica(replica)) = &arguments.replica {
        if let Some(fixed) = reporter.fixed_replica()
            && fixed != replica
        {
            let message = format!("cannot rename replica {fixed} within its epoch");
            return Err(
                CommandError::usage(message).hint("pass --new-process to start a new epoch")
            );
        }
        reporter.rename(replica.clone());
    }
    if let Some((count, clean)) = arguments.observed() {
        reporter.observe(count, clean)?;
    }
    reporter.validate().map_err(|error| {
        CommandError::usage(format!(
            "invalid report for the selected --protocol: {error}"
        ))
    })?;
    let mut view = ReportView {
        epoch: reporter.epoch(),
        reports: Vec::new(),
        why: None,
    };
    let stopped = send_all(
        &endpoint,
        &mut reporter,
        arguments.timeout,
        |reporter| state.save(reporter),
        |report, settlement| {
            let status = match settlement {
                Settlement::Acknowledged => ReportStatus::Acknowledged,
                Settlement::GivenUp => ReportStatus::GivenUp,
            };
            view.reports.push(ReportedView::sent(report, status));
        },
    )?;
    view.reports.extend(
        reporter
            .waiting()
            .into_iter()
            .map(|waiting| ReportedView::waiting(&waiting)),
    );
    print_result(context, &mut view, stopped, arguments)
}

fn print_result(
    context: &mut Context,
    view: &mut ReportView,
    stopped: Option<StopReason>,
    arguments: &Arguments,
) -> crate::cli::Result {
    view.why = stopped.as_ref().map(|stopped| match stopped {
        StopReason::Pending(why) | StopReason::Refused(why) => why.clone(),
    });
    if context.ui.json {
        context.ui.json(view, false)?;
    } else {
        let headers = ["status", "report", "rejected", "clean", "epoch"];
        let lines = context
            .ui
            .table(&headers, view.reports.iter().map(row).collect());
        if lines.is_empty() {
            context.ui.chat(&Line::of("no pending reports"));
        }
        context.ui.results(&lines)?;
    }
    let state = arguments.state.display();
    match stopped {
        None => Ok(Exit::Done),
        Some(StopReason::Pending(why)) => Err(CommandError::new(
            Exit::Incomplete,
            anyhow::anyhow!("{why}"),
        )
        .hint(format!(
            "the report is saved in {state}; the next `grid evidence report` with this state file resends it"
        ))),
        Some(StopReason::Refused(why)) => Err(CommandError::failed(why).hint(format!(
            "the rejected report is from {state}; pass --new-process to report under a new epoch"
        ))),
    }
}

fn row(report: &ReportedView) -> Vec<Line> {
    let (look, word) = match report.what {
        ReportStatus::Acknowledged => (TextStyle::Good, "acknowledged"),
        ReportStatus::Waits => (TextStyle::Warn, "waits"),
        ReportStatus::GivenUp => (TextStyle::Bad, "given up"),
    };
    vec![
        Line::new().look(look, word),
        Line::of(report.sequence.as_deref().unwrap_or("not sent yet")),
        Line::of(&report.rejected),
        Line::of(if report.clean { "yes" } else { "no" }),
        Line::of(report.epoch),
    ]
}

/// The reporter's state file, locked for exclusive use.
struct StateFile {
    file: AtomicFile,
    /// The state on disk. `None` before the first report.
    written: Option<Reporter>,
    _lock: Lock,
}

impl StateFile {
    /// Locks and loads the state, or initializes it for the first report.
    fn open(arguments: &Arguments) -> Result<(Self, Reporter), CommandError> {
        let file = AtomicFile::new(&arguments.state, STATE_MODE, MAX_STATE_BYTES);
        let lock = Lock::take(&file, LOCK_TIMEOUT).map_err(|error| match error {
            error @ StorageError::Locked { .. } => CommandError::new(Exit::Locked, error).hint(
                "another `grid evidence report` is using this state file; try again when it finishes",
            ),
            error => CommandError::new(Exit::Failed, error),
        })?;
        let bytes = file
            .bytes()
            .map_err(|error| CommandError::new(Exit::Failed, error))?;
        let written = bytes
            .map(|bytes| Reporter::from_json(&bytes))
            .transpose()
            .map_err(|error| unreadable(error, arguments))?;
        let reporter = match (&written, &arguments.replica) {
            (Some(reporter), _) => reporter.clone(),
            (None, _) if arguments.observed().is_none() => {
                return Err(CommandError::usage(format!(
                    "state file {} not found, so there are no pending reports; to create it, pass --replica and \
                     either --clean or --not-clean",
                    file.path().display()
                )));
            }
            (None, Some(replica)) => Reporter::new(replica.0.clone(), &mut SystemRandom),
            (None, None) => {
                return Err(CommandError::usage(format!(
                    "state file {} not found: the first report needs --replica NAME",
                    file.path().display()
                )));
            }
        };
        let state = Self {
            file,
            written,
            _lock: lock,
        };
        Ok((state, reporter))
    }

    /// Writes the state if it has changed.
    fn save(&mut self, reporter: &Reporter) -> Result<(), CommandError> {
        if self.written.as_ref() == Some(reporter) {
            return Ok(());
        }
        let json = reporter
            .to_json()
            .map_err(|error| CommandError::new(Exit::Failed, error))?;
        self.file.replace(&json).map_err(|error| {
            CommandError::new(Exit::Failed, error)
                .context("failed to save the state, so nothing more was sent")
        })?;
        self.written = Some(reporter.clone());
        Ok(())
    }
}

fn unreadable(error: StateError, arguments: &Arguments) -> CommandError {
    let hint = match &error {
        StateError::Newer(_) => "use the grid version that wrote this file",
        StateError::Damaged(_) | StateError::TooLarge => {
            "move the file aside and report with --replica; this starts a new epoch and discards unacknowledged \
             reports"
        }
    };
    let origin = arguments.state.display().to_string();
    CommandError::new(Exit::Failed, error)
        .context(format!("failed to read reporter state {origin}"))
        .hint(hint)
}
