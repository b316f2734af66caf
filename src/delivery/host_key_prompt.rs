//! Lets the operator trust an unknown host while a connection waits. A changed key never gets here.

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::{CourierSettings, HostKey, Target};
use crate::types::NodeName;
use crate::types::sync::MutexExt as _;

/// Asks, and records the key. Returns whether the key is trusted now.
type Confirm = dyn Fn(&NodeName, &HostKey) -> bool + Send + Sync;

pub(crate) struct HostKeyPrompt {
    confirm: Box<Confirm>,
    /// By the host's name in known_hosts. The lock also keeps the questions apart.
    answers: Mutex<BTreeMap<String, bool>>,
}

impl std::fmt::Debug for HostKeyPrompt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HostKeyPrompt")
    }
}

impl HostKeyPrompt {
    pub fn new(confirm: Box<Confirm>) -> Self {
        Self {
            confirm,
            answers: Mutex::default(),
        }
    }

    pub(super) fn trusts(&self, target: &Target, settings: &CourierSettings) -> bool {
        let Some(key) = super::ssh::preferred_host_key(target, settings) else {
            return false;
        };
        let mut answers = self.answers.locked();
        let ask = || (self.confirm)(&target.node.name, &key);
        *answers.entry(key.name.clone()).or_insert_with(ask)
    }
}
