//! Reads the settings of a Dockerfile's last stage, including those that it inherits from earlier stages.
//!
//! Nothing is known about a base image but its name.

use std::collections::BTreeMap;

use minijinja::{Value, context};
use regex::{Captures, Regex};

/// Keeps variables that repeat each other from growing without bound.
const MAX_VALUE_BYTES: usize = 4096;

#[derive(Debug, Clone, Default)]
pub(crate) struct Stage {
    base: String,
    pub workdir: String,
    ports: Vec<u16>,
    volumes: Vec<String>,
    has_healthcheck: bool,
    pub variables: BTreeMap<String, String>,
}

/// The last stage, as a value for templates.
pub(super) fn parse(text: &str) -> Result<Value, regex::Error> {
    let stage = last_stage(text)?;
    Ok(context! {
        port_variable => stage.variables.get("PORT").and_then(|port| port.parse::<u16>().ok()),
        base => stage.base,
        workdir => stage.workdir,
        ports => stage.ports,
        volumes => stage.volumes,
        has_healthcheck => stage.has_healthcheck,
    })
}

pub(crate) fn last_stage(text: &str) -> Result<Stage, regex::Error> {
    let reference = Regex::new(r"\$(?:(\w+)|\{(\w+)(?::?-([^}]*))?\})")?;
    let mut named: BTreeMap<String, Stage> = BTreeMap::new();
    // The lines before the first FROM form a stage without a name, which has the global arguments.
    let (mut name, mut stage) = (String::new(), Stage::default());
    for line in join_lines(text).lines() {
        let Some((keyword, rest)) = line.trim().split_once(char::is_whitespace) else {
            continue;
        };
        if !keyword.eq_ignore_ascii_case("FROM") {
            let words = stage.words(rest, &reference);
            stage.apply(&keyword.to_ascii_uppercase(), words);
            continue;
        }
        // Other lines with this keyword are Python or SQL in a here-document.
        let global = named.get("").unwrap_or(&stage).clone();
        let mut words = global.words(rest, &reference);
        words.retain(|word| !word.starts_with("--"));
        let (base, next_name) = match words.as_slice() {
            [base] => (base, "-".to_owned()),
            [base, word, name] if word.eq_ignore_ascii_case("AS") => (base, name.to_lowercase()),
            _ => continue,
        };
        named.insert(name, stage);
        name = next_name;
        stage = named.get(&base.to_lowercase()).cloned().unwrap_or(Stage {
            base: base.clone(),
            ..global
        });
    }
    Ok(stage)
}

/// One line for each instruction, without comments.
fn join_lines(text: &str) -> String {
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    Vec::from_iter(lines).join("\n").replace("\\\n", " ")
}

impl Stage {
    /// The arguments in JSON or shell form, with variables expanded.
    fn words(&self, text: &str, reference: &Regex) -> Vec<String> {
        let value = |captures: &Captures<'_>| {
            let name = captures.get(1).or(captures.get(2));
            let value = name
                .and_then(|name| self.variables.get(name.as_str()))
                .cloned();
            value
                .or(captures.get(3).map(|default| default.as_str().to_owned()))
                .unwrap_or_default()
        };
        let words: Option<Vec<String>> = serde_json::from_str(text)
            .ok()
            .or_else(|| shlex::split(text));
        let expanded = words
            .iter()
            .flatten()
            .map(|word| reference.replace_all(word, &value).into_owned());
        expanded
            .filter(|word| (1..=MAX_VALUE_BYTES).contains(&word.len()))
            .collect()
    }

    fn apply(&mut self, keyword: &str, words: Vec<String>) {
        match (keyword, words.as_slice()) {
            ("ENV", [name, value @ ..]) if !name.contains('=') => {
                self.variables.insert(name.clone(), value.join(" "));
            }
            ("ENV" | "ARG", _) => {
                let pairs = words.iter().filter_map(|word| word.split_once('='));
                self.variables
                    .extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            }
            ("EXPOSE", _) => {
                let ports = words.iter().map(|word| word.trim_end_matches("/tcp"));
                self.ports
                    .extend(ports.filter_map(|port| port.parse::<u16>().ok()));
            }
            ("VOLUME", _) => self
                .volumes
                .extend(words.iter().map(|path| resolve("", path))),
            ("WORKDIR", _) => self.workdir = resolve(&self.workdir, &words.join(" ")),
            ("HEALTHCHECK", [first, ..]) => {
                self.has_healthcheck = !first.eq_ignore_ascii_case("NONE")
            }
            _ => {}
        }
    }
}

/// An absolute path without a trailing slash, so the root is empty.
fn resolve(directory: &str, path: &str) -> String {
    let mut resolved = if path.starts_with('/') { "" } else { directory }.to_owned();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => resolved.truncate(resolved.rfind('/').unwrap_or(0)),
            _ => resolved = format!("{resolved}/{part}"),
        }
    }
    resolved
}
