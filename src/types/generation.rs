//! Generations of an account, and the era of the store that minted them.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The era of a store, set at creation and increased by each `store import`. It distinguishes a generation minted by a
/// lost store from one with the same number minted after the restore. The value is a Unix timestamp, but only its order
/// matters.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
)]
#[serde(transparent)]
pub struct Era(pub u64);

/// One generation of a provision. Serialized as `NUMBER@ERA`, such as `3@1764444387`, so that it can be a JSON key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Generation {
    /// Starts at 1 for each provision and is never reused.
    pub number: u32,
    /// The era of the store that minted the generation.
    pub era: Era,
}

/// An invalid generation string.
#[derive(Debug, thiserror::Error)]
#[error("invalid generation: expected NUMBER@ERA")]
pub struct GenerationError;

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.number)
    }
}

impl From<Generation> for String {
    fn from(generation: Generation) -> String {
        format!("{}@{}", generation.number, generation.era.0)
    }
}

impl TryFrom<String> for Generation {
    type Error = GenerationError;
    fn try_from(text: String) -> Result<Self, GenerationError> {
        let (number, era) = text.split_once('@').ok_or(GenerationError)?;
        Ok(Self {
            number: number.parse().map_err(|_| GenerationError)?,
            era: Era(era.parse().map_err(|_| GenerationError)?),
        })
    }
}

crate::types::inline_schema!(Generation, { "type": "string", "pattern": "^[0-9]+@[0-9]+$" });

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generation_round_trips_and_orders_by_number() {
        let g = |number, era| Generation {
            number,
            era: Era(era),
        };
        assert_eq!(
            Generation::try_from(String::from(g(3, 17))).unwrap(),
            g(3, 17)
        );
        assert!(g(2, 99) < g(10, 1));
        assert!(Generation::try_from("3".to_owned()).is_err());
    }
}
