//! Validates templates by rendering them with the declared accounts and placeholder secrets. This lets `grid check`
//! find undefined names without minting or fetching a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use camino::{Utf8Path, Utf8PathBuf};

use super::sources::{SourceError, SourceFile, Sources, list_template};
use super::templates::Templates;
use crate::kinds::{
    self, Account, Endpoint, GrantList, KindError, Missing, Owner, Provider, TemplateError, Wants,
};
use crate::mesh::{FileContent, Mesh, Node, Service};
use crate::words::{Era, Generation, Salt, Secret, SecretName, ServiceName};

/// The number of machines sampled per service. Machines differ only in name, address and tags.
const MACHINES_MOST: usize = 64;
/// Has the length and alphabet of a minted secret.
const MADE_UP: &str = "made-up-secret-made-up-secret-made-up-secre";

/// The result of validating a declaration's templates.
#[derive(Debug, Clone, Default)]
pub struct Tried {
    /// Errors in file and grant list templates, sorted by template and line. Errors that depend on a secret's value are
    /// omitted.
    pub wrong: Vec<TemplateError>,
    /// Errors in binding templates, without duplicates.
    pub bindings: Vec<WrongBinding>,
    /// Undefined names in branches of grant list templates that no declared account reaches.
    pub unreached: Vec<TemplateError>,
    /// Providers whose grant list renders the same with and without their consumers.
    pub names_nobody: Vec<ServiceName>,
}

/// Warnings about a grant list template that renders. See the same fields of [`TemplateReport`].
struct List {
    unreached: Vec<TemplateError>,
    names_nobody: bool,
}

/// An error in a provider's binding template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrongBinding {
    /// The provider.
    pub provider: ServiceName,
    /// The first affected consumer, by name.
    pub consumer: ServiceName,
    /// The cause.
    pub why: KindError,
}

/// Validates every template of `mesh`.
#[must_use]
pub fn templates(mesh: &Mesh, sources: &Arc<dyn Sources>) -> Tried {
    let secret = Secret::new(MADE_UP.to_owned());
    let mut tried = Tried::default();
    let mut wrong = Wrong::default();
    for (name, service) in &mesh.services {
        if let Some(provides) = &service.provides {
            match of_list(mesh, &secret, name, &provides.provider, sources) {
                Ok(list) => {
                    tried.unreached.extend(list.unreached);
                    tried
                        .names_nobody
                        .extend(list.names_nobody.then(|| name.clone()));
                }
                Err(errors) => errors.into_iter().for_each(|error| wrong.add(error)),
            }
        }
    }
    let unasked = Arc::new(Unasked {
        sources: Arc::clone(sources),
        asked: AtomicBool::new(false),
        is_number: AtomicBool::new(false),
    });
    let templates = Templates::new(mesh, unasked.clone());
    let mut wrong_bindings = BTreeMap::new();
    for service in mesh.services.values() {
        let given = bindings(mesh, &secret, service);
        of_files(mesh, service, &given, &templates, &unasked, &mut wrong);
        for (key, binding) in given.wrong {
            wrong_bindings.entry(key).or_insert(binding);
        }
    }
    tried.wrong = wrong.0.into_values().collect();
    tried.bindings = wrong_bindings.into_values().collect();
    tried
}

/// Errors deduplicated by template, line and undefined name.
#[derive(Default)]
struct Wrong(BTreeMap<(String, Option<usize>, Option<Vain>), TemplateError>);

/// The byte offset, parent expression and name of an undefined value.
type Vain = (usize, Option<String>, String);

fn vain(wrong: &TemplateError) -> Option<Vain> {
    let missing = wrong.missing.as_ref()?;
    Some((missing.at.start, missing.of.clone(), missing.name.clone()))
}

impl Wrong {
    fn add(&mut self, error: TemplateError) {
        for wrong in error.apart() {
            let key = (wrong.template.clone(), wrong.line, vain(&wrong));
            self.0.entry(key).or_insert(wrong);
        }
    }
}

