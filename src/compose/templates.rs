//! Renders Jinja2 file templates over `mesh`, `node`, `service`, `vars`, `bindings` and `secrets`. Undefined names are
//! errors.
//!
//! An include must name a path in the declaration's directory. Symbolic links there are followed, as for any source.
//! Reading a secret restricts the output file's mode and hides the engine's error details, which may quote values.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use camino::Utf8PathBuf;
use minijinja::Environment;
use minijinja::value::{Object, Value};

use super::includes::Includes;
use super::serving::Serving;
use super::sources::{SourceError, Sources};
use super::variables::TemplateVariables;
use super::versions::Restored;
use crate::kinds;
use crate::mesh::{Mesh, Node, Service, Variables, backup};
use crate::template::engine::engine;
use crate::template::error::TemplateError;
use crate::template::missing::{UndefinedName, innermost, missing};
use crate::template::{blocks, depth, formatter, header, limits, redact};
use crate::types::{Secret, SecretName, ServiceName};

/// A template syntax error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyntaxError {
    /// The line, counted from 1.
    pub line: usize,
    /// The byte range of the error, if known.
    pub range: Option<Range<usize>>,
    pub why: String,
}

/// Checks a template's syntax without rendering it.
pub fn parse(source: &str) -> Result<(), SyntaxError> {
    let source = &*header::translate(source).map_err(|error| SyntaxError {
        line: error.line,
        range: error.range,
        why: error.cause,
    })?;
    let original = |range| header::original_range(source, &range).unwrap_or(range);
    depth::check(source).map_err(|error| SyntaxError {
        why: error.to_string(),
        line: error.line,
        range: Some(original(error.range)),
    })?;
    Environment::new()
        .template_from_str(source)
        .map(|_| ())
        .map_err(|error| SyntaxError {
            line: error.line().unwrap_or(1),
            range: error.range().map(original),
            why: match (blocks::describe_block_error(&error), error.detail()) {
                (Some(blocks), _) => format!("{}: {blocks}", error.kind()),
                (None, Some(detail)) => format!("{}: {detail}", error.kind()),
                (None, None) => error.kind().to_string(),
            },
        })
}

/// The top-level template variables.
const NAMES: [&str; 6] = ["mesh", "node", "service", "vars", "bindings", "secrets"];

/// Whether a verbatim file resembles a template: it parses and uses any variable, or mentions one of grid's.
pub fn looks_like_template(text: &str) -> bool {
    let is_named = |name: &&str| text.contains(&format!("{{{{ {name}."));
    !variables(text).is_empty() || NAMES.iter().any(is_named)
}

/// Whether `text` parses as a template and uses one of grid's variables.
pub fn uses_template_variables(text: &str) -> bool {
    let asked = variables(text);
    NAMES.iter().any(|name| asked.contains(*name))
}

/// The variables that `text` uses. Empty if it does not parse.
fn variables(text: &str) -> HashSet<String> {
    if depth::check(text).is_err() {
        return HashSet::new();
    }
    let engine = Environment::new();
    let template = engine.template_from_str(text);
    template.map_or_else(
        |_| HashSet::new(),
        |template| template.undeclared_variables(false),
    )
}

/// A rendered template.
#[derive(Debug)]
pub struct Rendered {
    pub text: zeroize::Zeroizing<String>,
    /// Whether rendering read a secret.
    pub holds_secret: bool,
}

/// Compiles each template once, and renders it for many machines.
pub struct Templates {
    engine: Environment<'static>,
    includes: Arc<Includes>,
    sources: Arc<dyn Sources>,
    mesh_name: Value,
    nodes: Value,
    services: Value,
    variables: TemplateVariables,
}

impl std::fmt::Debug for Templates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Templates")
    }
}

/// Records whether a template read a secret from `values`.
#[derive(Debug)]
struct SecretTracker<T> {
    values: T,
    read: Arc<AtomicBool>,
}

