//! The plan: a tab-separated form of the manifest that the receiving script can parse.
//!
//! ```text
//! plan 1
//! S name steps list loads applies others test load apply check remove
//! F mode owner service path
//! D mode owner - service path
//! I mode owner hash service install path
//! ```
//!
//! Services are listed in apply order. `steps` has one letter per defined command (`tlvacr`). `loads`, `applies` and
//! `others` are digests of the inputs to the load, apply and check steps; a step is skipped if its inputs are
//! unchanged. `mode` has the format of `stat -c %f`. A directory has the type `c`, without
//! permission bits if none are declared, and an absent file `e`. A missing value is `-`. No value contains a tab or a newline.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::Range;

use super::directories::Changes;
use super::directories::relative;
use super::layout::{DiskFile, on_disk};
use crate::mesh::Owner;
use crate::state::Release;
use crate::state::bundle::Bundle;
use crate::state::manifest::{FileEntry, Manifest, ServiceManifest, Step};
use crate::state::step_inputs::{ServiceInputs, restart_causes};
use crate::state::steps::{DeployStep, Effect, STEPS};
use crate::types::{Digest, ServiceName};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum PlanError {
    /// An owner that could forge a line.
    #[error("{path}: invalid owner {owner:?}")]
    Owner { path: String, owner: String },
}

/// The plan of a manifest, and the checksums of everything in the release.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub plan: Vec<u8>,
    /// `sums`, in the format of `sha256sum -c`: of all files, of the manifest and of the plan.
    pub sums: Vec<u8>,
    /// `manifest.json`.
    pub manifest: Vec<u8>,
    pub sections: BTreeMap<ServiceName, Section>,
}

/// The place of a service's lines, in bytes.
#[derive(Debug, Clone)]
pub(super) struct Section {
    /// Its `F` lines.
    pub plan: Range<usize>,
    /// The checksums of the files in its directory.
    pub sums: Range<usize>,
}

impl Plan {
    /// Renders the plan of `manifest`. Fails on an invalid owner.
    pub(super) fn of(manifest: &Manifest) -> Result<Self, PlanError> {
        let mut plan = String::from("plan 1\n");
        for name in manifest.apply_order() {
            if let Some(service) = manifest.services.get(name) {
                service_line(&mut plan, name, service);
            }
        }
        let mut installs = String::new();
        let mut sums = String::new();
        let mut sections = BTreeMap::new();
        for (name, service) in &manifest.services {
            let (plan_start, mut sums_start) = (plan.len(), None);
            for file in &service.files {
                let owner = owner_of(file)?;
                sums_start = relative(name, file).and(sums_start.or(Some(sums.len())));
                let mode = format!("{:x}", 0o100_000 | u32::from(file.mode));
                let path = &file.path;
                for DiskFile {
                    path,
                    mode,
                    owner,
                    is_link,
                } in on_disk(file)
                {
                    let owner = owner.unwrap_or("-");
                    let _ = writeln!(plan, "F\t{mode:x}\t{owner}\t{name}\t{path}");
                    if !is_link {
                        let _ = writeln!(sums, "{}  ./{path}", file.sha256);
                    }
                }
                if let Some(install) = &file.install {
                    let hash = file.sha256;
                    let _ = writeln!(
                        installs,
                        "I\t{mode}\t{owner}\t{hash}\t{name}\t{install}\t{path}"
                    );
                } else if file.is_directory() {
                    let _ = writeln!(installs, "D\t{mode}\t{owner}\t-\t{name}\t{path}");
                }
            }
            let section = Section {
                plan: plan_start..plan.len(),
                sums: sums_start.unwrap_or(sums.len())..sums.len(),
            };
            sections.insert(name.clone(), section);
        }
        plan.push_str(&installs);
        let manifest = manifest.canonical();
        let _ = writeln!(sums, "{}  ./manifest.json", Digest::of(&manifest));
        let _ = writeln!(sums, "{}  ./plan", Digest::of(plan.as_bytes()));
        Ok(Self {
            plan: plan.into_bytes(),
            sums: sums.into_bytes(),
            manifest,
            sections,
        })
    }
}