/// Validates a grant list template. If it fails to render, the errors include those in unreached branches.
fn of_list(
    mesh: &Mesh,
    secret: &Secret,
    name: &ServiceName,
    provider: &Provider,
    sources: &Arc<dyn Sources>,
) -> Result<List, Vec<TemplateError>> {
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
        .filter_map(|tried| match tried {
            Err(KindError::Template(wrong)) => Some(*wrong),
            _ => None,
        });
    let mut wrong: Vec<TemplateError> = wrong.flat_map(TemplateError::apart).collect();
    let mut unreached = match provider {
        Provider::Custom(custom) => {
            let source = sources.template(custom.template.as_str().into());
            source.map_or_else(|_| Vec::new(), |source| custom.unknown_in_list(&source))
        }
        _ => Vec::new(),
    };
    if wrong.is_empty() {
        return Ok(List {
            unreached,
            names_nobody,
        });
    }
    // Report everything at once, so that the template can be fixed in one pass.
    let name = |wrong: &TemplateError| vain(wrong).map(|(_, of, name)| (of, name));
    unreached.retain(|unknown| wrong.iter().all(|wrong| name(wrong) != name(unknown)));
    wrong.extend(unreached);
    Err(wrong)
}

/// Validates a service's file templates.
fn of_files(
    mesh: &Mesh,
    service: &Service,
    given: &Given,
    templates: &Templates,
    unasked: &Unasked,
    wrong: &mut Wrong,
) {
    let paths: BTreeSet<&Utf8Path> = service
        .files
        .iter()
        .filter_map(|file| match &file.content {
            FileContent::Template(path) => Some(path.as_path()),
            FileContent::Source(_) | FileContent::Inline(_) => None,
        })
        .collect();
    if paths.is_empty() {
        return;
    }
    let assigned = service.nodes.iter().filter_map(|node| mesh.nodes.get(node));
    let mut nodes: Vec<&Node> = assigned.take(MACHINES_MOST).collect();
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
                unasked.asked.store(false, Ordering::Relaxed);
                unasked.is_number.store(is_number, Ordering::Relaxed);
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
            if !given.is_whole {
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
            let is_asked = unasked.asked.load(Ordering::Relaxed);
            let is_same = |other: &TemplateError| *other == error;
            if error.missing.is_some() || !is_asked || render(true).as_ref().is_err_and(is_same) {
                wrong.add(error);
            }
        }
    }
}

/// Errors deduplicated by provider, template and undefined name.
type WrongBindings = BTreeMap<(ServiceName, String, Option<Vain>), WrongBinding>;

/// Whether the undefined name is under `bindings`.
fn is_bound(missing: &Missing) -> bool {
    let of = missing.of.as_deref();
    of.is_some_and(|of| of.starts_with("bindings"))
}

/// A consumer's bindings, rendered with placeholder secrets.
struct Given {
    bindings: BTreeMap<ServiceName, kinds::Binding>,
    wrong: WrongBindings,
    /// Whether every binding rendered.
    is_whole: bool,
}

/// Renders a consumer's bindings. Skips providers with undefined names, which loading the declaration already reported.
fn bindings(mesh: &Mesh, secret: &Secret, consumer: &Service) -> Given {
    let mut bindings = BTreeMap::new();
    let mut wrong = WrongBindings::new();
    let mut is_whole = true;
    for provider in consumer.consumes.keys() {
        let declared = mesh.services.get(provider);
        let provides = declared.and_then(|service| service.provides.as_ref());
        if let Some(Provider::Custom(custom)) = provides.map(|provides| &provides.provider)
            && !custom.unknown_names().is_empty()
        {
            is_whole = false;
            continue;
        }
        let mut add = |template, missing, why| {
            let key = (provider.clone(), template, missing);
            wrong.entry(key).or_insert_with(|| WrongBinding {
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
                    let (template, missing) = (one.template.clone(), vain(&one));
                    add(template, missing, KindError::Template(Box::new(one)));
                }
            }
            Some(Err(why)) => add(String::new(), None, why),
        }
    }
    Given {
        bindings,
        is_whole: is_whole && wrong.is_empty(),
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
    let consumption = consumer.consumes.get(name)?;
    let provides = mesh.services.get(name)?.provides.as_ref()?;
    let endpoint = mesh.endpoint(name).unwrap_or_else(|| Endpoint {
        host: name.to_string(),
        port: provides.port,
    });
    let owner = Owner {
        mesh: &mesh.name,
        provider: name,
    };
    let account = account(owner, secret, &consumer.name, &consumption.wants);
    Some(provides.provider.kind().binding(&endpoint, &account))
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
struct Unasked {
    sources: Arc<dyn Sources>,
    /// Whether a secret was read.
    asked: AtomicBool,
    /// Whether to return a number, for templates that do arithmetic on a secret.
    is_number: AtomicBool,
}

impl Sources for Unasked {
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
        self.asked.store(true, Ordering::Relaxed);
        let made_up = match self.is_number.load(Ordering::Relaxed) {
            true => "7",
            false => MADE_UP,
        };
        Ok(Secret::new(made_up.to_owned()))
    }
}
