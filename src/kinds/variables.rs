//! The consumer option `env`, which names the variables of the environment file.

use std::collections::BTreeMap;

use super::{Account, Binding, Entry, KindError, Variable};

/// The binding entry that each variable is set to.
pub(super) type Variables = BTreeMap<Variable, String>;

/// Replaces the binding's default variables, if the consumer declares its own.
pub(super) fn apply(
    mut binding: Binding,
    declared: Option<&Variables>,
    account: &Account<'_>,
) -> Result<Binding, KindError> {
    let Some(declared) = declared else {
        return Ok(binding);
    };
    binding.env.clear();
    for (variable, name) in declared {
        let Some(entry) = binding.entries.iter().find(|entry| entry.name == *name) else {
            let names: Vec<&str> = binding.entries.iter().map(|e| e.name.as_str()).collect();
            return Err(KindError::Value {
                consumer: account.consumer.clone(),
                what: "the option `env`",
                why: format!(
                    "{} must name one of the binding entries {}",
                    variable.as_str(),
                    names.join(", ")
                ),
            });
        };
        binding.env.push(Entry {
            name: variable.as_str().to_owned(),
            value: entry.value.clone(),
        });
    }
    Ok(binding)
}
