//! The script that protects the files which containers write outside their volumes, and their connections to other hosts.
//!
//! The controller sends it each time. As part of a release it would restart every service with `image`, and would not
//! protect the containers of earlier releases.

use crate::types::shell::ShellScript;

/// Sets the variable `container_script` in `script`. `actions.sh` describes its arguments.
pub(crate) fn define_in(script: &mut ShellScript) -> &mut ShellScript {
    let text = ShellScript::default()
        .line("action=$1 request_root=$2 service=$3 svc=$3 repository= id=")
        .include(include_str!("../receive/prelude.sh"))
        .include(include_str!("../receive/caches.sh"))
        .include(include_str!("../receive/sqlite.sh"))
        .include(include_str!("../../compose/application/container/image.sh"))
        .include(include_str!(
            "../../compose/application/container/volumes.sh"
        ))
        .include(include_str!("../../compose/application/container/keep.sh"))
        .include(include_str!("files.sh"))
        .include(include_str!("egress.sh"))
        .include(include_str!("actions.sh"))
        .with_prelude();
    script.set("container_script", &text)
}
