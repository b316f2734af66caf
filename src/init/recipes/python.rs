//! A Python project runs the commands of its Procfile, or else its Flask or FastAPI application.

use super::virtualenv;
use crate::init::draft::{Command, Draft};
use crate::init::needs::database::{self, Engine};
use crate::init::needs::processes::{self, MIGRATION};
use crate::init::pattern::Search as _;
use crate::init::questions::{NONE, Topic};
use crate::init::survey::Survey;
use crate::init::variables::Role;

/// Threads keep slow uploads from stalling the web service. An idle connection could close just as the balancer reuses it.
pub(super) const GUNICORN_OPTIONS: &str = "--workers=2 --threads=16 --keep-alive=0";
const PROGRAM: &str = r"^(?:python3?|gunicorn|uvicorn|hypercorn|daphne|celery|rq|flask|fastapi|alembic|django-admin) ";
const APPLICATION_FILES: &str =
    "wsgi.py app.py main.py application.py server.py app/main.py src/main.py app/__init__.py";
const APPLICATION: &str =
    r"^(\w+)(?: *: *\w+)? *= *(?:\w+\.)?(?:Flask|FastAPI|create_app|get_application)\(";
/// A function that makes the application, and needs no argument.
const FACTORY: &str = r"^def (create_app|make_app)\(\s*(?:\)|\*|\w+[^,=()]*=)";

/// Each driver with its engine, and SQLAlchemy's scheme for it.
const DRIVERS: [(&str, Engine, &str); 9] = [
    ("psycopg2", Engine::Postgresql, "postgresql+psycopg2"),
    ("psycopg2-binary", Engine::Postgresql, "postgresql+psycopg2"),
    ("psycopg", Engine::Postgresql, "postgresql+psycopg"),
    ("asyncpg", Engine::Postgresql, "postgresql+asyncpg"),
    ("pg8000", Engine::Postgresql, "postgresql+pg8000"),
    ("mysqlclient", Engine::Mysql, "mysql"),
    ("pymysql", Engine::Mysql, "mysql+pymysql"),
    ("aiomysql", Engine::Mysql, "mysql+aiomysql"),
    (
        "mysql-connector-python",
        Engine::Mysql,
        "mysql+mysqlconnector",
    ),
];

pub(crate) fn recognises(survey: &Survey) -> bool {
    survey.requirements.source.is_some() && server(survey).is_some()
}

fn server(survey: &Survey) -> Option<String> {
    if let Some(line) = &survey.hosting.web {
        return (!line.has_match("^(?:node|npm|yarn|pnpm|bundle) ")).then(|| line.clone());
    }
    let files = survey.project.delivered(APPLICATION_FILES);
    let find = |pattern| {
        files.iter().find_map(|file| {
            let module = file
                .trim_end_matches(".py")
                .trim_end_matches("/__init__")
                .replace('/', ".");
            let code = survey.project.code(file);
            Some(format!("{module}:{}", code.capture(pattern)?))
        })
    };
    match (find(APPLICATION), survey.uses("fastapi")) {
        (Some(name), true) => Some(format!("uvicorn {name}")),
        (Some(name), false) => Some(format!("gunicorn {name} {GUNICORN_OPTIONS}")),
        (None, true) => Some(format!("uvicorn {} --factory", find(FACTORY)?)),
        (None, false) => {
            let name = find(FACTORY).filter(|_| survey.uses("flask"))?;
            Some(format!("gunicorn '{name}()' {GUNICORN_OPTIONS}"))
        }
    }
}

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    let line = server(survey).unwrap_or_default();
    draft.found(format!("a Python project that starts with `{line}`"));
    let mut files = survey.project.delivered(APPLICATION_FILES);
    files.retain(|file| survey.project.code(file).has_match(APPLICATION));
    if files.len() > 1 && survey.hosting.web.is_none() && !line.contains(" wsgi:") {
        let doubt = format!("several files create an application ({})", files.join(", "));
        draft.ask(Topic::WebCommand, Some(&line), doubt);
    }
    declare_database(survey, draft);
    let mut additions: Vec<_> = ["gunicorn", "uvicorn"]
        .into_iter()
        .filter(|name| line.contains(name) && !survey.uses(name))
        .collect();
    if !DRIVERS
        .iter()
        .any(|(name, engine, _)| survey.uses(name) && draft.database == Some(*engine))
    {
        additions.extend(missing_driver(survey, draft));
    }
    virtualenv::declare(survey, &additions, draft);
    draft.set("PYTHONUNBUFFERED", "1");
    if !line.has_match(MIGRATION) {
        draft
            .migrate
            .extend(migration(survey).as_deref().map(command));
        if draft.migrate.is_empty() && draft.database.is_some() && survey.hosting.release.is_none()
        {
            processes::ask_for_migration(NONE, draft);
        }
    }
    serve(&line, survey, draft);
}

