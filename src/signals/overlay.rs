//! The routing overlay: the document that the daemon replaces atomically and gateways read.
//!
//! The overlay has one row per site and provider. A missing or stale signal has no value, so it cannot be mistaken for
//! zero. Rows have scores only in gossip mode; in poll mode the gateway ranks providers by their signals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::clock::EpochMs;
use super::conditions::Conditions;
use super::measure::{Load, Measured};
use super::observation::Observation;
use super::score::Score;
use crate::types::{FormatHeader, MeshName, NodeName, ProviderName, SignalMode};

/// The format version that this grid reads and writes.
pub const FORMAT: u32 = 1;

/// Maximum document size: 64 MiB, about 200,000 rows.
pub const MAX_BYTES: usize = 64 * 1024 * 1024;

/// Why an overlay could not be parsed.
#[derive(Debug, thiserror::Error)]
pub enum OverlayError {
    /// The document exceeds [`MAX_BYTES`].
    #[error("routing overlay is too large: {0} bytes (limit {MAX_BYTES})")]
    TooLarge(usize),
    #[error(
        "unsupported routing overlay format {0} (this grid supports {FORMAT}): use the grid version that wrote it"
    )]
    Format(u32),
    /// The document is malformed. Its content is untrusted, so the message does not quote it.
    #[error("failed to parse the routing overlay: {what} at line {line}, column {column}")]
    Damaged {
        what: &'static str,
        /// The line, starting at 1.
        line: usize,
        column: usize,
    },
}

impl From<serde_json::Error> for OverlayError {
    fn from(error: serde_json::Error) -> Self {
        use serde_json::error::Category;
        Self::Damaged {
            what: match error.classify() {
                Category::Syntax => "invalid JSON",
                Category::Data => "missing or invalid field",
                Category::Eof | Category::Io => "unexpected end of file",
            },
            line: error.line(),
            column: error.column(),
        }
    }
}

/// The routing overlay that gateways read.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Overlay {
    /// The format version: 1.
    pub format: u32,
    /// The mesh. Omitted if the site does not belong to one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mesh: Option<MeshName>,
    /// The site that wrote the overlay.
    pub site: NodeName,
    /// The mode in which sites exchange signals.
    pub mode: SignalMode,
    /// The time of writing, in Unix milliseconds. Ages are relative to this time.
    pub written: EpochMs,
    /// One row per site and provider, sorted by site, then provider.
    pub rows: Vec<OverlayRow>,
}

/// The routing overlay that gateways read.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Overlay")]
pub(crate) struct OverlayFile {
    #[serde(flatten)]
    pub overlay: Overlay,
    #[serde(flatten)]
    pub conditions: Conditions,
}

impl OverlayFile {
    pub fn read(document: &[u8]) -> Result<Self, OverlayError> {
        Ok(Self {
            overlay: Overlay::read(document)?,
            conditions: serde_json::from_slice(document)?,
        })
    }
}

/// A provider at a site.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct OverlayRow {
    /// The site.
    pub site: NodeName,
    /// The provider.
    pub provider: ProviderName,
    /// Spare capacity from 0 (full) to 1 (idle), or 0.5 if unknown. Omitted in poll mode and for unscored providers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score: Option<Score>,
    /// The provider's signals.
    pub signals: OverlaySignals,
}

/// The state of each signal.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct OverlaySignals {
    /// Number of waiting requests or messages.
    pub queue_depth: SignalState,
    /// Fraction of the KV cache in use, from 0 to 1.
    pub kv_cache_pressure: SignalState,
    /// Fraction of the provider that is ready, from 0 to 1.
    pub ready: SignalState,
}

/// The state of a signal. Only a fresh signal has a value; treat the others as neutral.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "state")]
#[schemars(rename = "Known")]
pub enum SignalState {
    /// A recent value is available.
    Fresh {
        /// The value.
        value: Load,
        /// Age in milliseconds.
        age_ms: u64,
    },
    /// The last value is too old to use.
    Stale {
        /// Age in milliseconds.
        age_ms: u64,
    },
    /// No value is available.
    Missing,
}

impl SignalState {
    fn of(measured: Option<Measured>, now: EpochMs) -> Self {
        let Some(measured) = measured else {
            return Self::Missing;
        };
        let age_ms = measured.stamp.age_at(now);
        match measured.fresh(now) {
            Some(value) => Self::Fresh { value, age_ms },
            None => Self::Stale { age_ms },
        }
    }
}

impl Overlay {
    /// Builds the overlay of `site` at `now`. If a site and provider occur twice, the last observation wins.
    pub fn new(
        mesh: Option<MeshName>,
        site: NodeName,
        mode: SignalMode,
        now: EpochMs,
        observations: impl IntoIterator<Item = Observation>,
    ) -> Self {
        let by_name: BTreeMap<(NodeName, ProviderName), OverlayRow> = observations
            .into_iter()
            .map(|observed| {
                let key = (observed.site.clone(), observed.provider.clone());
                (key, OverlayRow::new(observed, mode, now))
            })
            .collect();
        Self {
            format: FORMAT,
            mesh,
            site,
            mode,
            written: now,
            rows: by_name.into_values().collect(),
        }
    }

