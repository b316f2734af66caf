//! Reads a declaration from its folder, and checks it (DESIGN.md, section 2).
//!
//! Order: the files; their syntax; the tables one by one; what one says of another. Each step goes on
//! after an error as long as what follows from it would not be reported as one more.

use std::collections::{BTreeMap, BTreeSet};

use camino::{Utf8Path, Utf8PathBuf};

use super::declaration::{Mesh, Recipient, SecretSource};
use super::diagnostic::{Diagnostic, DiagnosticKind, Diagnostics, Position};
use super::headers::Headers;
use super::input::Input;
use super::items::Items;
use super::machine::{Machines, Surroundings};
use super::place::{At, Place, Problem};
use super::reader::read;
use super::source::{Sources, Texts};
use super::text::Versions;
use super::{
    belongs, check, check_sites, check_sources, consumption, raw, service, signals, syntax,
};
use crate::words::{Digest, MeshName, NameError, NodeName, SecretName, ServiceName};

/// A declaration as it was read.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// What it says.
    pub mesh: Mesh,
    /// The machines that are on hold by `[defaults]`, and not by a word of their own.
    pub held_by_default: BTreeSet<NodeName>,
    /// The machines that declare no courier, directly or in `[defaults]`.
    pub(crate) without_courier: BTreeSet<NodeName>,
    /// Of the bytes of all its files, in order.
    pub digest: Digest,
    /// Its files, relative to its folder: `mesh.toml`, then those of `mesh.d` in order of name.
    pub files: Vec<Utf8PathBuf>,
    /// The services that no header of their own declares, but only one below them, as `[[services.NAME.files]]`.
    pub headless: BTreeSet<ServiceName>,
    /// Where each provider says what it provides: the file as it is shown, and where in it.
    provides: BTreeMap<ServiceName, (String, Option<Position>)>,
    /// Where each secret names its file, in the same way.
    secret_files: BTreeMap<SecretName, (String, Option<Position>)>,
}

impl Loaded {
    /// That something is wrong with what a service provides, where it says so. For what is known only once the declaration is
    /// right, and told of the bytes that were read, whatever became of the files since.
    #[must_use]
    pub fn wrong_provides(&self, service: &ServiceName, message: String) -> Diagnostic {
        let place = self.provides.get(service);
        let (file, at) = place.cloned().unwrap_or_default();
        Diagnostic {
            kind: DiagnosticKind::Template,
            file,
            at,
            message,
            help: None,
        }
    }

    /// The same of the file of a secret, with what would be right.
    #[must_use]
    pub fn wrong_secret_file(
        &self,
        secret: &SecretName,
        message: String,
        help: String,
    ) -> Diagnostic {
        let place = self.secret_files.get(secret);
        let (file, at) = place.cloned().unwrap_or_default();
        Diagnostic {
            kind: DiagnosticKind::Declaration,
            file,
            at,
            message,
            help: Some(help),
        }
    }
}

/// Reads and checks the declaration in `folder`.
///
/// # Errors
/// All that is wrong with it, at once. A declaration for another version of grid has that one error
/// only: what else seems wrong may be right in that version.
pub fn load(folder: &Utf8Path) -> Result<Loaded, Diagnostics> {
    load_with(folder, &Texts::new())
}

/// The same as if some of its files had these texts.
pub(super) fn load_with(folder: &Utf8Path, texts: &Texts) -> Result<Loaded, Diagnostics> {
    load_all(folder, texts).map_err(|wrong| wrong.all)
}

/// The same for whoever looks further, at what the declaration names, and tells all at once.
///
/// # Errors
/// Those of [`load`], with the declaration where what it says is known all the same.
pub fn load_to_check(folder: &Utf8Path) -> Result<Loaded, Wrong> {
    load_all(folder, &Texts::new())
}

/// A declaration that is wrong.
#[derive(Debug)]
pub struct Wrong {
    /// All that is wrong with it.
    pub all: Diagnostics,
    /// What it says, where that is known all the same.
    pub says: Option<Box<Loaded>>,
}

impl From<Diagnostics> for Wrong {
    fn from(all: Diagnostics) -> Self {
        Self { all, says: None }
    }
}

/// The declaration in `folder` as it is now: `before`, if no byte of it changed since, else read anew.
///
/// # Errors
/// Those of [`load`].
pub fn load_again(folder: &Utf8Path, before: Loaded) -> Result<Loaded, Diagnostics> {
    // The digest does not cover CA files.
    let services = before.mesh.services.values();
    let uses_tls = services
        .filter_map(|service| service.provides.as_ref())
        .any(|provides| matches!(provides.provider, crate::kinds::Provider::Tls(_)));
    if !uses_tls && Sources::read(folder)?.digest == before.digest {
        return Ok(before);
    }
    load(folder)
}

