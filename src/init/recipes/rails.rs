//! A Rails project keeps its database adapter, since its Gemfile has no other.

use super::{node, ruby_version};
use crate::init::draft::{Check, Command, Dependencies, Draft, Secret};
use crate::init::needs::database::{self, Engine};
use crate::init::needs::{listed, storage};
use crate::init::pattern::Search as _;
use crate::init::project::parent;
use crate::init::questions::Topic;
use crate::init::survey::Survey;

/// Not `BUNDLE_DEPLOYMENT`, which refuses a lock file from another platform. Bundler keeps the locked versions anyway.
const BUNDLER: [(&str, &str); 2] = [
    ("BUNDLE_PATH", "vendor/bundle"),
    ("BUNDLE_WITHOUT", "development:test"),
];
const CREATE_SCHEMAS: &str = "ARGV.each { |name| ActiveRecord::Base.connection.execute('CREATE SCHEMA IF NOT EXISTS ' + name) }";

pub(crate) fn recognises(survey: &Survey) -> bool {
    survey.project.has("Gemfile")
        && survey
            .project
            .code("config/application.rb")
            .contains("Rails::Application")
}

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    configure(survey, draft);
    ruby_version::declare(survey, draft);
    draft.exclude(&[
        "/config/**/*.key",
        "*.sqlite3*",
        "/storage/",
        "/.bundle/",
        "/vendor/bundle/",
        "node_modules/",
    ]);
    install(survey, draft);
    let has_javascript = !survey.package.dependencies.is_empty() && survey.package.lock.is_some();
    let has_assets = survey.project.first("app/assets").is_some();
    if has_javascript {
        node::install_frontend(survey, draft);
        draft.build.push(node::with_manager(
            "bundle exec rails assets:precompile",
            survey,
        ));
    } else if has_assets {
        draft.build.push(command("rails assets:precompile"));
    }
    draft
        .assets
        .extend(has_assets.then(|| "public/assets/".to_owned()));
    draft.caches.extend(["/tmp/", "/log/"]);
    // Each instance has a /tmp of its own.
    let line = survey.answers.get(Topic::WebCommand);
    draft.web = Some(command(
        line.unwrap_or("rails server --pid=/tmp/server.pid"),
    ));
    draft.set("LANG", "C.UTF-8");
}

fn install(survey: &Survey, draft: &mut Draft) {
    draft.packages.extend([
        "ruby",
        "ruby-dev",
        "ruby-bundler",
        "build-essential",
        "pkg-config",
        "libyaml-dev",
        "git",
        "tzdata",
    ]);
    draft
        .packages
        .extend(draft.database.map(|engine| match engine {
            Engine::Postgresql => "libpq-dev",
            Engine::Mysql => "libmariadb-dev",
            Engine::Sqlite => "libsqlite3-dev",
        }));
    if survey.uses("image_processing") {
        draft.packages.extend(["libvips-tools", "imagemagick"]);
    }
    let mut inputs = survey
        .project
        .delivered("Gemfile Gemfile.lock .ruby-version vendor/cache");
    inputs.extend(survey.gemfile.paths.clone());
    let line = if survey.project.delivered("vendor/cache/*.gem").is_empty() {
        "bundle install"
    } else {
        "bundle install --local"
    };
    draft.dependencies = Some(Dependencies {
        inputs,
        output: "vendor/bundle",
        env: &BUNDLER,
        build: vec![command(line)],
    });
    for (name, value) in BUNDLER {
        draft.set(name, value);
    }
}

