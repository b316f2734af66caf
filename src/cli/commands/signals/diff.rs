//! `grid signals diff`: predicts which sites a push would restart or reload, and which peers must acknowledge a renewal
//! first. No machine is contacted. Identities that a push would mint are generated in memory and discarded.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;

use super::sent::{sent_peers, sent_site};
use crate::cli::context::{Context, Reading};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases;
use crate::cli::output::phrases::short_list;
use crate::cli::ui::{Line, TextStyle, Ui};
use crate::cli::view::{SiteDiffView, SiteEffect, SitesDiffView};
use crate::compose::World;
use crate::compose::rules::identities::{blocking, needs, needs_authority};
use crate::compose::site as composed;
use crate::compose::site::DesiredSite;
use crate::mesh::{Mesh, Node};
use crate::provision::Need;
use crate::signals::site::Peers;
use crate::site::{LiveChange, SiteDeployment, difference, peers_differ};
use crate::state::manifest::Manifest;
use crate::state::sent::Sent;
use crate::store::{State, Store, SystemRandom};
use crate::types::{Digest, NodeName, PeerTrust, SignalMode};

/// Arguments of `grid signals diff`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid signals diff\n  \
        grid signals diff atlas @eu --json\n  \
        grid signals diff --exit-code || echo 'a push would touch sites'\n\n\
        Compares each site's next configuration with the last one sent. A site restarts when its mode, port, state \
        directory or settings change. In poll mode it also restarts when `trust` changes or, with pin trust, when \
        its identity changes. Peers, pins, scrape targets and, with spiffe trust, renewed certificates are reloaded \
        without a restart.")]
pub struct DiffArguments {
    /// Machines or @TAG. Default: all
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Exit with 6 if a push would change any site
    #[arg(long)]
    exit_code: bool,
}

pub(super) fn diff(context: &mut Context, arguments: &DiffArguments) -> crate::cli::Result {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    let has_sites = mesh.signals.is_some();
    let nodes = match arguments.nodes.is_empty() {
        true => mesh.nodes.keys().cloned().collect(),
        false => context.choose(&reading.folder, mesh, &arguments.nodes)?,
    };
    let mut state = reading.state.clone();
    let renewals = mint_in_memory(context, mesh, &mut state)?;
    let mut store = match reading.has_store {
        true => Some(context.open_reading(&reading.folder, "signals diff")?),
        false => None,
    };
    let world = state.world(mesh);
    let mut deployed = Deployed {
        store: store.as_mut().map(|store| store as &mut dyn Store),
        peers: BTreeMap::new(),
    };
    let mut sites = Vec::new();
    for node in nodes.iter().filter_map(|name| mesh.nodes.get(name)) {
        let change = diff_site(context, &reading, &world, &mut deployed, node, &renewals)?;
        sites.extend(change);
    }
    let view = SitesDiffView { sites };
    if context.ui.json {
        context.ui.json(&view, false)?;
    } else if view.sites.is_empty() {
        context.ui.chat(&Line::of(match has_sites {
            true => "a push would not change these sites",
            false => "no sites: the declaration has no `[signals]` table, and no earlier push deployed a site",
        }));
    } else {
        context.ui.results(&table(&context.ui, &view))?;
    }
    Ok(match arguments.exit_code && !view.sites.is_empty() {
        true => Exit::Behind,
        false => Exit::Done,
    })
}

/// Mints into `state` the identities that a push would mint, and returns the reason for each.
fn mint_in_memory(
    context: &Context,
    mesh: &Mesh,
    state: &mut State,
) -> Result<BTreeMap<NodeName, Need>, CommandError> {
    if mesh.signals.is_none() {
        return Ok(BTreeMap::new());
    }
    if needs_authority(&state.world(mesh), context.today) {
        let identities = &mut state.identities;
        identities.renew_due_authority(&mesh.name, context.today, &mut SystemRandom)?;
    }
    let wanted = needs(&state.world(mesh), context.today);
    for (site, need) in &wanted {
        let identities = &mut state.identities;
        identities.mint(&mesh.name, site, *need, context.today, &mut SystemRandom)?;
    }
    Ok(wanted.into_iter().collect())
}

