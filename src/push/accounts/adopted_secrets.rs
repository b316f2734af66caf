//! Before a take-over, adopts the machines' values of the generated secrets that the store has lacked, because data
//! may be encrypted with them.
//!
//! A push that the fence refuses mints a value too. So a value is provisional until it has reached all its readers.

use std::collections::{BTreeMap, BTreeSet};

use crate::delivery::{Dispatch, StepKind, failure};
use crate::mesh::{Mesh, SecretSource, Service};
use crate::provision::secrets::GeneratedSecrets;
use crate::push::action::ActionKind;
use crate::push::failures::Problem;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::push::stored_state::StoredState;
use crate::store::State;
use crate::types::{Digest, FindingKind, NodeName, Secret, SecretName, ServiceName};

const ADOPT_SECRETS: ActionKind = ActionKind {
    name: "adopt-secrets",
    verb: "adopt the generated secrets of",
};

/// The length of the shortest generated value.
const MIN_LENGTH: usize = 22;

/// A variable of `env` that is exactly one generated secret.
struct SecretVariable<'a> {
    secret: &'a SecretName,
    service: &'a Service,
    name: &'a str,
}

fn secret_variables(mesh: &Mesh) -> Vec<SecretVariable<'_>> {
    let mut variables = Vec::new();
    for service in mesh.services.values() {
        for (name, template) in &service.application.env {
            let secret = secret_of(template).and_then(|name| mesh.secrets.get_key_value(name));
            if let Some((secret, SecretSource::Generated(_))) = secret {
                variables.push(SecretVariable {
                    secret,
                    service,
                    name,
                });
            }
        }
    }
    variables
}

/// The variables whose secret has no value or a provisional one. A rotation ends that.
fn adoptable_variables<'a>(mesh: &'a Mesh, state: &State) -> Vec<SecretVariable<'a>> {
    let mut variables = secret_variables(mesh);
    variables.retain(|variable| {
        let provisional = state
            .deployments
            .health
            .provisional_secrets
            .get(variable.secret);
        let value = state.provisions.secrets.get(variable.secret);
        value.is_none_or(|value| provisional == Some(&digest(value)))
    });
    variables
}

/// The secrets that a take-over would adopt, if a machine has them.
pub(crate) fn adoptable_secrets<'a>(mesh: &'a Mesh, state: &State) -> BTreeSet<&'a SecretName> {
    let variables = adoptable_variables(mesh, state).into_iter();
    variables.map(|variable| variable.secret).collect()
}

fn digest(value: &Secret) -> Digest {
    Digest::of(value.expose().as_bytes())
}

pub(super) fn mark_provisional(
    mesh: &Mesh,
    minted: &GeneratedSecrets,
    state: &mut StoredState<'_>,
) {
    let variables = secret_variables(mesh).into_iter();
    let digests =
        variables.filter_map(|one| Some((one.secret.clone(), digest(minted.get(one.secret)?))));
    state.edit_health(|health| health.provisional_secrets.extend(digests));
}

/// Ends a push. From now on, no machine that joins with another store's release can replace these values.
pub(in crate::push) fn confirm_delivered(mesh: &Mesh, state: &mut StoredState<'_>) {
    let has_arrived = |variable: &SecretVariable<'_>| {
        variable.service.nodes.iter().all(|node| {
            let machine = state.fleet.get(node);
            let note = machine.and_then(|machine| machine.note(&variable.service.name));
            note.is_some_and(|note| note.secrets.contains_key(variable.secret))
        })
    };
    let mut pending = secret_variables(mesh);
    pending.retain(|variable| !has_arrived(variable));
    state.edit_health(|health| {
        (health.provisional_secrets).retain(|name, _| pending.iter().any(|one| one.secret == name));
    });
}

/// The name in `{{ secrets.NAME }}` or `{{ secrets["NAME"] }}`, if that is the whole template.
fn secret_of(template: &str) -> Option<&str> {
    let expression = template.strip_prefix("{{")?.strip_suffix("}}")?;
    let key = expression
        .trim_matches([' ', '-'])
        .strip_prefix("secrets")?;
    let subscript = || {
        Some(
            key.strip_prefix('[')?
                .strip_suffix(']')?
                .trim_matches([' ', '"', '\'']),
        )
    };
    key.strip_prefix('.').or_else(subscript)
}

/// The machine may have had a literal value or another kind of secret in that variable.
fn may_be_generated(value: &Secret) -> bool {
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    value.expose().len() >= MIN_LENGTH && value.expose().bytes().all(is_base64)
}

pub(in crate::push) struct AdoptSecrets {
    /// The secret in each `SERVICE/VARIABLE`. The machine may know the service by a former name.
    variables: BTreeMap<String, SecretName>,
    readers: BTreeSet<(NodeName, ServiceName)>,
}

impl Planner<'_> {
    pub fn adopt_secrets(&self) -> Option<AdoptSecrets> {
        if !self.options.take_over {
            return None;
        }
        let (mut variables, mut readers) = (BTreeMap::new(), BTreeSet::new());
        for SecretVariable {
            secret,
            service,
            name,
        } in adoptable_variables(self.mesh, self.state)
        {
            for owner in std::iter::once(&service.name).chain(&service.renamed_from) {
                variables.insert(format!("{owner}/{name}"), secret.clone());
            }
            let nodes = service.nodes.iter();
            let nodes =
                nodes.filter(|node| self.options.takes_over(node) && self.is_reachable(node));
            readers.extend(nodes.map(|node| (node.clone(), service.name.clone())));
        }
        (!readers.is_empty()).then_some(AdoptSecrets { variables, readers })
    }
}

impl Step for AdoptSecrets {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        let readers = self.readers.iter();
        Description::Actions(
            readers
                .map(|(node, name)| ADOPT_SECRETS.of(name, Some(node)))
                .collect(),
        )
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let nodes: BTreeSet<_> = self.readers.iter().map(|(node, _)| node).collect();
        let targets: Vec<_> = nodes
            .into_iter()
            .filter_map(|node| run.inputs.target(node))
            .collect();
        let keys: Vec<_> = self.variables.keys().map(String::as_str).collect();
        run.state.before_contact()?;
        let answers = run
            .inputs
            .traffic_control(&run.state)
            .variables(&targets, &keys);

        let mut adopted = BTreeMap::new();
        for (node, answer) in answers {
            let found = match answer {
                Ok(found) => found,
                // A send would replace the only copy of the value.
                Err(error) => {
                    let cause = format!("failed to read its generated secrets: {}", error.cause);
                    run.fail(
                        &node,
                        Problem::NotReached(failure(StepKind::Connect, cause)),
                    );
                    continue;
                }
            };
            let machine = run.state.fleet.get(&node);
            let is_own = |token| {
                machine.is_some_and(|machine| machine.took(&token) && !machine.is_hearsay())
            };
            if found.token.is_some_and(is_own) {
                continue;
            }
            for (key, secret) in &self.variables {
                if let Some(value) = found
                    .values
                    .get(key)
                    .filter(|value| may_be_generated(value))
                    && !adopted.contains_key(secret)
                {
                    adopted.insert(secret.clone(), value.clone());
                    let note =
                        format!("adopted the generated secret {secret} from {key} on {node}");
                    let remedy =
                        format!("if the value has leaked, run `grid rotate --secret {secret}`");
                    run.inputs
                        .note(FindingKind::Access.note(note).with_remedy(remedy));
                }
            }
        }
        run.progress
            .accounts
            .adopted_secrets
            .extend(adopted.keys().cloned());
        run.minter().store_secrets(adopted)
    }
}
