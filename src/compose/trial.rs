//! Templates are tried before anything is minted or sent: over the accounts that the declaration asks for, with secrets that are made up.
//! So a name that nothing fills in is found by `grid check`, at any depth, and nobody is asked for a secret.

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

/// On so many of a service's machines its templates are tried: they differ in names, addresses and tags only.
const MACHINES_MOST: usize = 64;
/// As long as a secret that is minted, and of the same letters.
const MADE_UP: &str = "made-up-secret-made-up-secret-made-up-secre";

/// What became of the templates of a declaration.
#[derive(Debug, Clone, Default)]
pub struct Tried {
    /// What is wrong with the templates of files and of lists, each by itself, in order of template and line. What may be right with another
    /// secret of the operator's is not told.
    pub wrong: Vec<TemplateError>,
    /// What is wrong with the templates of bindings, each once.
    pub bindings: Vec<WrongBinding>,
    /// What the templates of lists that render say that nothing fills in, where no account led: it may be that none ever does.
    pub unreached: Vec<TemplateError>,
    /// The providers with consumers whose list is the same as that of nobody.
    pub names_nobody: Vec<ServiceName>,
}

/// What became of the template of a list that renders.
struct List {
    /// What it says that nothing fills in, where no account led.
    unreached: Vec<TemplateError>,
    /// Whether it is the same with accounts and without.
    names_nobody: bool,
}

/// A template of a provider's bindings that is wrong.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrongBinding {
    /// Whose.
    pub provider: ServiceName,
    /// The first consumer, by name, that shows it.
    pub consumer: ServiceName,
    /// What is wrong.
    pub why: KindError,
}

/// Tries the templates of a declaration.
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

/// By template, line, and what is missing.
#[derive(Default)]
struct Wrong(BTreeMap<(String, Option<usize>, Option<Vain>), TemplateError>);

/// The byte where something was asked for in vain, of what, and what.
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

/// Tries the template of a provider's list.
///
/// # Errors
/// When it does not render: all that is wrong with it, that too which no account led to.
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
    // A template that is refused is looked through once.
    let name = |wrong: &TemplateError| vain(wrong).map(|(_, of, name)| (of, name));
    unreached.retain(|unknown| wrong.iter().all(|wrong| name(wrong) != name(unknown)));
    wrong.extend(unreached);
    Err(wrong)
}

/// Tries the templates of a service's files.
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
        // It is on no machine yet.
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
                // Of what the missing ones have nothing is known, nor of what a template asks for after that.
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

/// By provider, template and what is missing.
type WrongBindings = BTreeMap<(ServiceName, String, Option<Vain>), WrongBinding>;

/// Whether a template asked for something of an account.
fn is_bound(missing: &Missing) -> bool {
    let of = missing.of.as_deref();
    of.is_some_and(|of| of.starts_with("bindings"))
}

/// What a consumer is given.
struct Given {
    bindings: BTreeMap<ServiceName, kinds::Binding>,
    /// All that is wrong with others.
    wrong: WrongBindings,
    /// Whether these are all that somebody provides.
    is_whole: bool,
}

/// The bindings of a consumer as it will have them, of those that somebody provides. Of a provider whose declaration asks for names that
/// there are not, that was told with the declaration.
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

/// The binding of a consumer as it will have it; `None`: nobody provides it.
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

/// Sources whose secrets are made up.
struct Unasked {
    sources: Arc<dyn Sources>,
    /// Whether a secret was asked for.
    asked: AtomicBool,
    /// Whether they are numbers, for templates that reckon with one.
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