/// The `secrets` object, which fetches each secret on first use.
struct OperatorSecrets {
    sources: Arc<dyn Sources>,
    declared: Vec<SecretName>,
    fetched: Arc<SecretCache>,
}

/// The secrets that one template asked for.
#[derive(Default)]
struct SecretCache(Mutex<FetchState>);

#[derive(Default)]
struct FetchState {
    values: BTreeMap<SecretName, Value>,
    failed: Option<SourceError>,
    /// Set after a failure, so that rendering for diagnostics fetches no more secrets.
    is_closed: bool,
}

impl SecretCache {
    fn state(&self) -> MutexGuard<'_, FetchState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn get(&self, name: &SecretName, sources: &dyn Sources) -> Option<Value> {
        let mut state = self.state();
        if let Some(values) = state.values.get(name) {
            return Some(values.clone());
        }
        if state.is_closed {
            return Some(Value::from(""));
        }
        match sources.secret(name) {
            Ok(secret) => {
                let value = Value::from(secret.expose());
                state.values.insert(name.clone(), value.clone());
                Some(value)
            }
            Err(error) => {
                state.failed = Some(error);
                None
            }
        }
    }

    /// Stops further fetches and returns the fetch error, if any.
    fn fail(&self) -> Option<SourceError> {
        let mut state = self.state();
        state.is_closed = true;
        state.failed.take()
    }
}

impl std::fmt::Debug for OperatorSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("secrets")
    }
}

impl Object for SecretTracker<OperatorSecrets> {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let name = self
            .values
            .declared
            .iter()
            .find(|name| Some(name.as_str()) == key.as_str())?;
        let OperatorSecrets {
            sources, fetched, ..
        } = &self.values;
        let value = fetched.get(name, sources.as_ref())?;
        self.read.store(true, Ordering::Relaxed);
        Some(value)
    }
}

impl Object for SecretTracker<Vec<kinds::Entry>> {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let entry = self
            .values
            .iter()
            .find(|entry| Some(entry.name.as_str()) == key.as_str())?;
        if matches!(entry.value, kinds::Value::Secret(_)) {
            self.read.store(true, Ordering::Relaxed);
        }
        Some(Value::from(entry.value.expose()))
    }
}

/// The keys of `bindings.PROVIDER` or `secrets`, for diagnostics. Templates cannot iterate over either.
fn names(value: &Value) -> Option<Vec<String>> {
    if let Some(secrets) = value.downcast_object_ref::<SecretTracker<OperatorSecrets>>() {
        let declared = secrets.values.declared.iter();
        return Some(declared.map(ToString::to_string).collect());
    }
    let binding = value.downcast_object_ref::<SecretTracker<Vec<kinds::Entry>>>()?;
    let entries = binding.values.iter();
    Some(entries.map(|entry| entry.name.clone()).collect())
}

/// A hint on declaring a missing secret or binding, unless the name looks like a typo.
fn hint(missing: &UndefinedName, service: &Service) -> String {
    match (missing.of.as_deref(), missing.meant()) {
        (Some("secrets"), None) => {
            format!("; declare it as `[secrets.{}]` in mesh.toml", missing.name)
        }
        (Some("vars"), None) => "; declare it in `[vars]`".to_owned(),
        (Some("bindings"), None) => format!(
            "; {} has bindings only for the providers in its `consumes`",
            service.name
        ),
        _ => String::new(),
    }
}

fn node_value(node: &Node, variables: &TemplateVariables) -> Value {
    let tags: Vec<String> = node.tags.iter().map(|tag| tag.to_string()).collect();
    let (name, address) = (node.name.as_str(), node.host());
    // Templates can print a whole machine, so an empty `vars` would change their output.
    if variables.is_empty() {
        minijinja::context! { name, address, tags }
    } else {
        minijinja::context! { name, address, tags, vars => variables.of(node) }
    }
}

