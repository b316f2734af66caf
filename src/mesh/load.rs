//! Loads and validates a declaration.
//!
//! The stages are: read the files, parse the TOML, deserialize each table, and check references between tables. Loading
//! continues after an error, except where that would only report its consequences.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

use super::diagnostics::span::{At, Problem, Span};
use super::diagnostics::{Diagnostic, DiagnosticKind, Diagnostics, Position};
use super::model::tunnel::Encryption;
use super::model::{FileContent, Mesh, Recipient, SecretSource};
use super::parse::headers::Section;
use super::parse::input::{Input, parse_name};
use super::parse::items::Items;
use super::parse::machine::{Machines, PathContext};
use super::parse::reader::read;
use super::parse::source::{Sources, Texts};
use super::parse::strings::Versions;
use super::parse::{
    backup, consumption, container, firewall, image, job_queues, misplaced_keys, notify,
    provider_options, raw, renamed, service, service_settings, setup, signals, syntax, tunnel,
    variables, web,
};
use super::tree::{EmptySubmodule, PrivateFiles, SourceDirectory};
use super::validate;
use super::validate::{sites, source_files};
use crate::types::{
    Digest, EnvironmentName, MeshName, NodeName, SecretName, ServiceName, StoreUrl,
};

/// The allowed values of a secret's `generate`.
const GENERATED_BYTES: std::ops::RangeInclusive<usize> = 16..=1024;

/// Whether a missing source, template, image file, build context or site binary is an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SourceNeed {
    Required,
    /// For a caller that composes no release.
    Optional,
    /// For a caller that takes the services from the deployed record. No error in a service stops it.
    NoServices,
}

/// How far a command that works from the deployed record can rely on its checkout.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum CheckoutState {
    #[default]
    Current,
    /// It is current, but its services have errors.
    Invalid,
    /// A later push has superseded it, or a syntax error may hide a part of it.
    Outdated,
}

/// A loaded declaration.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// The validated mesh.
    pub mesh: Mesh,
    /// The machines that inherit their hold from `[defaults]`.
    pub held_by_default: BTreeSet<NodeName>,
    /// The machines that declare no courier, directly or in `[defaults]`.
    pub(crate) without_courier: BTreeSet<NodeName>,
    /// The digest of all declaration files, in load order.
    pub digest: Digest,
    /// The files, relative to the declaration's directory: `mesh.toml`, the environment's file if any, then
    /// `mesh.d/*.toml` sorted by name.
    pub files: Vec<Utf8PathBuf>,
    /// Services declared only implicitly, by a subtable header such as `[[services.NAME.files]]`.
    pub headless: BTreeSet<ServiceName>,
    /// The sources that are directories.
    pub(crate) directories: BTreeSet<String>,
    /// The source paths of the files that were found in directories.
    pub(crate) directory_files: HashSet<Utf8PathBuf>,
    pub(crate) source_directories: BTreeMap<ServiceName, Vec<SourceDirectory>>,
    /// The empty submodules inside directory sources. A service without one has no entry.
    pub(crate) empty_submodules: BTreeMap<ServiceName, Vec<EmptySubmodule>>,
    /// The errors that [`SourceNeed::Optional`] has tolerated. With one, the services' files are incomplete.
    pub(crate) missing_sources: Vec<String>,
    pub(super) source_need: SourceNeed,
    /// The errors that [`SourceNeed::NoServices`] has tolerated.
    pub(crate) service_errors: Option<Diagnostics>,
    pub(crate) checkout_state: CheckoutState,
    /// The declared mesh, while `mesh` is the deployed one.
    pub(crate) checkout: Option<Box<Mesh>>,
    /// The declared store, unless it is the embedded one.
    pub(crate) store: Option<StoreUrl>,
    environment: Option<EnvironmentName>,
    /// The display path and position of each `provides` key.
    provides: BTreeMap<ServiceName, (String, Option<Position>)>,
    /// The display path and position of each secret's `file` value.
    secret_files: BTreeMap<SecretName, (String, Option<Position>)>,
}

