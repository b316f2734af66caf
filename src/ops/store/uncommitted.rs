//! Tells an operator's uncommitted edits of an outdated declaration from the lines that are merely old.

use camino::Utf8Path;

use crate::mesh::{CheckoutState, Loaded, SourceNeed, load_with};
use crate::ops::git;
use crate::push::refusals::{Effect, Refusal};
use crate::types::FindingKind;

/// The declaration of the checked-out commit. `None` outside git.
pub(super) fn committed(folder: &Utf8Path, loaded: &Loaded) -> Option<Loaded> {
    let files = loaded.files.iter();
    let texts = files.map(|file| {
        let text = git::committed_text(folder, file);
        (file.clone(), text.unwrap_or_default())
    });
    let committed = load_with(
        folder,
        loaded.environment(),
        SourceNeed::NoServices,
        &texts.collect(),
    );
    committed.ok()
}

/// A later commit may have ended the other holds.
pub(super) fn drop_committed_holds(folder: &Utf8Path, loaded: &mut Loaded) {
    if loaded.mesh.nodes.values().all(|node| node.hold.is_none()) {
        return;
    }
    let committed = committed(folder, loaded).map(|committed| committed.mesh);
    for (name, node) in &mut loaded.mesh.nodes {
        let is_new = committed.as_ref().is_some_and(|committed| {
            let old = committed.nodes.get(name);
            old.is_none_or(|old| old.hold != node.hold)
        });
        node.hold.take_if(|_| !is_new);
    }
}

/// A refusal for each uncommitted edit of `stopped` or `count` that an outdated checkout cannot deliver, and for
/// each `count` that an invalid one cannot.
pub(crate) fn stopped_refusals(folder: &Utf8Path, loaded: &Loaded) -> Vec<Refusal> {
    if loaded.checkout_state == CheckoutState::Current {
        return Vec::new();
    }
    let committed = committed(folder, loaded).map(|committed| committed.mesh);
    let edited = loaded.declared().services.values().filter_map(|service| {
        let deployed = loaded.mesh.services.get(&service.name)?;
        if loaded.checkout_state == CheckoutState::Invalid {
            // A `count` with an error reads as 1, so that number is not delivered.
            let counts = deployed.counts_after(service);
            let is_reset = (deployed.counts.keys()).any(|name| !counts.contains_key(name));
            return is_reset.then_some((service, "count"));
        }
        let old = committed.as_ref()?.services.get(&service.name)?;
        let others = [old, deployed];
        if others.iter().all(|other| other.stopped != service.stopped) {
            return Some((service, "stopped"));
        }
        let has_new_count = others
            .iter()
            .all(|other| other.counts != other.counts_after(service));
        has_new_count.then_some((service, "count"))
    });
    let remedy = match loaded.service_errors {
        Some(_) => "fix the declaration, and repeat the command",
        None => "run `git pull`, and repeat the command",
    };
    let refusals = edited.map(|(service, key)| Refusal {
        service: service.name.clone(),
        effect: Effect::Delivers,
        kind: FindingKind::General,
        message: format!(
            "this checkout is outdated or invalid, so its edit of `{key}` of {} is not delivered",
            service.name
        ),
        remedy: remedy.to_owned(),
    });
    refusals.collect()
}