impl Templates {
    /// Creates the template engine for `mesh`.
    pub fn new(mesh: &Mesh, sources: Arc<dyn Sources>) -> Self {
        Self::with_inputs(mesh, None, Arc::clone(&mesh.variables), sources)
    }

    /// The engine for a stored version, with its templates and variables.
    pub(super) fn of_version(mesh: &Mesh, version: &Restored) -> Self {
        Self::with_inputs(
            mesh,
            Some(&version.service),
            Arc::clone(&version.variables),
            Arc::clone(&version.sources),
        )
    }

    fn with_inputs(
        mesh: &Mesh,
        restored: Option<&Service>,
        variables: Arc<Variables>,
        sources: Arc<dyn Sources>,
    ) -> Self {
        let mut engine = engine(names);
        limits::set_budget(&mut engine, mesh.nodes.len() + mesh.services.len());
        let loader = Arc::clone(&sources);
        let declared: BTreeSet<String> = mesh.templates().map(ToString::to_string).collect();
        let services = mesh.services.values().chain(restored);
        let urls = mesh.notify.iter().flat_map(|notify| notify.templates());
        let urls = urls.chain(
            mesh.backup
                .iter()
                .map(|one| (backup::KEY, one.key.as_str())),
        );
        let inline: BTreeMap<String, String> = services
            .flat_map(|service| service.application.templates(&service.name))
            .chain(urls.map(|(name, text)| (name.to_owned(), text)))
            .map(|(name, text)| (name, text.to_owned()))
            .collect();
        engine.set_loader(move |name| {
            let read = if let Some(text) = inline.get(name) {
                Ok(text.clone())
            } else if declared.contains(name) {
                loader.template(name.into())
            } else {
                loader.included(name.into())
            };
            let source = read.map_err(|error| {
                minijinja::Error::new(minijinja::ErrorKind::InvalidOperation, error.to_string())
            })?;
            Ok(Some(limits::prepare(name, &source)?.into_owned()))
        });
        let variables = TemplateVariables::new(variables);
        let nodes: BTreeMap<&str, Value> = mesh
            .nodes
            .values()
            .map(|node| (node.name.as_str(), node_value(node, &variables)))
            .collect();
        let undeployed = mesh.recorded.undeployed.iter().cloned();
        let undeployed: Vec<_> = undeployed.map(Service::new).collect();
        let services: BTreeMap<&str, Value> = undeployed
            .iter()
            .chain(mesh.services.values())
            .map(|service| {
                let on: Vec<String> = service.nodes.iter().map(|node| node.to_string()).collect();
                (
                    service.name.as_str(),
                    minijinja::context! { name => service.name.as_str(), nodes => on },
                )
            })
            .collect();
        Self {
            includes: Includes::record(&mut engine),
            engine,
            sources,
            mesh_name: Value::from(mesh.name.as_str()),
            nodes: Value::from(nodes),
            services: Value::from(services),
            variables,
        }
    }

    pub(super) fn variables(&self) -> &Variables {
        &self.variables.declared
    }

    /// `path` and the templates that it has loaded in any rendering so far.
    pub(super) fn inputs_of(&self, path: &str) -> BTreeSet<Utf8PathBuf> {
        self.includes.inputs_of(path)
    }

    /// Whether other users cannot read one of [`Templates::inputs_of`].
    pub(super) fn is_private(&self, path: &str) -> bool {
        let inputs = self.inputs_of(path);
        inputs.iter().any(|input| self.sources.is_private(input))
    }

    /// Renders the template at `path` for a service on a machine.
    pub fn render(
        &self,
        path: &str,
        declared_secrets: Vec<SecretName>,
        node: &Node,
        service: &Service,
        bindings: &BTreeMap<ServiceName, kinds::Binding>,
    ) -> Result<Rendered, TemplateError> {
        self.render_with(
            path,
            declared_secrets,
            BTreeMap::new(),
            (node, service),
            &Arc::default(),
            bindings,
        )
    }

