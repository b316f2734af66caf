//! Translates a cluster's resources into the daemon's configuration files.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::local::LocalConfig;
use super::snapshot::{DataSource, Snapshot};
use super::spec::{MembershipMode, NetworkSpec, Reference};
use super::{ignored, providers};
use crate::gossip::Keyring;
use crate::gossip::config::{KEY_FILES, SECRET_ENTRIES, SETTINGS_FILE};
use crate::signals::site::{AUTHORITIES, CERTIFICATE, KEY, PEERS, Peer, Peers, Pins, Site};
use crate::site::generated::{GeneratedConfig, GeneratedFile, SITE_FILE};
use crate::types::{Digest, PeerHost, Seed, SignalMode};

pub(super) fn translate(local: &LocalConfig, snapshot: &Snapshot) -> GeneratedConfig {
    let mut config = GeneratedConfig {
        warnings: snapshot.warnings.clone(),
        ..GeneratedConfig::default()
    };
    config.warnings.extend(ignored::warnings(snapshot));
    let mut site = local.site.clone();
    if let Some(network) = &snapshot.network {
        let spec = &network.spec;
        site.network = network.name.clone().into();
        site.mode = spec.signal_transport.mode;
        site.trust = spec.peer_trust.mode;
        let signed_state = spec.peer_trust.signed_state.as_deref();
        if signed_state.is_some_and(|value| !matches!(value, "enforce" | "off")) {
            let warning = "spec.peerTrust.signedState has no effect: grid does not sign gossip";
            config.warnings.push(warning.to_owned());
        }
        add_certificates(spec, snapshot, &mut config);
        if let Err(cause) = add_swim(spec, local, snapshot, &mut config) {
            let warning = format!("SWIM is off: {cause}");
            match site.mode {
                SignalMode::Gossip => config.add_blocker(warning),
                SignalMode::Poll => config.warnings.push(warning),
            }
        }
        providers::add(spec, local, snapshot, &mut site, &mut config);
        if !snapshot.sites.iter().any(|own| own.name == site.site) {
            config.add_blocker(format!(
                "GridNetwork {} has no GridSite {}",
                network.name, site.site
            ));
        }
    } else {
        config.add_blocker("the cluster has no GridNetwork".to_owned());
    }
    let peers = peers(&site, snapshot, &mut config.warnings);
    config.add_text(PEERS, "the GridSites", peers.write());
    config.add_text(SITE_FILE, "the cluster's resources", site.write());
    config.declared = Some((site.mode, site.trust));
    config
}

fn add_certificates(network: &NetworkSpec, snapshot: &Snapshot, config: &mut GeneratedConfig) {
    let tls = &network.tls;
    let ca_key = tls.ca.as_ref().map_or("ca.crt", |ca| ca.key_or("ca.crt"));
    for (name, field, reference, key) in [
        (CERTIFICATE, "siteSecretRef", &tls.site, "tls.crt"),
        (KEY, "siteSecretRef", &tls.site, "tls.key"),
        (AUTHORITIES, "caSecretRef", &tls.ca, ca_key),
    ] {
        let file = match reference {
            Some(reference) => snapshot.entry(&DataSource::secret(reference), key),
            None => GeneratedFile {
                origin: key.to_owned(),
                contents: Err(format!("the GridNetwork has no spec.tls.{field}")),
            },
        };
        config.files.insert(name.into(), file);
    }
}

fn add_swim(
    network: &NetworkSpec,
    local: &LocalConfig,
    snapshot: &Snapshot,
    config: &mut GeneratedConfig,
) -> Result<(), String> {
    let (MembershipMode::Swim, Some(reference)) = (&network.membership.mode, &network.tls.swim_key)
    else {
        return Ok(());
    };
    if network.peer_trust.signed_state.as_deref() == Some("enforce") {
        return Err(
            "spec.peerTrust.signedState is enforce, but grid does not sign gossip".to_owned(),
        );
    }
    let mut file = local.swim.clone();
    for seed in network.seeds.iter().chain(&network.membership.swim.seeds) {
        match Seed::parse(seed.trim(), file.settings.port) {
            Ok(seed) => file.seeds.push(seed),
            Err(error) => config
                .warnings
                .push(format!("a seed of the GridNetwork is ignored: {error}")),
        }
    }
    let own = snapshot
        .sites
        .iter()
        .find(|own| own.name == local.site.site);
    if let Some(own) = own.filter(|own| file.advertise.is_none() && own.spec.address().is_none()) {
        config.warnings.push(format!(
            "GridSite {} has no address, and --advertise is not set",
            own.name
        ));
    }
    config.add_text(SETTINGS_FILE, "the GridNetwork", toml::to_string(&file));
    add_swim_keys(reference, snapshot, config)
}

fn add_swim_keys(
    reference: &Reference,
    snapshot: &Snapshot,
    config: &mut GeneratedConfig,
) -> Result<(), String> {
    let secret = DataSource::secret(reference);
    let [key, next, previous] = SECRET_ENTRIES;
    let entries = [reference.key_or(key), next, previous].map(|key| snapshot.entry(&secret, key));
    let [key, next, previous] = entries.each_ref().map(GeneratedFile::bytes);
    Keyring::from_entries(key?, next.unwrap_or_default(), previous.unwrap_or_default())
        .map_err(|error| format!("{secret}: {error}"))?;
    for (name, mut file) in KEY_FILES.into_iter().zip(entries) {
        file.contents = file
            .contents
            .map(|bytes| STANDARD.encode(&*bytes).into_bytes().into());
        config.files.insert(name.into(), file);
    }
    Ok(())
}

fn peers(own: &Site, snapshot: &Snapshot, warnings: &mut Vec<String>) -> Peers {
    let mut owners: HashMap<Digest, usize> = HashMap::new();
    for site in &snapshot.sites {
        for pin in site.spec.trust.canonical_fingerprints.iter() {
            *owners.entry(*pin).or_default() += 1;
        }
    }
    let mut peers = Vec::new();
    for site in &snapshot.sites {
        let (name, spec) = (&site.name, &site.spec);
        let pins = spec.trust.canonical_fingerprints.iter().copied();
        let (unique, shared): (Vec<_>, Vec<_>) = pins.partition(|pin| owners.get(pin) == Some(&1));
        for pin in shared {
            warnings.push(format!(
                "pin {pin} of GridSite {name} is ignored, because another site has it too"
            ));
        }
        // A site without an address is reached at the one that it advertises over SWIM.
        let fallback = format!("{name}.grid.internal");
        match host_and_port(spec.address().unwrap_or(&fallback), own.port) {
            Ok((host, port)) => {
                if spec.signals_endpoint.address.is_some() && port != own.port {
                    warnings.push(format!("GridSite {name} has the signals port {port}, but this daemon uses {} for all sites", own.port));
                }
                peers.push(Peer {
                    name: name.clone(),
                    host,
                    pins: Pins::new(unique).unwrap_or_default(),
                });
            }
            Err(cause) => warnings.push(format!("GridSite {name} is invalid: {cause}")),
        }
    }
    Peers::new(peers)
}

fn host_and_port(
    address: &str,
    default_port: u16,
) -> Result<(PeerHost, u16), Box<dyn std::error::Error>> {
    let endpoint = Seed::parse(address, default_port)?;
    Ok((PeerHost::new(&endpoint.host())?, endpoint.port()))
}
