//! Reads a site's `overlay.json` through its courier, because a site has no listener in gossip mode.

use std::time::Duration;

use crate::cli::context::{Context, Reading};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::strip_errno;
use crate::delivery::{CourierSettings, Couriers, Gate, RemoteCommand, Target};
use crate::mesh::{Node, Signals};
use crate::ops::sites::sent_site;
use crate::signals::EpochMs;
use crate::signals::measure::STALE_MS;
use crate::signals::overlay::{MAX_BYTES, OverlayFile, SignalState};

/// Timeout for connecting, and again for reading.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Prints the machine's time, then the file `$1`. Exits with 66 if the file is missing, and with 69 if no daemon locks
/// the status beside it. The second test covers a status that was replaced during the first.
const READ_SCRIPT: &str = r#"[ -f "$1" ] || exit 66
is_unlocked() { flock -ns 9 9<"${1%/*}/status.json"; } 2>/dev/null
if is_unlocked "$1" && is_unlocked "$1"; then exit 69; fi
date -u +%s && cat "$1""#;

pub(super) struct RemoteOverlay {
    target: Target,
    couriers: Couriers,
    file: String,
}

impl RemoteOverlay {
    pub(super) fn new(
        context: &Context,
        reading: &Reading,
        node: &Node,
        signals: &Signals,
    ) -> Result<Self, CommandError> {
        if !node.is_observed() {
            return Err(CommandError::failed(format!(
                "cannot query {}: a site has no listener in gossip mode, and the \"manifests\" courier cannot read its files",
                node.name
            ))
            .hint("query another site: each one has the signals of all sites"));
        }
        let machine = reading.state.fleet.get(&node.name);
        let deployed = match machine.and_then(|machine| machine.sent.as_ref()) {
            Some(sent) => sent_site(
                &mut context.open_reading(&reading.folder, "signals get")?,
                &sent.manifest,
            )?,
            None => None,
        };
        let state = deployed.as_ref().map_or(&signals.state, |site| &site.state);
        let mut settings = CourierSettings::new(reading.folder.clone());
        settings.timeout = TIMEOUT;
        settings.attempts = 2;
        settings.passphrases = context.ui.passphrase_prompt(&Gate::default());
        Ok(Self {
            target: Target::new(&reading.loaded.mesh, node),
            couriers: context.couriers(settings, &reading.loaded),
            file: format!("{state}/overlay.json"),
        })
    }

    /// Reads the overlay. Its ages include the age of the file, by the machine's clock.
    pub(super) fn read(&self) -> Result<OverlayFile, CommandError> {
        let name = &self.target.node.name;
        let failed = |why: &str| {
            CommandError::new(
                Exit::Incomplete,
                anyhow::anyhow!("failed to read {} on {name}: {why}", self.file),
            )
        };
        let no_daemon = |why: &str| {
            failed(why).hint(format!(
                "`grid site check --config FILE` on {name} shows the state of the site daemon"
            ))
        };
        let command = RemoteCommand {
            words: ["sh", "-c", READ_SCRIPT, "grid", &self.file]
                .map(str::to_owned)
                .to_vec(),
            most: MAX_BYTES,
            limit: TIMEOUT,
        };
        let result = self
            .couriers
            .command(&self.target, &command)
            .map_err(|failure| {
                let error = failed(&strip_errno(&failure.cause));
                failure.hint.into_iter().fold(error, CommandError::hint)
            })?;
        match result.code {
            0 => {}
            66 => return Err(no_daemon("file not found")),
            69 => return Err(no_daemon("the site daemon is not running")),
            code => {
                return Err(failed(&format!(
                    "exit code {code}: {}",
                    result.said.join("; ")
                )));
            }
        }
        let (seconds, document) = std::str::from_utf8(&result.output)
            .ok()
            .and_then(|output| output.split_once('\n'))
            .and_then(|(time, document)| Some((time.parse::<i64>().ok()?, document)))
            .ok_or_else(|| failed("unexpected output"))?;
        let mut file =
            OverlayFile::read(document.as_bytes()).map_err(|error| failed(&error.to_string()))?;
        let overlay = &mut file.overlay;
        let elapsed = overlay
            .written
            .age_at(EpochMs::new(seconds.saturating_mul(1000)));
        if elapsed >= STALE_MS {
            return Err(no_daemon(&format!(
                "the file was last written {} s ago",
                elapsed / 1000
            )));
        }
        overlay.written = overlay.written.before(-elapsed.cast_signed());
        for signals in overlay.rows.iter_mut().map(|row| &mut row.signals) {
            for state in [
                &mut signals.queue_depth,
                &mut signals.kv_cache_pressure,
                &mut signals.ready,
            ] {
                if let SignalState::Fresh { age_ms, .. } | SignalState::Stale { age_ms } = state {
                    *age_ms = age_ms.saturating_add(elapsed);
                }
            }
        }
        Ok(file)
    }
}
