//! `grid rotate --site`, `--ca` and `--swim`. The next push deploys the new keys, updating peers first.

use std::time::Duration;

use super::change::commit;
use crate::cli::context::{Context, Writing};
use crate::cli::exit::CommandError;
use crate::cli::ui::Line;
use crate::cli::view::Changed;
use crate::ops::identities::{self, RotateError, Rotation};
use crate::ops::swim_keys;
use crate::provision::certificate::CertificateError;

impl From<CertificateError> for CommandError {
    fn from(error: CertificateError) -> Self {
        Self::failed(error.to_string())
    }
}

pub(super) fn rotate_sites(context: &mut Context, sites: &[String]) -> crate::cli::Result {
    let mut writing = context.writing("rotate", Duration::ZERO)?;
    let (mesh, state) = (&writing.loaded.mesh, &mut writing.state);
    let sites = context.choose(&writing.folder, mesh, sites)?;
    let rotation = identities::rotate_sites(mesh, state, sites, context.today);
    finish(context, writing, rotation.map_err(with_hint)?)
}

pub(super) fn rotate_authority(context: &mut Context) -> crate::cli::Result {
    let mut writing = context.writing("rotate", Duration::ZERO)?;
    let (mesh, state) = (&writing.loaded.mesh, &mut writing.state);
    let rotation = identities::rotate_authority(mesh, state, context.today);
    finish(context, writing, rotation.map_err(with_hint)?)
}

pub(super) fn rotate_swim_key(context: &mut Context, applied: bool) -> crate::cli::Result {
    let mut writing = context.writing("rotate", Duration::ZERO)?;
    let step = if applied {
        swim_keys::confirm
    } else {
        swim_keys::rotate
    };
    let keys = step(&writing.state.world(&writing.loaded.mesh)).map_err(CommandError::failed)?;
    let changed = vec![Changed::RotatedSwimKey {
        number: keys.newest(),
        applied,
    }];
    writing.state.identities.set_swim_keys(keys);
    let changes = vec![identities::authorities_change(&writing.state)];
    commit(context, writing, changes, changed)
}

fn finish(context: &mut Context, writing: Writing, rotation: Rotation) -> crate::cli::Result {
    let sites = rotation.sites.into_iter();
    let sites = sites.map(|(site, number)| Changed::RotatedSite { site, number });
    let authority = (rotation.authority).map(|number| Changed::RotatedAuthority { number });
    let changed = sites.chain(authority).collect();
    let exit = commit(context, writing, rotation.changes, changed)?;
    for warning in &rotation.warnings {
        context.ui.note(&Line::finding(warning));
    }
    Ok(exit)
}

fn with_hint(error: RotateError) -> CommandError {
    let failed = CommandError::failed(&error);
    match error {
        RotateError::NoIdentity(_) => failed.hint(
            "add a `[signals]` table and push to create one, unless the machine declares its own `pins`",
        ),
        RotateError::NoAuthority => {
            failed.hint("add a `[signals]` table to the declaration and push to create one")
        }
        RotateError::SiteInProgress(_) | RotateError::AuthorityInProgress => failed.hint(
            "`grid push --behind` continues it; `grid status` shows the machines that are behind",
        ),
        RotateError::AuthorityInUse(sites) => {
            let arguments: Vec<_> = sites.iter().map(|site| format!("--site {site}")).collect();
            failed.hint(format!(
                "apply the manifests from the last push there, run `grid rotate {}` and `grid push --behind`, then retry",
                arguments.join(" ")
            ))
        }
        RotateError::Certificate(_) => failed,
    }
}
