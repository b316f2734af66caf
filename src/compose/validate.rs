//! Validates templates by rendering them with the declared accounts and placeholder secrets. This lets `grid check`
//! find undefined names without minting or fetching a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use camino::{Utf8Path, Utf8PathBuf};

use super::sources::{SourceError, SourceFile, Sources, list_template};
use super::templates::Templates;
use crate::kinds::{self, Account, Endpoint, GrantList, KindError, Owner, Provider, Wants};
use crate::mesh::{FileContent, FileDeclaration, Mesh, Node, Service};
use crate::template::error::TemplateError;
use crate::template::missing::UndefinedName;
use crate::types::{Era, Generation, Salt, Secret, SecretName, ServiceName};

/// Has the length and alphabet of a minted secret.
const PLACEHOLDER: &str = "made-up-secret-made-up-secret-made-up-secre";

/// The result of validating a declaration's templates.
#[derive(Debug, Clone, Default)]
pub struct TemplateReport {
    /// Errors in file and grant list templates, sorted by template and line. Errors that depend on a secret's value are
    /// omitted.
    pub wrong: Vec<TemplateError>,
    /// Errors in binding templates, without duplicates.
    pub bindings: Vec<BindingError>,
    /// Undefined names in branches of grant list templates that no declared account reaches.
    pub unreached: Vec<TemplateError>,
    /// Providers whose grant list renders the same with and without their consumers.
    pub names_nobody: Vec<ServiceName>,
}

/// Warnings about a grant list template that renders. See the same fields of [`TemplateReport`].
struct ListWarnings {
    unreached: Vec<TemplateError>,
    names_nobody: bool,
}

/// An error in a provider's binding template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BindingError {
    pub provider: ServiceName,
    /// The first affected consumer, by name.
    pub consumer: ServiceName,
    pub why: KindError,
}

/// Validates every template of `mesh`.
pub fn templates(mesh: &Mesh, sources: &Arc<dyn Sources>) -> TemplateReport {
    let secret = Secret::new(PLACEHOLDER.to_owned());
    let mut report = TemplateReport::default();
    let mut wrong = ErrorSet::default();
    for (name, service) in &mesh.services {
        if let Some(provides) = &service.provides
            && !service.traits().is_callee
        {
            match validate_list(mesh, &secret, name, &provides.provider, sources) {
                Ok(list) => {
                    report.unreached.extend(list.unreached);
                    report
                        .names_nobody
                        .extend(list.names_nobody.then(|| name.clone()));
                }
                Err(errors) => errors.into_iter().for_each(|error| wrong.add(error)),
            }
        }
    }
    let placeholders = Arc::new(PlaceholderSources {
        sources: Arc::clone(sources),
        has_read_secret: AtomicBool::new(false),
        is_number: AtomicBool::new(false),
    });
    let templates = Templates::new(mesh, placeholders.clone());
    let mut binding_errors = BTreeMap::new();
    for service in mesh.services.values() {
        let given = bindings(mesh, &secret, service);
        validate_files(mesh, service, &given, &templates, &placeholders, &mut wrong);
        for (key, binding) in given.wrong {
            binding_errors.entry(key).or_insert(binding);
        }
    }
    report.wrong = wrong.0.into_values().collect();
    (report.wrong).extend(super::watch::urls::validate(&templates, mesh));
    (report.wrong).extend(super::backup::key::validate(&templates, mesh));
    report.bindings = binding_errors.into_values().collect();
    report
}

/// Renders a service's templates for each of its machines, so that `sources` sees every read. `without_secret` receives
/// each file that rendered without reading a secret, and the templates that it was rendered from.
pub(super) fn render_with_placeholders(
    mesh: &Mesh,
    service: &Service,
    sources: Arc<dyn Sources>,
    mut without_secret: impl FnMut(&FileDeclaration, BTreeSet<Utf8PathBuf>),
) {
    let placeholders = PlaceholderSources {
        sources,
        has_read_secret: AtomicBool::new(false),
        is_number: AtomicBool::new(false),
    };
    let templates = Templates::new(mesh, Arc::new(placeholders));
    let given = bindings(mesh, &Secret::new(PLACEHOLDER.to_owned()), service);
    for file in &service.files {
        let FileContent::Template(path) = &file.content else {
            continue;
        };
        for node in service.nodes.iter().filter_map(|node| mesh.nodes.get(node)) {
            let secrets = mesh.secrets.keys().cloned().collect();
            let rendered = templates.render(path.as_str(), secrets, node, service, &given.bindings);
            match rendered {
                Ok(rendered) if !rendered.holds_secret => {
                    without_secret(file, templates.inputs_of(path.as_str()))
                }
                Err(error) if error.is_limit() => break,
                _ => {}
            }
        }
    }
}

/// Errors deduplicated by template, line and undefined name.
#[derive(Default)]
struct ErrorSet(BTreeMap<(String, Option<usize>, Option<UndefinedKey>), TemplateError>);

