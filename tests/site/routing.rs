//! The outputs for gateways: `routing-overlay.json`, agent checks and load metrics.
