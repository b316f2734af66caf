//! The `rollout` table of a service.

use std::num::NonZeroUsize;

use schemars::JsonSchema;
use serde::{Deserialize, de};

use crate::mesh::WaveSize;
use crate::mesh::diagnostics::span::At;

/// Settings for delivering a new version in waves.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rollout {
    /// The size of each wave, in machines or as a percentage, like `[1, "50%"]`. The last size repeats. Default: `[1]`.
    pub waves: Option<At<Vec<Wave>>>,
    /// How long each wave must stay healthy, like "2m". After a failure, the machines return to the last completed version.
    pub soak: Option<super::Limit>,
}

#[derive(Debug)]
pub(crate) struct Wave(pub WaveSize);

struct WaveVisitor;

impl de::Visitor<'_> for WaveVisitor {
    type Value = Wave;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a number of machines, or a percentage like \"50%\"")
    }

    fn visit_i64<E: de::Error>(self, count: i64) -> Result<Wave, E> {
        self.visit_u64(u64::try_from(count).unwrap_or(0))
    }

    fn visit_u64<E: de::Error>(self, count: u64) -> Result<Wave, E> {
        NonZeroUsize::new(usize::try_from(count).unwrap_or(usize::MAX))
            .map(|count| Wave(WaveSize::Machines(count)))
            .ok_or_else(|| E::custom("a wave must have at least one machine"))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Wave, E> {
        text.strip_suffix('%')
            .and_then(|digits| digits.parse::<NonZeroUsize>().ok())
            .filter(|percent| percent.get() <= 100)
            .map(|percent| Wave(WaveSize::Percent(percent)))
            .ok_or_else(|| {
                E::custom("a wave in quotes must be a whole percentage from \"1%\" to \"100%\"")
            })
    }
}

impl<'de> Deserialize<'de> for Wave {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WaveVisitor)
    }
}

impl JsonSchema for Wave {
    fn inline_schema() -> bool {
        true
    }
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Wave".into()
    }
    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({ "type": ["integer", "string"], "minimum": 1, "pattern": "^(100|[1-9][0-9]?)%$" })
    }
}
