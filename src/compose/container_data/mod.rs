//! The script that protects the files which containers write outside their volumes, and their connections to other hosts.
//!
//! The controller sends it each time, since the containers of earlier releases need its protection too.

use crate::shell_library;
use crate::types::shell::ShellScript;

/// Sets the variable `container_script` in `outer`.
pub(crate) fn define_in(outer: &mut ShellScript) -> &mut ShellScript {
    outer.set("container_script", &script())
}

/// `actions.sh` describes the arguments.
pub(super) fn script() -> String {
    ShellScript::default()
        .line("action=$1 root=$2 service=$3 svc=$3 running=$4 repository= id=")
        .line("PATH=${PATH:-/usr/bin:/bin}:/usr/local/sbin")
        .include(shell_library::BASICS)
        .include(shell_library::CACHES)
        .include(shell_library::SQLITE)
        .include(shell_library::CONTAINER_IMAGE)
        .include(shell_library::CONTAINER_VOLUMES)
        .include(shell_library::CONTAINER_KEEP)
        .include(include_str!("files.sh"))
        .include(include_str!("warnings.sh"))
        .include(include_str!("egress.sh"))
        .include(include_str!("mounts.sh"))
        .include(include_str!("mount_copies.sh"))
        .include(include_str!("remaining_mounts.sh"))
        .include(include_str!("actions.sh"))
        .with_prelude()
}