/// The configurations last sent to sites. Many sites share a peer list, so comparisons are cached by digest.
struct Deployed<'a> {
    store: Option<&'a mut dyn Store>,
    peers: BTreeMap<Digest, Option<Vec<LiveChange>>>,
}

impl Deployed<'_> {
    /// The site configuration and certificate in `manifest`. `None` if the configuration is not in the store.
    fn deployment(
        &mut self,
        reading: &Reading,
        node: &NodeName,
        manifest: &Manifest,
    ) -> Result<Option<SiteDeployment>, CommandError> {
        let Some(store) = &mut self.store else {
            return Ok(None);
        };
        let number = manifest.site.as_ref().and_then(|site| site.identity);
        let identity = reading.state.identities.of(node);
        let identity = number.and_then(|number| identity?.get(number));
        let site = sent_site(*store, manifest)?;
        Ok(site.map(|site| SiteDeployment {
            site,
            certificate: identity.map(|identity| identity.pin()),
        }))
    }

    /// Changes to the peer list. `None` if the previous list is not in the store.
    fn peers(
        &mut self,
        manifest: &Manifest,
        wanted: &Peers,
    ) -> Result<Option<Vec<LiveChange>>, CommandError> {
        let (Some(file), Some(store)) =
            (composed::file(manifest, composed::PEERS), &mut self.store)
        else {
            return Ok(None);
        };
        if let Some(known) = self.peers.get(&file.sha256) {
            return Ok(known.clone());
        }
        let deployed = sent_peers(*store, manifest)?;
        let differ = deployed.map(|deployed| peers_differ(&deployed, wanted));
        self.peers.insert(file.sha256, differ.clone());
        Ok(differ)
    }
}

/// The effect of a push on one site. `None` if the site is unchanged.
fn diff_site(
    context: &Context,
    reading: &Reading,
    world: &World<'_>,
    deployed: &mut Deployed<'_>,
    node: &Node,
    renewals: &BTreeMap<NodeName, Need>,
) -> Result<Option<SiteDiffView>, CommandError> {
    if !node.is_observed() {
        return Ok(None); // The state of its daemon is unknown.
    }
    let failed = |error: crate::compose::ComposeError| {
        CommandError::new(Exit::Declaration, error)
            .context(format!("failed to compose the site of {}", node.name))
    };
    let wanted = composed::wanted(world, node).map_err(failed)?;
    let machine = world.machine(&node.name);
    let sent = machine.sent.as_ref();
    let sent = sent.filter(|sent| sent.manifest.site.is_some());
    let mut view = SiteDiffView {
        node: node.name.clone(),
        effect: SiteEffect::Live,
        why: Vec::new(),
        live: Vec::new(),
        first: Vec::new(),
        hold: node.hold_in_force(context.today).map(phrases::hold),
        uncertain: machine.attempt.is_some(),
    };
    match (sent, &wanted) {
        (None, None) => return Ok(None),
        (None, Some(_)) => view.effect = SiteEffect::Comes,
        (Some(_), None) => view.effect = SiteEffect::Leaves,
        (Some(sent), Some(wanted)) => {
            compare(reading, world, deployed, sent, wanted, &mut view)?;
            note_pending_renewal(world, wanted, renewals, &mut view);
            let is_same = view.why.is_empty() && view.live.is_empty();
            if view.effect == SiteEffect::Live && is_same {
                return Ok(None);
            }
        }
    }
    Ok(Some(view))
}

fn compare(
    reading: &Reading,
    world: &World<'_>,
    deployed: &mut Deployed<'_>,
    sent: &Sent,
    wanted: &DesiredSite,
    view: &mut SiteDiffView,
) -> Result<(), CommandError> {
    let manifest = &sent.manifest;
    let Some(deployment) = deployed.deployment(reading, &view.node, manifest)? else {
        view.effect = SiteEffect::Unknown;
        view.why = vec!["the last configuration sent is not in the store".to_owned()];
        return Ok(());
    };
    let next = SiteDeployment {
        site: wanted.config.clone(),
        certificate: wanted.certificate,
    };
    let (why, mut live) = difference(&deployment, &next);
    let digest = |name| composed::file(manifest, name).map(|file| file.sha256);
    if digest(composed::AUTHORITIES) != Some(wanted.authorities) {
        live.push(LiveChange::Authorities);
    }
    let next_trust = wanted.config.trust;
    let describe = |live: &LiveChange| describe(live, &view.node, next_trust);
    view.live = live.iter().map(describe).collect();
    if digest(composed::PEERS) != Some(wanted.peers) {
        let list = composed::peers(world).map_err(|e| CommandError::new(Exit::Declaration, e))?;
        match deployed.peers(manifest, &list)? {
            Some(changes) => view.live.extend(changes.iter().map(describe)),
            None => view.live.push("peer list".to_owned()),
        }
    }
    if !why.is_empty() {
        view.effect = SiteEffect::Restarts;
        view.why = why.iter().map(ToString::to_string).collect();
    }
    Ok(())
}

