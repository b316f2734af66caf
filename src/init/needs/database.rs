//! Decides which database production uses, and tells the application its address.

use std::collections::BTreeSet;

use super::{listed, storage};
use crate::init::draft::Draft;
use crate::init::formats::kamal::AccessoryKind;
use crate::init::pattern::Search as _;
use crate::init::project::{file_name, join, parent};
use crate::init::questions::{NONE, Topic};
use crate::init::survey::Survey;
use crate::init::variables::{Role, Variable};

const URL: Role = Role::Database("uri");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Engine {
    Postgresql,
    Mysql,
    Sqlite,
}

impl Engine {
    /// The engine of a driver, an adapter, an image or a URL.
    pub fn of(text: &str) -> Option<Self> {
        let name = text.split(':').next()?;
        if name.has_match(
            r"(?i)\bpg\b|postg(?:re|is)|psycopg|pgx|pgsql|pgvector|asyncpg|pg8000|lib/pq",
        ) {
            Some(Self::Postgresql)
        } else if name.has_match("(?i)mysql|mariadb|trilogy") {
            Some(Self::Mysql)
        } else {
            (name.has_match(r"(?i)sqlite|\.db$") || text.starts_with("file:"))
                .then_some(Self::Sqlite)
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Postgresql => "postgresql",
            Self::Mysql => "mysql",
            Self::Sqlite => "sqlite",
        }
    }

    /// The Debian package.
    pub fn server(self) -> Option<&'static str> {
        match self {
            Self::Postgresql => Some("postgresql"),
            Self::Mysql => Some("mariadb-server"),
            Self::Sqlite => None,
        }
    }
}

/// Chooses and declares the database of a project whose framework has no convention for it.
pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    if survey.answers.is_none(Topic::Database) {
        return;
    }
    let uses_mongodb = ["mongoose", "mongodb", "pymongo", "motor", "mongoengine"]
        .iter()
        .any(|name| survey.uses(name));
    let other = survey
        .prisma
        .as_ref()
        .map(|schema| schema.provider.as_str())
        .filter(|name| Engine::of(name).is_none());
    let other = other.or(uses_mongodb.then_some("mongodb"));
    if let Some(name) = other {
        draft.task(format!(
            "the project names {name}, for which no server is declared: \
             if production needs one, provide it, and its address in `env`"
        ));
    }
    match choose(survey, draft) {
        Some(Engine::Sqlite) => declare_sqlite(survey, draft),
        Some(engine) if has_address(survey) => {
            declare_server(engine, survey, draft);
            select_engine(engine, survey, draft);
            if !has_variable(survey) {
                draft.ask(
                    Topic::DatabaseVariable,
                    Some("DATABASE_URL"),
                    "no variable for the address of the database was found",
                );
            }
        }
        Some(engine) => {
            let doubt = format!(
                "the project names {}, but no variable for its address was found, so no database is declared",
                engine.name()
            );
            draft.ask(Topic::Database, Some(engine.name()), doubt);
        }
        None if other.is_some() => {}
        None if has_address(survey) => {
            draft.ask(
                Topic::Database,
                Some("postgresql"),
                "the kind of database was not found, and the draft has postgresql",
            );
            declare_server(Engine::Postgresql, survey, draft);
        }
        None if survey.has_role(Role::DatabaseFile) || !sqlite_literals(survey).is_empty() => {
            declare_sqlite(survey, draft)
        }
        None => draft.ask(Topic::Database, Some(NONE), "no database was found"),
    }
}

fn has_variable(survey: &Survey) -> bool {
    survey.has_role(URL) || survey.has_role(Role::Database("host"))
}

fn has_address(survey: &Survey) -> bool {
    has_variable(survey)
        || survey.answers.engine().is_some()
        || survey
            .kamal
            .as_ref()
            .is_some_and(|kamal| kamal.has_accessory(AccessoryKind::Database))
}