fn owner_of(file: &FileEntry) -> Result<&str, PlanError> {
    match &file.owner {
        None => Ok("-"),
        Some(owner) if Owner::parse(owner).is_some() => Ok(owner),
        Some(owner) => Err(PlanError::Owner {
            path: file.path.to_string(),
            owner: owner.clone(),
        }),
    }
}

/// The services for which a send skips steps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SkippedServices {
    /// Services whose grant list is not loaded or whose check is not run, so drift would go unnoticed.
    pub unverified: BTreeSet<ServiceName>,
    /// Services that are not loaded, applied or checked.
    pub untouched: BTreeSet<ServiceName>,
}

/// The services of `manifest` that a send skips when `base` is active. `is_loaded` returns whether a provider's grant
/// list is reloaded even if unchanged. This follows from the inputs alone; only the receiver knows the order of steps.
pub fn skipped_services(
    base: Option<&Manifest>,
    is_loaded: impl Fn(&ServiceName) -> bool,
    manifest: &Manifest,
) -> SkippedServices {
    let mut skipped = SkippedServices::default();
    let before = |name| base.and_then(|base| base.services.get(name));
    for (name, service) in &manifest.services {
        let Some(before) = before(name) else {
            continue; // a new service runs every step
        };
        let is_applied = restart_causes(name, before, service).is_some();
        let [before, now] = [before, service].map(|manifest| ServiceInputs::of(name, manifest));
        let reaches_provider =
            now.has('l') && is_loaded(name) || is_applied || before.loads != now.loads;
        let is_untouched = !reaches_provider && before.others == now.others;
        if (now.has('l') && !reaches_provider) || (now.has('c') && is_untouched) {
            skipped.unverified.insert(name.clone());
        }
        if is_untouched {
            skipped.untouched.insert(name.clone());
        }
    }
    skipped
}

/// The services of `base` whose `apply` command runs when `manifest` replaces it, in order.
pub(crate) fn applied_services(base: &Manifest, manifest: &Manifest) -> Vec<ServiceName> {
    let is_applied = |name: &&ServiceName| {
        let pair = base.services.get(*name).zip(manifest.services.get(*name));
        pair.is_some_and(|(before, now)| {
            restart_causes(name, before, now).is_some()
                && now.command(name, Step::Apply.name()).is_some()
        })
    };
    manifest
        .apply_order()
        .into_iter()
        .filter(is_applied)
        .cloned()
        .collect()
}

/// The steps that a send of `bundle` runs unless the machine skips them, in order.
pub(crate) fn skippable_steps<'a>(
    bundle: &'a Bundle,
    base: Option<&'a Release>,
) -> Vec<(&'static DeployStep, &'a ServiceName)> {
    let (kept, mut steps) = (Changes::new(bundle, base).kept, Vec::new());
    for step in STEPS.iter().filter(|step| step.skipped_if.is_some()) {
        for (name, service) in &bundle.manifest.services {
            let script = service.command(name, step.name);
            let old = base.and_then(|base| base.services.get(name)?.command(name, step.name));
            let is_due =
                script != old || (step.effect == Effect::Rebuild && !kept.contains_key(name));
            steps.extend((script.is_some() && is_due).then_some((step, name)));
        }
    }
    steps
}

/// The services that a send of `bundle` builds again if the machine finds a copy of a changed secret.
pub(crate) fn conditional_builds<'a>(
    bundle: &'a Bundle,
    base: Option<&'a Release>,
) -> Vec<&'a ServiceName> {
    Changes::new(bundle, base).conditional_builds()
}