/// This grid.
#[must_use]
pub fn this_version() -> semver::Version {
    // Cargo gives three numbers, always.
    semver::Version::parse(env!("CARGO_PKG_VERSION")).unwrap_or(semver::Version::new(0, 0, 0))
}

fn load_all(folder: &Utf8Path, texts: &Texts) -> Result<Loaded, Wrong> {
    let sources = Sources::read_with(folder, texts)?;
    let absolute = folder.canonicalize_utf8().map_err(|cause| {
        Diagnostics::one(Diagnostic {
            kind: DiagnosticKind::Unreadable,
            file: folder.to_string(),
            at: None,
            message: format!("this folder cannot be read: {cause}"),
            help: None,
        })
    })?;
    let mut problems = Vec::new();
    let parsed = syntax::parse(&sources, &mut problems);
    let items = Items::merge(&sources, &parsed.tables, &mut problems);

    let head = Head::read(items.mesh, parsed.whole, &mut problems);
    if let Some(wrong) = head.wrong_version(&this_version()) {
        return Err(sources.diagnostics(vec![wrong]).into());
    }
    let before = problems.len();
    let secrets = read_secrets(&items.secrets, &absolute, &mut problems);
    for problem in problems.iter_mut().skip(before) {
        problem.hidden = true;
    }
    let surroundings = Surroundings {
        mesh: head.name.as_ref(),
        folder: &absolute,
    };
    let machines = Machines::read(&items, surroundings, &mut problems);
    let mut drafts = service::read_all(&items.services, &absolute, &mut problems);
    let signals = signals::read(&items, surroundings, &machines, &mut problems);
    // Where a file could not be parsed, what refers to something in it would seem to dangle.
    if parsed.whole {
        service::assign(&mut drafts, &machines, &mut problems);
        consumption::read_all(&mut drafts, &mut problems);
        check_sites::pins(&machines, &sources, &mut problems);
        if let Some(signals) = &signals {
            check_sites::places(&machines, signals, &sources, &mut problems);
        }
        let has_signals = items.signals.is_some();
        check::all(
            &drafts,
            &machines,
            &absolute,
            has_signals,
            &sources,
            &mut problems,
        );
    }
    belongs::name_tables(&items, &mut problems);
    let name = match head.name {
        Some(name) if problems.iter().all(|problem| problem.is_aside) => name,
        _ => return Err(sources.diagnostics(problems).into()),
    };
    let wrong = (!problems.is_empty()).then(|| sources.diagnostics(problems));
    let loaded = Loaded {
        headless: drafts
            .iter()
            .filter(|(_, draft)| sources.after(draft.place).starts_with('.'))
            .map(|(name, _)| name.clone())
            .collect(),
        secret_files: secret_files(&items.secrets, &sources),
        provides: drafts
            .iter()
            .filter_map(|(name, draft)| Some((name.clone(), sources.at(draft.provides?))))
            .collect(),
        mesh: Mesh {
            name,
            grid: head.grid.map(|versions| versions.value.0),
            recipients: head.recipients,
            secrets,
            nodes: machines.nodes,
            services: drafts
                .into_iter()
                .map(|(name, draft)| (name, draft.service))
                .collect(),
            signals,
        },
        held_by_default: machines.held_by_default,
        without_courier: machines.without_courier,
        digest: sources.digest,
        files: sources.files.into_iter().map(|file| file.path).collect(),
    };
    match wrong {
        None => Ok(loaded),
        Some(all) => Err(Wrong {
            all,
            says: Some(Box::new(loaded)),
        }),
    }
}

/// Where each secret names its file. What stands there is not shown, as with all that is wrong with a secret.
fn secret_files(
    items: &BTreeMap<&str, Input<'_>>,
    sources: &Sources,
) -> BTreeMap<SecretName, (String, Option<Position>)> {
    let place = |(name, input): (&&str, &Input<'_>)| {
        let file = input.table("a secret").ok()?.get("file")?;
        let (shown, at) = sources.at(file.place());
        let at = at.map(Position::without_values);
        Some((SecretName::new(name).ok()?, (shown, at)))
    };
    items.iter().filter_map(place).collect()
}

/// What `[mesh]` says.
#[derive(Default)]
struct Head {
    /// Absent: it is missing or wrong, which was reported.
    name: Option<MeshName>,
    grid: Option<At<Versions>>,
    recipients: Vec<Recipient>,
}

