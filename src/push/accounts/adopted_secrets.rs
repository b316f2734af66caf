//! Before a take-over, adopts the machines' values of the generated secrets that this store has never delivered.
//!
//! Data may be encrypted with them. The store may have minted a value already, in a push that the fence refused.

use std::collections::{BTreeMap, BTreeSet};

use crate::delivery::{Dispatch, StepKind, failure};
use crate::mesh::{Mesh, SecretSource};
use crate::push::action::ActionKind;
use crate::push::failures::Problem;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::sent::{Fleet, Machine};
use crate::store::Change;
use crate::types::{FindingKind, NodeName, SecretName, ServiceName};

const ADOPT_SECRETS: ActionKind = ActionKind {
    name: "adopt-secrets",
    verb: "adopt the generated secrets of",
};

/// A variable of `env` that is exactly one generated secret.
pub(crate) struct SecretVariable {
    pub secret: SecretName,
    service: ServiceName,
    name: String,
}

/// The variables from which a take-over would adopt a secret.
pub(crate) fn adoptable_secrets(mesh: &Mesh, fleet: &Fleet) -> Vec<SecretVariable> {
    let mut variables = Vec::new();
    for service in mesh.services.values() {
        for (name, template) in &service.application.env {
            let secret = secret_of(template).and_then(|name| mesh.secrets.get_key_value(name));
            if let Some((secret, SecretSource::Generated(_))) = secret
                && !(fleet.values()).any(|machine| has_received(machine, &service.name, secret))
            {
                variables.push(SecretVariable {
                    secret: secret.clone(),
                    service: service.name.clone(),
                    name: name.to_string(),
                });
            }
        }
    }
    variables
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

/// Whether this store has delivered its value of `secret` to the machine. An earlier grid left no notes.
fn has_received(machine: &Machine, reader: &ServiceName, secret: &SecretName) -> bool {
    match machine.release_notes() {
        Some(notes) => (notes.services.values()).any(|note| note.secrets.contains_key(secret)),
        None => machine.holds_composed(reader).is_some(),
    }
}

pub(in crate::push) struct AdoptSecrets {
    variables: Vec<SecretVariable>,
    readers: BTreeSet<(NodeName, ServiceName)>,
}

impl Planner<'_> {
    pub fn adopt_secrets(&self) -> Option<AdoptSecrets> {
        if !self.options.take_over {
            return None;
        }
        let variables = adoptable_secrets(self.mesh, &self.state.fleet);
        let mut readers = BTreeSet::new();
        for variable in &variables {
            let nodes = self.mesh.services.get(&variable.service)?.nodes.iter();
            let nodes =
                nodes.filter(|node| self.options.takes_over(node) && self.is_reachable(node));
            readers.extend(nodes.map(|node| (node.clone(), variable.service.clone())));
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
        let key = |variable: &SecretVariable| format!("{}/{}", variable.service, variable.name);
        let keys: Vec<_> = self.variables.iter().map(key).collect();
        let keys: Vec<_> = keys.iter().map(String::as_str).collect();
        run.state.before_contact()?;
        let answers = run
            .inputs
            .traffic_control(&run.state)
            .variables(&targets, &keys);

        let mut adopted = BTreeMap::new();
        for (node, answer) in answers {
            let values = match answer {
                Ok(values) => values,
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
            for variable in &self.variables {
                let (secret, own) = (&variable.secret, &run.state.provisions.secrets);
                if let Some(value) = values.get(&key(variable))
                    && own
                        .get(secret)
                        .is_none_or(|own| own.expose() != value.expose())
                    && !adopted.contains_key(secret)
                {
                    adopted.insert(secret.clone(), value.clone());
                    let note = FindingKind::Access.note(format!(
                        "adopted the generated secret {secret} from {} of {} on {node}",
                        variable.name, variable.service
                    ));
                    let remedy =
                        format!("if the value has leaked, run `grid rotate --secret {secret}`");
                    run.inputs.note(note.with_remedy(remedy));
                }
            }
        }
        let changes = adopted.clone().into_iter();
        (run.state).commit(
            changes
                .map(|(name, value)| Change::Secret(name, value))
                .collect(),
        )?;
        run.state.edit().provisions.secrets.extend(adopted);
        Ok(())
    }
}
