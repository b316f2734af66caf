//! The parts of `grid backup` and `grid restore` that surround the transfer.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::compose::rules::data::is_sql;
use crate::data::DataControl;
use crate::delivery::Couriers;
use crate::delivery::traffic::TrafficControl;
use crate::delivery::traffic::health::Findings;
use crate::mesh::{Loaded, Service};
use crate::push::health::health_test;
use crate::store::State;
use crate::types::atomic_file::{StagedFile, sync_parent};

/// A process that crashed while it was shut out counts as unhealthy for 10 seconds after its restart.
const RECOVERY_TIME: Duration = Duration::from_secs(30);

pub(crate) fn has_data(loaded: &Loaded, service: &Service) -> bool {
    is_sql(service)
        || !loaded
            .extensions()
            .service(&service.name)
            .persist
            .is_empty()
}

/// Whether grid can keep the writers of `service` out. Packaged daemons also serve others.
pub(crate) fn can_shut_out(loaded: &Loaded, service: &Service) -> bool {
    let extensions = loaded.extensions();
    let application = &extensions.service(&service.name).application;
    is_sql(service) || (!application.run.is_empty() && application.units.is_empty())
}

/// Replaces the file at `path` only once `write` has succeeded.
pub(crate) fn write_atomically<T>(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> Result<T, String>,
) -> Result<T, String> {
    let failed = |error: io::Error| format!("failed to write {}: {error}", path.display());
    let target = std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    if target.metadata().is_ok_and(|found| !found.is_file()) {
        return write(&mut File::options().write(true).open(&target).map_err(failed)?);
    }
    let temporary = target.with_file_name(format!(".grid-backup-{:016x}", rand::random::<u64>()));
    let (staged, mut file) = StagedFile::create(&temporary, 0o600).map_err(failed)?;
    let result = write(&mut file)?;
    let finished = file
        .sync_all()
        .and_then(|()| staged.rename(&target))
        .and_then(|()| sync_parent(&target));
    finished.map(|()| result).map_err(failed)
}

/// Opens an archive for several passes. A stream is first copied to a temporary file, still encrypted.
pub(crate) fn open_archive(path: &Path) -> io::Result<File> {
    let mut file = File::open(if path == Path::new("-") {
        Path::new("/dev/stdin")
    } else {
        path
    })?;
    if file.metadata()?.is_file() {
        return Ok(file);
    }
    let mut spool = tempfile::tempfile()?;
    io::copy(&mut file, &mut spool).map(|_| spool)
}

/// Tests the service and its consumers, and gives them time to reconnect.
pub(crate) fn test_users(
    control: &DataControl<'_>,
    couriers: &Couriers,
    state: &State,
    today: jiff::civil::Date,
) -> Findings {
    let (mesh, name) = (control.mesh, &control.service.name);
    let users = mesh
        .services
        .values()
        .filter(|user| user.name == *name || user.consumes.contains_key(name));
    let subjects = users.flat_map(|user| {
        user.nodes
            .iter()
            .map(|node| (node.clone(), user.name.clone()))
    });
    let is_reachable = |node: &_| {
        mesh.nodes
            .get(node)
            .is_some_and(|node| node.hold_in_force(today).is_none())
    };
    let test = health_test(
        &state.world(mesh),
        &control.sources.extensions(),
        &subjects.collect(),
        is_reachable,
    );
    let machines = TrafficControl {
        machines: Arc::new(couriers.clone()),
        secrets: control.secrets.clone(),
    };
    let deadline = Instant::now() + RECOVERY_TIME;
    loop {
        let findings = machines.test_health(&test);
        if findings.is_empty() || Instant::now() >= deadline || control.gate.is_shut() {
            return findings;
        }
        std::thread::sleep(Duration::from_secs(1));
    }
}
