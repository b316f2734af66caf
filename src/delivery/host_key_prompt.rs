//! Lets the operator trust an unknown host while a connection waits. A changed key never gets here.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::{CourierSettings, HostKey, Target};
use crate::types::NodeName;
use crate::types::sync::MutexExt as _;

/// Asks, and records the key. Returns whether the key is trusted now.
type Confirm = dyn Fn(&NodeName, &HostKey) -> bool + Send + Sync;

/// By the host's name in known_hosts. The lock also keeps the questions apart.
pub(crate) type HostKeyAnswers = Arc<Mutex<BTreeMap<String, bool>>>;

pub(crate) struct HostKeyPrompt {
    confirm: Box<Confirm>,
    answers: HostKeyAnswers,
}

impl std::fmt::Debug for HostKeyPrompt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HostKeyPrompt")
    }
}

impl HostKeyPrompt {
    pub fn new(answers: HostKeyAnswers, confirm: Box<Confirm>) -> Self {
        Self { confirm, answers }
    }

    pub(super) fn trusts(&self, target: &Target, settings: &CourierSettings) -> bool {
        let Some(key) = super::ssh::preferred_host_key(target, settings) else {
            return false;
        };
        let mut answers = self.answers.locked();
        let ask = || !settings.gate.is_shut() && (self.confirm)(&target.node.name, &key);
        *answers.entry(key.name.clone()).or_insert_with(ask)
    }
}
