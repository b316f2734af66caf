//! Tracks the templates that other templates include, import or extend, because a private one makes the output private.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use camino::Utf8PathBuf;
use minijinja::Environment;

use super::sources::Sources;
use super::validate::render_with_placeholders;
use super::versions::template_inputs;
use crate::mesh::{Mesh, Service};

/// The names that each template has loaded in any rendering so far.
#[derive(Default)]
pub(super) struct Includes(Mutex<BTreeMap<String, BTreeSet<String>>>);

impl Includes {
    /// Starts recording. The engine's loader cannot do this, since it sees each template only once.
    pub fn record(engine: &mut Environment<'_>) -> Arc<Self> {
        let includes = Arc::new(Self::default());
        let recorder = Arc::clone(&includes);
        engine.set_path_join_callback(move |name, parent| {
            let mut loaded = recorder.0.lock().unwrap_or_else(PoisonError::into_inner);
            let names = loaded.entry(parent.to_owned()).or_default();
            names.insert(name.to_owned());
            Cow::Borrowed(name)
        });
        includes
    }

    /// `path` and the templates that it has loaded, directly or not.
    pub fn inputs_of(&self, path: &str) -> BTreeSet<Utf8PathBuf> {
        let loaded = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut found, mut pending) = (BTreeSet::new(), vec![path]);
        while let Some(name) = pending.pop() {
            if found.insert(Utf8PathBuf::from(name)) {
                pending.extend(loaded.get(name).into_iter().flatten().map(String::as_str));
            }
        }
        found
    }
}

/// The private templates whose text reaches a file of `service` that gets the default, world-readable mode on any machine.
pub(crate) fn exposed_templates(
    mesh: &Mesh,
    service: &Service,
    sources: &Arc<dyn Sources>,
) -> BTreeSet<Utf8PathBuf> {
    let mut exposed = BTreeSet::new();
    // Most services have no private template, and need not be rendered.
    let inputs = template_inputs::templates(mesh, service, sources).unwrap_or_default();
    if inputs.keys().any(|path| sources.is_private(path)) {
        render_with_placeholders(mesh, service, Arc::clone(sources), |file, inputs| {
            if file.mode.is_none() {
                exposed.extend(inputs);
            }
        });
    }
    exposed.retain(|path| sources.is_private(path));
    exposed
}