    pub fn read(document: &[u8]) -> Result<Self, OverlayError> {
        if document.len() > MAX_BYTES {
            return Err(OverlayError::TooLarge(document.len()));
        }
        let FormatHeader { format } = serde_json::from_slice(document)?;
        if format != FORMAT {
            return Err(OverlayError::Format(format));
        }
        Ok(serde_json::from_slice(document)?)
    }
}

impl OverlayRow {
    fn new(observed: Observation, mode: SignalMode, now: EpochMs) -> Self {
        let signals = observed.signals;
        let scored = match mode {
            SignalMode::Gossip => observed.scored,
            SignalMode::Poll => None,
        };
        Self {
            site: observed.site,
            provider: observed.provider,
            score: scored.map(|scored| scored.at(now)),
            signals: OverlaySignals {
                queue_depth: SignalState::of(signals.queue_depth, now),
                kv_cache_pressure: SignalState::of(signals.kv_cache_pressure, now),
                ready: SignalState::of(signals.ready, now),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::signals::measure::Signals;
    use crate::types::Strategy;

    const NOW: EpochMs = EpochMs::new(1_700_000_000_000);

    fn observation(site: &str, pressure: f64, age: i64) -> Observation {
        let signals = Signals {
            kv_cache_pressure: Some(Measured {
                value: Load::new(pressure).unwrap(),
                stamp: NOW.before(age),
            }),
            ..Signals::default()
        };
        Observation {
            site: NodeName::new(site).unwrap(),
            provider: ProviderName::new("pool").unwrap(),
            signals,
            scored: Strategy::KvCachePressure.score(&signals, NOW.before(age)),
        }
    }

    fn overlay(mode: SignalMode, observations: Vec<Observation>) -> Overlay {
        let (mesh, site) = (MeshName::new("prod"), NodeName::new("atlas"));
        Overlay::new(Some(mesh.unwrap()), site.unwrap(), mode, NOW, observations)
    }

    #[test]
    fn row_serializes_fresh_stale_and_missing_signals() {
        let overlay = overlay(
            SignalMode::Gossip,
            vec![
                observation("borealis", 0.9, 120_000),
                observation("atlas", 0.25, 2_500),
            ],
        );
        insta::assert_snapshot!(serde_json::to_string_pretty(&overlay).unwrap(), @r#"
        {
          "format": 1,
          "mesh": "prod",
          "site": "atlas",
          "mode": "gossip",
          "written": 1700000000000,
          "rows": [
            {
              "site": "atlas",
              "provider": "pool",
              "score": 0.75,
              "signals": {
                "queue_depth": {
                  "state": "missing"
                },
                "kv_cache_pressure": {
                  "state": "fresh",
                  "value": 0.25,
                  "age_ms": 2500
                },
                "ready": {
                  "state": "missing"
                }
              }
            },
            {
              "site": "borealis",
              "provider": "pool",
              "score": 0.5,
              "signals": {
                "queue_depth": {
                  "state": "missing"
                },
                "kv_cache_pressure": {
                  "state": "stale",
                  "age_ms": 120000
                },
                "ready": {
                  "state": "missing"
                }
              }
            }
          ]
        }
        "#);
        let document = serde_json::to_vec(&overlay).unwrap();
        assert_eq!(Overlay::read(&document).unwrap(), overlay);
    }

    #[test]
    fn poll_mode_omits_scores() {
        let overlay = overlay(SignalMode::Poll, vec![observation("atlas", 0.25, 0)]);
        assert_eq!(overlay.rows.first().unwrap().score, None);
        assert!(!serde_json::to_string(&overlay).unwrap().contains("score"));
    }

    #[test]
    fn later_observation_replaces_earlier_one() {
        let overlay = overlay(
            SignalMode::Gossip,
            vec![observation("atlas", 0.25, 0), observation("atlas", 0.5, 0)],
        );
        assert_eq!(overlay.rows.len(), 1);
        assert_eq!(overlay.rows.first().unwrap().score, Some(Score::NEUTRAL));
    }

    #[test]
    fn newer_or_corrupt_overlay_is_rejected() {
        let newer = br#"{"format": 2, "rows": "of another kind"}"#;
        insta::assert_snapshot!(Overlay::read(newer).unwrap_err(), @"unsupported routing overlay format 2 (this grid supports 1): use the grid version that wrote it");
        for damaged in [&b""[..], b"{}", b"[]", br#"{"format": 1}"#, b"\xff"] {
            assert!(matches!(
                Overlay::read(damaged),
                Err(OverlayError::Damaged { .. })
            ));
        }
        assert!(matches!(
            Overlay::read(&vec![b' '; MAX_BYTES + 1]),
            Err(OverlayError::TooLarge(_))
        ));
        let overlay = overlay(SignalMode::Gossip, vec![observation("atlas", 0.25, 0)]);
        let text = serde_json::to_string(&overlay).unwrap();
        assert!(Overlay::read(text.replace("0.75", "1.5").as_bytes()).is_err());
        let odd = text.replace("missing", "\\u001b[31m");
        insta::assert_snapshot!(Overlay::read(odd.as_bytes()).unwrap_err(), @"failed to parse the routing overlay: missing or invalid field at line 1, column 182");
        assert!(Overlay::read(text.replace("0.25", "-1").as_bytes()).is_err());
    }
}
