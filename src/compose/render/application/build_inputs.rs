//! Renders the inputs of a service's build: its runtime, its dependencies and their digests.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use super::Renderer;
use crate::compose::application::{Context, dependencies, named_files, runtime};
use crate::compose::files::Files;
use crate::compose::{ComposeError, environment};
use crate::mesh::application::{Application, Dependencies, InlineKey, Steps, is_template};
use crate::mesh::web::OVERLAP_PACKAGES;
use crate::mesh::{FileContent, FilePath};
use crate::state::steps::{BUILD, DEPENDENCIES, DEPENDENCY_FILES, RUNTIME, RUNTIME_INSTALLER_FILE};
use crate::types::Digest;

impl Renderer<'_> {
    /// A machine that has built without the `raw` blocks in `env` keeps its script, so that they cause no build.
    pub(super) fn build_script(
        &self,
        context: &Context<'_>,
        build: &Steps,
    ) -> Result<String, ComposeError> {
        let (name, application) = (&self.service.name, &self.service.application);
        if let Some(plain) = application.without_raw_blocks() {
            let script = context.build(build, self.build_inputs(&plain)?);
            let held = self.world.machine(&self.node.name).holds(name);
            let held = held.and_then(|held| held.command(name, BUILD.name));
            if held.is_some_and(|file| file.sha256 == Digest::of(script.as_bytes())) {
                return Ok(script);
            }
        }
        Ok(context.build(build, self.build_inputs(application)?))
    }

    /// A digest of `env`, the templates in the service's directory and the variables that they mention. Their rendered
    /// forms would also change with a rotation, which must not build again.
    fn build_inputs(&self, application: &Application) -> Result<Digest, ComposeError> {
        let sources = &self.composer.sources;
        let mut templates = Vec::new();
        for file in &self.service.files {
            if let (FilePath::Release(_), FileContent::Template(path)) = (&file.path, &file.content)
            {
                templates.push(
                    sources
                        .template(path)
                        .map_err(|source| ComposeError::Source {
                            service: self.service.name.clone(),
                            source,
                        })?,
                );
            }
        }
        let texts = || templates.iter().chain(application.env.values());
        let mut variables = self.composer.templates.variables().of(self.node);
        variables.retain(|name, _| texts().any(|text| is_template(text) && text.contains(&**name)));
        // Cannot fail: all map keys are strings.
        let json =
            serde_json::to_vec(&(&application.env, &templates, variables)).unwrap_or_default();
        Ok(Digest::of(&json))
    }

    /// Adds the scripts of `runtime`.
    pub(super) fn runtime(&self, files: &mut Files<'_>) -> Result<(), ComposeError> {
        let Some(declared) = &self.service.application.runtime else {
            return Ok(());
        };
        if let Some(seconds) = self.service.setup.timeout_seconds {
            files.command(&RUNTIME.timeout_file(), &format!("{seconds}\n"))?;
        }
        let mirrors = &self.node.runtime_mirrors;
        let installer = runtime::installer(self.service.application.user.as_deref(), mirrors);
        files.command(RUNTIME_INSTALLER_FILE, &installer)?;
        files.command(RUNTIME.name, &runtime::script(&self.service.name, declared))
    }

    /// Adds the script, the key and the variables of `dependencies`.
    pub(super) fn dependencies(
        &self,
        declared: &Dependencies,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let service = self.service;
        let (setup, user) = (&service.setup, service.application.user.as_deref());
        let (mut variables, mut public, mut has_secret) =
            (Zeroizing::new(String::new()), BTreeMap::new(), false);
        for (name, template) in &declared.env {
            let value = self.render(InlineKey::DependencyVariable(name), template)?;
            environment::append(&mut variables, name, &value.text);
            has_secret |= value.holds_secret;
            public.insert(
                name,
                if value.holds_secret {
                    template.clone()
                } else {
                    value.text.to_string()
                },
            );
        }
        // `overlap` adds these, and must not upgrade libraries.
        let packages: Vec<_> = setup
            .packages
            .iter()
            .filter(|package| !OVERLAP_PACKAGES.contains(&package.as_str()))
            .collect();
        let system = (
            packages,
            &setup.commands,
            named_files(service, &files.entries),
            user,
        );
        let definition = (
            &declared.output,
            &declared.build.commands,
            &declared.revision,
            public,
            system,
        );
        let definition = Digest::of(&serde_json::to_vec(&definition).unwrap_or_default());
        let (key, is_private) = dependencies::key(service, declared, &files.entries, definition);
        let trigger = Digest::of(
            format!(
                "{definition}{}",
                self.build_inputs(&Application::default())?
            )
            .as_bytes(),
        );
        files.command(
            DEPENDENCIES.name,
            &dependencies::script(service, declared, trigger),
        )?;
        if let Some(seconds) = declared.build.timeout_seconds {
            files.command(&DEPENDENCIES.timeout_file(), &format!("{seconds}\n"))?;
        }
        let key = format!("{}\t{}\n", key.short(), declared.output);
        for (name, (text, is_private)) in DEPENDENCY_FILES
            .into_iter()
            .zip([(&key, is_private), (&*variables, has_secret)])
        {
            files.command(name, text)?;
            if is_private {
                files.mask_last(|| None);
            }
        }
        Ok(())
    }
}
