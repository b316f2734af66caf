//! Remote access to a site's status document through its courier. Clearing runs the machine's own grid, because a
//! writer must hold the file lock that the daemon uses.

use std::path::PathBuf;
use std::time::Duration;

use camino::Utf8Path;
use jiff::Timestamp;

use super::{document, is_missing};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases;
use crate::cli::ui::{Line, Ui, strip_errno};
use crate::cli::view::{ClearedView, EvidenceView};
use crate::delivery::{
    CommandOutput, CourierSettings, Couriers, Failure, Gate, RemoteCommand, StepKind, Target,
};
use crate::evidence::{Epoch, MAX_DOCUMENT_BYTES};
use crate::mesh::{Loaded, Mesh, Node, Signals};
use crate::site::evidence_in;
use crate::store::Touch;
use crate::types::NodeName;

/// Timeout for connecting, and again for the remote command.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Number of connection attempts.
const ATTEMPTS: u32 = 2;
/// Limit on the output of a remote `grid evidence clear`.
const MAX_CLEAR_OUTPUT_BYTES: usize = 64 * 1024;

/// Prints the machine's time, then at most `$2` bytes of the file `$1`. Exits with 66 if the file is missing, 65 if it
/// is not a regular file, and 77 if permission is denied.
const READ_SCRIPT: &str = r#"f=$1 d=${1%/*}
date -u +%s
[ ! -d "$d" ] || [ -x "$d" ] || exit 77
[ -e "$f" ] || exit 66
[ -f "$f" ] || exit 65
[ -r "$f" ] || exit 77
head -c "$2" "$f"
"#;

/// The processes whose evidence is cleared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Selection {
    Epoch(Epoch),
    /// All processes without a recent report.
    Stale,
}

/// A site's machine and the path of its status document.
pub(super) struct RemoteSite {
    target: Target,
    couriers: Couriers,
    file: PathBuf,
    signals: Signals,
}

pub(super) fn couriers(context: &Context, directory: &Utf8Path, loaded: &Loaded) -> Couriers {
    let mut settings = CourierSettings::new(directory.to_owned());
    settings.timeout = TIMEOUT;
    settings.attempts = ATTEMPTS;
    settings.passphrases = context.ui.passphrase_prompt(&Gate::default());
    context.couriers(settings, loaded)
}

impl RemoteSite {
    /// Looks up `site`, which must select exactly one machine that grid can connect to.
    pub(super) fn find(
        context: &Context,
        directory: &Utf8Path,
        loaded: &Loaded,
        site: &str,
    ) -> Result<Self, CommandError> {
        let mesh = &loaded.mesh;
        let chosen = context.choose(directory, mesh, &[site.to_owned()])?;
        let mut nodes = chosen.iter().filter_map(|node| mesh.nodes.get(node));
        let (Some(node), None) = (nodes.next(), nodes.next()) else {
            return Err(CommandError::usage(format!(
                "{site} matches several machines ({}): specify one",
                phrases::list(&chosen)
            )));
        };
        Self::new(mesh, node, couriers(context, directory, loaded))
    }

    /// Fails unless `node` is a site that grid can connect to.
    pub(super) fn new(mesh: &Mesh, node: &Node, couriers: Couriers) -> Result<Self, CommandError> {
        if !node.is_observed() {
            return Err(CommandError::usage(format!(
                "cannot connect to {}: its courier is \"manifests\", which only writes resources to a directory",
                node.name
            ))
            .hint(
                "run `grid evidence --context NAME` for a daemon on Kubernetes, or `grid evidence --file FILE` on \
                 evidence.json in the daemon's state directory",
            ));
        }
        let Some(signals) = &mesh.signals else {
            return Err(CommandError::usage(format!(
                "{} is not a site: the declaration has no `[signals]` table",
                node.name
            ))
            .hint("`grid evidence --file FILE` reads a status document directly"));
        };
        let state = std::path::Path::new(signals.state.as_str());
        Ok(Self {
            target: Target::new(mesh, node),
            couriers,
            file: evidence_in(state),
            signals: signals.clone(),
        })
    }

    /// Prints a note if the connection fell back to the system's `ssh`.
    pub(super) fn note_fallback(&self, ui: &mut Ui) {
        for note in self.couriers.fallback_notes() {
            ui.chat(&Line::note(note));
        }
    }

    pub(super) fn name(&self) -> &NodeName {
        &self.target.node.name
    }

    fn run(&self, args: Vec<String>, max_bytes: usize) -> Result<CommandOutput, Failure> {
        self.couriers.command(
            &self.target,
            &RemoteCommand {
                words: args,
                most: max_bytes,
                limit: TIMEOUT,
            },
        )
    }

    /// Logs in and runs `true`.
    pub(super) fn check_connection(&self) -> Result<(), CommandError> {
        let result = self.run(vec!["true".to_owned()], 0);
        result
            .map(drop)
            .map_err(|failure| self.connection_error(failure))
    }