impl Loaded {
    /// The mesh as the checkout declares it.
    pub(crate) fn declared(&self) -> &Mesh {
        self.checkout.as_deref().unwrap_or(&self.mesh)
    }

    /// Puts the declared mesh back in place of the deployed one.
    pub(crate) fn use_declared(&mut self) {
        if let Some(declared) = self.checkout.take() {
            self.mesh = *declared;
        }
    }

    /// The environment that overlays the declaration, if any.
    pub fn environment(&self) -> Option<&EnvironmentName> {
        self.environment.as_ref()
    }

    /// A diagnostic at a service's `provides`, for errors found after loading. The excerpt shows the file as it was
    /// loaded, even if it has changed since.
    pub fn wrong_provides(&self, service: &ServiceName, message: String) -> Diagnostic {
        let span = self.provides.get(service);
        let (file, at) = span.cloned().unwrap_or_default();
        Diagnostic {
            kind: DiagnosticKind::Template,
            file,
            at,
            message,
            help: None,
        }
    }

    /// A diagnostic at a secret's `file`, for errors found after loading.
    pub fn wrong_secret_file(
        &self,
        secret: &SecretName,
        message: String,
        help: String,
    ) -> Diagnostic {
        let span = self.secret_files.get(secret);
        let (file, at) = span.cloned().unwrap_or_default();
        Diagnostic {
            kind: DiagnosticKind::Declaration,
            file,
            at,
            message,
            help: Some(help),
        }
    }
}

/// Loads and validates the declaration in `directory`.
///
/// # Errors
/// All errors in the declaration. If it requires another version of grid, only that is reported, because the rest may
/// be valid in that version.
pub fn load(directory: &Utf8Path) -> Result<Loaded, Diagnostics> {
    load_as(directory, None, SourceNeed::Required)
}

/// Like [`load`], in an environment and with a choice about missing sources.
pub(crate) fn load_as(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
    need: SourceNeed,
) -> Result<Loaded, Diagnostics> {
    load_with(directory, environment, need, &Texts::new())
}

/// Like [`load_as`], with `texts` overriding the content on disk.
pub(crate) fn load_with(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
    need: SourceNeed,
    texts: &Texts,
) -> Result<Loaded, Diagnostics> {
    load_all(directory, environment, need, texts).map_err(|error| error.all)
}

/// Like [`load_as`], for callers that go on to check referenced files and report all errors together.
pub fn load_to_check(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
) -> Result<Loaded, LoadError> {
    load_all(directory, environment, SourceNeed::Required, &Texts::new())
}

/// The result of loading an invalid declaration.
#[derive(Debug)]
pub struct LoadError {
    /// All errors found.
    pub all: Diagnostics,
    /// The declaration, if it could be built despite the errors.
    pub says: Option<Box<Loaded>>,
}

impl From<Diagnostics> for LoadError {
    fn from(all: Diagnostics) -> Self {
        Self { all, says: None }
    }
}

/// Reloads the declaration in `directory`, reusing `before` if its files are unchanged.
/// If `before` is recent, its listings of directory sources count as unchanged.
pub(crate) fn reload(
    directory: &Utf8Path,
    before: Loaded,
    is_recent: bool,
) -> Result<Loaded, Diagnostics> {
    // The digest covers neither CA files nor directory listings.
    let services = before.mesh.services.values();
    let uses_tls = services
        .filter_map(|service| service.provides.as_ref())
        .any(|provides| provides.tls);
    // The command may have adjusted an outdated one.
    if !uses_tls
        && before.checkout_state == CheckoutState::Current
        && (is_recent || before.directory_files.is_empty())
        && Sources::read(directory, before.environment())?.digest == before.digest
    {
        return Ok(before);
    }
    load_as(directory, before.environment(), before.source_need)
}

/// The version of this build of grid.
pub fn this_version() -> semver::Version {
    // Cargo guarantees a valid version.
    semver::Version::parse(env!("CARGO_PKG_VERSION")).unwrap_or(semver::Version::new(0, 0, 0))
}

