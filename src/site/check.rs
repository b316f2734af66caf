//! `grid site check`: verifies that the running daemon matches its configuration. A push waits for this check to pass.

use std::fs::File;
use std::path::{Path, PathBuf};

use rustls::pki_types::UnixTime;

use super::config::{ConfigError, ConfigSource};
use super::self_check::{Rejection, check_certificate};
use super::state::{FORMAT, LockState, SiteStatus};
use crate::store::process_exists;
use crate::types::file::read_up_to;
use crate::types::{PeerTrust, SignalMode};

/// Maximum size of `status.json`.
const MAX_STATUS_BYTES: usize = 64 * 1024;

/// Maximum attempts to read a status file that keeps being replaced.
const MAX_READS: usize = 8;

/// Why a site fails the check.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(
        "no site daemon has run here: {} not found; if the unit is installed, run `systemctl enable --now grid-site`",
        .0.display()
    )]
    NoStatus(PathBuf),
    #[error("failed to read the site daemon's status {}: {why}", path.display())]
    Status { path: PathBuf, why: String },
    #[error("the site daemon is not running: process {0} has exited; see its log")]
    NotRunning(u32),
    #[error(
        "the site daemon is shutting down (process {0}): if its supervisor does not restart it, run \
         `systemctl start grid-site`"
    )]
    Stopping(u32),
    #[error(
        "the site daemon runs in mode {runs}, but {declared} is declared: its supervisor has not restarted it yet"
    )]
    Mode {
        runs: SignalMode,
        declared: SignalMode,
    },
    /// The daemon runs with a different trust mode.
    #[error(
        "the site daemon runs with trust {runs}, but {declared} is declared: its supervisor has not restarted it yet"
    )]
    Trust {
        runs: PeerTrust,
        declared: PeerTrust,
    },
    #[error(
        "the site daemon is not using the delivered certificate: it has not reloaded yet, or another site's daemon \
         uses this port on this host"
    )]
    Certificate,
    #[error("the site's peers reject its certificate: {0}; {remedy}", remedy = .0.remedy())]
    Unfit(Rejection),
    /// The daemon has not loaded the current files.
    #[error("the site daemon has not reloaded the delivered configuration yet{}", waiting_suffix(.waits_for))]
    Files { waits_for: Vec<String> },
}

fn waiting_suffix(waits_for: &[String]) -> String {
    match waits_for {
        [] => String::new(),
        waits_for => format!("; waiting for {}", waits_for.join(", and for ")),
    }
}

/// Checks that the daemon runs with the mode and trust in `config` and has loaded all its files; until then it rejects
/// peers with a new pin or CA. In poll mode, also checks that it presents the configured certificate and that peers
/// would accept that certificate. Returns its status.
pub fn checked_status(config: &Path) -> Result<SiteStatus, CheckError> {
    let declared = ConfigSource::new(&[config.to_owned()])?.read()?;
    let site = &declared.site;
    let path = Path::new(site.state.as_str()).join("status.json");
    let (status, is_running) = read(&path)?;
    if !is_running {
        return Err(CheckError::NotRunning(status.pid));
    }
    if status.stopping {
        return Err(CheckError::Stopping(status.pid));
    }
    if status.mode != site.mode {
        return Err(CheckError::Mode {
            runs: status.mode,
            declared: site.mode,
        });
    }
    if status.trust != site.trust {
        return Err(CheckError::Trust {
            runs: status.trust,
            declared: site.trust,
        });
    }
    let delivered = declared
        .identity
        .as_ref()
        .map(|identity| identity.leaf.digest);
    if site.mode == SignalMode::Poll && status.certificate != delivered {
        return Err(CheckError::Certificate);
    }
    if ![declared.digest(), declared.digest_without_swim()]
        .map(Some)
        .contains(&status.files)
    {
        return Err(CheckError::Files {
            waits_for: status.waits_for,
        });
    }
    let identity = declared.identity.as_ref();
    match identity.and_then(|identity| check_certificate(&declared, identity, UnixTime::now())) {
        Some(why) => Err(CheckError::Unfit(why)),
        None => Ok(status),
    }
}

/// Returns the daemon's status and whether the daemon is running.
fn read(path: &Path) -> Result<(SiteStatus, bool), CheckError> {
    let mut reads = 1;
    loop {
        let file = File::open(path).map_err(|_| CheckError::NoStatus(path.to_owned()))?;
        let status = parse(path, &file)?;
        let runs = match LockState::of(&file, path) {
            LockState::Replaced if reads < MAX_READS => {
                reads += 1;
                continue;
            }
            LockState::Locked => true,
            LockState::Released | LockState::Replaced => false,
            // Less reliable than a lock, because the PID may have been reused.
            LockState::Unknown => process_exists(status.pid),
        };
        return Ok((status, runs));
    }
}

fn parse(path: &Path, file: &File) -> Result<SiteStatus, CheckError> {
    let invalid = |why: String| CheckError::Status {
        path: path.to_owned(),
        why,
    };
    let bytes = read_up_to(file, MAX_STATUS_BYTES).map_err(|e| invalid(e.to_string()))?;
    let status: SiteStatus = serde_json::from_slice(&bytes).map_err(|e| invalid(e.to_string()))?;
    if status.format != FORMAT {
        return Err(invalid(format!("unsupported format {}", status.format)));
    }
    Ok(status)
}