impl Head {
    /// Reads it; whether it is missing is known only where all files are `whole`.
    fn read(mesh: Option<Input<'_>>, whole: bool, problems: &mut Vec<Problem>) -> Self {
        let Some(input) = mesh else {
            if whole {
                problems.push(Problem::new(
                    Place::new(0, 0..0),
                    "the table `[mesh]` is missing",
                    "add `[mesh]` and below it `name = \"…\"`",
                ));
            }
            return Self::default();
        };
        let before = problems.len();
        let raw = match input.table("`mesh`") {
            Ok(table) => read::<raw::Mesh>(table, problems),
            Err(problem) => {
                problems.push(problem);
                None
            }
        };
        let Some(raw) = raw else {
            return Self::default();
        };
        if raw.name.is_none() && problems.len() == before {
            problems.push(Problem::new(
                input.key,
                "the mesh has no name",
                "add `name = \"…\"` below `[mesh]`",
            ));
        }
        let recipients = raw
            .recipients
            .into_iter()
            .filter_map(|recipient| match recipient.value {
                raw::Recipient {
                    name: Some(name),
                    key: Some(key),
                } => Some(Recipient {
                    name: name.0,
                    key: key.0,
                }),
                _ => {
                    if !problems.iter().any(|known| known.is_in(recipient.place)) {
                        problems.push(Problem::new(
                            recipient.place,
                            "a recipient has a `name` and a `key`",
                            "write `{ name = \"maria\", key = \"age1…\" }`",
                        ));
                    }
                    None
                }
            })
            .collect();
        Self {
            name: raw.name,
            grid: raw.grid,
            recipients,
        }
    }

    fn wrong_version(&self, version: &semver::Version) -> Option<Problem> {
        let versions = self.grid.as_ref()?;
        if versions.value.0.matches(version) {
            return None;
        }
        let message = format!(
            "this declaration asks for grid {}, and this is grid {version}",
            versions.value.0
        );
        let help = "install a version that it asks for, or change `grid` if this one may push it";
        Some(Problem::new(versions.place, message, help).of(DiagnosticKind::Version))
    }
}

fn read_secrets(
    items: &BTreeMap<&str, Input<'_>>,
    folder: &Utf8Path,
    problems: &mut Vec<Problem>,
) -> BTreeMap<SecretName, SecretSource> {
    let mut secrets = BTreeMap::new();
    let all = Headers::secrets();
    for (name, input) in items {
        let before = problems.len();
        let name = named(name, *input, SecretName::new, problems);
        let raw = match all.table(*input) {
            Ok(table) => read::<raw::Secret>(table, problems),
            Err(problem) => {
                problems.push(problem);
                None
            }
        };
        let source = match raw {
            Some(raw::Secret {
                file: Some(path),
                command: None,
                env: None,
            }) => {
                if let Some(wrong) = check_sources::wrong_with(folder, &path.0) {
                    let table = input.table("a secret").ok();
                    let file = table.and_then(|table| table.get("file"));
                    // Somebody may have written the secret itself there, so only what is called as such a file is told.
                    let wrong = match path.0.ends_with(".age") {
                        true => wrong,
                        false => "it names no file that is there".to_owned(),
                    };
                    let problem = Problem::new(
                        file.map_or(input.key, |file| file.place()),
                        format!("`file` of a secret: {wrong}"),
                        "it is named relative to the folder of mesh.toml; `age -r age1… -o NAME.age PLAIN` makes one of a file PLAIN, with one `-r` for everybody who pushes this mesh",
                    );
                    problems.push(problem.aside());
                }
                SecretSource::AgeFile(path.0.into())
            }
            Some(raw::Secret {
                file: None,
                command: Some(command),
                env: None,
            }) => SecretSource::Command(command),
            Some(raw::Secret {
                file: None,
                command: None,
                env: Some(variable),
            }) => SecretSource::Environment(variable.0),
            _ => {
                if problems.len() == before {
                    problems.push(Problem::new(
                        input.key,
                        "a secret comes from exactly one of `file`, `command` and `env`",
                        "write one of `file = \"secrets/NAME.age\"`, `command = [\"pass\", \"show\", \"NAME\"]` and `env = \"NAME\"`",
                    ));
                }
                continue;
            }
        };
        if let Some(name) = name {
            secrets.insert(name, source);
        }
    }
    secrets
}

/// The key of a table as a name.
pub(super) fn named<N>(
    key: &str,
    input: Input<'_>,
    parse: impl Fn(&str) -> Result<N, NameError>,
    problems: &mut Vec<Problem>,
) -> Option<N> {
    parse(key)
        .map_err(|wrong| problems.push(Problem::bare(input.key, wrong.to_string())))
        .ok()
}
