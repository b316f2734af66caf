//! Message fragments shared by commands, so that each condition is described the same way everywhere.

mod failures;
mod repeats;
mod sites;

use std::collections::{BTreeMap, BTreeSet};

use super::ui::strip_errno;
use crate::compose::rules::services::Kept;
use crate::compose::rules::services::Wait;
use crate::mesh::tunnel::TUNNEL_SERVICE;
use crate::mesh::{Hold, Mesh};
use crate::provision::ProvisionId;
use crate::push::{Blocker, Reason};
use crate::types::ServiceName;

pub(crate) use crate::ops::text::{list, short_list};
pub(crate) use failures::{aftermath, failure_of, found_release, problem, step};
pub(crate) use repeats::folded;
pub(crate) use sites::{authority, authority_expiry, expiry, identity, renewal};

/// The condition for copying the files of a service that grid cannot stop.
pub(crate) fn other_writers(service: &ServiceName) -> String {
    format!(
        "grid can stop only the processes in `run`, so anything else that writes the files of {service} must be stopped first"
    )
}

/// `2 machines`.
pub(crate) fn count(n: usize, noun: &str) -> String {
    let plural = if n == 1 { "" } else { "s" };
    format!("{n} {noun}{plural}")
}

/// `420 bytes`, `1.2 KiB`.
pub(crate) fn bytes(n: u64) -> String {
    const UNITS: [&str; 4] = ["KiB", "MiB", "GiB", "TiB"];
    if n < 1024 {
        return count(usize::try_from(n).unwrap_or(usize::MAX), "byte");
    }
    let mut tenths = n.saturating_mul(10) / 1024;
    let mut unit = UNITS.iter();
    let mut name = unit.next();
    while tenths >= 10_240 {
        let Some(larger) = unit.next() else { break };
        tenths /= 1024;
        name = Some(larger);
    }
    format!(
        "{}.{} {}",
        tenths / 10,
        tenths % 10,
        name.copied().unwrap_or("bytes")
    )
}

