//! Compares two manifests and describes the differences.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::compose::parts::{FilesByPath, Parts};
use crate::compose::rules::serving::MARKER_PREFIX;
use crate::compose::site::{AUTHORITIES, CERTIFICATE, KEY, PEERS};
use crate::compose::tunnel::is_peer_marker;
use crate::mesh::SITE_SERVICE;
use crate::state::images;
use crate::state::manifest::{Grants, Manifest, ServiceManifest, Step};
use crate::state::version::Version;
use crate::types::{MeshName, NodeName, ReleasePath, ServiceName};

/// An account added to or removed from a grant list.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct Account {
    /// The consumer.
    pub consumer: ServiceName,
    /// The account's generation.
    pub generation: u32,
    /// Whether the consumer has another generation in either list. If so, generation 1 is printed explicitly.
    #[serde(skip)]
    #[schemars(skip)]
    pub is_one_of_several: bool,
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.consumer)?;
        if self.generation > 1 || self.is_one_of_several {
            write!(f, " (generation {})", self.generation)?;
        }
        Ok(())
    }
}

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

/// A difference between a machine's acknowledged and desired release.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "what")]
pub enum Difference {
    /// A service is added.
    Comes {
        /// The service.
        service: ServiceName,
        /// The number of files.
        files: usize,
    },
    /// A service is removed.
    Leaves {
        /// The service.
        service: ServiceName,
    },
    /// The entries of a grant list change.
    Grants {
        /// The provider.
        provider: ServiceName,
        /// The accounts added.
        added: Vec<Account>,
        /// The accounts removed.
        removed: Vec<Account>,
    },
    /// A consumer's account is added, replaced or removed.
    Binding {
        /// The service.
        service: ServiceName,
        /// The provider.
        provider: ServiceName,
        /// The new generation, or null if the binding is removed.
        generation: Option<u32>,
    },
    /// A binding keeps its account, but its host, port or permissions change.
    Rebound {
        /// The service.
        service: ServiceName,
        /// The provider.
        provider: ServiceName,
    },
    /// A grant list's text changes, but its accounts do not.
    List {
        /// The provider.
        provider: ServiceName,
    },
    /// An unchanged grant list is reloaded, because the provider left another machine that may share its accounts.
    Reload {
        /// The provider.
        provider: ServiceName,
    },
    /// Files of a service change.
    Files {
        /// The service.
        service: ServiceName,
        /// The number of files.
        changed: usize,
    },
    /// Only the owner or mode of files changes.
    Access {
        /// The service.
        service: ServiceName,
        /// The number of files.
        files: usize,
    },
    /// The site's identity, peers or certificate authorities change.
    Site {
        /// The service that the site is delivered as.
        service: ServiceName,
        /// The changes.
        changes: Vec<SiteChange>,
    },
    /// Commands of a service change.
    Commands {
        /// The service.
        service: ServiceName,
        /// Any of `test`, `migrate`, `load`, `verify`, `apply`, `check` and `remove`.
        steps: Vec<String>,
    },
    /// Timeouts, `wait`, or a provider's host or settings change.
    Settings {
        /// The service.
        service: ServiceName,
        /// Any of `time limits`, `version`, `wait`, `host` and `provides`.
        of: Vec<String>,
    },
    /// An unchanged service is reapplied: it was forgotten, the machine lost its token, or the machine was sent to at
    /// another location in between.
    Again {
        /// The service.
        service: ServiceName,
    },
    /// A newer grant list stayed loaded after a rollback and is not part of a release yet.
    Stayed {
        /// The provider.
        provider: ServiceName,
    },
    /// `grid forget` marked a service as gone from the machine.
    Forgotten {
        /// The service.
        service: ServiceName,
    },
    /// The acknowledged release has a different mesh name.
    OtherMesh {
        /// The previous name.
        was: MeshName,
    },
    /// The acknowledged release has a different machine name.
    OtherMachine {
        /// The previous name.
        was: NodeName,
    },
    /// The acknowledged release has a different manifest format.
    OtherFormat,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Comes { service, files } => {
                write!(f, "{service} added, {}", count(*files, "file"))
            }
            Self::Leaves { service } => write!(f, "{service} removed"),
            Self::Grants {
                provider,
                added,
                removed,
            } => {
                write!(f, "grants of {provider}:")?;
                for account in added {
                    write!(f, " +{account}")?;
                }
                for account in removed {
                    write!(f, " -{account}")?;
                }
                if added.is_empty() && removed.is_empty() {
                    write!(f, " permissions changed")?;
                }
                Ok(())
            }
            Self::Binding {
                service,
                provider,
                generation: Some(generation),
            } => write!(f, "{service} gets generation {generation} of {provider}"),
            Self::Binding {
                service, provider, ..
            } => write!(f, "{service} no longer uses {provider}"),
            Self::Rebound { service, provider } => {
                write!(f, "binding of {service} to {provider} changed")
            }
            Self::List { provider } => write!(f, "grant list of {provider} changed"),
            Self::Reload { provider } => write!(
                f,
                "{provider} left another machine, so its grant list needs reloading"
            ),
            Self::Files { service, changed } => {
                write!(f, "{} of {service} changed", count(*changed, "file"))
            }
            Self::Access { service, files } => write!(
                f,
                "owner or mode of {} of {service} changed",
                count(*files, "file")
            ),
            Self::Site { changes, .. } => {
                for (n, change) in changes.iter().enumerate() {
                    let comma = if n == 0 { "" } else { ", " };
                    write!(f, "{comma}{change}")?;
                }
                Ok(())
            }
            Self::Commands { service, steps } => {
                let plural = if steps.len() == 1 { "" } else { "s" };
                // By the keys of the declaration: what reads a list back is the `check` of `provides`.
                let keys = steps.iter().map(|step| match step.as_str() {
                    step if step == Step::Verify.name() => "check of provides",
                    step => step,
                });
                let keys: Vec<&str> = keys.collect();
                write!(
                    f,
                    "command{plural} of {service} changed: {}",
                    keys.join(", ")
                )
            }
            Self::Settings { service, of } => {
                write!(f, "settings of {service} changed: {}", of.join(", "))
            }
            Self::Again { service } => write!(f, "{service} needs reapplying"),
            Self::Stayed { provider } => {
                write!(f, "grant list of {provider} stayed loaded after a rollback")
            }
            Self::Forgotten { service } => write!(f, "{service} was forgotten"),
            Self::OtherMesh { was } => write!(f, "mesh renamed from {was}"),
            Self::OtherMachine { was } => write!(f, "machine renamed from {was}"),
            Self::OtherFormat => f.write_str("manifest format changed"),
        }
    }
}

