//! The database and Redis. `config/database.php` describes every kind, so only the selected connections count.

use super::settings::{self, CACHE, QUEUE, SESSION};
use super::{MIGRATE, configuration, has_defaults};
use crate::init::draft::{Command, Draft};
use crate::init::formats::composer::Composer;
use crate::init::needs::database::{self, Engine};
use crate::init::pattern::Search as _;
use crate::init::project::{join, parent};
use crate::init::questions::Topic;
use crate::init::survey::Survey;
use crate::init::variables::{Role, Variable};

const SQLITE_FILE: &str = "database/database.sqlite";

pub(super) fn declare(survey: &Survey, composer: &Composer, draft: &mut Draft) {
    declare_database(survey, draft);
    declare_redis(survey, composer, draft);
}

/// Laravel reads a URL's path as a relative one, so SQLite gets DB_DATABASE instead.
pub(super) fn declare_in_image(survey: &Survey, draft: &mut Draft) {
    let urls: Vec<_> = survey.with_role(Role::Database("uri")).collect();
    let path = Connection::find("sqlite", survey).setting("database");
    if database::choose(survey, &mut Draft::default()) != Some(Engine::Sqlite)
        || urls.iter().any(|(_, url)| url.deployed().is_some())
        || path.is_some_and(|text| !text.contains("DB_DATABASE"))
    {
        return database::declare(survey, draft);
    }
    // The example outranks the default in config/.
    let name = connection_name(survey).unwrap_or_default();
    if let Some(engine @ (Engine::Postgresql | Engine::Mysql)) = Engine::of(name) {
        draft.set("DB_CONNECTION", name);
        return bind(engine, &Connection::find(name, survey), draft);
    }
    database::use_sqlite(draft);
    draft.set("DB_CONNECTION", "sqlite");
    let unknown = Variable::default();
    let variable = survey.variables.get("DB_DATABASE").unwrap_or(&unknown);
    database::place_sqlite("DB_DATABASE", variable, survey, draft);
    for (name, _) in urls {
        draft.leave_unset(name);
    }
}

fn connection_name(survey: &Survey) -> Option<&str> {
    match survey.answers.engine() {
        Some(Engine::Postgresql) => return Some("pgsql"),
        Some(engine) => return Some(engine.name()),
        None => {}
    }
    let selected = settings::driver("database", &["DB_CONNECTION"], survey);
    let choice = settings::choice("database", survey);
    let is_open = settings::stated("DB_CONNECTION", survey).is_none()
        && choice.is_none_or(|text| text.contains("DB_CONNECTION"));
    match dumped_connections(survey).as_slice() {
        // A dump replaces the early migrations, so no other connection gets their tables.
        [only] if is_open => Some(*only),
        _ => selected.or((choice.is_none() && has_defaults(survey)).then_some("sqlite")),
    }
}

/// The connections for which `schema:dump` has written a file.
fn dumped_connections(survey: &Survey) -> Vec<&str> {
    let files = survey.project.files_in("database/schema");
    files
        .filter_map(|file| file.capture(r"\A(\w+)-schema\.(?:sql|dump)\z"))
        .collect()
}