/// Records the restart that follows once peers acknowledge a pending renewal.
fn note_pending_renewal(
    world: &World<'_>,
    wanted: &DesiredSite,
    renewals: &BTreeMap<NodeName, Need>,
    view: &mut SiteDiffView,
) {
    let blocking = blocking(world, &view.node);
    if blocking.is_empty() {
        return;
    }
    let config = &wanted.config;
    if (config.mode, config.trust) != (SignalMode::Poll, PeerTrust::Pin) {
        return;
    }
    let is_due = renewals.get(&view.node) == Some(&Need::Renewal);
    view.effect = SiteEffect::Restarts;
    view.why.push(match is_due {
        true => "identity is due for renewal".to_owned(),
        false => "identity renewal in progress".to_owned(),
    });
    view.first = blocking.into_iter().collect();
}

/// Describes a reloaded change. The site's own peer list entry is mentioned only if no other entry changed in the same
/// way, to explain why its file differs.
fn describe(live: &LiveChange, own: &NodeName, trust: PeerTrust) -> String {
    let others = |what: &str, own_entry: &str, names: &BTreeSet<NodeName>| {
        let names: Vec<&NodeName> = names.iter().filter(|name| *name != own).collect();
        match names.is_empty() {
            true => format!("{own_entry} in the peer list"),
            false => format!("{what} {}", short_list(names)),
        }
    };
    match live {
        LiveChange::Certificate => "renewed certificate".to_owned(),
        LiveChange::Trust(trust) => format!("trust = \"{trust}\""),
        LiveChange::Scrapes => "scrape targets".to_owned(),
        LiveChange::Watches => "signal mappings".to_owned(),
        LiveChange::Authorities => "CA certificates".to_owned(),
        // With SPIFFE trust, the peer list has no pins.
        LiveChange::Pins(_) if trust == PeerTrust::Spiffe => "removal of peer pins".to_owned(),
        LiveChange::PeersCome(names) => others("new peers", "own entry", names),
        LiveChange::PeersLeave(names) => others("removed peers", "removal of own entry", names),
        LiveChange::Pins(names) => others("pins of", "own pins", names),
        LiveChange::Hosts(names) => others("addresses of", "own address", names),
    }
}

fn table(ui: &Ui, view: &SitesDiffView) -> Vec<Line> {
    let mut rows = Vec::new();
    for site in &view.sites {
        let (look, effect) = match site.effect {
            SiteEffect::Restarts => (TextStyle::Warn, "restarts"),
            SiteEffect::Live => (TextStyle::Good, "live"),
            SiteEffect::Comes => (TextStyle::Good, "comes"),
            SiteEffect::Leaves => (TextStyle::Warn, "leaves"),
            SiteEffect::Unknown => (TextStyle::Warn, "unknown"),
        };
        let mut details = site.why.clone();
        if !site.live.is_empty() {
            details.push(format!("reloads: {}", site.live.join(", ")));
        }
        if site.uncertain {
            details.push("the outcome of the last send is unknown".to_owned());
        }
        if let Some(hold) = &site.hold {
            details.push(format!("on hold: {hold}, so a push skips it"));
        }
        rows.push(vec![
            Line::new().look(TextStyle::Strong, &site.node),
            Line::new().look(look, effect),
            Line::of(details.join("; ")),
        ]);
        if !site.first.is_empty() {
            let text = format!("must first be acknowledged by {}", short_list(&site.first));
            rows.push(vec![Line::new(), Line::new(), Line::of(text)]);
        }
    }
    ui.table(&["site", "effect", "details"], rows)
}
