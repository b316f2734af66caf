//! Host key verification, which always precedes authentication.
//!
//! known_hosts files are parsed here because libssh2 ignores ports, `@revoked` and `@cert-authority`.

use std::collections::{BTreeSet, HashMap};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use ring::hmac;

use super::patterns::any_match;
use super::route::Route;
use crate::delivery::error::DeliveryError;
use crate::delivery::ssh_files::read_limited;
use crate::types::Digest;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Marker {
    None,
    Revoked,
    Authority,
}

/// The key of a known_hosts line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    marker: Marker,
    kind: String,
    key: Vec<u8>,
    /// File and line.
    place: String,
}

/// The hosts of a known_hosts line.
enum Hosts {
    /// In lower case.
    Patterns(String),
    Hashed {
        salt: hmac::Key,
        hash: Vec<u8>,
    },
}

impl Hosts {
    fn parse(word: &str) -> Option<Self> {
        let Some(hashed) = word.strip_prefix('|') else {
            return Some(Self::Patterns(word.to_lowercase()));
        };
        let (salt, hash) = hashed.strip_prefix("1|")?.split_once('|')?;
        Some(Self::Hashed {
            salt: hmac::Key::new(
                hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
                &STANDARD.decode(salt).ok()?,
            ),
            hash: STANDARD.decode(hash).ok()?,
        })
    }

    fn contains(&self, name: &str) -> bool {
        match self {
            Self::Patterns(patterns) => any_match(patterns.split(','), name),
            Self::Hashed { salt, hash } => hmac::verify(salt, name.as_bytes(), hash).is_ok(),
        }
    }
}

/// The lines of one file.
#[derive(Default)]
struct KnownHostsFile {
    entries: Vec<Entry>,
    /// The positions in `entries` for each literal name, so that a large mesh needs no search for each machine.
    literal: HashMap<String, Vec<usize>>,
    others: Vec<(Hosts, usize)>,
}

impl KnownHostsFile {
    fn add(&mut self, hosts: Hosts, entry: Entry) {
        let position = self.entries.len();
        self.entries.push(entry);
        match hosts {
            Hosts::Patterns(names) if !names.contains(['*', '?', '!']) => {
                for name in names.split(',') {
                    self.literal
                        .entry(name.to_owned())
                        .or_default()
                        .push(position);
                }
            }
            hosts => self.others.push((hosts, position)),
        }
    }

    fn entries_of(&self, name: &str) -> impl Iterator<Item = &Entry> {
        let matching = self.others.iter().filter(|(hosts, _)| hosts.contains(name));
        let mut positions: BTreeSet<_> = matching.map(|(_, position)| *position).collect();
        positions.extend(self.literal.get(name).into_iter().flatten());
        positions
            .into_iter()
            .filter_map(|position| self.entries.get(position))
    }
}

/// Reads each known_hosts file once, for any number of machines.
#[derive(Default)]
pub(super) struct KnownHostsFiles(HashMap<PathBuf, KnownHostsFile>);

impl KnownHostsFiles {
    /// Searches the files of `route`, skipping missing ones.
    pub(super) fn look_up(&mut self, route: &Route) -> Result<KnownHosts, DeliveryError> {
        let (name, mut entries) = (route.known_as(), Vec::new());
        for path in &route.known_hosts {
            if !self.0.contains_key(path) {
                let shown = path.strip_prefix(".").unwrap_or(path).display();
                let lines = parse(&text_of(path)?.unwrap_or_default(), &shown.to_string());
                self.0.insert(path.clone(), lines);
            }
            if let Some(file) = self.0.get(path) {
                entries.extend(file.entries_of(&name).cloned());
            }
        }
        Ok(KnownHosts { entries })
    }

    /// Whether a connection is certain to find no entry for `route`.
    pub(super) fn lacks(&mut self, route: &Route) -> bool {
        let mut lacks = |route: &Route| self.look_up(route).is_ok_and(|known| known.is_empty());
        lacks(route) && lacks(&route.without_port())
    }
}

/// The known_hosts entries for one machine.
pub(super) struct KnownHosts {
    entries: Vec<Entry>,
}

