//! Chooses the mesh from which a command works: the checkout's, or the deployed one.

use std::sync::Arc;

use camino::Utf8Path;

use super::former_secrets::find_former_secrets;
use super::uncommitted::drop_committed_holds;
use crate::compose::sources::Sources;
use crate::mesh::{CheckoutState, Loaded, Mesh, Selector, Service, select};
use crate::ops::git::GitCheckout;
use crate::push::{DeployOptions, DeployedMesh, Record, adopt};
use crate::state::deployed::Deployed;
use crate::store::{MeshStore, State, Store, StoreError};
use crate::types::SecretName;

#[derive(Debug, Clone, Default)]
pub(crate) enum Basis {
    #[default]
    Checkout,
    /// The checkout, with the services and secrets that are only deployed. An unreliable checkout only adds names.
    Either,
    Deployed {
        /// The services and machines that the command names. If only the checkout has one, the command uses the checkout.
        names: Vec<String>,
        /// The options of the command's push. The default ones for a command without a push.
        deploy: Box<DeployOptions>,
    },
}

impl Basis {
    pub fn deployed<'a>(names: impl IntoIterator<Item = &'a String>) -> Self {
        Self::for_push(names, &DeployOptions::default())
    }

    pub fn for_push<'a>(
        names: impl IntoIterator<Item = &'a String>,
        deploy: &DeployOptions,
    ) -> Self {
        Self::Deployed {
            names: names.into_iter().cloned().collect(),
            deploy: Box::new(deploy.clone()),
        }
    }

    pub fn is_checkout(&self) -> bool {
        matches!(self, Self::Checkout)
    }

    /// Whether the machines come from the checkout, which must therefore have them all.
    pub fn takes_network(&self) -> bool {
        matches!(self, Self::Deployed { deploy, .. } if deploy.takes_network())
    }

    /// Gives `loaded` the deployed copy of each secret that it would revert, so that an emergency goes on. Returns their names.
    pub fn keep_deployed_secrets(
        &self,
        (folder, loaded, git): (&Utf8Path, &mut Loaded, Option<&GitCheckout>),
        author: &str,
        (state, deployed, store): (&State, &Deployed, &mut MeshStore),
        sources: &dyn Sources,
    ) -> Result<Vec<SecretName>, StoreError> {
        if matches!(self, Self::Deployed { deploy, .. } if deploy.allows_older) {
            return Ok(Vec::new());
        }
        let stored = (state, deployed, store);
        let former = find_former_secrets((folder, loaded, git), author, stored, sources)?;
        let mut kept = Vec::new();
        for name in former.into_keys() {
            if let Some(copy) = deployed.secrets.get(&name) {
                loaded.mesh.secrets.insert(name.clone(), copy.clone());
                kept.push(name);
            }
        }
        Ok(kept)
    }

    /// Puts this basis in place of the declared mesh of `loaded`, unless nothing is deployed.
    pub fn apply(
        &self,
        (folder, loaded): (&Utf8Path, &mut Loaded),
        (state, mut record, store): (&State, Record, &mut dyn Store),
        sources: &Arc<dyn Sources>,
        is_superseded: bool,
    ) -> Result<(), StoreError> {
        let (names, mut deploy) = match self {
            Self::Checkout => return Ok(()),
            Self::Either => (&[][..], DeployOptions::default()),
            Self::Deployed { names, deploy } => (names.as_slice(), DeployOptions::clone(deploy)),
        };
        // Otherwise the push is refused, or the operator has passed `--older`.
        if is_superseded && !deploy.takes_network() {
            loaded.checkout_state = CheckoutState::Outdated;
            drop_committed_holds(folder, loaded);
        }
        deploy.checkout = loaded.checkout_state;
        let (checkout, has_errors) = (&loaded.mesh, loaded.service_errors.is_some());
        if has_errors && record.deployed.settings.deployed.is_none() {
            return Ok(());
        }
        adopt(
            &mut record,
            (state, store),
            (checkout, sources),
            &deploy,
            false,
        )?;
        if record.deployed.nodes.is_empty() && record.entries().next().is_none() {
            return Ok(());
        }
        let mut mesh = DeployedMesh::new(checkout, state, &record, &deploy).mesh;
        // A current checkout also has the better suggestion for a mistyped name.
        let is_mistyped = |name: &str| {
            deploy.checkout == CheckoutState::Current && !mesh.services.contains_key(name)
        };
        let needs_checkout =
            |name: &String| !knows(&mesh, name) && (knows(checkout, name) || is_mistyped(name));
        match self {
            _ if has_errors => {}
            Self::Either if deploy.checkout == CheckoutState::Current => {
                let deployed = std::mem::replace(&mut mesh, checkout.clone());
                add_missing(&mut mesh, &deployed, |_| true);
                mesh.secrets = deployed.secrets;
            }
            Self::Either => {
                for (name, node) in &checkout.nodes {
                    let deployed = mesh.nodes.entry(name.clone());
                    deployed.or_insert_with(|| node.clone());
                }
                add_missing(&mut mesh, checkout, |_| true);
            }
            _ if names.iter().any(needs_checkout) => return Ok(()),
            // A consumer that has yet to start may have a database.
            _ if !deploy.works_from_record() => {
                add_missing(&mut mesh, checkout, |service| is_granted(state, service));
            }
            _ => {}
        }
        loaded.checkout = Some(Box::new(std::mem::replace(&mut loaded.mesh, mesh)));
        Ok(())
    }
}

/// Whether `name` is an assigned service, a machine or a tag.
fn knows(mesh: &Mesh, name: &str) -> bool {
    let Ok(selector) = name.parse::<Selector>();
    let service = mesh.services.get(name);
    service.is_some_and(|service| !service.nodes.is_empty()) || select(mesh, &[selector]).is_ok()
}

fn is_granted(state: &State, service: &Service) -> bool {
    let releases = state.fleet.values().flat_map(|machine| &machine.sent);
    let lists =
        releases.flat_map(|sent| service.consumes.keys().filter_map(|one| sent.grants(one)));
    lists.flatten().any(|grant| grant.consumer == service.name)
}

/// Adds those of the services of `other` that `mesh` lacks and that are `wanted`, on the machines that it has.
fn add_missing(mesh: &mut Mesh, other: &Mesh, is_wanted: impl Fn(&Service) -> bool) {
    for (name, service) in &other.services {
        if !mesh.services.contains_key(name) && is_wanted(service) {
            let mut service = Service {
                follows: None,
                renamed_from: Vec::new(),
                ..service.clone()
            };
            service.nodes.retain(|node| mesh.nodes.contains_key(node));
            mesh.services.insert(name.clone(), service);
        }
    }
}
