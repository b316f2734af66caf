//! Assembles the scripts that act on a service's data. The controller sends them, and `grid-backup` has some of them.
//!
//! A script is [`start`], followed by one of the other parts. Each part reads variables that the caller has set.

use super::container_data;
use crate::shell_library;
use crate::types::shell::ShellScript;

pub(crate) fn start(script: &mut ShellScript) -> &mut ShellScript {
    script
        .include(shell_library::STOPS)
        .include(include_str!("machine.sh"))
}

/// Stops and starts the processes of a consumer.
pub(crate) fn add_processes(script: &mut ShellScript) {
    container_data::define_in(script)
        .include(shell_library::BASICS)
        .include(include_str!("processes.sh"));
}

/// Finds the files that a service has written outside `persist`.
pub(crate) fn add_review(script: &mut ShellScript) {
    container_data::define_in(script);
    for fragment in shell_library::FILE_REVIEW {
        script.include(fragment);
    }
    script.include(include_str!("unsaved_files.sh"));
}

/// Acts on the databases of a server.
pub(crate) fn add_server(script: &mut ShellScript) {
    script
        .include(include_str!("locales.sh"))
        .include(include_str!("server.sh"));
}

/// Acts on persistent paths.
pub(crate) fn add_files(script: &mut ShellScript) {
    script
        .include(shell_library::BASICS)
        .include(shell_library::CACHES)
        .include(shell_library::ENTER)
        .include(shell_library::VOLUME_RECORD)
        .include(include_str!("files/paths.sh"))
        .include(include_str!("files/volumes.sh"))
        .include(include_str!("files/sqlite.sh"))
        .include(include_str!("files/tar.sh"))
        .include(include_str!("files/reread.sh"))
        .include(include_str!("files/dump.sh"))
        .include(include_str!("files/load.sh"))
        .include(include_str!("files/merge.sh"))
        .include(include_str!("files/own_files.sh"))
        .include(include_str!("files/switch.sh"))
        .include(include_str!("files/widened.sh"))
        .include(include_str!("files/actions.sh"));
}