/// The driver of development, or else the usual one.
fn missing_driver(survey: &Survey, draft: &mut Draft) -> Option<&'static str> {
    let engine = draft.database?;
    let files = survey
        .project
        .delivered("*requirements*.txt requirements/*.txt pyproject.toml Pipfile");
    let text = files
        .iter()
        .map(|file| survey.project.code(file))
        .collect::<Vec<_>>()
        .join("\n")
        .to_lowercase();
    let drivers = || {
        DRIVERS
            .into_iter()
            .filter(|(name, own, _)| *own == engine && *name != "psycopg2")
    };
    let named = drivers().find(|(name, ..)| text.contains(name.trim_end_matches("-binary")));
    let (name, _, scheme) = named.or(drivers().next())?;
    draft.assume(format!(
        "the driver is {name}, since none was found among the libraries of production"
    ));
    set_scheme(scheme, survey, draft);
    Some(name)
}

pub(super) fn declare_database(survey: &Survey, draft: &mut Draft) {
    database::declare(survey, draft);
    let mut examples = survey
        .with_role(Role::Database("uri"))
        .flat_map(|(_, variable)| variable.values());
    let own = examples
        .find(|url| Engine::of(url) == draft.database)
        .and_then(|url| url.capture(r"^((?:postgresql|mysql)(?:\+\w+)?):"));
    let is_async = !survey
        .search("create_async_engine", "create_async_engine")
        .is_empty();
    let drivers = DRIVERS
        .iter()
        .filter(|(name, engine, _)| survey.uses(name) && draft.database == Some(*engine));
    let driver = drivers.min_by_key(|(name, ..)| name.has_match("^async|^aio") != is_async);
    if let Some(scheme) = own.or(driver.map(|(.., scheme)| *scheme)) {
        set_scheme(scheme, survey, draft);
    }
}

fn set_scheme(scheme: &str, survey: &Survey, draft: &mut Draft) {
    let uses_sqlalchemy = ["sqlalchemy", "flask-sqlalchemy", "sqlmodel"]
        .iter()
        .any(|name| survey.uses(name));
    if uses_sqlalchemy && draft.database_options.is_empty() {
        draft.database_options.push(("scheme", scheme.to_owned()));
    }
}

fn migration(survey: &Survey) -> Option<String> {
    if let Some(script) = survey.project.first("prestart.sh scripts/prestart.sh") {
        Some(format!("bash {script}"))
    } else if survey.uses("flask-migrate") && survey.project.has("migrations") {
        let line = server(survey).unwrap_or_default();
        let application = line.capture(r#"[ '"]([A-Za-z][\w.]*:[A-Za-z]\w*)"#);
        let prefix = application
            .map(|name| format!("FLASK_APP={name} "))
            .unwrap_or_default();
        Some(format!("{prefix}flask db upgrade"))
    } else {
        survey
            .project
            .has("alembic.ini")
            .then(|| "alembic upgrade head".to_owned())
    }
}

/// Runs `line` as the web process, on `$PORT`.
pub(super) fn serve(line: &str, survey: &Survey, draft: &mut Draft) {
    let mut line = line.to_owned();
    if let Some(option) = line
        .capture(r" (?:-b|--bind|-p|--port)[ =]*(?:[\w.]*:)?\d+(?: |$)")
        .map(str::trim_end)
    {
        line = line.replace(
            option,
            &format!("{}$PORT", option.trim_end_matches(char::is_numeric)),
        );
    }
    // gunicorn reads the variable itself.
    if !line.has_match("PORT|gunicorn") {
        if line.has_match("(?:uvicorn|fastapi run|flask run)[^;&|]*$") {
            line.push_str(" --port $PORT");
        } else if !survey.variables.contains_key("PORT") {
            draft.task("make the command of `run.web` listen on $PORT");
        }
    }
    draft.web = Some(command(&line));
}

/// Runs a command line in the virtual environment.
pub(crate) fn command(line: &str) -> Command {
    let line = ["poetry run ", "pipenv run ", "uv run "]
        .iter()
        .fold(line.to_owned(), |line, tool| line.replace(tool, ""));
    match line.strip_prefix("./manage.py ") {
        Some(arguments) => command(&format!("python manage.py {arguments}")),
        None if line.has_match(PROGRAM) && !line.contains(['&', '|', ';']) => {
            Command::line(&format!("venv/bin/{line}"))
        }
        None => processes::with_path("venv/bin", &line),
    }
}
