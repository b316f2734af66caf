//! The inputs of a service's steps. The receiver compares their digests, and the controller the inputs themselves.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::manifest::{FileEntry, ServiceManifest, Step};
use super::steps::{Effect, GENERATED_SCRIPTS, INPUTS_FILE, STOP, STOPPED_MARKER};
use crate::types::{Digest, ServiceName};

/// The text of [`INPUTS_FILE`]: the declared `apply`, and the variables of the script that opens a server.
pub(crate) fn apply_inputs(command: Option<&str>, server: &[(&str, &str)]) -> String {
    let values = command.iter().map(|command| ("apply", *command));
    let values = values.chain(server.iter().copied());
    values
        .map(|(name, value)| format!("{name}={value}\n"))
        .collect()
}

/// Decides whether the service restarts when `new` replaces `old`. If so, gives the files that arrive, leave or change,
/// which are none for a requested restart or repair.
pub(crate) fn restart_causes<'a>(
    name: &ServiceName,
    old: &'a ServiceManifest,
    new: &'a ServiceManifest,
) -> Option<Vec<&'a FileEntry>> {
    let is_requested = old.again != new.again;
    // Most services are unchanged.
    if old.files == new.files {
        return is_requested.then(Vec::new);
    }
    let [mut before, mut after] = [old, new].map(|service| {
        let files = ServiceInputs::of(name, service).applies.files.into_iter();
        files
            .map(|file| (file.path.as_str(), file))
            .collect::<BTreeMap<_, _>>()
    });
    if let Some((former, inputs)) = old.former_inputs.zip(new.command(name, INPUTS_FILE)) {
        for script in GENERATED_SCRIPTS {
            before.remove(format!("commands/{name}/{script}").as_str());
        }
        if former == inputs.sha256 {
            after.remove(inputs.path.as_str());
        }
    }
    after.retain(|path, file| before.remove(path) != Some(file));
    let files = after.into_values().chain(before.into_values());
    let files = files.filter(|file| !follows_stopped(name, [old, new], file));
    let files: Vec<_> = files.collect();
    (is_requested || !files.is_empty()).then_some(files)
}

/// Whether `file` arrives or leaves through a change of `stopped`, for which the machine starts or stops only its unit.
fn follows_stopped(name: &ServiceName, releases: [&ServiceManifest; 2], file: &FileEntry) -> bool {
    let is_affected = match file.unit() {
        Some((process, _)) => releases.iter().any(|one| one.stops_process(name, &process)),
        None => (file.path.as_str().strip_prefix("commands/"))
            .and_then(|path| path.split_once('/'))
            .is_some_and(|(_, command)| command.starts_with(STOPPED_MARKER)),
    };
    let has_file = |one: &&ServiceManifest| one.files.iter().any(|other| other.path == file.path);
    let has_processes = |one: &&ServiceManifest| one.command(name, STOP.name).is_some();
    is_affected && !releases.iter().all(has_file) && releases.iter().all(has_processes)
}

/// The digest that the machine knows for the inputs of `new`, if those have another one but cause no restart.
pub(crate) fn inherited_digest(
    name: &ServiceName,
    held: &ServiceManifest,
    new: &ServiceManifest,
) -> Option<Digest> {
    let digest = |service| ServiceInputs::of(name, service).applies.digest();
    if restart_causes(name, held, new).is_some() {
        // The inputs may return to those of the inherited digest, and the machine must still see a change.
        let known = held.applied_as.filter(|known| *known == digest(new));
        return known.map(|known| Digest::of(known.to_string().as_bytes()));
    }
    if held.files == new.files {
        return held.applied_as;
    }
    let known = held.applied_as.unwrap_or_else(|| digest(held));
    (known != digest(new)).then_some(known)
}

pub(crate) struct ServiceInputs<'a> {
    /// One letter per defined command.
    pub steps: String,
    /// A change reloads the grant list.
    pub loads: StepInputs<'a>,
    /// A change applies the service.
    pub applies: StepInputs<'a>,
    /// A change runs the check.
    pub others: StepInputs<'a>,
}

