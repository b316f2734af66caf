//! Memoizes slow password hashes, because a push renders the same grant list several times in every round.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use rayon::prelude::*;

use crate::kinds::Account;
use crate::types::{Digest, Hasher, Salt};

/// Bounds the memory of a long-running process to about 30 MiB.
const MAX_ENTRIES: usize = 100_000;

/// The results of one hash function. Holds no password.
pub(crate) struct HashCache {
    function: fn(&[u8], Salt) -> String,
    results: Mutex<BTreeMap<Digest, String>>,
}

impl HashCache {
    pub(crate) const fn new(function: fn(&[u8], Salt) -> String) -> Self {
        let results = Mutex::new(BTreeMap::new());
        Self { function, results }
    }

    /// The hash of each account's password, computed on all cores.
    pub(crate) fn hashes(&self, accounts: &[Account<'_>]) -> Vec<String> {
        let accounts = accounts.par_iter().with_min_len(8);
        accounts.map(|account| self.hash(account)).collect()
    }

    fn hash(&self, account: &Account<'_>) -> String {
        let password = account.secret.expose().as_bytes();
        let mut key = Hasher::default();
        key.update(&account.salt.0);
        key.update(password);
        let key = key.finish();
        let lock = || self.results.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(hash) = lock().get(&key) {
            return hash.clone();
        }
        let hash = (self.function)(password, account.salt);
        let mut results = lock();
        if results.len() >= MAX_ENTRIES {
            results.pop_first();
        }
        results.insert(key, hash.clone());
        hash
    }
}