/// The part that also applies in an image.
pub(super) fn configure(survey: &Survey, draft: &mut Draft) {
    let project = &survey.project;
    draft.found("a Rails project");
    draft.set("RAILS_ENV", "production");
    draft.set("RAILS_LOG_TO_STDOUT", "true");
    draft.set("RAILS_SERVE_STATIC_FILES", "true");
    // The variable would override the key in the credentials.
    let keeps_credentials =
        survey.has_existing_keys() && survey.variables.contains_key("RAILS_MASTER_KEY");
    if !keeps_credentials {
        draft.set_secret("SECRET_KEY_BASE", "key", Secret::Generated);
    }
    if let Some(file) = project
        .on_disk("config/credentials/production.key config/master.key")
        .first()
    {
        draft.found(format!(
            "the key of its credentials in {file}, which each push reads"
        ));
        draft.set_secret(
            "RAILS_MASTER_KEY",
            "master-key",
            Secret::File(project.path_from_top(file)),
        );
    } else if project.has("config/credentials.yml.enc") && !keeps_credentials {
        draft.task(
            "config/master.key is missing: \
             if the application reads its credentials, pass the key as RAILS_MASTER_KEY",
        );
    }
    declare_database(survey, draft);
    if survey.hosting.workers.is_empty() && survey.stack.workers.is_empty() {
        if survey.uses("sidekiq") {
            draft
                .workers
                .insert("worker".to_owned(), command("sidekiq"));
        } else if survey.uses("solid_queue") {
            draft.set("SOLID_QUEUE_IN_PUMA", "true");
        }
    }
    draft.has_storage_convention = true;
    storage::guess("storage", survey, draft);
    if survey.uses("carrierwave") || survey.uses("shrine") {
        storage::guess("public/uploads", survey, draft);
    }
    if let Some(route) = project
        .code("config/routes.rb")
        .capture(r#"^\s*get ['"]/?([\w/-]+)['"].*rails/health"#)
    {
        draft.check = Check::Path(format!("/{route}"));
    } else if project.has("public/robots.txt") {
        draft.assume(
            "the application is healthy once it serves /robots.txt, since no health route was found",
        );
        draft.check = Check::Path("/robots.txt".to_owned());
    }
    draft.starts_slowly = true;
}

fn declare_database(survey: &Survey, draft: &mut Draft) {
    // The file is a template, so it is often not valid YAML.
    let configuration = survey.project.code("config/database.yml");
    let production = configuration
        .capture(r"^production:.*((?:\n+ .*)*)")
        .unwrap_or_default();
    let adapter = [production, &configuration]
        .into_iter()
        .find_map(|text| text.capture(r#"adapter:\s*['"]?(\w+)"#));
    let drivers: Vec<_> = survey
        .gemfile
        .gems
        .iter()
        .filter_map(|gem| Engine::of(gem))
        .collect();
    // DATABASE_URL overrides an adapter whose gem is only for development.
    let named = adapter
        .and_then(Engine::of)
        .filter(|engine| drivers.is_empty() || drivers.contains(engine));
    let named = survey.answers.engine().or(named);
    let Some(engine) = named.or(drivers.iter().copied().min()) else {
        return draft
            .assume_with_risk("the application needs no database, since no adapter was found");
    };
    if named.is_none() && drivers.iter().any(|other| *other != engine) {
        draft.ask(
            Topic::Database,
            Some(engine.name()),
            "the Gemfile has drivers for several databases",
        );
    }
    let others = production.captures("^  (cache|queue|cable):");
    for name in &others {
        let variable = format!("{}_DATABASE_URL", name.to_uppercase());
        match engine {
            Engine::Sqlite => {
                let rest = production
                    .split(&format!("  {name}:"))
                    .nth(1)
                    .unwrap_or_default();
                let section = rest.capture(r"\A.*(?:\n+   .*)*").unwrap_or_default();
                place_sqlite(
                    &variable,
                    section,
                    &format!("production_{name}"),
                    survey,
                    draft,
                );
            }
            Engine::Postgresql => draft.set_template(
                &variable,
                &format!("{{{{ bindings.db.uri }}}}?schema_search_path={name}"),
            ),
            Engine::Mysql => draft.task(format!(
                "only the primary database is declared: add {name} as {variable}"
            )),
        }
    }
    if engine == Engine::Sqlite {
        database::use_sqlite(draft);
        let primary = others
            .first()
            .and_then(|name| production.split(&format!("  {name}:")).next())
            .unwrap_or(production);
        place_sqlite("DATABASE_URL", primary, "production", survey, draft);
    } else {
        draft
            .database_options
            .push(("client", "activerecord".to_owned()));
        draft.database_options.extend(
            (adapter == Some("trilogy") && engine == Engine::Mysql)
                .then(|| ("scheme", "trilogy".to_owned())),
        );
        database::declare_server(engine, survey, draft);
    }
    if engine == Engine::Postgresql && !others.is_empty() {
        draft.assume(format!(
            "the databases {} can be schemas of the primary database",
            listed(&others)
        ));
        draft.migrate.push(Command::new(
            ["bundle", "exec", "rails", "runner", CREATE_SCHEMAS]
                .into_iter()
                .chain(others),
        ));
    }
    draft.migrate.push(command("rails db:prepare"));
}

/// The file stays where the deployment or its `section` of database.yml has it, if that directory can be kept.
fn place_sqlite(variable: &str, section: &str, stem: &str, survey: &Survey, draft: &mut Draft) {
    let url = survey
        .variables
        .get(variable)
        .and_then(|variable| variable.deployed());
    let deployed = url.and_then(|url| url.capture(r"\Asqlite3:(?://)?([\w./-]+)"));
    let configured = section.capture(r#"database: *['"]?([\w./-]+)['"]? *$"#);
    let is_usable = |path: &&str| {
        let directory = parent(path);
        let is_data = path.starts_with('/') || storage::is_in_stated_volume(directory, survey);
        path.starts_with("storage/") || (is_data && storage::can_keep(directory, survey))
    };
    let usual = format!("storage/{stem}.sqlite3");
    let path = deployed
        .into_iter()
        .chain(configured)
        .find(is_usable)
        .unwrap_or(&usual);
    storage::keep(parent(path), survey, draft);
    match url.filter(|_| deployed == Some(path)) {
        Some(url) => draft.set(variable, url),
        None => draft.set(variable, &format!("sqlite3:{path}")),
    }
}

pub(crate) fn command(line: &str) -> Command {
    if line.has_match(r"^(?:rails|rake|sidekiq|good_job|clockwork)\b") {
        Command::line(&format!("bundle exec {line}"))
    } else {
        Command::line(line)
    }
}