fn count(n: usize, what: &str) -> String {
    let plural = if n == 1 { "" } else { "s" };
    format!("{n} {what}{plural}")
}

impl Difference {
    /// Whether the difference concerns the service `name`.
    fn is_of(&self, name: &ServiceName) -> bool {
        match self {
            Self::Comes { service, .. }
            | Self::Leaves { service }
            | Self::Grants {
                provider: service, ..
            }
            | Self::Binding { service, .. }
            | Self::Rebound { service, .. }
            | Self::List { provider: service }
            | Self::Reload { provider: service }
            | Self::Files { service, .. }
            | Self::Access { service, .. }
            | Self::Site { service, .. }
            | Self::Commands { service, .. }
            | Self::Settings { service, .. }
            | Self::Again { service }
            | Self::Stayed { provider: service }
            | Self::Forgotten { service } => service == name,
            Self::OtherMesh { .. } | Self::OtherMachine { .. } | Self::OtherFormat => false,
        }
    }
}

/// The differences between two manifests. Empty only if they are equal.
#[must_use]
pub fn differences(held: &Manifest, wanted: &Manifest) -> Vec<Difference> {
    let mut found = Vec::new();
    if held.format != wanted.format {
        found.push(Difference::OtherFormat);
    }
    if held.mesh != wanted.mesh {
        found.push(Difference::OtherMesh {
            was: held.mesh.clone(),
        });
    }
    if held.node != wanted.node {
        found.push(Difference::OtherMachine {
            was: held.node.clone(),
        });
    }
    for (name, new) in &wanted.services {
        match held.services.get(name) {
            Some(old) => compare(name, (held, old), (wanted, new), &mut found),
            None => found.push(Difference::Comes {
                service: name.clone(),
                files: new.files.len(),
            }),
        }
    }
    for name in held.services.keys() {
        if !wanted.services.contains_key(name) {
            found.push(Difference::Leaves {
                service: name.clone(),
            });
        }
    }
    found
}

