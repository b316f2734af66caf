//! Compares two manifests.

mod difference;
mod grants;
mod site;

use std::collections::BTreeSet;

pub use self::difference::Difference;
pub use self::grants::Account;
pub(in crate::push) use self::grants::accounts;
use self::site::site_changes;
use crate::compose::depends_on_maintenance;
use crate::compose::parts::{FilesByPath, Parts};
use crate::compose::rules::serving::MARKER_PREFIX;
use crate::compose::tunnel::is_peer_marker;
use crate::mesh::SITE_SERVICE;
use crate::state::images;
use crate::state::manifest::{Grants, Manifest, ServiceManifest};
use crate::state::steps::MAINTENANCE_PAGE;
use crate::state::version::Version;
use crate::types::{ReleasePath, ServiceName};

/// The differences between two manifests. Empty only if they are equal.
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
    let (changes, reported) = if name.as_str() == SITE_SERVICE {
        site_changes((held, wanted), &changed)
    } else {
        (Vec::new(), 0)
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
    // The drop-ins of all workers have one name.
    steps.dedup();
    let is_listing = |step: &String| step.starts_with(MARKER_PREFIX);
    let has_other_servers = steps.iter().any(is_listing);
    let is_image = |step: &String| step.starts_with(images::MARKER);
    let has_other_image = steps.iter().any(is_image);
    steps.retain(|step| !is_listing(step) && !is_image(step));
    if has_other_image {
        steps.retain(|step| step != images::CONTROL_FILE);
    }
    let has_other_maintenance = steps.iter().any(|step| step == MAINTENANCE_PAGE);
    steps.retain(|step| !has_other_maintenance || !depends_on_maintenance(step));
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
        ("maintenance", has_other_maintenance),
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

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
