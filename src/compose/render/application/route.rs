//! Renders the files of a balancer's route.

use zeroize::Zeroizing;

use super::Renderer;
use crate::compose::ComposeError;
use crate::compose::files::Files;
use crate::compose::web::{maintenance, route_files};
use crate::mesh::web::{ACME_ACCOUNT, Route, Tls};

impl Renderer<'_> {
    /// Adds the files of a balancer's route.
    pub(super) fn route(&self, route: &Route, files: &mut Files<'_>) -> Result<(), ComposeError> {
        let application = self.world.mesh.application(&route.service);
        let origin = application
            .web
            .as_ref()
            .map(|web| format!("http://127.0.0.1:{}/", web.port))
            .unwrap_or_default();
        let check = application
            .http_check
            .as_ref()
            .filter(|check| check.url.starts_with(&origin));
        let serving = self
            .serving
            .nodes(route.service.as_str())
            .unwrap_or_default();
        for (name, text) in route_files(self.world, self.node, route, check, serving) {
            files.command(&name, &text)?;
        }
        maintenance::add_files(self.world, &route.service, files)?;
        let (name, secret) = match &route.tls {
            Tls::Acme { .. } => {
                let account = self.world.provisions.secrets.get(ACME_ACCOUNT);
                (
                    "account.pem",
                    Zeroizing::new(
                        account
                            .map_or("not minted yet", |key| key.expose())
                            .to_owned(),
                    ),
                )
            }
            Tls::Declared { certificate, key } => {
                let read = |name| {
                    self.composer
                        .sources
                        .secret(name)
                        .map_err(|source| ComposeError::Source {
                            service: self.service.name.clone(),
                            source,
                        })
                };
                (
                    "declared.pem",
                    Zeroizing::new(format!(
                        "{}\n{}\n",
                        read(certificate)?.expose(),
                        read(key)?.expose()
                    )),
                )
            }
            Tls::None => return Ok(()),
        };
        files.command(name, &secret)?;
        files.mask_last(|| None);
        Ok(())
    }
}
