//! The part of the step `test` that tries `image.options` on the engine.

use std::collections::BTreeSet;

use super::Container;
use super::limits::Limits;
use crate::mesh::engine_option::{EngineOption, MountField};
use crate::mesh::image::DEFAULT_COMMAND;
use crate::state::images::CONTROL_FILE;
use crate::types::shell::{ShellScript, quote};

impl Container<'_> {
    /// Runs the trial, and then the action `prepare`. The receiver requests only the trial before it copies a mount.
    pub(super) fn prepare_after_trial(&self, script: &mut ShellScript) {
        script
            .line("(")
            .text(&self.trial())
            .line(") || exit")
            .line("[ \"${GRID_ACTION-}\" != trial ] || exit 0")
            .line(format!("control=${{0%/*}}/{CONTROL_FILE}"))
            // The control script's own trial lacks grid's options. Deleting it there would restart the containers.
            .line(r#"sh -c "$(sed '/|| test_declared_options ||/d' "$control")" "$control" prepare || exit"#);
    }

    fn trial(&self) -> String {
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
        script.finish()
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