impl KnownHosts {
    pub(super) fn read(route: &Route) -> Result<Self, DeliveryError> {
        KnownHostsFiles::default().look_up(route)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    fn plain_keys(&self) -> impl Iterator<Item = &Entry> {
        self.entries
            .iter()
            .filter(|entry| entry.marker == Marker::None)
    }

    pub(super) fn has_only_other_keys(&self, wanted: &str) -> bool {
        let mut keys = self.plain_keys().peekable();
        keys.peek().is_some() && keys.all(|entry| fingerprint(&entry.key) != wanted)
    }

    /// The host key algorithms that have a known key, to request from the server; `None` if there are none.
    pub(super) fn algorithms(&self) -> Option<String> {
        let mut kinds = Vec::new();
        for entry in self.plain_keys() {
            let algorithms = match entry.kind.as_str() {
                "ssh-rsa" => "rsa-sha2-512,rsa-sha2-256",
                kind => kind,
            };
            if !kinds.contains(&algorithms) {
                kinds.push(algorithms);
            }
        }
        (!kinds.is_empty()).then(|| kinds.join(","))
    }

    /// Fails if the server's key is unknown, changed or revoked.
    pub(super) fn verify(
        &self,
        route: &Route,
        node: &str,
        key: &[u8],
    ) -> Result<(), DeliveryError> {
        let host = route.shown();
        let fingerprint = fingerprint(key);
        let same = |marker| {
            self.entries
                .iter()
                .find(move |entry| entry.marker == marker && entry.key == key)
        };
        if let Some(entry) = same(Marker::Revoked) {
            return Err(DeliveryError::HostRevoked {
                host,
                fingerprint,
                place: entry.place.clone(),
            });
        }
        if same(Marker::None).is_some() {
            return Ok(());
        }
        let kind = kind_of(key);
        let first = |marker| self.entries.iter().find(move |e| e.marker == marker);
        // As in `ssh`, a valid certificate outranks an outdated plain key.
        Err(if let Some(entry) = first(Marker::Authority) {
            DeliveryError::HostCertified {
                host,
                place: entry.place.clone(),
            }
        } else if let Some(entry) = first(Marker::None) {
            DeliveryError::HostChanged {
                host,
                node: node.to_owned(),
                kind,
                fingerprint,
                place: entry.place.clone(),
            }
        } else {
            DeliveryError::HostUnknown {
                host,
                node: node.to_owned(),
                kind,
                fingerprint,
            }
        })
    }
}

/// `SHA256:` and the digest, as ssh-keygen prints it.
pub(super) fn fingerprint(key: &[u8]) -> String {
    let digest = Digest::of(key);
    format!("SHA256:{}", STANDARD_NO_PAD.encode(digest.as_bytes()))
}

/// The key type at the start of a key blob.
pub(super) fn kind_of(key: &[u8]) -> String {
    let length = key
        .first_chunk::<4>()
        .and_then(|length| usize::try_from(u32::from_be_bytes(*length)).ok());
    length
        .and_then(|length| key.get(4..)?.get(..length))
        .map_or_else(
            || "key".to_owned(),
            |kind| crate::delivery::protocol::message::sanitize(&String::from_utf8_lossy(kind)),
        )
}

fn text_of(path: &Path) -> Result<Option<String>, DeliveryError> {
    match read_limited(path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(DeliveryError::KnownHosts {
            file: path.display().to_string(),
            why: error.to_string(),
        }),
    }
}

/// Like `ssh`, skips invalid lines.
fn parse(text: &str, file: &str) -> KnownHostsFile {
    let mut lines = KnownHostsFile::default();
    for (number, line) in text.lines().enumerate() {
        let mut words = line.split_whitespace().peekable();
        let marker = match words.peek() {
            Some(&"@revoked") => Marker::Revoked,
            Some(&"@cert-authority") => Marker::Authority,
            Some(word) if word.starts_with('#') || word.starts_with('@') => continue,
            _ => Marker::None,
        };
        if marker != Marker::None {
            words.next();
        }
        let (Some(names), Some(kind), Some(key)) = (words.next(), words.next(), words.next())
        else {
            continue;
        };
        let (Some(hosts), Ok(key)) = (Hosts::parse(names), STANDARD.decode(key)) else {
            continue;
        };
        let entry = Entry {
            marker,
            kind: kind.to_owned(),
            key,
            place: format!("{file}:{}", number.saturating_add(1)),
        };
        lines.add(hosts, entry);
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::super::patterns::names_match;
    use super::*;

    #[test]
    fn oversized_known_hosts_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("known_hosts");
        let file = std::fs::File::create(&path).unwrap();
        file.set_len(4 * 1024 * 1024).unwrap();
        assert!(text_of(&path).is_ok());
        file.set_len(4 * 1024 * 1024 + 1).unwrap();
        let refused = text_of(&path).unwrap_err().to_string();
        assert!(
            refused.contains("file is larger than 4194304 bytes"),
            "{refused}"
        );
    }

    const ED: &str = "AAAAC3NzaC1lZDI1NTE5AAAAIGiv+k3Zz1fJYFvJ7j0nTbbQ8hFZ7CqEzC4R9d4G3kRZ";

    fn route(host: &str, port: u16) -> Route {
        Route {
            name: host.into(),
            host: host.into(),
            port,
            ..Route::default()
        }
    }

    fn known(text: &str, route: &Route) -> KnownHosts {
        let path = PathBuf::from("known_hosts");
        let mut files =
            KnownHostsFiles(HashMap::from([(path.clone(), parse(text, "known_hosts"))]));
        let route = Route {
            known_hosts: vec![path],
            ..route.clone()
        };
        files.look_up(&route).unwrap()
    }

    fn judged(text: &str, route: &Route) -> Result<(), DeliveryError> {
        known(text, route).verify(route, "atlas", &STANDARD.decode(ED).unwrap())
    }

    #[test]
    fn host_key_matches_only_exact_name_and_port() {
        let plain = format!("atlas,10.0.0.1 ssh-ed25519 {ED} comment\n");
        assert_eq!(judged(&plain, &route("ATLAS", 22)), Ok(()));
        assert_eq!(judged(&plain, &route("10.0.0.1", 22)), Ok(()));
        assert!(judged(&plain, &route("atlas", 2222)).is_err());
        let port = format!("# x\n\n[atlas]:2222 ssh-ed25519 {ED}\n");
        assert_eq!(judged(&port, &route("atlas", 2222)), Ok(()));
        assert!(judged(&port, &route("atlas", 22)).is_err());
    }

    #[test]
    fn unknown_changed_revoked_and_certified_keys_are_distinguished() {
        let atlas = route("atlas", 22);
        let other = ED.replace("kRZ", "kRA");
        insta::assert_snapshot!(judged("", &atlas).unwrap_err(), @"the host key of atlas:22 is not known: ssh-ed25519 SHA256:fx2sNuXD7Wc1vO7Or0lHzLG0ZW8NxciF4rJOmrGO/Pw");
        let changed = judged(&format!("x y\natlas ssh-ed25519 {other}\n"), &atlas);
        assert!(
            matches!(changed, Err(DeliveryError::HostChanged { place, .. }) if place == "known_hosts:2")
        );
        let revoked = format!("atlas ssh-ed25519 {ED}\n@revoked * ssh-ed25519 {ED}\n");
        assert!(matches!(
            judged(&revoked, &atlas),
            Err(DeliveryError::HostRevoked { .. })
        ));
        let certified = judged(
            &format!("@cert-authority *las ssh-ed25519 {other}\n"),
            &atlas,
        );
        assert!(matches!(
            certified,
            Err(DeliveryError::HostCertified { .. })
        ));
    }

    #[test]
    fn only_known_host_key_algorithms_are_requested() {
        let atlas = route("atlas", 22);
        let text =
            format!("atlas ssh-rsa {ED}\natlas ssh-ed25519 {ED}\nbor ecdsa-sha2-nistp256 {ED}\n");
        assert_eq!(
            known(&text, &atlas).algorithms().unwrap(),
            "rsa-sha2-512,rsa-sha2-256,ssh-ed25519"
        );
        assert_eq!(known("", &atlas).algorithms(), None);
    }

    #[test]
    fn host_patterns_support_wildcards_and_negation() {
        for (patterns, name, is) in [
            ("*.example.org", "a.example.org", true),
            ("*.example.org", "example.org", false),
            ("10.0.0.?", "10.0.0.7", true),
            ("10.0.0.?", "10.0.0.77", false),
            ("*,!atlas", "atlas", false),
            ("*,!atlas", "borealis", true),
            ("!atlas", "borealis", false),
            ("*a*b*", "xaxbx", true),
        ] {
            assert_eq!(names_match(patterns, name), is, "{patterns} {name}");
        }
    }

    #[test]
    fn a_hashed_name_is_found() {
        // As `ssh-keygen -H` writes [127.0.0.1]:2222.
        let hashed = "|1|AQIDBAUGBwgJCgsMDQ4PEBESExQ=|6nwC5rG6k7vxYwKIoAwPZGhI1VE=";
        let hosts = Hosts::parse(hashed).unwrap();
        assert!(hosts.contains("[127.0.0.1]:2222"));
        assert!(!hosts.contains("127.0.0.1"));
    }
}