/// Shortens every SHA-256 digest in a line to 12 characters.
pub(crate) fn short_digests(line: &str) -> String {
    let is_digest = |word: &&str| word.len() == 64 && word.bytes().all(|b| b.is_ascii_hexdigit());
    let words = line.split(' ').map(|word| match word.get(..12) {
        Some(short) if is_digest(&word) => short,
        _ => word,
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Lists `first`, then counts the remainder out of `all` items.
pub(crate) fn first_of<T: std::fmt::Display>(
    first: impl IntoIterator<Item = T>,
    all: usize,
) -> String {
    let mut more = all;
    let named = list(first.into_iter().inspect(|_| more = more.saturating_sub(1)));
    match more {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

/// Describes why a machine is behind.
pub(crate) fn reasons(reasons: &[Reason]) -> String {
    // A moved machine was queried and is empty at its new location, so its state is not unknown.
    let is_moved = reasons.contains(&Reason::Moved);
    let is_shown = |reason: &&Reason| !(is_moved && **reason == Reason::Uncertain);
    let phrases: Vec<String> = reasons
        .iter()
        .filter(is_shown)
        .map(|reason| match reason {
            Reason::Uncertain => "state unknown".to_owned(),
            Reason::NeedsMint(ids) => format!("to be minted: {}", list(ids)),
            Reason::NeedsIdentity => "site has no identity yet".to_owned(),
            Reason::NeedsRenewal => "site identity is due for renewal".to_owned(),
            Reason::NeverSent => "never sent".to_owned(),
            Reason::TakenOver => "takeover of a release sent from elsewhere".to_owned(),
            Reason::Moved => "not yet deployed at its new location".to_owned(),
            Reason::Differs(differences) => differences
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("; "),
            Reason::Uncomposable(why) => format!("cannot be composed: {}", strip_errno(why)),
        })
        .collect();
    phrases.join("; ")
}

/// `billing waits for broker on atlas`.
pub(crate) fn wait(mesh: &Mesh, service: &ServiceName, wait: &Wait) -> String {
    match wait {
        Wait::Grant(providers) if providers.contains(service) => {
            format!("{service} waits for its data")
        }
        Wait::Grant(providers) => {
            let providers = providers.iter().map(|provider| located(mesh, provider));
            format!("{service} waits for {}", list(providers))
        }
        Wait::Removal(nodes) => format!("{service} waits until it is removed from {}", list(nodes)),
    }
}

/// Like [`wait`], followed by each provider's blockers.
pub(crate) fn wait_blocked(
    mesh: &Mesh,
    service: &ServiceName,
    why: &Wait,
    by: &BTreeMap<ServiceName, BTreeSet<Blocker>>,
) -> String {
    let text = wait(mesh, service, why);
    // `wait` already mentions unassigned providers.
    let mut by = by.clone();
    by.remove(service);
    for (provider, blockers) in &mut by {
        blockers.remove(&Blocker::Unassigned);
        // A service that waits for a serving machine needs no account.
        if mesh.consumption(provider, service).is_none() {
            blockers.retain(|blocker| !matches!(blocker, Blocker::Pending(_)));
        }
    }
    match blocked(&by) {
        by if by.is_empty() => text,
        by => format!("{text}: {by}"),
    }
}

/// Describes all waiting services of one machine.
pub(crate) fn waits(mesh: &Mesh, waiting: &BTreeMap<ServiceName, Wait>) -> String {
    waiting
        .iter()
        .map(|(service, why)| wait(mesh, service, why))
        .collect::<Vec<_>>()
        .join("; ")
}

/// `broker on atlas`.
fn located(mesh: &Mesh, service: &ServiceName) -> String {
    match mesh.services.get(service).map(|service| &service.nodes) {
        Some(nodes) if !nodes.is_empty() => format!("{service} on {}", list(nodes)),
        None if service.as_str() == TUNNEL_SERVICE => service.to_string(),
        _ => format!("{service}, which is unassigned"),
    }
}

/// Describes why a provider has not acknowledged a grant.
pub(crate) fn blocker(provider: &ServiceName, blocker: &Blocker) -> String {
    match blocker {
        Blocker::Unassigned => format!("{provider} is unassigned"),
        Blocker::OnHold(node, reason) => format!("{node} is on hold ({reason})"),
        Blocker::Failed(node) => format!("{node} failed"),
        Blocker::Uncertain(node) => format!("state of {node} is unknown"),
        Blocker::Waits(node) => format!("{provider} on {node} is also waiting"),
        Blocker::Revoked => format!("an account that {provider} needs is revoked"),
        Blocker::Pending(node) => format!("{node} has not granted the account yet"),
    }
}

/// Lists the distinct blockers of a waiting service's providers.
pub(crate) fn blocked(blocked: &BTreeMap<ServiceName, BTreeSet<Blocker>>) -> String {
    let phrases: BTreeSet<String> = blocked
        .iter()
        .flat_map(|(provider, blockers)| blockers.iter().map(|one| blocker(provider, one)))
        .collect();
    list(phrases)
}

/// `in the rack on Monday, until 2026-12-01`.
pub(crate) fn hold(hold: &Hold) -> String {
    match hold.until {
        Some(until) => format!("{}, until {until}", hold.reason),
        None => hold.reason.clone(),
    }
}

/// Describes the grant lists that are out of date on a machine on hold.
pub(crate) fn outdated_grants(providers: &BTreeSet<ServiceName>) -> String {
    format!("grant list of {} is out of date", list(providers))
}

/// Describes the rotated secrets that stay valid because a machine on hold still uses them.
pub(crate) fn old_secrets(ids: &BTreeSet<ProvisionId>) -> String {
    let (secret, stays) = match ids.len() {
        1 => ("secret", "stays"),
        _ => ("secrets", "stay"),
    };
    format!(
        "uses the old {secret} of {}, which {stays} valid until this machine is updated",
        list(ids)
    )
}

/// Describes the consumers on a machine on hold whose secrets are no longer accepted.
pub(crate) fn locked_out(ids: &BTreeSet<ProvisionId>) -> String {
    let each = ids
        .iter()
        .map(|id| format!("{} is locked out of {}", id.consumer, id.provider));
    format!("{}: the deployed secret is no longer valid", list(each))
}

/// Like [`locked_out`], before the push that invalidates the secrets.
pub(crate) fn pending_lockout(ids: &BTreeSet<ProvisionId>) -> String {
    let each = ids
        .iter()
        .map(|id| format!("{} out of {}", id.consumer, id.provider));
    format!(
        "the next push invalidates the deployed secret and locks {}",
        list(each)
    )
}

/// Describes services that are assigned to a machine on hold and not deployed anywhere.
pub(crate) fn not_running(services: &BTreeSet<ServiceName>) -> String {
    format!(
        "{} will not run anywhere until this machine is updated",
        list(services)
    )
}

/// Describes the files and services that remain at a machine's previous locations.
pub(crate) fn left_behind(locations: &[String], running: &BTreeSet<ServiceName>) -> String {
    let running = if running.is_empty() {
        String::new()
    } else {
        format!("; {} may still run there", short_list(running))
    };
    format!(
        "old files, including any secrets, remain at {}{running}",
        list(locations)
    )
}

/// Describes services that stay on a machine they are no longer assigned to.
pub(crate) fn keeps(kept: &Kept) -> String {
    list(kept.iter().map(|(service, users)| match users.len() {
        0 => format!("keeps {service} until its move completes"),
        1 => format!("keeps {service}, which {} uses", list(users)),
        _ => format!("keeps {service}, which {} use", short_list(users)),
    }))
}

/// Describes a consumer that uses its previous accounts until the new ones are granted.
pub(crate) fn outdated(service: &ServiceName, providers: &BTreeSet<ServiceName>) -> String {
    let (account, grants, one) = match providers.len() {
        1 => ("account", "grants", "one"),
        _ => ("accounts", "grant", "ones"),
    };
    format!(
        "{service} keeps its previous {account} until {} {grants} the new {one}",
        short_list(providers)
    )
}