fn load_all(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
    need: SourceNeed,
    texts: &Texts,
) -> Result<Loaded, LoadError> {
    let sources = Sources::read_with(directory, environment, texts)?;
    let absolute = directory.canonicalize_utf8().map_err(|cause| {
        Diagnostics::one(Diagnostic {
            kind: DiagnosticKind::Unreadable,
            file: directory.to_string(),
            at: None,
            message: format!("failed to read directory: {cause}"),
            help: None,
        })
    })?;
    let mut problems = Vec::new();
    let parsed = syntax::parse(&sources, &mut problems);
    let items = Items::merge(&sources, &parsed.tables, &mut problems);
    let syntax_problems = problems.len();

    let settings = MeshSettings::read(items.mesh, parsed.complete, &mut problems);
    if let Some(error) = settings.version_mismatch(&this_version()) {
        return Err(sources.diagnostics(vec![error]).into());
    }
    let before = problems.len();
    let mut secrets = read_secrets(&items.secrets, &absolute, &mut problems);
    for problem in problems.iter_mut().skip(before) {
        problem.hidden = true;
        if problem.has_correction {
            problem.help = Some(super::parse::read_error::LIST_HINT.to_owned());
        }
    }
    let context = PathContext {
        mesh: settings.name.as_ref(),
        directory: &absolute,
    };
    let machines = Machines::read(&items, context, &mut problems);
    let variables = variables::read_all(&items, &machines, &sources, &mut problems);
    let private = PrivateFiles::new(&absolute, secrets.values(), machines.nodes.values());
    let has_valid_machines = problems.len() == syntax_problems;
    let mut drafts = service::read_all(&items.services, &absolute, &private, &mut problems);
    let signals = signals::read(&items, context, &machines, &mut problems);
    let notify = notify::read(items.notify, environment.is_some(), &mut problems);
    let backup = backup::read(&items, environment, &mut problems);
    // After a syntax error, references into the unparsed part would be falsely reported as unknown.
    if parsed.complete {
        if let Some(name) = &settings.name {
            web::expand(
                &mut drafts,
                name,
                |secret| items.secrets.contains_key(secret.as_str()),
                &mut problems,
            );
            container::expand(&mut drafts, name);
        }
        service::assign(&mut drafts, &machines, &mut problems);
        web::find_local_hops(&mut drafts);
        web::validate_ports(&drafts, &mut problems);
        consumption::read_all(&mut drafts, &mut problems);
        renamed::inherit_databases(&mut drafts);
        job_queues::protect(&mut drafts);
        service_settings::validate(&drafts, &mut problems);
        firewall::reserve_name(&drafts, &machines, &mut problems);
        notify::reserve_names(&drafts, &mut problems);
        if settings.encryption.is_on() {
            tunnel::validate(&items, &machines, &mut problems);
        }
        validate::admin_secrets(&drafts, &items.secrets, &mut problems);
        setup::generate_admin_passwords(&mut drafts, &mut secrets, &mut problems);
        image::check_secrets(&drafts, &secrets, &mut problems);
        provider_options::check_secrets(&drafts, &items.secrets, &mut problems);
        sites::pins(&machines, &sources, &mut problems);
        if let Some(signals) = &signals {
            sites::addresses(&machines, signals, &sources, &mut problems);
        }
        let has_signals = items.signals.is_some();
        validate::all(
            &drafts,
            &machines,
            &absolute,
            has_signals,
            &sources,
            &mut problems,
        );
    }
    let machine_tables = items.defaults.iter().chain(items.nodes.values());
    misplaced_keys::add_hints(items.mesh, machine_tables, &items.services, &mut problems);
    let is_tolerated =
        |problem: &mut Problem| problem.is_missing_source && need != SourceNeed::Required;
    let mut missing_sources: Vec<_> = problems
        .extract_if(.., is_tolerated)
        .map(|problem| problem.message)
        .collect();
    let (mut service_errors, mut checkout_state) = (None, CheckoutState::Current);
    if need == SourceNeed::NoServices
        && has_valid_machines
        && settings.name.is_some()
        && !problems.is_empty()
    {
        missing_sources.push("the declaration has errors".to_owned());
        service_errors = Some(sources.diagnostics(std::mem::take(&mut problems)));
        checkout_state = match syntax_problems {
            0 => CheckoutState::Invalid,
            _ => CheckoutState::Outdated,
        };
    }
    let name = match settings.name {
        Some(name) if problems.iter().all(|problem| problem.is_recoverable) => name,
        _ => return Err(sources.diagnostics(problems).into()),
    };
    let error = (!problems.is_empty()).then(|| sources.diagnostics(problems));
    let (directories, directory_files) = directory_sources(&drafts);
    let loaded = Loaded {
        directories,
        directory_files,
        source_directories: drafts
            .iter()
            .filter(|(_, draft)| !draft.source_directories.is_empty())
            .map(|(name, draft)| (name.clone(), draft.source_directories.clone()))
            .collect(),
        empty_submodules: drafts
            .iter()
            .filter(|(_, draft)| !draft.empty_submodules.is_empty())
            .map(|(name, draft)| (name.clone(), draft.resolved_submodules()))
            .collect(),
        missing_sources,
        source_need: need,
        service_errors,
        checkout_state,
        checkout: None,
        environment: environment.cloned(),
        headless: drafts
            .iter()
            .filter(|(_, draft)| sources.after(draft.span).starts_with('.'))
            .map(|(name, _)| name.clone())
            .collect(),
        secret_files: secret_files(&items.secrets, &sources),
        provides: drafts
            .iter()
            .filter_map(|(name, draft)| Some((name.clone(), sources.at(draft.provides?))))
            .collect(),
        mesh: Mesh {
            name,
            recipients: settings.recipients,
            secrets,
            nodes: machines.nodes,
            policies: drafts
                .iter()
                .filter_map(|(name, draft)| Some((name.clone(), draft.policy.clone()?)))
                .collect(),
            services: drafts
                .into_iter()
                .map(|(name, draft)| (name, draft.service))
                .collect(),
            signals,
            variables: Arc::new(variables),
            trims_blocks: settings.trims_blocks,
            manages_sites: signals::is_managed(&items),
            encryption: settings.encryption,
            notify,
            backup,
            unnamed_environment: environment
                .and_then(|name| super::parse::environment::unnamed(name, &parsed.tables)),
            kept_hosts: Default::default(),
            recorded: Default::default(),
        },
        held_by_default: machines.held_by_default,
        without_courier: machines.without_courier,
        store: settings.store,
        digest: sources.digest,
        files: sources.files.into_iter().map(|file| file.path).collect(),
    };
    match error {
        None => Ok(loaded),
        Some(all) => Err(LoadError {
            all,
            says: Some(Box::new(loaded)),
        }),
    }
}

