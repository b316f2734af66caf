//! Parses `runtime` and `runtime_mirror`.

use std::collections::BTreeMap;

use super::raw::{self, application::OrTable};
use super::read_error::quoted;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::runtime::{Interpreter, Runtime, RuntimeMirrors};
use crate::types::ScrapeUrl;

pub(super) fn read(service: &raw::Service, problems: &mut Vec<Problem>) -> Option<Runtime> {
    let At { value: raw, span } = service.runtime.as_ref()?;
    if service.image.is_some() {
        problems.push(Problem::new(
            *span,
            "`runtime` and `image` cannot both be set",
            "choose the interpreter with `FROM` in the Containerfile",
        ));
    }
    let mut versions = BTreeMap::new();
    for (interpreter, version) in [
        (Interpreter::Python, &raw.python),
        (Interpreter::Node, &raw.node),
    ] {
        let Some(At { value, span }) = version else {
            continue;
        };
        if let Err(hint) = check_version(interpreter, &value.0) {
            let (name, text) = (interpreter.name(), quoted(&value.0));
            let message = format!("invalid version {text} in `runtime.{name}`");
            problems.push(Problem::new(*span, message, hint));
        }
        versions.insert(interpreter, value.0.clone());
    }
    if versions.is_empty() && raw.revision.is_some() {
        problems.push(Problem::bare(
            *span,
            "`runtime.revision` needs `python` or `node`",
        ));
    }
    (!versions.is_empty()).then(|| Runtime {
        versions,
        revision: raw.revision.clone().map(|revision| revision.0),
    })
}

/// A version names at least a series whose releases are compatible. The error is a hint.
fn check_version(interpreter: Interpreter, text: &str) -> Result<(), &'static str> {
    let (lengths, hint) = match interpreter {
        Interpreter::Python => (
            2..=3,
            "write a series like \"3.13\", or a release like \"3.13.1\"",
        ),
        Interpreter::Node => (
            1..=3,
            "write a series like \"22\", or a release like \"22.11.0\"",
        ),
    };
    let is_number = |part: &str| {
        part.parse()
            .is_ok_and(|number: u16| number.to_string() == part)
    };
    let is_valid = lengths.contains(&text.split('.').count()) && text.split('.').all(is_number);
    is_valid.then_some(()).ok_or(hint)
}

pub(super) fn mirrors(node: &raw::Node, problems: &mut Vec<Problem>) -> RuntimeMirrors {
    let Some(At { value, span }) = &node.runtime_mirror else {
        return RuntimeMirrors::new();
    };
    let (python, node) = match value {
        OrTable::Short(url) => (Some(url), Some(url)),
        OrTable::Table(table) => (table.python.as_ref(), table.node.as_ref()),
    };
    let mirrors: RuntimeMirrors = [(Interpreter::Python, python), (Interpreter::Node, node)]
        .into_iter()
        .filter_map(|(interpreter, url)| Some((interpreter, url?.trim_end_matches('/').to_owned())))
        .collect();
    if mirrors
        .values()
        .any(|url| url.contains('?') || ScrapeUrl::new(url).is_err())
    {
        let mut problem = Problem::new(
            *span,
            "invalid URL in `runtime_mirror`",
            "write a URL like \"https://mirror.example/runtimes\", without credentials or a query",
        );
        // The URL may have a password.
        problem.hidden = true;
        problems.push(problem);
    }
    mirrors
}
