//! The script with which the step `test` tries `image.options` on the engine.

use std::collections::BTreeSet;

use super::Container;
use super::limits::Limits;
use crate::mesh::engine_option::{EngineOption, MountField};
use crate::mesh::image::DEFAULT_COMMAND;
use crate::types::shell::quote;

impl Container<'_> {
    /// The text of [`TRIAL_FILE`](crate::state::steps::TRIAL_FILE).
    pub fn trial(&self) -> Option<String> {
        if self.image.declared_options.is_empty() {
            return None;
        }
        let volume = format!("grid-trial.{}.{}", self.mesh, self.service.name);
        let options = self.image.declared_options.iter();
        let options: Vec<_> = options.map(|option| with_volume(option, &volume)).collect();
        let mut script = self.launcher_functions(&[], &[]);
        script
            .set("trial_volume", &volume)
            .set("declared_options", &options.join("\n"))
            .include(include_str!("trial.sh"));
        let mut tried = BTreeSet::new();
        for (name, process) in &self.service.application.run {
            let entrypoint = self.image.entrypoint.iter().flatten();
            let first = entrypoint.chain(process.command.words()).next();
            let program = first.filter(|word| *word != DEFAULT_COMMAND);
            let arguments = format!(
                "{} {}",
                quote(&Limits::of(process).options.join(" ")),
                quote(program.map_or("", String::as_str))
            );
            if tried.insert(arguments.clone()) {
                script.line(format!("try_process {name} {arguments}"));
            }
        }
        Some(script.with_prelude())
    }
}

/// Replaces the name of an engine's volume, which the creation of a container would create or fill.
fn with_volume(option: &EngineOption, volume: &str) -> String {
    let source = option.mount().map_or("", |mount| mount.source);
    match option.parts() {
        _ if source.is_empty() || source.starts_with('/') => option.as_str().to_owned(),
        ("volume", value) => format!("--volume={}", value.replacen(source, volume, 1)),
        (name, value) => {
            let fields = MountField::all(value).filter_map(|field| match field.name {
                _ if field.is_source() => Some(format!("source={volume}")),
                // These lead to the real files.
                "volume-opt" | "volume-driver" | "volume-subpath" | "subpath" => None,
                _ => Some(field.text.to_owned()),
            });
            format!("--{name}={}", fields.collect::<Vec<_>>().join(","))
        }
    }
}
