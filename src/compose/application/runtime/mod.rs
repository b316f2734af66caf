//! The scripts of `runtime`. `select.sh` describes its directory on the machine.

use super::ShellScript;
use crate::mesh::runtime::{Interpreter, Runtime, RuntimeMirrors};
use crate::shell_library;
use crate::types::{Digest, ServiceName};

const NODE_SERVER: &str = "https://nodejs.org/dist";
const PYTHON_SERVER: &str = "https://releases.astral.sh";
/// The origin of the archives, of which [`PYTHON_SERVER`] has copies.
const PYTHON_ORIGIN: &str = "https://github.com/astral-sh";
/// With links resolved, every directory of a service is four levels below the root.
const ROOT: &str = "$GRID_RELEASE/../../../..";

/// The interpreter, the declared version and the name of each pin.
fn pins<'a>(
    service: &'a ServiceName,
    runtime: &'a Runtime,
) -> impl Iterator<Item = (&'static str, &'a str, String)> {
    let revision = runtime.revision.as_ref();
    let suffix = revision.map(|text| format!("+{}", Digest::of(text.as_bytes()).short()));
    let suffix = suffix.unwrap_or_default();
    runtime.versions.iter().map(move |(interpreter, version)| {
        let name = interpreter.name();
        (
            name,
            version.as_str(),
            format!("{service}.{name}-{version}{suffix}"),
        )
    })
}

/// Shell commands, each ending in `; `, that put the interpreters first on the path. They resolve the pins, because a
/// virtual environment records the path of its interpreter.
pub(super) fn path_exports(service: &ServiceName, runtime: Option<&Runtime>) -> String {
    let pins = runtime
        .into_iter()
        .flat_map(|runtime| pins(service, runtime));
    pins.map(|(name, version, pin)| {
        format!(
            "PATH=$(cd -P \"{ROOT}/runtimes/pins/{pin}/bin\" 2>/dev/null && pwd):$PATH || \
             {{ echo 'the runtime {name} {version} is missing' >&2; exit 1; }}; export PATH; "
        )
    })
    .collect()
}

/// The script of the step. Its change gives the service a new directory, so the rest is in [`installer`].
pub(in crate::compose) fn script(service: &ServiceName, runtime: &Runtime) -> String {
    let mut script = ShellScript::default();
    script.line(". \"$0.installer\"");
    for (name, version, pin) in pins(service, runtime) {
        script.line(format!("provide {name} {version} {pin}"));
    }
    script.finish()
}

/// The settings and functions that [`script`] reads.
pub(in crate::compose) fn installer(user: Option<&str>, mirrors: &RuntimeMirrors) -> String {
    let mirror = |interpreter: Interpreter| mirrors.get(&interpreter).map(String::as_str);
    let (python_server, python_fallback) = match mirror(Interpreter::Python) {
        Some(url) => (url, ""),
        None => (PYTHON_SERVER, PYTHON_ORIGIN),
    };
    ShellScript::default()
        .line(format!("cd -P \"{ROOT}\" || exit"))
        .set("user", user.unwrap_or_default())
        .set(
            "node_server",
            mirror(Interpreter::Node).unwrap_or(NODE_SERVER),
        )
        .set("python_server", python_server)
        .set("python_fallback", python_fallback)
        .set("python_finisher", include_str!("finish.py"))
        .include(shell_library::BECOME)
        .include(shell_library::PACKAGES)
        .include(include_str!("python.sh"))
        .include(include_str!("node.sh"))
        .include(include_str!("download.sh"))
        .include(include_str!("select.sh"))
        .with_prelude()
}
