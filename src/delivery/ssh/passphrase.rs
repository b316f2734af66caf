//! Prompts for key passphrases, once per key file for all machines.
//!
//! Passphrases are wiped from memory when the couriers are dropped.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::delivery::settings::AskPassphrase;
use crate::types::Secret;
use crate::types::sync::MutexExt as _;

pub(in crate::delivery) const MAX_ATTEMPTS: u32 = 3;
/// The time for all attempts. By default sshd disconnects after two minutes (`LoginGraceTime`).
pub(in crate::delivery) const PROMPT_TIMEOUT: Duration = Duration::from_secs(90);

/// The result of trying an encrypted key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnlockOutcome {
    /// The key was decrypted. True if the server accepted it.
    Tried(bool),
    /// The passphrase was wrong each time.
    Wrong,
    /// No passphrase was entered, or prompts are disabled.
    NotEntered,
}

#[derive(Debug, Clone)]
enum CacheEntry {
    Valid(Secret),
    Failed(UnlockOutcome),
}

/// Caches the result of the prompt for each key file.
#[derive(Debug, Default)]
pub(super) struct Passphrases {
    ask: Option<Arc<dyn AskPassphrase>>,
    known: Mutex<BTreeMap<PathBuf, CacheEntry>>,
}

impl Passphrases {
    pub(super) fn new(ask: Option<Arc<dyn AskPassphrase>>) -> Self {
        Self {
            ask,
            known: Mutex::default(),
        }
    }

    /// Calls `try_key` with the cached or prompted passphrase. `try_key` returns whether the server accepted the key,
    /// or `None` if the passphrase is incorrect.
    pub(super) fn unlock<E>(
        &self,
        file: &Path,
        mut try_key: impl FnMut(&Secret) -> Result<Option<bool>, E>,
    ) -> Result<UnlockOutcome, E> {
        let Some(ask) = &self.ask else {
            return Ok(UnlockOutcome::NotEntered);
        };
        // Holding the lock allows one prompt at a time.
        let mut known = self.known.locked();
        match known.get(file).cloned() {
            Some(CacheEntry::Valid(secret)) => {
                drop(known);
                return Ok(try_key(&secret)?.map_or(UnlockOutcome::Wrong, UnlockOutcome::Tried));
            }
            Some(CacheEntry::Failed(why)) => return Ok(why),
            None => {}
        }
        let until = Instant::now() + PROMPT_TIMEOUT;
        let mut failure = UnlockOutcome::Wrong;
        for attempt in 1..=MAX_ATTEMPTS {
            let Some(secret) = ask.ask(file, attempt, until) else {
                failure = UnlockOutcome::NotEntered;
                break;
            };
            if let Some(wanted) = try_key(&secret)? {
                known.insert(file.to_owned(), CacheEntry::Valid(secret));
                return Ok(UnlockOutcome::Tried(wanted));
            }
        }
        known.insert(file.to_owned(), CacheEntry::Failed(failure));
        Ok(failure)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    /// Returns these passphrases in order, then `None`.
    #[derive(Debug, Default)]
    struct Person {
        says: Vec<&'static str>,
        asked: AtomicU32,
    }

    impl AskPassphrase for Person {
        fn ask(&self, _: &Path, attempt: u32, until: Instant) -> Option<Secret> {
            let number = self.asked.fetch_add(1, Ordering::SeqCst);
            assert_eq!(attempt, number % MAX_ATTEMPTS + 1);
            assert!(until <= Instant::now() + PROMPT_TIMEOUT);
            let word = self.says.get(usize::try_from(number).unwrap())?;
            Some(Secret::new((*word).to_owned()))
        }
    }

    fn person(says: &[&'static str]) -> (Arc<Person>, Passphrases) {
        let person = Arc::new(Person {
            says: says.to_vec(),
            asked: AtomicU32::default(),
        });
        let passphrases = Passphrases::new(Some(Arc::clone(&person) as Arc<dyn AskPassphrase>));
        (person, passphrases)
    }

    fn is_right(secret: &Secret) -> Result<Option<bool>, Infallible> {
        Ok((secret.expose() == "right").then_some(true))
    }

    #[test]
    fn passphrase_is_prompted_once_for_all_machines() {
        let (person, passphrases) = person(&["wrong", "right"]);
        for _ in 0..5 {
            let Ok(unlocked) = passphrases.unlock(Path::new("key"), is_right);
            assert_eq!(unlocked, UnlockOutcome::Tried(true));
        }
        assert_eq!(person.asked.load(Ordering::SeqCst), 2);
    }

    #[test]
    fn prompting_stops_after_three_wrong_or_one_missing_passphrase() {
        let (invalid, passphrases) = person(&["a", "b", "c", "right"]);
        for _ in 0..2 {
            let Ok(unlocked) = passphrases.unlock(Path::new("key"), is_right);
            assert_eq!(unlocked, UnlockOutcome::Wrong);
        }
        assert_eq!(invalid.asked.load(Ordering::SeqCst), 3);
        let (silent, passphrases) = person(&[]);
        for _ in 0..2 {
            let Ok(unlocked) = passphrases.unlock(Path::new("key"), is_right);
            assert_eq!(unlocked, UnlockOutcome::NotEntered);
        }
        assert_eq!(silent.asked.load(Ordering::SeqCst), 1);
    }

    #[test]
    fn no_prompt_without_a_prompter() {
        let Ok(unlocked) = Passphrases::new(None).unlock(Path::new("key"), is_right);
        assert_eq!(unlocked, UnlockOutcome::NotEntered);
    }
}
