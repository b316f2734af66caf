//! The changes to a machine's site between two releases.

use std::fmt;

use crate::signals::site::{AUTHORITIES, CERTIFICATE, KEY, PEERS};
use crate::state::manifest::Manifest;
use crate::types::ReleasePath;

/// A change to a machine's site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SiteChange {
    /// The site switches to the identity with this number.
    Identity(u32),
    /// The peer list gains newly minted identities.
    Peers,
    /// The peer list changes otherwise: sites are added or removed, addresses change, or old pins are dropped.
    List,
    /// The trusted certificate authorities change.
    Authorities,
}

impl fmt::Display for SiteChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Identity(number) => write!(f, "site switches to identity {number}"),
            Self::Peers => f.write_str("peer identities renewed"),
            Self::List => f.write_str("peer list changed"),
            Self::Authorities => f.write_str("certificate authorities changed"),
        }
    }
}

/// The site changes, and the number of `changed` files that they account for.
pub(super) fn site_changes(
    (held, wanted): (&Manifest, &Manifest),
    changed: &[&ReleasePath],
) -> (Vec<SiteChange>, usize) {
    let (Some(before), Some(after)) = (&held.site, &wanted.site) else {
        return (Vec::new(), 0);
    };
    let is = |file: &str| {
        let mut names = changed.iter().map(|path| path.as_str().rsplit('/').next());
        names.any(|name| name == Some(file))
    };
    let (mut changes, mut reported) = (Vec::new(), 0_usize);
    let mut report = |change: SiteChange, files: usize| {
        changes.push(change);
        reported = reported.saturating_add(files);
    };
    if let Some(number) = after.identity
        && before.identity != after.identity
    {
        let files = [CERTIFICATE, KEY];
        report(
            SiteChange::Identity(number),
            files.iter().filter(|name| is(name)).count(),
        );
    }
    if is(PEERS) {
        report(
            if after.knows > before.knows {
                SiteChange::Peers
            } else {
                SiteChange::List
            },
            1,
        );
    }
    if is(AUTHORITIES) {
        report(SiteChange::Authorities, 1);
    }
    (changes, reported)
}
