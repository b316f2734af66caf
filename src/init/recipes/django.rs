//! A Django project runs with its own settings, which grid_settings.py imports and overrides.

use std::collections::BTreeSet;

use super::{node, python, virtualenv};
use crate::init::draft::{Check, Command, Draft, Secret};
use crate::init::formats::django_settings::Settings;
use crate::init::needs::database::{self, Engine};
use crate::init::needs::{listed, storage};
use crate::init::pattern::Search as _;
use crate::init::questions::Topic;
use crate::init::survey::Survey;
use crate::init::variables::Role;

const STATIC_ROOT: &str = ".static";
const DATA_DIRECTORY: &str = r#"BASE_DIR *[,/] *['"](data|var|storage|private|logs?)['"/]"#;

pub(crate) fn declare(survey: &Survey, domain: &str, draft: &mut Draft) {
    let Some(settings) = &survey.django else {
        return;
    };
    draft.found(format!(
        "a Django project with the settings {}",
        settings.module
    ));
    if !settings.is_named {
        draft.assume(
            "production uses these settings, although no name of settings was found in manage.py",
        );
    }
    review_settings(settings, "grid_settings.py", draft);
    draft.set("DJANGO_SETTINGS_MODULE", "grid_settings");
    draft.set("ALLOWED_HOSTS", domain);
    draft.set_secret("SECRET_KEY", "key", Secret::Generated);
    // The project's settings may derive other values from the key.
    if survey.variables.contains_key("DJANGO_SECRET_KEY") {
        draft.set_template("DJANGO_SECRET_KEY", "{{ secrets.key }}");
    }
    declare_database(settings, survey, draft);
    install(settings, survey, draft);
    keep_files(settings, survey, draft);
    let static_root = build_static_files(settings, survey, draft);
    add_files(settings, &static_root, draft);
    if settings.code.contains("DatabaseCache") {
        draft.migrate.push(manage("createcachetable"));
    }
    draft.migrate.push(manage("migrate --noinput"));
    serve(settings, survey, draft);
    draft.check = Check::Path("/.grid/health".to_owned());
}

/// In an image, the project's own settings apply.
pub(super) fn declare_in_image(settings: &Settings, survey: &Survey, draft: &mut Draft) {
    draft.task(
        "the image's own Django settings apply: \
         they must turn DEBUG off, allow the domain and serve the static files",
    );
    review_settings(settings, "`env.DJANGO_SETTINGS_MODULE`", draft);
    draft.set("DJANGO_SETTINGS_MODULE", &settings.module);
    if !survey.has_role(Role::SigningKey) {
        draft
            .task("no variable for SECRET_KEY was found: make sure that the settings use a generated secret");
    }
    draft.database_options.push(("client", "django".to_owned()));
    database::declare(survey, draft);
    set_scheme(settings, draft);
    draft.has_storage_convention = true;
    match (
        settings.value("MEDIA_ROOT"),
        settings.directory("MEDIA_ROOT"),
    ) {
        (None, _) => storage::guess("media", survey, draft),
        (_, Some(directory)) => storage::keep(&directory, survey, draft),
        (_, None) => draft.ask(Topic::Persist, None, "MEDIA_ROOT cannot be evaluated"),
    }
    draft
        .migrate
        .push(Command::line("python manage.py migrate --noinput"));
}