    /// Like [`Templates::render`], with `values` for secrets that do not come from the sources.
    pub(super) fn render_with(
        &self,
        path: &str,
        declared_secrets: Vec<SecretName>,
        values: BTreeMap<SecretName, Secret>,
        (node, service): (&Node, &Service),
        serving: &Arc<Serving>,
        bindings: &BTreeMap<ServiceName, kinds::Binding>,
    ) -> Result<Rendered, TemplateError> {
        let read = Arc::new(AtomicBool::new(false));
        let fetched = Arc::new(SecretCache::default());
        let values = values
            .into_iter()
            .map(|(name, secret)| (name, Value::from(secret.expose())));
        fetched.state().values.extend(values);
        let secrets = Value::from_object(SecretTracker {
            values: OperatorSecrets {
                sources: Arc::clone(&self.sources),
                declared: declared_secrets,
                fetched: Arc::clone(&fetched),
            },
            read: Arc::clone(&read),
        });
        let bindings: BTreeMap<&str, Value> = bindings
            .iter()
            .map(|(provider, binding)| {
                let entries = SecretTracker {
                    values: binding.entries.clone(),
                    read: Arc::clone(&read),
                };
                (provider.as_str(), Value::from_object(entries))
            })
            .collect();
        let context = minijinja::context! {
            mesh => minijinja::context! {
                name => self.mesh_name.clone(),
                nodes => self.nodes.clone(),
                services => serving.services(self.services.clone()),
            },
            node => node_value(node, &self.variables),
            vars => self.variables.of(node),
            service => minijinja::context! { name => service.name.as_str(), directory => format!("{}/current/services/{}", node.root, service.name), data => format!("{}/data/{}", node.root, service.name) },
            bindings => bindings,
            secrets => secrets,
        };
        let render = |engine: &Environment<'static>, context: Value| {
            limits::render(&engine.get_template(path)?, context)
        };
        let error = match render(&self.engine, context.clone()) {
            Ok(text) => {
                return Ok(Rendered {
                    text: zeroize::Zeroizing::new(text),
                    holds_secret: read.load(Ordering::Relaxed),
                });
            }
            Err(error) => error,
        };
        if let Some(exceeded) = limits::exceeded(&self.engine, path, &error) {
            return Err(exceeded);
        }
        let holds_secret = read.load(Ordering::Relaxed);
        let error = innermost(&error);
        let of = |error: &minijinja::Error| {
            let name = error.name().unwrap_or(path);
            let template = self.engine.get_template(name).ok();
            let source = template.map_or_else(String::new, |template| template.source().to_owned());
            (name.to_owned(), source)
        };
        let (name, source) = of(error);
        if let Some(failed) = fetched.fail() {
            return Err(TemplateError {
                remedy: Some(failed.remedy()),
                ..TemplateError::new(name, error.line(), failed.to_string())
            });
        }
        let found = missing(error, &self.engine, &context, names, of, render);
        let hint = |missing: &UndefinedName| hint(missing, service);
        Err(TemplateError::of_missing(found, hint).unwrap_or_else(|| {
            let unprintable = formatter::describe_unprintable(error, &source, !holds_secret);
            let blocks = blocks::describe_block_error(error);
            let detail = error.detail().filter(|_| !holds_secret);
            let detail = blocks.as_deref().or(detail);
            let detail = detail
                .or_else(|| redact::type_mismatch(error))
                .or_else(|| redact::include_failure(error, &source));
            let expression = redact::written_expression(error, &source);
            let why = match (unprintable, detail.or(expression.as_deref())) {
                (Some(unprintable), _) => unprintable,
                (None, Some(more)) => format!("{}: {more}", error.kind()),
                (None, None) => error.kind().to_string(),
            };
            TemplateError::new(name, error.line(), why)
        }))
    }
}
