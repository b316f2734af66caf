//! Chooses and renders the recipe for a project. Nothing is written here.
//!
//! A recipe is a template that prints services, or nothing if it does not recognise the project. Its statements are lines
//! that start with `%`, and its expressions are `<< … >>`, since a declaration has templates of its own. It inspects the
//! project with the functions of [`project`], and reports with `found`, `assume`, `warn` and `add_file`.

use std::sync::mpsc::{self, Sender};

use camino::Utf8Path;
use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior, context};

use super::{Site, project};

/// The first recipe that recognises a project is used.
pub(crate) const RECIPES: [&str; 4] = ["dockerfile", "django", "rails", "node"];

const TEMPLATES: &[(&str, &str)] = &[
    ("dockerfile", include_str!("recipes/dockerfile.j2")),
    ("django", include_str!("recipes/django.j2")),
    (
        "django-libraries",
        include_str!("recipes/django-libraries.j2"),
    ),
    (
        "django-middleware",
        include_str!("recipes/django_middleware.py"),
    ),
    (
        "django-settings",
        include_str!("recipes/django-settings.j2"),
    ),
    ("rails", include_str!("recipes/rails.j2")),
    ("node", include_str!("recipes/node.j2")),
    ("shared", include_str!("recipes/shared.j2")),
];

/// A result of a recipe, besides its services.
#[derive(Debug)]
pub(crate) enum Finding {
    Fact(String),
    Assumption(String),
    /// A part of the project that the declaration does not cover.
    Warning(String),
    File {
        path: String,
        content: String,
    },
}

#[derive(Debug)]
pub(crate) struct Proposal {
    pub services: String,
    pub findings: Vec<Finding>,
}

#[derive(Debug, thiserror::Error)]
#[error("failed to inspect the project: {0}")]
pub(crate) struct RecipeError(String);

impl From<minijinja::Error> for RecipeError {
    fn from(error: minijinja::Error) -> Self {
        Self(
            error
                .detail()
                .map_or_else(|| error.to_string(), str::to_owned),
        )
    }
}

/// `None` if no recipe, or not the `chosen` one, recognises the project.
pub(crate) fn propose(
    directory: &Utf8Path,
    site: Site<'_>,
    chosen: Option<&str>,
) -> Result<Option<Proposal>, RecipeError> {
    let (sender, receiver) = mpsc::channel();
    let mut engine = engine(&sender)?;
    project::register(&mut engine, directory);
    engine.add_global("domain", site.domain);
    engine.add_global("architecture", std::env::consts::ARCH);
    for name in RECIPES
        .into_iter()
        .filter(|name| chosen.is_none_or(|chosen| chosen == *name))
    {
        let template = engine.get_template(name)?;
        let text = template.render(context! { is_chosen => chosen.is_some() })?;
        if !text.trim().is_empty() {
            return Ok(Some(Proposal {
                services: layout(&text),
                findings: receiver.try_iter().collect(),
            }));
        }
    }
    Ok(None)
}

/// Puts an empty line before each table and nowhere else, so that recipes can space their own lines freely.
fn layout(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    Vec::from_iter(lines).join("\n").replace("\n[", "\n\n[") + "\n"
}

fn engine(findings: &Sender<Finding>) -> Result<Environment<'static>, minijinja::Error> {
    let mut engine = Environment::new();
    let syntax = SyntaxConfig::builder()
        .variable_delimiters("<<", ">>")
        .line_statement_prefix("%")
        .keep_trailing_newline(true)
        .build()?;
    engine.set_syntax(syntax);
    engine.set_auto_escape_callback(|_| AutoEscape::None);
    engine.set_undefined_behavior(UndefinedBehavior::Chainable);
    for (name, source) in TEMPLATES {
        engine.add_template(name, source)?;
    }
    let report = |finding: fn(String) -> Finding| {
        let findings = findings.clone();
        move |text: String| findings.send(finding(text)).is_ok()
    };
    engine.add_function("found", report(Finding::Fact));
    engine.add_function("assume", report(Finding::Assumption));
    engine.add_function("warn", report(Finding::Warning));
    let findings = findings.clone();
    engine.add_function("add_file", move |path: String, content: String| {
        findings.send(Finding::File { path, content }).is_ok()
    });
    Ok(engine)
}
