//! Renders the templates that are values in the declaration.

use zeroize::Zeroizing;

use super::Renderer;
use crate::compose::ComposeError;
use crate::compose::templates::Rendered;
use crate::mesh::application::{InlineKey, is_template};
use crate::provision::secrets;
use crate::template::error::TemplateError;

impl Renderer<'_> {
    pub(super) fn render(&self, key: InlineKey<'_>, text: &str) -> Result<Rendered, ComposeError> {
        if !is_template(text) {
            return Ok(Rendered {
                text: Zeroizing::new(text.to_owned()),
                holds_secret: false,
            });
        }
        let mesh = self.world.mesh;
        let rendered = self.composer.templates.render_with(
            &key.template_name(&self.service.name),
            mesh.secrets.keys().cloned().collect(),
            secrets::current(mesh, &self.world.provisions.secrets),
            (self.node, self.service),
            &self.serving,
            self.bindings,
        );
        rendered.map_err(|source| self.error(source))
    }

    /// Renders a value for a unit file or a command line, which other users of the machine can read.
    pub(super) fn parse<T>(
        &self,
        key: InlineKey<'_>,
        text: &str,
        parse: fn(&str) -> Result<T, &'static str>,
    ) -> Result<T, ComposeError> {
        let rendered = self.render(key, text)?;
        if rendered.holds_secret {
            Err("this value is not private on the machine, so it cannot contain a secret")
        } else {
            parse(&rendered.text)
        }
        .map_err(|cause| self.invalid(key, cause))
    }

    pub(super) fn invalid(&self, key: InlineKey<'_>, cause: &str) -> ComposeError {
        self.error(TemplateError::new(
            key.template_name(&self.service.name),
            None,
            cause,
        ))
    }

    fn error(&self, source: TemplateError) -> ComposeError {
        ComposeError::Template {
            service: self.service.name.clone(),
            source: Box::new(source),
        }
    }
}
