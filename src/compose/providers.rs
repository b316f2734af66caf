//! Renders a site's `providers.toml`, and the CAs and credentials of the providers that the site scrapes.

use super::files::Files;
use super::site_files::{file, path};
use super::sources::{SourceError, Sources};
use super::{ComposeError, World};
use crate::mesh::{Mesh, Node, ProviderOptions, ScrapeAuth, Service, Signals};
use crate::signals::providers::{
    Backend, ProvidersFile, ScrapeOptions, SiteLocation, authorization,
};
use crate::signals::site::{Map, WatchConfig};
use crate::state::manifest::{Manifest, default_mode};
use crate::types::{Digest, MachinePath, NodeName, ProviderName, ReleasePath};

fn options(service: &Service) -> Option<&ProviderOptions> {
    let options = &service.signals.as_ref()?.options;
    (*options != ProviderOptions::default()).then_some(options)
}

fn ca_file(service: &Service) -> String {
    format!("providers/{}/ca.pem", service.name)
}

fn secret_file(service: &Service) -> String {
    format!("providers/{}/secret", service.name)
}

/// `None` if the declaration has none of the file's settings, so that upgrading grid changes no release.
pub(crate) fn config(mesh: &Mesh) -> Option<ProvidersFile> {
    let signals = mesh.signals.as_ref()?;
    let providers = || {
        mesh.services
            .values()
            .filter(|service| service.metrics.is_some())
    };
    if signals.routing.is_none() && providers().all(|service| options(service).is_none()) {
        return None;
    }
    let locations = mesh.nodes.values().filter_map(|node| {
        let location = node.location.or(&signals.location);
        let (region, zone) = (location.region, location.zone);
        (region.is_some() || zone.is_some())
            .then(|| (node.name.clone(), SiteLocation { region, zone }))
    });
    Some(ProvidersFile {
        routing: signals.routing.clone().unwrap_or_default(),
        scrapes: providers().filter_map(scrape).collect(),
        backends: providers().map(backend).collect(),
        locations: locations.collect(),
        ..ProvidersFile::default()
    })
}

fn scrape(service: &Service) -> Option<(ProviderName, ScrapeOptions)> {
    let options = options(service)?;
    let auth = options.auth.as_ref();
    let relative = |name: String| ReleasePath::new(&name).ok().map(MachinePath::Beside);
    let scrape = ScrapeOptions {
        ca: options.ca.as_ref().and_then(|_| relative(ca_file(service))),
        server_name: options.server_name.clone(),
        username: auth.and_then(ScrapeAuth::username).map(str::to_owned),
        secret: auth.and_then(|_| relative(secret_file(service))),
        labels: options.labels.clone(),
        ..ScrapeOptions::default()
    };
    Some((ProviderName::from(&service.name), scrape))
}

pub(super) fn backend(service: &Service) -> Backend {
    let options = options(service);
    Backend {
        provider: ProviderName::from(&service.name),
        sites: service.nodes.clone(),
        models: options
            .iter()
            .flat_map(|options| &options.models)
            .cloned()
            .collect(),
        cluster: options.and_then(|options| options.cluster.clone()),
        credential: None,
    }
}

/// Adds the CAs and secrets of the providers on `node`. No other site receives them.
pub(super) fn add_credentials(
    world: &World<'_>,
    node: &Node,
    signals: &Signals,
    sources: &dyn Sources,
    files: &mut Files<'_>,
) -> Result<(), ComposeError> {
    if !node.is_observed() {
        return Ok(());
    }
    let owner = signals.owner.as_ref();
    for service in world.services_on(&node.name) {
        let Some(options) = options(service) else {
            continue;
        };
        if let Some(ca) = &options.ca {
            files.add(path(&ca_file(service)), 0o644, owner, ca.as_bytes(), None)?;
        }
        let Some(auth) = &options.auth else { continue };
        let failed = |source| ComposeError::Source {
            service: service.name.clone(),
            source,
        };
        let generated = crate::provision::secrets::current(world.mesh, &world.provisions.secrets)
            .remove(auth.secret());
        let secret = generated
            .map_or_else(|| sources.secret(auth.secret()), Ok)
            .map_err(failed)?;
        let bytes = secret.expose().as_bytes();
        if let Err(error) = authorization(auth.username(), bytes) {
            return Err(failed(SourceError {
                what: format!("secret {}", auth.secret()),
                why: error.to_string(),
                remedy: None,
            }));
        }
        let mode = default_mode(true, owner);
        files.add(path(&secret_file(service)), mode, owner, bytes, None)?;
    }
    Ok(())
}

/// Whether a provider's CA on `node` differs from the one in `sent`.
pub(super) fn has_changed_ca(world: &World<'_>, node: &NodeName, sent: &Manifest) -> bool {
    world.services_on(node).any(|service| {
        let ca = options(service).and_then(|options| options.ca.as_ref());
        let sent = file(sent, &ca_file(service)).map(|file| file.sha256);
        sent != ca.map(|ca| Digest::of(ca.as_bytes()))
    })
}

/// The signal settings of every provider in the mesh.
pub(super) fn watches(world: &World<'_>) -> Vec<WatchConfig> {
    let services = world.mesh.services.values();
    let watched = services.filter_map(|service| {
        let signals = service.signals.as_ref()?;
        let maps = signals.maps.iter().cloned();
        Some(WatchConfig {
            provider: ProviderName::from(&service.name),
            score: signals.score,
            maps: maps
                .map(|(signal, metric)| Map { signal, metric })
                .collect(),
        })
    });
    watched.collect()
}
