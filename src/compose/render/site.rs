//! Renders a machine's site as a service.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Composer;
use crate::compose::files::Files;
use crate::compose::{ComposeError, World, providers, site, supervisor};
use crate::mesh::{Node, SITE_SERVICE};
use crate::state::bundle::Content;
use crate::state::manifest::{ServiceManifest, SiteManifest};
use crate::state::masks::Masks;
use crate::types::{Digest, ServiceName};

pub(super) struct DeliveredSite {
    pub service: ServiceName,
    pub manifest: ServiceManifest,
    pub site: SiteManifest,
}

impl Composer {
    /// Renders the machine's site, if it has one.
    pub(super) fn site(
        &self,
        world: &World<'_>,
        node: &Node,
        contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<Option<DeliveredSite>, ComposeError> {
        let Ok(name) = ServiceName::new(SITE_SERVICE) else {
            return Ok(None);
        };
        let mut files = Files {
            service: &name,
            entries: Vec::new(),
            masks: Masks::new(),
            serving: Arc::default(),
            contents,
        };
        // Without `[signals]`, an ordinary service may have this name.
        if world.is_frozen(&name, &node.name) && !world.mesh.services.contains_key(&name) {
            let manifest = self.kept(world, &node.name, &name, None, &mut files)?;
            let sent = world.machine(&node.name).sent.as_ref();
            let site = sent.and_then(|sent| sent.manifest.site.clone());
            return Ok(site.map(|site| DeliveredSite {
                service: name.clone(),
                manifest,
                site,
            }));
        }
        let Some(signals) = &world.mesh.signals else {
            return Ok(None);
        };
        let Some(site) = site::site(world, node, &mut files)? else {
            return Ok(None);
        };
        providers::add_credentials(world, node, signals, &*self.sources, &mut files)?;
        let mut service = site::service(signals, node, &name);
        if world.mesh.manages_sites && node.is_observed() {
            supervisor::add(&world.mesh.name, node, signals, &mut service, &mut files)?;
        }
        let none = BTreeMap::new();
        let manifest = self.declared(world, node, &service, &none, None, &mut files)?;
        Ok(Some(DeliveredSite {
            service: name,
            manifest,
            site,
        }))
    }
}
