//! Composition rules.

mod closed_accounts;
mod oracle;
mod provider_handover;