fn compare(
    name: &ServiceName,
    (held, old): (&Manifest, &ServiceManifest),
    (wanted, new): (&Manifest, &ServiceManifest),
    found: &mut Vec<Difference>,
) {
    if old == new {
        return;
    }
    let is_bound = !old.bindings.is_empty() || !new.bindings.is_empty();
    let (old_files, new_files) = (
        Parts::of(name, old, is_bound),
        Parts::of(name, new, is_bound),
    );
    let none = Grants::new();
    let before = old.grants.as_ref().unwrap_or(&none);
    let after = new.grants.as_ref().unwrap_or(&none);
    if before != after {
        found.push(Difference::Grants {
            provider: name.clone(),
            added: accounts(after, before),
            removed: accounts(before, after),
        });
    } else if rewritten(&old_files.list, &new_files.list).next().is_some() {
        found.push(Difference::List {
            provider: name.clone(),
        });
    }
    let bound: Vec<&ReleasePath> = rewritten(&old_files.bound, &new_files.bound).collect();
    let count_before = found.len();
    bindings(name, old, new, &bound, found);
    let is_rebound = found.len() > count_before;
    let mut changed: Vec<&ReleasePath> = rewritten(&old_files.own, &new_files.own).collect();
    if !is_rebound {
        changed.extend(bound); // another grid version may render the environment file differently
    }
    let (changes, reported) = match name.as_str() == SITE_SERVICE {
        true => site_changes((held, wanted), &changed),
        false => (Vec::new(), 0),
    };
    if !changes.is_empty() {
        found.push(Difference::Site {
            service: name.clone(),
            changes,
        });
    }
    let changed = changed.len().saturating_sub(reported);
    if changed > 0 {
        found.push(Difference::Files {
            service: name.clone(),
            changed,
        });
    }
    let reassigned = [
        (&old_files.own, &new_files.own),
        (&old_files.bound, &new_files.bound),
        (&old_files.list, &new_files.list),
    ];
    let reassigned = reassigned.map(|(old, new)| {
        let differing = differing(old, new);
        differing
            .filter(|path| is_reassigned(old, new, path))
            .count()
    });
    let reassigned: usize = reassigned.iter().sum();
    if reassigned > 0 {
        found.push(Difference::Access {
            service: name.clone(),
            files: reassigned,
        });
    }
    let (marker, mut steps): (Vec<String>, Vec<String>) =
        differing(&old_files.commands, &new_files.commands)
            .map(|path| path.as_str().rsplit('/').next().unwrap_or_default())
            .map(str::to_owned)
            .partition(|step| step == Version::MARKER);
    let is_listing = |step: &String| step.starts_with(MARKER_PREFIX);
    let has_other_servers = steps.iter().any(is_listing);
    let is_image = |step: &String| step.starts_with(images::MARKER);
    let has_other_image = steps.iter().any(is_image);
    steps.retain(|step| !is_listing(step) && !is_image(step));
    if has_other_image {
        steps.retain(|step| step != images::CONTROL_FILE);
    }
    let has_other_peers = steps.iter().any(|step| is_peer_marker(name.as_str(), step));
    if !steps.is_empty() && !has_other_peers {
        found.push(Difference::Commands {
            service: name.clone(),
            steps,
        });
    }
    // Changed settings usually show up in the grant list or commands; avoid reporting them twice.
    let is_reported = found.iter().any(|difference| difference.is_of(name));
    let of: Vec<String> = [
        ("time limits", old.limits != new.limits),
        ("image", has_other_image),
        ("version", !marker.is_empty() && !is_reported),
        ("serving machines", has_other_servers),
        ("peers", has_other_peers),
        ("wait", old.unwaited != new.unwaited && !is_reported),
        ("host", old.endpoint != new.endpoint && !is_reported),
        ("provides", old.provides != new.provides && !is_reported),
    ]
    .into_iter()
    .filter(|(_, differs)| *differs)
    .map(|(what, _)| what.to_owned())
    .collect();
    if !of.is_empty() {
        found.push(Difference::Settings {
            service: name.clone(),
            of,
        });
    }
    let is_reported = found.iter().any(|difference| difference.is_of(name));
    if old.reloads != new.reloads && !is_reported {
        found.push(Difference::Reload {
            provider: name.clone(),
        });
    }
    if old.again != new.again && !is_reported {
        found.push(Difference::Again {
            service: name.clone(),
        });
    }
}

