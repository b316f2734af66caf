//! `grid rotate --site`, `--ca` and `--swim`. The next push deploys the new keys, updating peers first.

use std::time::Duration;

use super::change::commit;
use crate::cli::context::{Context, Writing};
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::list;
use crate::cli::view::Changed;
use crate::compose::rules::identities::{CaRenewalBlocker, ca_renewal_blocker, in_use};
use crate::ops::swim_keys;
use crate::provision::certificate::CertificateError;
use crate::store::{Change, SystemRandom};
use crate::types::NodeName;

impl From<CertificateError> for CommandError {
    fn from(error: CertificateError) -> Self {
        Self::failed(error.to_string())
    }
}

pub(super) fn rotate_sites(context: &mut Context, sites: &[String]) -> crate::cli::Result {
    let mut writing = context.writing("rotate", Duration::ZERO)?;
    let select = context.choose(&writing.folder, &writing.loaded.mesh, sites)?;
    let (mut changes, mut changed) = (Vec::new(), Vec::new());
    let authority = |writing: &Writing| {
        let newest = writing.state.identities.authorities().newest();
        newest.map(|newest| newest.number)
    };
    let before = authority(&writing);
    for site in select {
        check_renewable(&writing, &site)?;
        let mesh = &writing.loaded.mesh.name;
        let identities = &mut writing.state.identities;
        identities.renew(mesh, &site, context.today, &mut SystemRandom)?;
        let Some(identity) = identities.of(&site) else {
            continue;
        };
        let number = identity.newest().number;
        changes.push(Change::Identity(site.clone(), identity.clone()));
        changed.push(Changed::RotatedSite { site, number });
    }
    let minted = authority(&writing).filter(|number| Some(*number) != before);
    changed.extend(minted.map(|number| Changed::RotatedAuthority { number }));
    finish(context, writing, changes, changed)
}

pub(super) fn rotate_authority(context: &mut Context) -> crate::cli::Result {
    let mut writing = context.writing("rotate", Duration::ZERO)?;
    let mesh = &writing.loaded.mesh;
    if writing.state.identities.authorities().newest().is_none() {
        return Err(
            CommandError::failed("this mesh has no certificate authority yet")
                .hint("add a `[signals]` table to the declaration and push to create one"),
        );
    }
    if let Some(waits) = ca_renewal_blocker(&writing.state.world(mesh)) {
        return Err(rotation_blocked(&waits));
    }
    let identities = &mut writing.state.identities;
    identities.renew_authority(&mesh.name, context.today, &mut SystemRandom)?;
    let number = identities
        .authorities()
        .newest()
        .map_or(0, |one| one.number);
    finish(
        context,
        writing,
        Vec::new(),
        vec![Changed::RotatedAuthority { number }],
    )
}

pub(super) fn rotate_swim_key(context: &mut Context, applied: bool) -> crate::cli::Result {
    let mut writing = context.writing("rotate", Duration::ZERO)?;
    let step = if applied {
        swim_keys::confirm
    } else {
        swim_keys::rotate
    };
    let keys = step(&writing.state.world(&writing.loaded.mesh))
        .map_err(|error| CommandError::failed(error.to_string()))?;
    let changed = vec![Changed::RotatedSwimKey {
        number: keys.newest(),
        applied,
    }];
    writing.state.identities.set_swim_keys(keys);
    finish(context, writing, Vec::new(), changed)
}

fn rotation_blocked(waits: &CaRenewalBlocker) -> CommandError {
    match waits {
        CaRenewalBlocker::UnderWay => CommandError::failed(
            "the previous CA rotation is still in progress",
        )
        .hint(
            "`grid push --behind` continues it; `grid status` shows the machines that are behind",
        ),
        CaRenewalBlocker::Unseen(sites) => {
            let arguments: Vec<String> =
                sites.iter().map(|site| format!("--site {site}")).collect();
            CommandError::failed(format!(
                "the previous CA is still needed: its certificates may be in use at unobserved sites ({})",
                list(sites)
            ))
            .hint(format!(
                "apply the manifests from the last push there, run `grid rotate {}` and `grid push --behind`, then retry",
                arguments.join(" ")
            ))
        }
    }
}

/// Only one rotation per site can be in progress, because peers accept at most two of its identities.
fn check_renewable(writing: &Writing, site: &NodeName) -> Result<(), CommandError> {
    let Some(identity) = writing.state.identities.of(site) else {
        return Err(CommandError::failed(format!("{site} has no identity issued by this mesh"))
            .hint("add a `[signals]` table and push to create one, unless the machine declares its own `pins`"));
    };
    let used = writing
        .state
        .fleet
        .get(site)
        .map(in_use)
        .unwrap_or_default();
    if used.is_empty() || (used.len() == 1 && used.contains(&identity.newest().number)) {
        return Ok(());
    }
    Err(CommandError::failed(format!(
        "the previous rotation of {site}'s identity is still in progress"
    ))
    .hint("`grid push --behind` continues it; `grid status` shows the machines that are behind"))
}

fn finish(
    context: &mut Context,
    writing: Writing,
    mut changes: Vec<Change>,
    changed: Vec<Changed>,
) -> crate::cli::Result {
    // Saves the serial counter, so that no serial number is reused.
    let authorities = writing.state.identities.authorities().clone();
    changes.push(Change::Authorities(authorities));
    commit(context, writing, changes, changed)
}