/// The directories among the sources, and their files.
fn directory_sources(drafts: &service::Drafts<'_>) -> (BTreeSet<String>, HashSet<Utf8PathBuf>) {
    drafts
        .values()
        .flat_map(|draft| draft.service.files.iter().zip(&draft.files))
        .filter_map(|(file, spans)| match &file.content {
            FileContent::Source(path) => {
                let directory = path.as_str().get(..spans.directory_len?)?;
                Some((directory.to_owned(), path.clone()))
            }
            _ => None,
        })
        .unzip()
}

/// The position of each secret's `file`, with the value masked as in all errors about secrets.
fn secret_files(
    items: &BTreeMap<&str, Input<'_>>,
    sources: &Sources,
) -> BTreeMap<SecretName, (String, Option<Position>)> {
    let span = |(name, input): (&&str, &Input<'_>)| {
        let file = input.table("a secret").ok()?.get("file")?;
        let (shown, at) = sources.at(file.span());
        let at = at.map(Position::without_values);
        Some((SecretName::new(name).ok()?, (shown, at)))
    };
    items.iter().filter_map(span).collect()
}

/// The contents of `[mesh]`.
#[derive(Default)]
struct MeshSettings {
    /// `None` if missing or invalid, which has been reported.
    name: Option<MeshName>,
    grid: Option<At<Versions>>,
    store: Option<StoreUrl>,
    recipients: Vec<Recipient>,
    trims_blocks: bool,
    encryption: Encryption,
}