/// The byte offset, parent expression and name of an undefined value.
type UndefinedKey = (usize, Option<String>, String);

fn undefined_key(wrong: &TemplateError) -> Option<UndefinedKey> {
    let missing = wrong.missing.as_ref()?;
    Some((missing.at.start, missing.of.clone(), missing.name.clone()))
}

impl ErrorSet {
    fn add(&mut self, error: TemplateError) {
        for wrong in error.apart() {
            let key = (wrong.template.clone(), wrong.line, undefined_key(&wrong));
            self.0.entry(key).or_insert(wrong);
        }
    }
}

/// Validates a grant list template. If it fails to render, the errors include those in unreached branches.
fn validate_list(
    mesh: &Mesh,
    secret: &Secret,
    name: &ServiceName,
    provider: &Provider,
    sources: &Arc<dyn Sources>,
) -> Result<ListWarnings, Vec<TemplateError>> {
    let kind = provider.kind();
    let consumers = mesh.services.values();
    let consumers = consumers.filter_map(|consumer| {
        let consumption = consumer.consumes.get(name)?;
        Some((&consumer.name, &consumption.wants))
    });
    let owner = Owner {
        mesh: &mesh.name,
        provider: name,
    };
    let accounts: Vec<Account<'_>> = consumers
        .map(|(consumer, wants)| account(owner, secret, consumer, wants))
        .collect();
    let template = list_template(sources.as_ref());
    let of_some = kind.list(owner, &accounts, &template);
    let of_none = kind.list(owner, &[], &template);
    let text = |list: &GrantList| -> String {
        let text = list.content.expose().chars();
        text.filter(|c| !c.is_whitespace()).collect()
    };
    let is_same = matches!((&of_some, &of_none), (Ok(some), Ok(none)) if text(some) == text(none));
    let names_nobody = is_same && !accounts.is_empty();
    let wrong = [of_some, of_none]
        .into_iter()
        .filter_map(|report| match report {
            Err(KindError::Template(wrong)) => Some(*wrong),
            _ => None,
        });
    let mut wrong: Vec<TemplateError> = wrong.flat_map(TemplateError::apart).collect();
    let mut unreached = kind.lint_templates(&template);
    if wrong.is_empty() {
        return Ok(ListWarnings {
            unreached,
            names_nobody,
        });
    }
    // Report everything at once, so that the template can be fixed in one pass.
    let name = |wrong: &TemplateError| undefined_key(wrong).map(|(_, of, name)| (of, name));
    unreached.retain(|unknown| wrong.iter().all(|wrong| name(wrong) != name(unknown)));
    wrong.extend(unreached);
    Err(wrong)
}

/// Validates a service's file templates.
fn validate_files(
    mesh: &Mesh,
    service: &Service,
    given: &ConsumerBindings,
    templates: &Templates,
    placeholders: &PlaceholderSources,
    wrong: &mut ErrorSet,
) {
    let inline = service.application.templates(&service.name);
    let inline: Vec<Utf8PathBuf> = inline.map(|(name, _)| name.into()).collect();
    let paths: BTreeSet<&Utf8Path> = service
        .files
        .iter()
        .filter_map(|file| match &file.content {
            FileContent::Template(path) => Some(path.as_path()),
            FileContent::Source(_) | FileContent::Inline(_) => None,
        })
        .chain(inline.iter().map(Utf8PathBuf::as_path))
        .collect();
    if paths.is_empty() {
        return;
    }
    let assigned = service.nodes.iter().filter_map(|node| mesh.nodes.get(node));
    let mut nodes: Vec<&Node> = assigned.collect();
    if nodes.is_empty() {
        // The service is unassigned, so use any machine.
        nodes.extend(mesh.nodes.values().next());
    }
    let secrets: Vec<SecretName> = mesh.secrets.keys().cloned().collect();
    // A runaway template would use up its whole budget again on every machine.
    let mut over_limit = BTreeSet::new();
    for node in nodes {
        for path in &paths {
            if over_limit.contains(path) {
                continue;
            }
            let render = |is_number: bool| {
                placeholders.has_read_secret.store(false, Ordering::Relaxed);
                placeholders.is_number.store(is_number, Ordering::Relaxed);
                templates.render(
                    path.as_str(),
                    secrets.clone(),
                    node,
                    service,
                    &given.bindings,
                )
            };
            let Err(error) = render(false) else {
                continue;
            };
            if error.is_limit() {
                over_limit.insert(path);
            }
            if !given.is_complete {
                // Some bindings are missing, so errors from the first use of a binding onward are unreliable.
                let found = error.apart().into_iter();
                found
                    .take_while(|one| {
                        one.missing
                            .as_ref()
                            .is_some_and(|missing| !is_bound(missing))
                    })
                    .for_each(|one| wrong.add(one));
                continue;
            }
            let has_read_secret = placeholders.has_read_secret.load(Ordering::Relaxed);
            let is_same = |other: &TemplateError| *other == error && !error.is_decoding();
            if error.missing.is_some()
                || !has_read_secret
                || render(true).as_ref().is_err_and(is_same)
            {
                wrong.add(error);
            }
        }
    }
}