/// The site changes, and the number of `changed` files that they account for.
fn site_changes(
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
            match after.knows > before.knows {
                true => SiteChange::Peers,
                false => SiteChange::List,
            },
            1,
        );
    }
    if is(AUTHORITIES) {
        report(SiteChange::Authorities, 1);
    }
    (changes, reported)
}

/// Adds the differences in a consumer's bindings. `rewritten` lists the binding files whose content changed.
fn bindings(
    name: &ServiceName,
    old: &ServiceManifest,
    new: &ServiceManifest,
    rewritten: &[&ReleasePath],
    found: &mut Vec<Difference>,
) {
    for (provider, bound) in &new.bindings {
        let earlier = old.bindings.get(provider);
        let directory = format!("services/{name}/bindings/{provider}/");
        if earlier.is_none_or(|earlier| earlier.generation != bound.generation) {
            found.push(Difference::Binding {
                service: name.clone(),
                provider: provider.clone(),
                generation: Some(bound.generation.number),
            });
        } else if earlier != Some(bound)
            || rewritten
                .iter()
                .any(|path| path.as_str().starts_with(&directory))
        {
            found.push(Difference::Rebound {
                service: name.clone(),
                provider: provider.clone(),
            });
        }
    }
    for provider in old.bindings.keys() {
        if !new.bindings.contains_key(provider) {
            found.push(Difference::Binding {
                service: name.clone(),
                provider: provider.clone(),
                generation: None,
            });
        }
    }
}

/// The paths at which two sets of files differ.
fn differing<'a>(
    old: &FilesByPath<'a>,
    new: &FilesByPath<'a>,
) -> impl Iterator<Item = &'a ReleasePath> {
    let paths: BTreeSet<&ReleasePath> = old.keys().chain(new.keys()).copied().collect();
    paths
        .into_iter()
        .filter(|path| old.get(path) != new.get(path))
}

/// The paths that differ in more than owner and mode.
fn rewritten<'a>(
    old: &FilesByPath<'a>,
    new: &FilesByPath<'a>,
) -> impl Iterator<Item = &'a ReleasePath> {
    differing(old, new).filter(|path| !is_reassigned(old, new, path))
}

/// Whether a file has the same content and install path in both sets.
fn is_reassigned(old: &FilesByPath<'_>, new: &FilesByPath<'_>, path: &ReleasePath) -> bool {
    let content = |files: &FilesByPath<'_>| {
        let file = *files.get(path)?;
        Some((file.sha256, file.install.clone()))
    };
    content(old).is_some() && content(old) == content(new)
}