impl MeshSettings {
    /// A missing table is reported only if `complete` is set, meaning that all files parsed.
    fn read(mesh: Option<Input<'_>>, complete: bool, problems: &mut Vec<Problem>) -> Self {
        let Some(input) = mesh else {
            if complete {
                problems.push(Problem::new(
                    Span::new(0, 0..0),
                    "missing table `[mesh]`",
                    "add `[mesh]` with `name = \"…\"`",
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
                "missing key `name`",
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
                    if !problems.iter().any(|known| known.is_in(recipient.span)) {
                        problems.push(Problem::new(
                            recipient.span,
                            "a recipient requires `name` and `key`",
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
            store: raw.store.and_then(|store| store.0),
            recipients,
            trims_blocks: raw.whitespace == Some(raw::Whitespace::Ansible),
            encryption: tunnel::read(raw.encrypt),
        }
    }

    fn version_mismatch(&self, version: &semver::Version) -> Option<Problem> {
        let versions = self.grid.as_ref()?;
        if versions.value.0.matches(version) {
            return None;
        }
        let message = format!(
            "the declaration requires grid {}, but this is grid {version}",
            versions.value.0
        );
        let help = "install a matching version, or change `grid` in `[mesh]` to allow this one";
        Some(Problem::new(versions.span, message, help).with_kind(DiagnosticKind::Version))
    }
}

fn read_secrets(
    items: &BTreeMap<&str, Input<'_>>,
    directory: &Utf8Path,
    problems: &mut Vec<Problem>,
) -> BTreeMap<SecretName, SecretSource> {
    let mut secrets = BTreeMap::new();
    let all = Section::secrets();
    for (name, input) in items {
        let before = problems.len();
        let name = parse_name(name, *input, SecretName::new, problems);
        let raw = match all.table(*input) {
            Ok(table) => read::<raw::Secret>(table, problems),
            Err(problem) => {
                problems.push(problem);
                None
            }
        };
        let source = match raw {
            Some(raw::Secret {
                stored: Some(true),
                file: None,
                command: None,
                env: None,
                generate: None,
            }) => SecretSource::Stored,
            Some(raw::Secret {
                stored: None | Some(false),
                file: Some(path),
                command: None,
                env: None,
                generate: None,
            }) => {
                if let Some(error) = source_files::file_error(directory, &path.0) {
                    let table = input.table("a secret").ok();
                    let file = table.and_then(|table| table.get("file"));
                    // The value may be the secret itself, so show it only if it looks like an age file name.
                    let error = if path.0.ends_with(".age") {
                        error
                    } else {
                        "file not found or unreadable".to_owned()
                    };
                    let problem = Problem::new(
                        file.map_or(input.key, |file| file.span()),
                        format!("invalid secret `file`: {error}"),
                        "the path is relative to the directory of mesh.toml; create the file with `age -r age1… -o \
                         NAME.age PLAINTEXT`, passing one `-r` for each operator",
                    );
                    problems.push(problem.recoverable());
                }
                SecretSource::AgeFile(path.0.into())
            }
            Some(raw::Secret {
                stored: None | Some(false),
                file: None,
                command: Some(command),
                env: None,
                generate: None,
            }) => SecretSource::Command(command),
            Some(raw::Secret {
                stored: None | Some(false),
                file: None,
                command: None,
                env: Some(variable),
                generate: None,
            }) => SecretSource::Environment(variable.0),
            Some(raw::Secret {
                stored: None | Some(false),
                file: None,
                command: None,
                env: None,
                generate: Some(bytes),
            }) => {
                if !GENERATED_BYTES.contains(&bytes.value) {
                    let (min, max) = GENERATED_BYTES.into_inner();
                    let message = format!("`generate` must be from {min} to {max} bytes");
                    problems.push(Problem::bare(bytes.span, message));
                }
                SecretSource::Generated(bytes.value)
            }
            _ => {
                if problems.len() == before {
                    problems.push(Problem::new(
                        input.key,
                        "a secret needs exactly one of `stored`, `file`, `command`, `env` and `generate`",
                        "write one of `stored = true`, `file = \"secrets/NAME.age\"`, `command = [\"pass\", \"show\", \"NAME\"]`, `env = \"NAME\"` and `generate = 32`",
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
