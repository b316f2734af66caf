//! Finds the templates, variables and secrets that a service's templates read, without fetching a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use camino::{Utf8Path, Utf8PathBuf};

use crate::compose::sources::{SourceError, SourceFile, Sources};
use crate::compose::validate::render_with_placeholders;
use crate::mesh::{FileContent, Mesh, Service};
use crate::state::version::Version;
use crate::template::keys::keys_of;
use crate::types::{Secret, SecretName};

type Texts = BTreeMap<Utf8PathBuf, String>;

const LOADING_STATEMENTS: [&str; 4] = ["include", "import", "from", "extends"];

/// The service's templates and those that they load.
pub(in crate::compose) fn templates(
    mesh: &Mesh,
    service: &Service,
    sources: &Arc<dyn Sources>,
) -> Result<Texts, SourceError> {
    let inline = service.application.templates(&service.name);
    let mut pending: Vec<_> = inline
        .map(|(name, text)| (name.into(), text.to_owned()))
        .collect();
    for file in &service.files {
        if let FileContent::Template(path) = &file.content {
            pending.push((path.clone(), sources.template(path)?));
        }
    }
    let mut found = Texts::new();
    let mut needs_rendering = false;
    while let Some((path, text)) = pending.pop() {
        if found.contains_key(&path) {
            continue;
        }
        needs_rendering |= has_custom_delimiters(&text);
        for argument in load_arguments(&text) {
            let name = literal(argument).map(|(name, _)| Utf8Path::new(name));
            let loaded =
                name.and_then(|name| Some((name.to_owned(), sources.included(name).ok()?)));
            let is_constant = literal(argument).is_some_and(|(_, rest)| {
                matches!(
                    rest.split_whitespace().next(),
                    None | Some("as" | "import" | "ignore" | "with" | "without")
                )
            });
            needs_rendering |= !is_constant || loaded.is_none();
            pending.extend(loaded);
        }
        found.insert(path, text);
    }
    if needs_rendering {
        let recorder = Arc::new(RecordingSources {
            sources: Arc::clone(sources),
            read: Mutex::default(),
        });
        render_with_placeholders(mesh, service, recorder.clone(), |_, _| ());
        found.append(&mut recorder.read.lock().unwrap_or_else(PoisonError::into_inner));
    }
    Ok(found)
}

/// The declared secrets that `version` may read. A template that computes a name may read any.
pub(crate) fn secrets_read_by<'a>(mesh: &'a Mesh, version: &Version) -> BTreeSet<&'a SecretName> {
    let templates = version.templates.values();
    let keys: Option<Vec<_>> = templates.map(|text| keys_of("secrets", text)).collect();
    let is_read = |name: &&SecretName| {
        keys.as_ref()
            .is_none_or(|keys| keys.iter().flatten().any(|key| key == name.as_str()))
    };
    mesh.secrets.keys().filter(is_read).collect()
}

/// Whether a template of `version` names a secret that is no longer declared, or computes a name.
pub(crate) fn reads_removed_secret(mesh: &Mesh, version: &Version) -> bool {
    let is_removed = |key: &String| mesh.secrets.keys().all(|name| key != name.as_str());
    let mut templates = version.templates.values();
    templates.any(|text| keys_of("secrets", text).is_none_or(|keys| keys.iter().any(is_removed)))
}

/// The names that follow `vars` in `templates`, or `None` if one of them uses `vars` as a whole.
/// They enter the ID of a version, so this search of the text must keep its results.
pub(super) fn variable_names<'a>(
    templates: impl Iterator<Item = &'a String>,
) -> Option<BTreeSet<String>> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut names = BTreeSet::new();
    for text in templates {
        for (at, word) in text.match_indices("vars") {
            let (before, after) = (text.get(..at)?, text.get(at + word.len()..)?);
            if before.ends_with(is_word) || after.starts_with(is_word) {
                continue;
            }
            let attribute = after
                .strip_prefix('.')
                .and_then(|rest| rest.split_at_checked(rest.find(|c| !is_word(c))?));
            let attribute =
                attribute.filter(|(name, rest)| !name.is_empty() && !rest.starts_with('('));
            let key = after
                .strip_prefix('[')
                .or_else(|| after.strip_prefix(".get("));
            let key = key
                .and_then(literal)
                .filter(|(_, rest)| rest.starts_with([']', ',', ')']));
            if let Some((name, _)) = attribute.or(key) {
                names.insert(name.to_owned());
            } else if ends_inside_tag(before) || has_custom_delimiters(text) {
                return None;
            }
        }
    }
    Some(names)
}

fn ends_inside_tag(text: &str) -> bool {
    text.rfind("{{") > text.rfind("}}") || text.rfind("{%") > text.rfind("%}")
}

fn has_custom_delimiters(text: &str) -> bool {
    let header = text
        .lines()
        .next()
        .filter(|line| line.starts_with("#jinja2:"));
    header.is_some_and(|header| header.contains("_string") || header.contains("_prefix"))
}

/// The text after the keyword of each statement that loads a template.
fn load_arguments(text: &str) -> impl Iterator<Item = &str> {
    text.split("{%").skip(1).filter_map(|rest| {
        let statement = rest.split_once("%}")?.0.trim_matches(['-', '+']).trim();
        let argument = LOADING_STATEMENTS
            .iter()
            .find_map(|keyword| statement.strip_prefix(keyword));
        argument.map(str::trim_start)
    })
}

/// Splits off a leading string literal.
fn literal(text: &str) -> Option<(&str, &str)> {
    ['"', '\'']
        .into_iter()
        .find_map(|quote| text.strip_prefix(quote)?.split_once(quote))
}

/// Records the templates that are read.
struct RecordingSources {
    sources: Arc<dyn Sources>,
    read: Mutex<Texts>,
}

impl RecordingSources {
    fn record(&self, path: &Utf8Path, text: &str) {
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        read.insert(path.to_owned(), text.to_owned());
    }
}

impl Sources for RecordingSources {
    fn template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        self.sources
            .template(path)
            .inspect(|text| self.record(path, text))
    }

    fn included(&self, path: &Utf8Path) -> Result<String, SourceError> {
        self.sources
            .included(path)
            .inspect(|text| self.record(path, text))
    }

    fn file(&self, path: &Utf8Path) -> Result<SourceFile, SourceError> {
        self.sources.file(path)
    }

    fn secret(&self, name: &SecretName) -> Result<Secret, SourceError> {
        self.sources.secret(name)
    }
}
