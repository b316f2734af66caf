//! Starts the previous version of a service that has failed after a move. The move has closed the old copy, so the
//! machine's own rollback leaves the service down.

use std::sync::Arc;

use super::{Frontend, Notice, Purpose, PushRequest, Targets};
use crate::compose::sources::Sources;
use crate::ops::store::Writing;
use crate::push::{DeployOptions, PushResult, last_delivery, roll_back};
use crate::store::Store as _;
use crate::types::FindingKind;

/// Rolls those services back to their versions from before the push of `result`. Returns the push that starts them.
pub(crate) fn prepare_fallback<F: Frontend>(
    frontend: &mut F,
    writing: &mut Writing,
    first: &PushRequest,
    result: &PushResult,
) -> Result<Option<PushRequest>, F::Error> {
    let (mesh, mut request) = (&writing.loaded.mesh, None);
    let failed = result.failed_after_move.iter();
    for service in failed.filter_map(|name| mesh.services.get(name)) {
        let (name, store) = (&service.name, &mut writing.store);
        let sources: Arc<dyn Sources> =
            frontend.sources(&writing.folder, &writing.loaded, &writing.sealed_for);
        let before = last_delivery(store, name, result.report.push)?;
        let outcome = roll_back(mesh, &[service], before, store, &sources, None);
        let deployments = store.load()?.deployments.services;
        let text = match outcome {
            Err((_, error)) => format!("cannot roll back {name}: {error}"),
            // The version is not new, so the cause lies elsewhere.
            Ok(_)
                if deployments
                    .get(name)
                    .is_none_or(|stored| stored.rollback.is_none()) =>
            {
                continue;
            }
            Ok(_) => {
                request = Some(PushRequest {
                    purpose: Purpose::Fallback,
                    allows_older: first.allows_older,
                    wait: first.wait,
                    deploy: DeployOptions {
                        keeps_image_names: true,
                        ..DeployOptions::default()
                    },
                    ..PushRequest::new(Targets::Behind, frontend.today())
                });
                format!(
                    "the new version of {name} has failed, so its previous version starts on the moved data; the command fails in any case"
                )
            }
        };
        frontend.notify(Notice::Finding(FindingKind::General.warning(text)));
    }
    Ok(request)
}