/// The engine with the strongest evidence.
pub(crate) fn choose(survey: &Survey, draft: &mut Draft) -> Option<Engine> {
    if survey.answers.has(Topic::Database) {
        return survey.answers.engine();
    }
    if let Some(schema) = &survey.prisma {
        return Engine::of(&schema.provider);
    }
    let with_role = |role| survey.with_role(role).map(|(_, variable)| variable);
    let deployed = |role| engines(with_role(role).filter_map(Variable::deployed));
    let drivers = engines(survey.libraries.iter().map(String::as_str));
    let examples = engines(with_role(URL).flat_map(Variable::values));
    let neighbours = engines(survey.hosting.servers.iter().map(String::as_str));
    // Projects often develop on SQLite, and get a server's address in production.
    let servers = |all: &BTreeSet<Engine>| {
        if has_address(survey) {
            all - &BTreeSet::from([Engine::Sqlite])
        } else {
            BTreeSet::new()
        }
    };
    let evidence = [
        deployed(Role::DatabaseEngine),
        deployed(URL),
        survey
            .kamal
            .as_ref()
            .map(|_| neighbours.clone())
            .unwrap_or_default(),
        deployed(Role::DatabaseFile),
        servers(
            &(&engines(with_role(Role::DatabaseEngine).flat_map(Variable::values)) & &neighbours),
        ),
        (neighbours.is_empty() && composes_only_a_file(survey))
            .then_some(Engine::Sqlite)
            .into_iter()
            .collect::<BTreeSet<_>>(),
        engines(with_role(Role::DatabaseEngine).filter_map(|variable| variable.values().next())),
        servers(&(&drivers & &(&examples | &neighbours))),
        servers(&drivers),
        servers(&(&examples | &neighbours)),
        examples,
        &drivers & &BTreeSet::from([Engine::Sqlite]),
        drivers,
    ];
    let candidates = evidence.into_iter().find(|engines| !engines.is_empty())?;
    let chosen = *candidates.first()?;
    if candidates.len() > 1 {
        let names = listed(candidates.iter().map(|engine| engine.name()));
        let doubt = format!(
            "the project names several databases ({names}), and the draft has {}",
            chosen.name()
        );
        draft.ask(Topic::Database, Some(chosen.name()), doubt);
    }
    Some(chosen)
}

/// Whether Compose gives the application a volume, and no address of a database.
fn composes_only_a_file(survey: &Survey) -> bool {
    let mut addresses = survey
        .with_role(URL)
        .chain(survey.with_role(Role::Database("host")));
    survey.has_role(Role::DatabaseFile)
        && survey.stack.web.as_ref().is_some_and(|web| {
            !web.mounts.is_empty()
                && web.environment_files.is_empty()
                && !addresses.any(|(name, _)| web.environment.contains_key(name))
        })
}

fn engines<'a>(names: impl Iterator<Item = &'a str>) -> BTreeSet<Engine> {
    names.filter_map(Engine::of).collect()
}

/// Passes the binding under the project's own names.
pub(crate) fn declare_server(engine: Engine, survey: &Survey, draft: &mut Draft) {
    draft.database = Some(engine);
    draft.assume_with_risk(format!(
        "production uses a new {} database, without your local data",
        engine.name()
    ));
    let urls: Vec<_> = survey.with_role(URL).map(|(name, _)| name).collect();
    if urls.len() > 1 {
        draft.assume_with_risk(format!("{} name the same database", listed(urls)));
    }
    for (name, variable) in &survey.variables {
        let is_for_other_engine = Engine::of(name).is_some_and(|named| named != engine)
            && survey.answers.get(Topic::DatabaseVariable) != Some(name);
        if let Role::Database(entry) = variable.role
            && name != "DATABASE_URL"
            && !is_for_other_engine
        {
            draft.set_template(name, &format!("{{{{ bindings.db.{entry} }}}}"));
        }
    }
}

fn select_engine(engine: Engine, survey: &Survey, draft: &mut Draft) {
    set_selectors(engine, survey, draft);
    for (name, _) in survey.with_role(Role::DatabaseEngine) {
        if !draft.is_set(name) {
            draft.task(format!(
                "set `env.{name}` to the project's name for {}",
                engine.name()
            ));
        }
    }
}