/// Errors deduplicated by provider, template and undefined name.
type BindingErrors = BTreeMap<(ServiceName, String, Option<UndefinedKey>), BindingError>;

/// Whether the undefined name is under `bindings`.
fn is_bound(missing: &UndefinedName) -> bool {
    let of = missing.of.as_deref();
    of.is_some_and(|of| of.starts_with("bindings"))
}

/// A consumer's bindings, rendered with placeholder secrets.
struct ConsumerBindings {
    bindings: BTreeMap<ServiceName, kinds::Binding>,
    wrong: BindingErrors,
    /// Whether every binding rendered.
    is_complete: bool,
}

/// Renders a consumer's bindings. Skips providers with undefined names, which loading the declaration already reported.
fn bindings(mesh: &Mesh, secret: &Secret, consumer: &Service) -> ConsumerBindings {
    let mut bindings = BTreeMap::new();
    let mut wrong = BindingErrors::new();
    let mut is_complete = true;
    for provider in consumer.consumes.keys() {
        let declared = mesh.services.get(provider);
        let provides = declared.and_then(|service| service.provides.as_ref());
        if provides.is_some_and(|provides| !provides.provider.kind().validate().is_empty()) {
            is_complete = false;
            continue;
        }
        let mut add = |template, missing, why| {
            let key = (provider.clone(), template, missing);
            wrong.entry(key).or_insert_with(|| BindingError {
                provider: provider.clone(),
                consumer: consumer.name.clone(),
                why,
            });
        };
        match binding(mesh, secret, provider, consumer) {
            None => {}
            Some(Ok(binding)) => {
                bindings.insert(provider.clone(), binding);
            }
            Some(Err(KindError::Template(all))) => {
                for one in all.apart() {
                    let (template, missing) = (one.template.clone(), undefined_key(&one));
                    add(template, missing, KindError::Template(Box::new(one)));
                }
            }
            Some(Err(why)) => add(String::new(), None, why),
        }
    }
    ConsumerBindings {
        bindings,
        is_complete: is_complete && wrong.is_empty(),
        wrong,
    }
}

/// Renders one binding, or returns `None` if the provider is not declared.
fn binding(
    mesh: &Mesh,
    secret: &Secret,
    name: &ServiceName,
    consumer: &Service,
) -> Option<Result<kinds::Binding, KindError>> {
    sample_binding(mesh, secret, mesh.services.get(name)?, consumer)
}

/// The binding of a first account with the password `secret`. Neither service need be in `mesh`.
pub(crate) fn sample_binding(
    mesh: &Mesh,
    secret: &Secret,
    provider: &Service,
    consumer: &Service,
) -> Option<Result<kinds::Binding, KindError>> {
    let name = &provider.name;
    let consumption = consumer.consumes.get(name)?;
    let provides = provider.provides.as_ref()?;
    let endpoint = mesh.endpoint(name).unwrap_or_else(|| Endpoint {
        host: name.to_string(),
        port: provides.port,
    });
    let owner = Owner {
        mesh: &mesh.name,
        provider: name,
    };
    let account = account(owner, secret, &consumer.name, &consumption.wants);
    let connection = provides.connection(endpoint);
    Some(provides.provider.kind().binding(&connection, &account))
}

fn account<'a>(
    owner: Owner<'a>,
    secret: &'a Secret,
    consumer: &'a ServiceName,
    wants: &'a Wants,
) -> Account<'a> {
    Account {
        owner,
        consumer,
        generation: Generation {
            number: 1,
            era: Era(1),
        },
        secret,
        salt: Salt([0; 16]),
        wants,
    }
}

/// Sources that return placeholder secrets.
struct PlaceholderSources {
    sources: Arc<dyn Sources>,
    /// Whether a secret was read.
    has_read_secret: AtomicBool,
    /// Whether to return a number, for templates that do arithmetic on a secret.
    is_number: AtomicBool,
}

impl Sources for PlaceholderSources {
    fn template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        self.sources.template(path)
    }

    fn included(&self, path: &Utf8Path) -> Result<String, SourceError> {
        self.sources.included(path)
    }

    fn file(&self, path: &Utf8Path) -> Result<SourceFile, SourceError> {
        self.sources.file(path)
    }

    fn place(&self, path: &Utf8Path) -> Utf8PathBuf {
        self.sources.place(path)
    }

    fn secret(&self, _: &SecretName) -> Result<Secret, SourceError> {
        self.has_read_secret.store(true, Ordering::Relaxed);
        let placeholder = if self.is_number.load(Ordering::Relaxed) {
            "7"
        } else {
            PLACEHOLDER
        };
        Ok(Secret::new(placeholder.to_owned()))
    }
}