fn declare_database(survey: &Survey, draft: &mut Draft) {
    if survey.answers.is_none(Topic::Database) {
        return;
    }
    let Some(name) = connection_name(survey) else {
        let doubt = "the default connection of config/database.php was not found";
        return draft.ask(Topic::Database, None, doubt);
    };
    let connection = Connection::find(name, survey);
    let driver = connection
        .setting("driver")
        .and_then(|value| value.capture(r#"\A['"](\w+)"#));
    let Some(engine) = Engine::of(driver.unwrap_or(name)) else {
        return draft.task(format!(
            "the project uses the connection {name}, for which no server is declared: provide one, its settings in `env`, and `migrate`"
        ));
    };
    draft.set("DB_CONNECTION", name);
    match engine {
        Engine::Sqlite => keep_sqlite(&connection, draft),
        _ => bind(engine, &connection, draft),
    }
    let variable = survey.answers.get(Topic::DatabaseVariable);
    if let Some(name) = variable.filter(|_| engine != Engine::Sqlite) {
        draft.set_template(name, "{{ bindings.db.uri }}");
    }
    draft.packages.push(match engine {
        Engine::Postgresql => "php-pgsql",
        Engine::Mysql => "php-mysql",
        Engine::Sqlite => "php-sqlite3",
    });
    draft.migrate.push(Command::line(MIGRATE));
    // Sail and Heroku's add-ons select their database outside the project's files.
    let servers: Vec<_> = survey
        .hosting
        .servers
        .iter()
        .filter_map(|image| Engine::of(image))
        .collect();
    if let Some(other) = servers.first().filter(|_| !servers.contains(&engine)) {
        let doubt = format!(
            "the project selects {name}, but also runs {} elsewhere",
            other.name()
        );
        draft.ask(Topic::Database, Some(engine.name()), doubt);
    }
}

fn bind(engine: Engine, connection: &Connection<'_>, draft: &mut Draft) {
    draft.database = Some(engine);
    draft.assume_with_risk(format!(
        "production uses a new {} database, without your local data",
        engine.name()
    ));
    for entry in ["host", "port", "database", "username", "password"] {
        let usual = format!("DB_{}", entry.to_uppercase());
        let variable = match connection.setting(entry) {
            // Another expression may read the usual variable elsewhere.
            Some(text) if text.has_match(r#"\A['"]"#) && entry != "port" => {
                draft.task(format!(
                    "config/database.php has a constant `{entry}`: make it read {usual}"
                ));
                None
            }
            Some(text) => text.capture(r#"\Aenv\(\s*['"]([A-Z][A-Z0-9_]*)['"]"#),
            None => None,
        };
        draft.set_template(
            variable.unwrap_or(&usual),
            &format!("{{{{ bindings.db.{entry} }}}}"),
        );
    }
}

/// The file stays at the project's default path. A relative DB_DATABASE would start at public/ for php-fpm.
fn keep_sqlite(connection: &Connection<'_>, draft: &mut Draft) {
    database::use_sqlite(draft);
    let path = match connection.setting("database") {
        Some(text) => default_path(text),
        None => Some(SQLITE_FILE.to_owned()),
    };
    let Some(path) = path else {
        return draft.task("the path of the SQLite database was not found: create the file in `build`, and add it to `persist`");
    };
    draft.assume_with_risk(format!(
        "production uses a new SQLite database at {path}, without your local data"
    ));
    draft.excluded.push(format!("/{path}*"));
    draft.leave_unset("DB_DATABASE");
    // Laravel refuses a missing file.
    let directory = parent(&path);
    if !directory.is_empty() && directory != "database" {
        draft.build.push(Command::new(["mkdir", "-p", directory]));
    }
    draft.build.push(Command::new(["touch", &path]));
    draft.persist.insert(path);
}

/// The path of the last call like `storage_path('a')` in `expression`, relative to the project.
pub(super) fn default_path(expression: &str) -> Option<String> {
    let call = expression
        .captures(r#"\b(?:base|database|public|storage)_path\(\s*['"][\w./-]+['"]\s*\)"#)
        .pop()?;
    let directory = call
        .capture(r"\A(database|public|storage)")
        .unwrap_or_default();
    join(directory, call.capture(r#"['"]/?([\w./-]+)"#)?)
}

fn declare_redis(survey: &Survey, composer: &Composer, draft: &mut Draft) {
    draft.is_redis_decided = true;
    let selects = |file, variables| settings::driver(file, variables, survey) == Some("redis");
    draft.has_job_queue = selects("queue", QUEUE);
    if !draft.has_job_queue && !selects("cache", CACHE) && !selects("session", SESSION) {
        let calls = survey.search("Redis", r"\bRedis::[a-z]\w*\(");
        if !calls.is_empty() {
            draft.task("the code calls Redis, but no cache, queue or session selects it, so no server is declared: add one if production needs it");
        }
        return;
    }
    draft.redis = Some(("prefix", ""));
    // Older projects do not read REDIS_URL.
    for entry in ["host", "port", "username", "password"] {
        draft.set_template(
            &format!("REDIS_{}", entry.to_uppercase()),
            &format!("{{{{ bindings.redis.{entry} }}}}"),
        );
    }
    let code = configuration("database", survey);
    if !code.is_empty() && !code.has_match("REDIS_(?:URL|USERNAME)") {
        draft.task(
            "config/database.php reads no URL or user name for Redis: make it connect to REDIS_URL",
        );
    }
    if selects("cache", CACHE) {
        let has_other_keys = draft.has_job_queue || selects("session", SESSION);
        allow_flush(has_other_keys, survey, draft);
    }
    match settings::value("REDIS_CLIENT", survey) {
        Some("predis") if composer.requires("predis/predis") => draft.set("REDIS_CLIENT", "predis"),
        _ => draft.packages.push("php-redis"),
    }
}

/// Laravel flushes its cache by emptying a whole database, which must have neither jobs nor sessions.
fn allow_flush(has_other_keys: bool, survey: &Survey, draft: &mut Draft) {
    let code = configuration("database", survey);
    let has_connection =
        code.contains("REDIS_CACHE_DB") || (has_defaults(survey) && !code.contains("redis"));
    let uses_default = configuration("cache", survey)
        .has_match(r#"['"]connection['"]\s*=>[^=\n]*['"]default['"]"#);
    if has_connection && !uses_default {
        draft.set("REDIS_DB", "0");
        draft.set("REDIS_CACHE_DB", "1");
        draft.set("REDIS_CACHE_CONNECTION", "cache");
    } else if has_other_keys {
        return draft.task("the cache shares its Redis database with jobs or sessions, so it cannot be flushed: give it a connection with another database, and add `commands = [\"flushdb\"]` to `consumes.redis`");
    }
    draft.may_flush_redis = true;
}

/// The settings of a connection in `config/database.php`, before any nested list. Empty if the file lacks it.
struct Connection<'a>(&'a str);

impl<'a> Connection<'a> {
    fn find(name: &str, survey: &'a Survey) -> Self {
        let code = configuration("database", survey);
        let mut after_name = code.match_indices(name).filter_map(|(start, _)| {
            code.get(..start)?.strip_suffix(['\'', '"'])?;
            code.get(start + name.len()..)
        });
        let settings = after_name.find_map(|rest| rest.capture(r#"\A['"]\s*=>\s*\[([^\]]*)"#));
        Self(settings.unwrap_or_default())
    }

    /// The expression after `'key' =>`, up to the next key or the end of its line.
    fn setting(&self, key: &str) -> Option<&'a str> {
        let is_key = |text: &str| text.capture(r#"['"](\w+)['"]\s*\z"#) == Some(key);
        let mut pieces = self.0.split("=>").skip_while(|text| !is_key(text));
        pieces.nth(1)?.trim_start().lines().next()
    }
}