/// `place` selects the module.
fn review_settings(settings: &Settings, place: &str, draft: &mut Draft) {
    let module = &settings.module;
    if settings
        .value("EMAIL_BACKEND")
        .is_some_and(|backend| backend.has_match(r"\.(?:console|dummy|locmem|filebased)\."))
    {
        draft.task("EMAIL_BACKEND names a backend that sends no mail: confirm that production has another, if it needs mail");
    }
    if !settings.rivals.is_empty() {
        draft.task(format!(
            "the project also has the settings {}: confirm {module} in {place}",
            listed(&settings.rivals)
        ));
    } else if settings.is_for_development() {
        draft.task(format!("{module} seems to be for development or tests: name the settings of production in {place}"));
    }
    if settings
        .value("ALLOWED_HOSTS")
        .is_some_and(|hosts| hosts.has_match(r#"['"]\."#))
    {
        draft.task("ALLOWED_HOSTS has a wildcard: list each subdomain there and in `web.domains`, where a wildcard needs `web.certificate`");
    }
}

/// Follows settings that test for the older spelling of PostgreSQL's scheme.
fn set_scheme(settings: &Settings, draft: &mut Draft) {
    if draft.database == Some(Engine::Postgresql)
        && settings.code.has_match(r#"['"]postgres://['"]"#)
    {
        draft
            .database_options
            .push(("scheme", "postgres".to_owned()));
    }
}

fn manage(arguments: &str) -> Command {
    Command::line(&format!("venv/bin/python manage.py {arguments}"))
}

fn declare_database(settings: &Settings, survey: &Survey, draft: &mut Draft) {
    let backends = settings.code.captures(r"db\.backends\.(\w+)");
    let named = backends
        .iter()
        .copied()
        .filter_map(Engine::of)
        .min()
        .filter(|engine| *engine != Engine::Sqlite);
    let engine = match survey
        .answers
        .engine()
        .or(named)
        .or_else(|| database::choose(survey, draft))
    {
        Some(Engine::Mysql) => Engine::Mysql,
        _ => Engine::Postgresql,
    };
    draft.database_options.push(("client", "django".to_owned()));
    database::declare_server(engine, survey, draft);
    set_scheme(settings, draft);
    database::set_selectors(engine, survey, draft);
    if backends.contains(&"postgis") {
        draft.task("PostGIS is not set up: add its packages, `extensions` and the ENGINE in grid_settings.py");
    }
}

fn install(settings: &Settings, survey: &Survey, draft: &mut Draft) {
    let requirements = &survey.requirements;
    let version = requirements
        .libraries
        .get("django")
        .or(settings.generator.as_ref());
    let driver = match draft.database {
        Some(Engine::Mysql) => Some("mysqlclient"),
        _ if requirements.has("psycopg2") || requirements.has("psycopg2-binary") => None,
        // Django before 4.2 cannot use psycopg 3.
        _ if version.is_some_and(|version| version.has_match(r"^\D*(?:[123]\.|4\.[01])")) => {
            Some("psycopg2-binary")
        }
        _ => Some("psycopg[binary]"),
    };
    let django = settings
        .generator
        .as_ref()
        .map_or("django".to_owned(), |version| {
            format!("django~={version}.0")
        });
    let mut additions = Vec::new();
    if requirements.source.is_none() {
        draft.assume(
            "Django is the only library, since no list of libraries was found: \
             add others to grid_requirements.txt",
        );
        additions.push(django.as_str());
    }
    additions.extend(
        ["dj-database-url", "gunicorn"]
            .into_iter()
            .chain(driver)
            .chain(["whitenoise"]),
    );
    virtualenv::declare(survey, &additions, draft);
}

fn keep_files(settings: &Settings, survey: &Survey, draft: &mut Draft) {
    draft.has_storage_convention = true;
    draft.assume_with_risk("uploads are public at MEDIA_URL, if the settings have one");
    match settings.directory("MEDIA_ROOT") {
 Some(own) if own != "media" => draft.assume_with_risk(format!("uploads can go to media/ instead of {own}/, as grid_settings.py sets")),
 None if settings.value("MEDIA_ROOT").is_some() => draft.task("MEDIA_ROOT cannot be evaluated: confirm that uploads can go to media/, as grid_settings.py sets"),
 _ => {}
}
    draft.exclude(&["/media/"]);
    draft.persist.insert("media/".to_owned());
    for directory in settings.code.captures(DATA_DIRECTORY) {
        if !survey.project.has(directory) {
            storage::keep(directory, survey, draft);
        }
    }
    for name in survey
        .variables
        .keys()
        .filter(|name| name.ends_with("MEDIA_ROOT"))
    {
        draft.set(name, "media");
    }
}

/// Returns the directory that has the static files after the build.
fn build_static_files(settings: &Settings, survey: &Survey, draft: &mut Draft) -> String {
    let project = &survey.project;
    let has_manifest = settings.code.contains("Manifest");
    let committed = settings
        .directory("STATIC_ROOT")
        .filter(|root| project.files_in(root).any(|file| !file.starts_with('.')));
    // Collecting again would drop the files whose sources are not committed from the manifest.
    if let Some(root) = committed
        .as_ref()
        .filter(|root| has_manifest && project.has(&format!("{root}/staticfiles.json")))
    {
        draft.assume(format!(
            "the committed static files in {root}/ are up to date, so they are not collected"
        ));
        return root.clone();
    }
    draft.excluded.push(format!("/{STATIC_ROOT}/"));
    if survey.package.scripts.contains_key("build") {
        node::build_frontend(survey, draft);
    }
    let collect = manage("collectstatic --noinput");
    draft.build.push(collect.clone());
    if let Some(root) = committed {
        draft.found(format!(
            "committed static files in {root}/, which are added to the collected ones"
        ));
        draft.build.push(Command::new([
            "cp",
            "-Rn",
            &format!("./{root}/."),
            STATIC_ROOT,
        ]));
    }
    if uses_compressor(settings)
        && settings
            .value("COMPRESS_OFFLINE")
            .is_some_and(|value| value != "False")
    {
        draft.build.push(manage("compress --force"));
        draft.build.extend(has_manifest.then_some(collect));
    }
    draft
        .assets
        .extend(has_manifest.then(|| format!("{STATIC_ROOT}/")));
    STATIC_ROOT.to_owned()
}

fn uses_compressor(settings: &Settings) -> bool {
    settings.code.has_match(r#"['"]compressor['"]"#)
}

fn add_files(settings: &Settings, static_root: &str, draft: &mut Draft) {
    let compressor = "COMPRESS_ROOT = STATIC_ROOT\n\
        # Unless it works offline, the compressor writes files after the start.\n\
        WHITENOISE_AUTOREFRESH = not _project.get(\"COMPRESS_OFFLINE\")\n";
    let text = include_str!("django_settings.py.in")
        .replace("<< module >>", &settings.module)
        .replace("<< static_root >>", static_root)
        .replace(
            "<< additions >>\n",
            if uses_compressor(settings) {
                compressor
            } else {
                ""
            },
        );
    draft.add_file("grid_settings.py", text);
    draft.add_file("grid_middleware.py", include_str!("django_middleware.py"));
}

fn serve(settings: &Settings, survey: &Survey, draft: &mut Draft) {
    if let Some(line) = survey
        .hosting
        .web
        .as_ref()
        .filter(|line| line.contains("asgi") || survey.answers.has(Topic::WebCommand))
    {
        return python::serve(line, survey, draft);
    }
    if let Some(line) = &survey.hosting.web
        && !line.has_match(r"^gunicorn [\w.:]+(?: --log-file[ =]-)?$")
    {
        draft.task(format!("`run.web` replaces the project's `{line}`: add any steps and options that mesh.toml lacks"));
    }
    let mapped = survey.hosting.served_directories.iter();
    let mapped: BTreeSet<_> = mapped
        .filter(|path| !path.has_match("static|media"))
        .collect();
    if !mapped.is_empty() {
        draft.task(format!(
            "uwsgi.ini also serves {}, and gunicorn does not: add views for those files",
            listed(mapped)
        ));
    }
    if settings.value("ASGI_APPLICATION").is_some() {
        draft.task("ASGI_APPLICATION is not used: WebSockets need an ASGI server in `run.web`");
    }
    let module = settings
        .value("WSGI_APPLICATION")
        .and_then(|value| value.capture(r#"^['"]([\w.]+)\.application['"]"#));
    let program = [
        "venv/bin/gunicorn",
        module.unwrap_or("django.core.wsgi:get_wsgi_application()"),
    ];
    draft.web = Some(Command::new(
        program
            .into_iter()
            .chain(python::GUNICORN_OPTIONS.split(' ')),
    ));
}
