//! Keeps the former address of a provider whose new one is refused.
//!
//! A machine's address is no part of a consumer's entry. Left in, it would freeze the consumer, and so stop its rollbacks
//! and new accounts.

use super::absent::Absent;
use super::clear_text;
use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::mesh::Mesh;
use crate::store::{State, Store, StoreError};

/// `declared` with those addresses, and the refusals that the rules no longer find in it. `None` if there is none.
pub(in crate::push) fn withhold(
    declared: &Mesh,
    state: &State,
    store: &mut dyn Store,
) -> Result<Option<(Mesh, Vec<Refusal>)>, StoreError> {
    let world = state.world(declared);
    let mut refusals = find(&world);
    if refusals.is_empty() {
        return Ok(None);
    }
    let mut mesh = declared.clone();
    mesh.kept_hosts = clear_text::former_hosts(&world, store)?;
    let remaining = find(&state.world(&mesh));
    refusals.retain(|refusal| {
        remaining
            .iter()
            .all(|other| other.service != refusal.service)
    });
    Ok(Some((mesh, refusals.into_iter().flat_map(split).collect())))
}

fn find(world: &World<'_>) -> Vec<Refusal> {
    // An absent service has no deployed value to keep.
    let mut refusals = clear_text::find(world, &Absent::default());
    refusals.retain(|refusal| refusal.effect != Effect::Delivers);
    refusals
}

/// The declared version may rely on the new address. The fault is reported even while that version is rolled back.
fn split(refusal: Refusal) -> [Refusal; 2] {
    let version = Refusal {
        effect: Effect::KeepsVersion,
        message: String::new(),
        ..refusal.clone()
    };
    let fault = Refusal {
        effect: Effect::Delivers,
        ..refusal
    };
    [version, fault]
}
