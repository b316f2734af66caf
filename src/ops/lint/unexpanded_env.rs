//! Warns about values in `env` and `image.args` that a shell or Compose might expand. A warning never repeats the value.
//! An evident reference in `env` is a fault instead.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::Regex;

use crate::mesh::Loaded;
use crate::mesh::env_text::unexpanded_variable;
use crate::mesh::faults::{from_secret, replacement};
use crate::mesh::image::ImageSource;

/// `${name`, or `$NAME` as a word of its own. The `$` inside a password or a hash is neither.
static REFERENCE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"\$\{([A-Za-z_]\w*)[}:?+-]|(?:^|[ :/=@,._-])\$([A-Z_][A-Z0-9_]+)\b").ok()
});

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let mut warnings = Vec::new();
    for (service, declared) in &loaded.mesh.services {
        if let Some(ImageSource::Build(context)) = &declared.image_source {
            warnings.extend(context.arguments.iter().filter_map(|(name, value)| {
let variable = reference(value)?;
Some(format!("`image.args.{name}` of {service} keeps ${variable} as literal text: write the value itself"))
}));
        }
        let application = &declared.application;
        let of_dependencies = application
            .dependencies
            .iter()
            .map(|dependencies| ("dependencies.env", &dependencies.env));
        for (key, env) in of_dependencies.chain([("env", &application.env)]) {
            for (name, value) in env {
                let finding = finding(name, value, env);
                warnings.extend(
                    finding.map(|finding| format!("`{key}.{name}` of {service} {finding}")),
                );
            }
        }
    }
    warnings
}

fn finding(name: &str, value: &str, env: &BTreeMap<String, String>) -> Option<String> {
    if value.contains("{% raw %}") || unexpanded_variable(name, value).is_some() {
        return None;
    }
    let (text, hint) = if value.contains("${{") {
        (
            "the `$` before `{{`".to_owned(),
            "remove the `$`".to_owned(),
        )
    } else if let Some(variable) = reference(value) {
        (format!("${variable}"), replacement(name, variable, env))
    } else if is_substitution(value) {
        (
            "a command substitution".to_owned(),
            from_secret(name, "command = […]"),
        )
    } else {
        let prefix = ["~/", "{release}"]
            .into_iter()
            .find(|prefix| value.starts_with(prefix))?;
        let hint = "write an absolute path, or one relative to the service's directory";
        (prefix.to_owned(), hint.to_owned())
    };
    Some(format!("keeps {text} as literal text: {hint}"))
}

fn reference(value: &str) -> Option<&str> {
    // Most declarations never need the pattern compiled.
    value.find('$')?;
    let captures = REFERENCE.as_ref()?.captures(value)?;
    Some(captures.get(1).or(captures.get(2))?.as_str())
}

fn is_substitution(value: &str) -> bool {
    let has_parentheses = value
        .split_once("$(")
        .is_some_and(|(_, rest)| rest.contains(')'));
    has_parentheses || (value.starts_with('`') && value.ends_with('`'))
}