impl<'a> ServiceInputs<'a> {
    pub fn of(name: &ServiceName, service: &'a ServiceManifest) -> Self {
        let list = service.grant_file(name);
        let steps = [
            (Step::Test, 't', true),
            (Step::Load, 'l', list.is_some()),
            (Step::Verify, 'v', list.is_some()),
            (Step::Apply, 'a', true),
            (Step::Check, 'c', true),
            (Step::Remove, 'r', true),
        ]
        .into_iter()
        .filter(|&(step, _, possible)| possible && service.command(name, step.name()).is_some())
        .map(|(_, letter, _)| letter);
        let mut inputs = Self {
            steps: steps.collect(),
            loads: StepInputs::new(service.reloads),
            applies: StepInputs::new(service.again),
            others: StepInputs::new(0),
        };
        let has_inputs = service.command(name, INPUTS_FILE).is_some();
        let commands_prefix = format!("commands/{name}/");
        for file in &service.files {
            let command = file.path.as_str().strip_prefix(&commands_prefix);
            let effect = command.map(|command| {
                if has_inputs && GENERATED_SCRIPTS.contains(&command) {
                    Effect::Check
                } else {
                    Effect::of(command)
                }
            });
            let step = match effect {
                Some(Effect::None) => continue,
                Some(Effect::Load) => &mut inputs.loads,
                Some(Effect::Check) => &mut inputs.others,
                _ if file.is_for_copies() => &mut inputs.others,
                _ if list.is_some_and(|list| list.path == file.path) => &mut inputs.loads,
                _ => &mut inputs.applies,
            };
            step.files.push(file);
        }
        inputs
    }

    pub fn has(&self, step: char) -> bool {
        self.steps.contains(step)
    }
}

/// Equal exactly if the digests are.
pub(crate) struct StepInputs<'a> {
    /// The number of requests to repeat the step.
    repetitions: u32,
    files: Vec<&'a FileEntry>,
}

impl StepInputs<'_> {
    fn new(repetitions: u32) -> Self {
        Self {
            repetitions,
            files: Vec::new(),
        }
    }

    /// Machines store this value, so a change of the text would restart every service.
    pub fn digest(&self) -> Digest {
        let mut text = String::new();
        if self.repetitions > 0 {
            let _ = writeln!(text, "again\t{}", self.repetitions);
        }
        for file in &self.files {
            let _ = writeln!(
                text,
                "{}\t{}\t{:?}\t{}\t{:?}",
                file.path, file.mode, file.owner, file.sha256, file.install
            );
        }
        Digest::of(text.as_bytes())
    }
}

impl PartialEq for StepInputs<'_> {
    fn eq(&self, other: &Self) -> bool {
        let [ours, theirs] = [self, other].map(|inputs| {
            let files = inputs.files.iter();
            files.map(|file| {
                (
                    &file.path,
                    file.mode,
                    &file.owner,
                    file.sha256,
                    &file.install,
                )
            })
        });
        self.repetitions == other.repetitions && ours.eq(theirs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{AbsolutePath, ReleasePath};

    #[test]
    fn inputs_are_equal_exactly_if_their_digests_are() {
        let edits: [fn(&mut FileEntry); 7] = [
            |_| (),
            |file| file.path = ReleasePath::new("services/web/b").unwrap(),
            |file| file.mode = 0o600,
            |file| file.owner = Some("web".to_owned()),
            |file| file.sha256 = Digest::of(b"b"),
            |file| file.size = 2,
            |file| file.install = Some(AbsolutePath::new("/etc/a").unwrap()),
        ];
        let files = edits.map(|edit| {
            let mut file = FileEntry {
                path: ReleasePath::new("services/web/a").unwrap(),
                mode: 0o644,
                owner: None,
                sha256: Digest::of(b"a"),
                size: 1,
                install: None,
            };
            edit(&mut file);
            file
        });
        let mut cases = Vec::from([0, 1, 2].map(StepInputs::new));
        let lists = files.windows(1).chain(files.windows(2));
        cases.extend(lists.map(|list| StepInputs {
            repetitions: 0,
            files: list.iter().collect(),
        }));
        for first in &cases {
            for second in &cases {
                assert_eq!(first == second, first.digest() == second.digest());
            }
        }
    }
}