    /// Reads the evidence, computing ages from the machine's clock.
    pub(super) fn read(&self) -> Result<EvidenceView, CommandError> {
        let max_bytes = MAX_DOCUMENT_BYTES.saturating_add(1);
        let file = self.file.display().to_string();
        let args = [
            "sh",
            "-c",
            READ_SCRIPT,
            "grid",
            &file,
            &max_bytes.to_string(),
        ];
        let args = args.map(str::to_owned).to_vec();
        let result = self
            .run(args, max_bytes.saturating_add(64))
            .map_err(|failure| self.connection_error(failure))?;
        match result.code {
            0 => {}
            65 => return Err(self.failed(format!("{file} is not a file"))),
            66 => return Err(self.missing()),
            77 => return Err(self.permission_denied(&file)),
            code => return Err(self.exit_error(code, &result.said, "read")),
        }
        let unexpected = || self.failed("unexpected output from the remote read".to_owned());
        let newline = result.output.iter().position(|byte| *byte == b'\n');
        let (time, bytes) = newline
            .and_then(|at| result.output.split_at_checked(at.saturating_add(1)))
            .ok_or_else(unexpected)?;
        let now = std::str::from_utf8(time).ok();
        let now = now.and_then(|text| text.trim_end().parse().ok());
        let now = now
            .and_then(|seconds| Timestamp::from_second(seconds).ok())
            .ok_or_else(unexpected)?;
        let document = document(bytes, &format!("{file} of {}", self.name())).map_err(|error| {
            CommandError {
                exit: Exit::Incomplete,
                ..error
            }
        })?;
        let mut view = EvidenceView::new(&document, now);
        view.site = Some(self.name().clone());
        view.file = Some(self.file.clone());
        Ok(view)
    }

    /// Runs `grid evidence clear` on the machine.
    pub(super) fn clear(&self, selection: Selection) -> Result<ClearedView, ClearError> {
        let mut args = vec![
            self.signals.program().to_owned(),
            "--json".to_owned(),
            "evidence".to_owned(),
            "clear".to_owned(),
            "--file".to_owned(),
            self.file.display().to_string(),
        ];
        match selection {
            Selection::Epoch(epoch) => args.extend(["--epoch".to_owned(), epoch.to_string()]),
            Selection::Stale => args.push("--stale".to_owned()),
        }
        let result = self.run(args, MAX_CLEAR_OUTPUT_BYTES).map_err(|failure| {
            if failure.step.kind != StepKind::Receipt { return (Touch::NotReached, self.connection_error(failure)); }
let hint = format!("the outcome is unknown: check with `grid evidence {}`, or rerun this command, which is safe", self.name());
(Touch::Uncertain, self.connection_error(failure).hint(hint)) })?;
        if result.code != 0 {
            return Err((Touch::Refused, self.refusal(&result)));
        }
        let view: Result<ClearedView, _> = serde_json::from_slice(&result.output);
        let mut view = view.map_err(|_| {
            let error = self.failed("unexpected output from the remote grid".to_owned());
            (Touch::Uncertain, error)
        })?;
        view.site = Some(self.name().clone());
        view.file.clone_from(&self.file);
        Ok(view)
    }

    fn refusal(&self, result: &CommandOutput) -> CommandError {
        const INSTALL: &str = "clearing needs grid on the machine: in `[signals]`, set `binary` to install it as \
                               /usr/local/bin/grid, or give its path in `check`";
        let error = self.exit_error(result.code, &result.said, "clear");
        match result.code {
            127 => self
                .failed(format!("{} not found", self.signals.program()))
                .hint(INSTALL),
            // A usage error, such as an unknown epoch.
            2 => CommandError {
                exit: Exit::Usage,
                ..error
            },
            _ if is_missing(&self.file, &result.said) => self.missing(),
            _ => error,
        }
    }

    fn failed(&self, why: String) -> CommandError {
        CommandError::new(Exit::Incomplete, anyhow::anyhow!("{}: {why}", self.name()))
    }

    fn connection_error(&self, failure: Failure) -> CommandError {
        let cause = strip_errno(&failure.cause);
        let why = match failure.step.kind {
            StepKind::Receipt => cause,
            step => format!("{}: {cause}", phrases::step(step)),
        };
        failure
            .hint
            .into_iter()
            .fold(self.failed(why), CommandError::hint)
    }

    /// The error for a remote command's unexpected exit code.
    fn exit_error(&self, code: u8, stderr: &[String], action: &str) -> CommandError {
        let errors = stderr.iter().rev();
        let stderr = errors
            .clone()
            .find_map(|line| line.strip_prefix("error: "))
            .or(stderr.last().map(String::as_str));
        self.failed(match stderr {
            Some(stderr) => format!("remote {action} failed with exit code {code}: {stderr}"),
            None => format!("remote {action} failed with exit code {code}"),
        })
    }

    fn missing(&self) -> CommandError {
        let error = self.failed(format!("{} not found", self.file.display()));
        match self.signals.mode.unwrap_or_default() {
            crate::types::SignalMode::Gossip => error.hint(
                "sites accept no reports in gossip mode: set `mode = \"poll\"` in `[signals]`",
            ),
            crate::types::SignalMode::Poll => error.hint(
                "the site daemon creates this file at startup: check `systemctl status grid-site` on the machine, and \
                 `state` in `[signals]`",
            ),
        }
    }

    fn permission_denied(&self, file: &str) -> CommandError {
        self.failed(format!("failed to read {file}: permission denied")).hint(
            "set `user = \"root\"` or `become = \"sudo\"` for the machine, or add the SSH user to the file's group",
        )
    }
}

/// A failure to clear evidence remotely, and how the journal records it.
pub(super) type ClearError = (Touch, CommandError);