/// Sets each variable that selects the engine, if its examples or a comparison in the code show the value.
pub(crate) fn set_selectors(engine: Engine, survey: &Survey, draft: &mut Draft) {
    for (name, variable) in survey.with_role(Role::DatabaseEngine) {
        let compared =
            std::iter::once(name).flat_map(|name| survey.search(name, r#"== *['"](\w+)['"]"#));
        if let Some(value) = variable
            .values()
            .chain(compared)
            .find(|value| Engine::of(value) == Some(engine))
        {
            draft.set(name, value);
        }
    }
}

pub(crate) fn use_sqlite(draft: &mut Draft) {
    draft.database = Some(Engine::Sqlite);
    draft.is_exclusive = true;
    // Backups take snapshots with this program.
    draft.packages.push("sqlite3");
}

fn declare_sqlite(survey: &Survey, draft: &mut Draft) {
    use_sqlite(draft);
    select_engine(Engine::Sqlite, survey, draft);
    let has_file = survey.has_role(Role::DatabaseFile);
    let urls = survey.with_role(URL).filter(|(_, variable)| {
        !has_file || variable.deployed().is_some() || variable.trial.is_some()
    });
    let variables: Vec<_> = survey.with_role(Role::DatabaseFile).chain(urls).collect();
    for (name, variable) in &variables {
        place_sqlite(name, variable, survey, draft);
    }
    if variables.is_empty() {
        keep_fixed_sqlite(survey, draft);
    }
}

/// Keeps the directory that an image has for the database, or else points the variable to a kept directory.
pub(crate) fn place_sqlite(name: &str, variable: &Variable, survey: &Survey, draft: &mut Draft) {
    let known = variable
        .values()
        .find(|value| variable.role != URL || Engine::of(value) == Some(Engine::Sqlite));
    let value = known.unwrap_or(if survey.prisma.is_some() { "file:" } else { "" });
    let (scheme, path) = split_sqlite_url(value);
    let is_stated = path.starts_with('/')
        || (relative_base(survey).is_empty()
            && storage::is_in_stated_volume(parent(path), survey)
            && storage::stated_volume(parent(path), survey).is_none());
    if survey.image.is_some() && is_stated && storage::can_keep(parent(path), survey) {
        draft.found(format!("its SQLite database at {path}"));
        storage::keep(parent(path), survey, draft);
        return draft.set(name, value);
    }
    if let Some(volume) = storage::stated_volume(parent(path), survey)
        .filter(|volume| storage::can_keep(volume, survey))
    {
        storage::keep(volume, survey, draft);
        return draft.set(
            name,
            &value.replacen(path, &format!("{volume}/{}", file_name(path)), 1),
        );
    }
    let directory = if survey.project.has("data") {
        "sqlite"
    } else {
        "data"
    };
    let file = Some(file_name(path))
        .filter(|file| file.has_match(r"^\w[\w.-]*$"))
        .unwrap_or("app.db");
    let base = match (survey.stage(), relative_base(survey)) {
        (Some(stage), _) => format!("{}/", stage.workdir),
        (None, base) => "../".repeat(base.split_terminator('/').count()),
    };
    storage::keep(directory, survey, draft);
    let options = value.capture(r"\?.*");
    // Such options would keep the database out of its file.
    let options = options
        .filter(|options| !options.has_match("memory|memdb"))
        .unwrap_or_default();
    draft.set(name, &format!("{scheme}{base}{directory}/{file}{options}"));
}

/// The directory from which the project's library resolves a relative path.
fn relative_base(survey: &Survey) -> &str {
    let flask = survey.requirements.libraries.get("flask-sqlalchemy");
    match &survey.prisma {
        Some(schema) if schema.has_url => &schema.directory,
        _ if flask.is_some_and(|version| !version.has_match(r"[=~]= *2\.|< *3")) => "instance",
        _ => "",
    }
}

fn split_sqlite_url(url: &str) -> (&str, &str) {
    let scheme = url
        .capture(r"^(?:sqlite[\w+]*:(?:///?)?|file:)")
        .unwrap_or_default();
    (
        scheme,
        url.trim_start_matches(scheme)
            .split('?')
            .next()
            .unwrap_or_default(),
    )
}

fn sqlite_literals(survey: &Survey) -> BTreeSet<&str> {
    survey
        .search(
            "sqlite",
            r#"(?:[(:=]|"sqlite3?",) *['"]([\w:+./-]*\w\.(?:db|sqlite3?))['"?]"#,
        )
        .into_iter()
        .collect()
}

/// Keeps a database whose path is in the code.
fn keep_fixed_sqlite(survey: &Survey, draft: &mut Draft) {
    let literals = sqlite_literals(survey);
    if literals.is_empty() {
        draft.ask(
            Topic::DatabaseVariable,
            None,
            "the path of the SQLite database was not found, so `persist` lacks it",
        );
    }
    for (_, path) in literals.into_iter().map(split_sqlite_url) {
        let path = join(relative_base(survey), path).unwrap_or(path.to_owned());
        if storage::can_keep(parent(&path), survey)
            && survey
                .project
                .files_in(parent(&path))
                .all(|file| !file.ends_with(".sql"))
        {
            storage::keep(parent(&path), survey, draft);
        } else if survey.image.is_none() && survey.locate(&path).is_some() {
            draft.persist.insert(path.clone());
        } else {
            draft.task(format!(
                "the SQLite database {path} is not kept: \
                 move it to a directory of its own, and add that to `persist`"
            ));
        }
        draft.excluded.push(format!("{}*", file_name(&path)));
    }
}
