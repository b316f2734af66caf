//! Renders a machine's site as a service.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Composer;
use crate::compose::files::Files;
use crate::compose::{ComposeError, World, providers, site, supervisor};
use crate::mesh::Node;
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
        let Some((signals, name)) = world.mesh.site_service() else {
            return Ok(None);
        };
        let mut files = Files {
            service: &name,
            entries: Vec::new(),
            masks: Masks::new(),
            serving: Arc::default(),
            contents,
        };
        if world.is_frozen(&name, &node.name) {
            let manifest = self.kept(world, &node.name, &name, None, &mut files)?;
            let sent = world.machine(&node.name).sent.as_ref();
            let site = sent.and_then(|sent| sent.manifest.site.clone());
            return Ok(site.map(|site| DeliveredSite {
                service: name.clone(),
                manifest,
                site,
            }));
        }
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