fn service_line(plan: &mut String, name: &ServiceName, service: &ServiceManifest) {
    let inputs = ServiceInputs::of(name, service);
    let limits = &service.limits;
    let _ = writeln!(
        plan,
        "S\t{name}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}",
        if inputs.steps.is_empty() {
            "-"
        } else {
            &inputs.steps
        },
        service
            .grant_file(name)
            .map_or("-", |list| list.path.as_str()),
        inputs.loads.digest().short(),
        service
            .applied_as
            .unwrap_or_else(|| inputs.applies.digest())
            .short(),
        inputs.others.digest().short(),
        limits.test.max(1),
        limits.load.max(1),
        limits.apply.max(1),
        limits.check.max(1),
        limits.remove.max(1),
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, bound, name, with};
    use crate::types::ReleasePath;

    /// A service of these files, each PATH=CONTENT.
    fn service(of: ServiceManifest, files: &[&str]) -> ServiceManifest {
        let files = files.iter().map(|file| {
            let (path, content) = file.split_once('=').unwrap();
            FileEntry {
                path: ReleasePath::new(path).unwrap(),
                mode: 0o644,
                owner: None,
                sha256: Digest::of(content.as_bytes()),
                size: 1,
                install: None,
            }
        });
        ServiceManifest {
            files: files.collect(),
            ..of
        }
    }

    /// The services, of one provider and one consumer, that a send over `before` leaves unverified.
    fn skipped(before: [&[&str]; 2], after: [&[&str]; 2], force_reload: bool) -> [String; 2] {
        let manifest = |[broker, web]: [&[&str]; 2]| {
            let services = vec![
                ("broker", service(with("web:1"), broker)),
                ("web", service(bound("broker:1@m0"), web)),
            ];
            let sample = Sample::of(&[]).sent("m0", services);
            let sent = sample.fleet["m0"].sent.clone();
            Manifest::clone(&sent.unwrap().manifest)
        };
        let is_loaded = |service: &ServiceName| force_reload && *service == name("broker");
        let skipped = skipped_services(Some(&manifest(before)), is_loaded, &manifest(after));
        let told = |names: &BTreeSet<ServiceName>| {
            let names: Vec<&str> = names.iter().map(ServiceName::as_str).collect();
            names.join(" ")
        };
        [told(&skipped.unverified), told(&skipped.untouched)]
    }

    #[test]
    fn send_skips_verification_of_unchanged_services_with_list_or_check() {
        let broker: &[&str] = &["commands/broker/load=l", "services/broker/grants.txt=web"];
        let web: &[&str] = &["commands/web/check=c", "services/web/a=1"];
        let plain: &[&str] = &["services/web/a=1"];
        assert_eq!(
            skipped([broker, web], [broker, web], false),
            ["broker web", "broker web"]
        );
        assert_eq!(skipped([broker, web], [broker, web], true), ["web", "web"]);
        assert_eq!(
            skipped([broker, plain], [broker, plain], false),
            ["broker", "broker web"]
        );
        let list: &[&str] = &["commands/broker/load=l", "services/broker/grants.txt="];
        assert_eq!(skipped([list, web], [broker, web], false), ["web", "web"]);
        // An apply also reloads the grant list.
        let files: &[&str] = &[
            "commands/broker/load=l",
            "services/broker/a=1",
            "services/broker/grants.txt=web",
        ];
        assert_eq!(skipped([broker, web], [files, web], false), ["web", "web"]);
        let edited: &[&str] = &["commands/web/check=c", "services/web/a=2"];
        assert_eq!(
            skipped([broker, web], [broker, edited], false),
            ["broker", "broker"]
        );
        let checked: &[&str] = &["commands/web/check=d", "services/web/a=1"];
        assert_eq!(
            skipped([broker, web], [broker, checked], false),
            ["broker", "broker"]
        );
    }

    #[test]
    fn send_verifies_new_services() {
        let manifest = |services| {
            let sample = Sample::of(&[]).sent("m0", services);
            let sent = sample.fleet["m0"].sent.clone();
            Manifest::clone(&sent.unwrap().manifest)
        };
        let broker = || {
            service(
                with(""),
                &["commands/broker/load=l", "services/broker/grants.txt="],
            )
        };
        let after = manifest(vec![("broker", broker())]);
        assert_eq!(
            skipped_services(None, |_| false, &after),
            SkippedServices::default()
        );
        let before = manifest(vec![]);
        let skipped = skipped_services(Some(&before), |_| false, &after);
        assert_eq!(skipped, SkippedServices::default());
    }
}
