//! The scripts that `grid status --probe` and `grid-watch` share, so that the two cannot disagree.

use crate::shell_library;
use crate::state::manifest::ServiceManifest;
use crate::types::shell::ShellScript;

/// Defines `report_disks` and `report_builds`. It needs the fragments `BASICS`, `SERVICE_DIRECTORY` and `SYSTEM`.
pub(crate) const MACHINE: &str = include_str!("machine.sh");
pub(crate) const PROCESSES: &str = include_str!("processes.sh");

/// The timeout of each script in the health test of `service`.
pub(crate) fn timeout_seconds(service: &ServiceManifest) -> u64 {
    let load = service.grants.as_ref().map_or(1, |_| service.limits.load);
    service.limits.check.max(load)
}

/// Ends `script` with the health test. `health.sh` describes its arguments.
pub(crate) fn test_health(script: &mut ShellScript) -> &mut ShellScript {
    script
        .include(shell_library::VOLUME_RECORD)
        .include(shell_library::BASICS)
        .include(shell_library::BOOT_PORTS)
        .include(shell_library::CACHES)
        .include(shell_library::COMMAND_FILES)
        .include(shell_library::UNIT_STATES)
        .text(include_str!("health.sh"))
}
