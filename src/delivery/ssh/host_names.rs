//! An index of the hosts in known_hosts files, for looking up a whole mesh. It verifies no key.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;

use super::patterns::names_match;
use super::route::Route;
use crate::delivery::ssh_files::read_limited;

#[derive(Default)]
pub(super) struct HostNames(HashMap<PathBuf, FileIndex>);

impl HostNames {
    pub(super) fn contains(&mut self, route: &Route) -> bool {
        let name = route.known_as();
        route.known_hosts.iter().any(|path| {
            let index = self.0.entry(path.clone()).or_insert_with(|| {
                // The connection reports an unreadable file.
                let bytes = read_limited(path).unwrap_or_default();
                FileIndex::parse(&String::from_utf8_lossy(&bytes))
            });
            index.contains(&name)
        })
    }
}

#[derive(Default)]
struct FileIndex {
    plain: HashSet<String>,
    patterns: Vec<String>,
    /// The salt and hash of each hashed name.
    hashed: Vec<(hmac::Key, Vec<u8>)>,
}

impl FileIndex {
    fn parse(text: &str) -> Self {
        let mut index = Self::default();
        let hosts = text.lines().filter_map(|line| {
            line.split_whitespace()
                .find(|word| *word != "@cert-authority")
        });
        for names in hosts.filter(|word| !word.starts_with(['#', '@'])) {
            if let Some(hashed) = parse_hashed(names) {
                index.hashed.push(hashed);
            } else if names.contains(['*', '?', '!']) {
                index.patterns.push(names.to_owned());
            } else {
                index.plain.extend(names.split(',').map(str::to_lowercase));
            }
        }
        index
    }

    fn contains(&self, name: &str) -> bool {
        let mut hashed = self.hashed.iter();
        self.plain.contains(name)
            || self.patterns.iter().any(|names| names_match(names, name))
            || hashed.any(|(salt, hash)| hmac::verify(salt, name.as_bytes(), hash).is_ok())
    }
}

fn parse_hashed(word: &str) -> Option<(hmac::Key, Vec<u8>)> {
    let (salt, hash) = word.strip_prefix("|1|")?.split_once('|')?;
    let salt = STANDARD.decode(salt).ok()?;
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &salt);
    Some((key, STANDARD.decode(hash).ok()?))
}
