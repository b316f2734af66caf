//! Renders a service's environment files.

use zeroize::Zeroizing;

use super::Renderer;
use crate::compose::application::container::LONG_VARIABLES;
use crate::compose::files::Files;
use crate::compose::{ComposeError, environment};
use crate::mesh::application::{InlineKey, is_template};
use crate::state::manifest::default_mode;

impl Renderer<'_> {
    /// Adds `NAME.env`. Returns the variables that `NAME.docker.env` cannot hold.
    pub(super) fn environment_file(
        &self,
        files: &mut Files<'_>,
    ) -> Result<Vec<String>, ComposeError> {
        let (service, mesh) = (self.service, self.world.mesh);
        let application = &service.application;
        let bound =
            environment::write(self.bindings).map_err(|source| ComposeError::Environment {
                service: service.name.clone(),
                source,
            })?;
        let mut text = bound.unwrap_or_default();
        let bound_names: Vec<String> = (text.lines())
            .filter_map(|line| Some(line.split_once('=')?.0.to_owned()))
            .collect();
        for (name, template) in &application.env {
            let key = InlineKey::Variable(name);
            let value = self.render(key, template)?;
            if value.text.contains('\0') {
                return Err(self.invalid(key, "the value contains a NUL byte"));
            }
            environment::append(&mut text, name, &value.text);
        }
        let mut docker = environment::DockerFile::default();
        if application.docker_env || application.image.is_some() {
            docker = environment::for_docker(&text);
            if application.image.is_some() && !docker.others.is_empty() {
                files.add(
                    format!("services/{}/{LONG_VARIABLES}", service.name),
                    0o600,
                    None,
                    docker.others.as_bytes(),
                    None,
                )?;
                files.mask_last(|| None);
            } else if let Some(name) = docker.other_names.first() {
                let cause =
                    "`docker_env` cannot hold a value with a line break, or of 64 KiB or more";
                return Err(self.invalid(InlineKey::Variable(name), cause));
            }
            let path = format!("services/{0}/{0}.docker.env", service.name);
            let owner = service.owner.as_ref();
            files.add(
                path,
                default_mode(true, owner),
                owner,
                docker.plain.as_bytes(),
                None,
            )?;
        }
        if !text.is_empty() {
            let path = format!("services/{0}/{0}.env", service.name);
            let owner = service.owner.as_ref();
            files.add(
                path,
                default_mode(true, owner),
                owner,
                text.as_bytes(),
                None,
            )?;
        }
        if !application.env.is_empty() {
            files.mask_last(|| {
                let mut masked = Zeroizing::new(String::new());
                for name in &bound_names {
                    environment::append(&mut masked, name, "[from a binding]");
                }
                for (name, template) in &application.env {
                    let path = InlineKey::Variable(name).template_name(&service.name);
                    let templates = &self.composer.templates;
                    let value = if is_template(template) {
                        templates.render_masked(
                            &path,
                            mesh,
                            self.node,
                            service,
                            &self.serving,
                            self.bindings,
                        )?
                    } else {
                        template.clone()
                    };
                    environment::append(&mut masked, name, &value);
                }
                Some(masked.to_string())
            });
        }
        Ok(docker.other_names)
    }
}
