//! Passes a provider's admin password to its scripts. Only standard input is private through `as` and `via`.

use crate::compose::World;
use crate::compose::sources::{SourceError, Sources};
use crate::kinds::{GrantList, Provider};
use crate::provision::secrets;
use crate::types::Secret;

/// Puts the password, if the provider has one, on a line before the grant list.
pub(super) fn prepend(
    list: GrantList,
    provider: &Provider,
    world: &World<'_>,
    sources: &dyn Sources,
) -> Result<GrantList, SourceError> {
    let Some(name) = provider.kind().admin_secret() else {
        return Ok(list);
    };
    let generated = secrets::current(world.mesh, &world.provisions.secrets).remove(name);
    let password = generated.map_or_else(|| sources.secret(name), Ok)?;
    if password.expose().contains(char::is_control) {
        return Err(SourceError {
            what: format!("secret {name}"),
            why: "an admin password must be one line without control characters".to_owned(),
            remedy: None,
        });
    }
    let content = Secret::new([password.expose(), list.content.expose()].join("\n"));
    Ok(GrantList { content, ..list })
}
