//! Makes a Go server listen on `$PORT`, through the variable or the flag that its code has for that.

use crate::init::draft::{Command, Draft};
use crate::init::formats::code::SourceFile;
use crate::init::formats::dotenv;
use crate::init::formats::variable_reads::{Fallback, go};
use crate::init::needs::listed;
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

/// These match a name in capitals, without the project's prefix.
const PORT: &str = "^(?:(?:APP|API|HTTP|WEB|SERVER|SERVICE|LISTEN|BIND)_?)*PORT$";
const ADDRESS: &str = r"(?x) ^(?:(?:APP|API|HTTP|WEB|SERVER|SERVICE)_?)*
    (?: (?:LISTEN_?|BIND_?)?ADDR(?:ESS)? | LISTEN | BIND | HTTP )$";
const FLAG: &str = r#"(?:\bp?flag|\bfs|[fF]lags(?:\(\))?|[fF]lagSet)\.(?:String|Int|Uint|Uint16)(?:Var)?P?\((?:&[\w.]+, *)?("[\w.-]+",.*)"#;

/// The command that runs `line`.
pub(super) fn command(
    line: &str,
    files: &[&SourceFile],
    survey: &Survey,
    draft: &mut Draft,
) -> Command {
    if line.has_match(r"\$\{?PORT\b") {
        return Command::line(line);
    }
    let (variables, flags) = (variables(files, survey), flags(files));
    let has_framework_default = files.iter().any(|file| {
        file.code.contains("gin-gonic/gin\"")
            && file
                .code
                .has_match(r"\b(?:r|g|app|router|engine|server)\.Run\(\)")
    });
    let mut line = line.to_owned();
    if let Some((name, value)) = variables.first() {
        if name != "PORT" && variables.len() > 1 {
            let names = listed(variables.iter().map(|(name, _)| name));
            draft.task(format!(
                "several variables may have the server's port ({names}): confirm {name} in `run.web`"
            ));
        }
        draft.assume(format!("the server takes its port from {name}"));
        // The command sets it, so an example's value must not.
        draft.leave_unset(name);
        if (name.as_str(), *value) != ("PORT", "$PORT") {
            line = if line.contains(['&', ';']) {
                format!("export {name}={value}; {line}")
            } else {
                format!("env {name}={value} {line}")
            };
        }
    } else if let Some((name, value)) = flags.first() {
        draft.assume(format!("the server takes its port from --{name}"));
        line = format!("{line} --{name}={value}");
    } else if has_framework_default {
        draft.assume("the server takes its port from PORT, as Gin does");
    } else {
        draft.task(
            "no variable or flag for the server's port was found: make `run.web` listen on $PORT",
        );
    }
    Command::line(&line)
}

/// The value for a setting of the port or the address, given its known default.
fn value(name: &str, default: Option<&str>) -> Option<&'static str> {
    let has_host = default.map(|text| text.has_match(r":\d+$"));
    if name.has_match(PORT) {
        Some(if has_host == Some(true) {
            ":$PORT"
        } else {
            "$PORT"
        })
    } else {
        (name.has_match(ADDRESS) && has_host.unwrap_or(name != "HTTP")).then_some(":$PORT")
    }
}

/// The variables that may set the port, starting with the likeliest.
fn variables(files: &[&SourceFile], survey: &Survey) -> Vec<(String, &'static str)> {
    let reads = go::find(&survey.project, files);
    let prefix = match reads.prefix.as_str() {
        "" => go::module_prefix(&survey.project, &reads).unwrap_or_default(),
        stated => stated.to_owned(),
    };
    let mut found: Vec<_> = reads
        .all
        .iter()
        .filter_map(|(name, read)| {
            let default = match &read.fallback {
                Some(Fallback::Literal(text)) if !text.is_empty() => Some(text.as_str()),
                _ => survey.variables.get(name)?.values().next(),
            };
            let short = name.strip_prefix(&prefix).unwrap_or(name);
            Some((name.clone(), value(short, default)?))
        })
        .collect();
    found.retain(|(name, _)| dotenv::is_variable_name(name));
    found.sort_by_key(|(name, value)| (name != "PORT", *value != "$PORT", name.clone()));
    found.dedup_by(|a, b| a.0 == b.0);
    found
}

fn flags<'a>(files: &[&'a SourceFile]) -> Vec<(&'a str, &'static str)> {
    let calls = files.iter().flat_map(|file| file.code.captures(FLAG));
    let found = calls.filter_map(|call| {
        let name = call.capture(r#"\A"([^"]*)"#)?;
        let default = call.capture(r#"\A"[^"]*", *(?:"\w", *)?"([^"]+)","#);
        let key = name.to_uppercase().replace(['-', '.'], "_");
        Some((name, value(&key, default)?))
    });
    found.collect()
}