/// The accounts of `of` that are not on `without`, each generation once.
pub(in crate::push) fn accounts(of: &Grants, without: &Grants) -> Vec<Account> {
    let mut first = BTreeMap::new();
    let mut several = BTreeSet::new();
    for grant in of.iter().chain(without) {
        if *first.entry(&grant.consumer).or_insert(grant.generation) != grant.generation {
            several.insert(&grant.consumer);
        }
    }
    let excluded: BTreeSet<_> = without
        .iter()
        .map(|grant| (&grant.consumer, grant.generation))
        .collect();
    let mut accounts: Vec<Account> = of
        .iter()
        .filter(|grant| !excluded.contains(&(&grant.consumer, grant.generation)))
        .map(|grant| Account {
            consumer: grant.consumer.clone(),
            generation: grant.generation.number,
            is_one_of_several: several.contains(&grant.consumer),
        })
        .collect();
    accounts.dedup();
    accounts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{bound, name, node, with};
    use crate::kinds::Endpoint;
    use crate::state::manifest::{FORMAT, FileEntry};
    use crate::types::{Digest, MeshName};

    fn manifest(service: &str, manifest: ServiceManifest) -> Manifest {
        Manifest {
            format: FORMAT,
            mesh: MeshName::new("prod").unwrap(),
            node: node("m0"),
            services: BTreeMap::from([(name(service), manifest)]),
            site: None,
        }
    }

    fn reported(held: &Manifest, wanted: &Manifest) -> String {
        let reported: Vec<String> = differences(held, wanted)
            .iter()
            .map(ToString::to_string)
            .collect();
        reported.join("; ")
    }

    fn file(path: &str, content: &str) -> FileEntry {
        FileEntry {
            path: ReleasePath::new(path).unwrap(),
            mode: 0o644,
            owner: None,
            sha256: Digest::of(content.as_bytes()),
            size: 1,
            install: None,
        }
    }

    /// The differences reported after applying `change` to a service.
    fn changed(change: impl Fn(&mut ServiceManifest)) -> String {
        let mut service = bound("broker:1@m1");
        service.files = vec![
            file("commands/web/apply", "a"),
            file("services/web/bindings/broker/host", "m1"),
            file("services/web/web.conf", "a"),
            file("services/web/web.env", "m1"),
        ]
        .into();
        let before = manifest("web", service.clone());
        change(&mut service);
        reported(&before, &manifest("web", service))
    }

    #[test]
    fn each_manifest_difference_has_specific_reason() {
        let touch = |path: &'static str| {
            move |service: &mut ServiceManifest| {
                let mut files = service.files.to_vec();
                for entry in &mut files {
                    if entry.path.as_str() == path {
                        *entry = file(path, "b");
                    }
                }
                service.files = files.into();
            }
        };
        let all = [
            changed(|service| service.limits.check += 1),
            changed(|service| {
                service.unwaited.insert(name("broker"));
            }),
            changed(|service| {
                service.endpoint = Some(Endpoint {
                    host: "vip".to_owned(),
                    port: 5672,
                });
            }),
            changed(|service| service.bindings = bound("broker:1@m2").bindings),
            changed(|service| service.bindings = bound("broker:2@m1").bindings),
            changed(|service| service.bindings.clear()),
            changed(touch("services/web/bindings/broker/host")),
            changed(touch("services/web/web.conf")),
            changed(touch("services/web/web.env")),
            changed(|service| {
                let mut files = service.files.to_vec();
                for entry in files.iter_mut().skip(1) {
                    entry.owner = Some("web".to_owned());
                }
                service.files = files.into();
            }),
            changed(touch("commands/web/apply")),
            changed(|service| service.again += 1),
            changed(|_| ()),
        ];
        insta::assert_snapshot!(all.join("\n"), @r#"
        settings of web changed: time limits
        settings of web changed: wait
        settings of web changed: host
        binding of web to broker changed
        web gets generation 2 of broker
        web no longer uses broker
        binding of web to broker changed
        1 file of web changed
        1 file of web changed
        owner or mode of 3 files of web changed
        command of web changed: apply
        web needs reapplying
        "#);
    }

    #[test]
    fn reformatted_grant_list_is_not_reported_as_file_change() {
        let with_list = |content| {
            let mut service = with("billing:1");
            service.files = vec![
                file("commands/broker/empty", content),
                file("services/broker/grants.json", content),
            ]
            .into();
            manifest("broker", service)
        };
        insta::assert_snapshot!(reported(&with_list("a"), &with_list("b")), @"grant list of broker changed");
    }

    #[test]
    fn mesh_and_machine_renames_are_reported() {
        let before = manifest("broker", with(""));
        let mut after = before.clone();
        after.mesh = MeshName::new("try").unwrap();
        after.node = node("m1");
        insta::assert_snapshot!(reported(&before, &after), @"mesh renamed from prod; machine renamed from m0");
    }
}
