//! A Laravel project runs on the system's PHP, with a php-fpm and an nginx of its own.

mod database;
mod php;
mod settings;
mod storage;
mod workers;

use super::node;
use crate::init::draft::{Check, Command, Draft, Secret};
use crate::init::formats::composer::Composer;
use crate::init::needs::listed;
use crate::init::pattern::Search as _;
use crate::init::project::Project;
use crate::init::questions::Topic;
use crate::init::survey::Survey;

const FILES: [(&str, &str); 4] = [
    ("grid_server.sh", include_str!("laravel/server.sh")),
    ("grid_prepare.sh", include_str!("laravel/prepare.sh")),
    ("grid_php_fpm.conf", include_str!("laravel/php_fpm.conf")),
    ("grid_nginx.conf", include_str!("laravel/nginx.conf.in")),
];
pub(crate) const MIGRATE: &str = "php artisan migrate --force";
/// In base64, these are the 32 characters of a key for AES-256. PHP would damage URL-safe base64 after `base64:`.
const KEY_BYTES: usize = 24;
/// The commands that change the database or the cache, whose store may be a table.
const DATABASE_COMMAND: &str =
    r"\bartisan (migrate[\w:]*|db:\w+|cache:clear|optimize:clear|queue:restart|permission:[\w-]+)";

pub(crate) fn recognises(survey: &Survey) -> bool {
    let project = &survey.project;
    project.has("artisan")
        && project.has("composer.json")
        && (project
            .read("composer.json")
            .has_match(r#""laravel\\?/framework""#)
            || (project.has("bootstrap/app.php")
                && project
                    .code("bootstrap/app.php")
                    .contains(r"Illuminate\Foundation\Application")))
}

pub(crate) fn declare(survey: &Survey, domain: &str, draft: &mut Draft) {
    let composer = Composer::read(&survey.project);
    configure(survey, draft);
    php::declare(survey, &composer, draft);
    settings::declare(survey, domain, draft);
    database::declare(survey, &composer, draft);
    storage::declare(survey, &composer, draft);
    workers::declare(survey, &composer, draft);
    report_hooks(&composer, draft);
    build(survey, draft);
    serve(survey, draft);
    settings::leave_defaults(survey, draft);
}

/// An image may have a copy of `.env.example`, which only variables override.
pub(super) fn declare_in_image(root: &Project, survey: &Survey, draft: &mut Draft) {
    configure(survey, draft);
    draft.set("APP_DEBUG", "false");
    let variable = survey.variables.get("APP_ENV");
    let mode = variable.and_then(|variable| variable.deployed());
    let mode = mode.filter(|mode| !mode.has_match(r"^(?:dev|test|local)|\$"));
    draft.set("APP_ENV", mode.unwrap_or("production"));
    database::declare_in_image(survey, draft);
    let build = survey.image.as_ref().and_then(|image| image.build());
    let code = build
        .map(|build| root.code(&build.file).replace("\\\n", " "))
        .unwrap_or_default();
    if code.has_match(r"^RUN .*artisan (?:config:cache|optimize)(?:\s|$)") {
        draft.task("the Dockerfile caches Laravel's configuration, which then ignores `env`, even APP_DEBUG: move that command to the container's start");
    }
}

/// A deploy kills the scheduler's tasks, whose locks would block them for a day. Old frameworks lack the first command.
pub(crate) fn command(line: &str) -> Command {
    if line.has_match(r"\A(?:env [\w=]+ )?php artisan schedule:work[\w =-]*\z") {
        Command::line(&format!("php artisan schedule:clear-cache; exec {line}"))
    } else {
        Command::line(line)
    }
}

/// The part that also applies in an image.
fn configure(survey: &Survey, draft: &mut Draft) {
    draft.found("a Laravel project");
    if draft.is_set("APP_KEY") {
        return;
    }
    // `generate` cannot make the 16 characters of a key for AES-128.
    let has_short_key = configuration("app", survey).has_match(r#"(?i)['"]cipher['"].*aes-128"#);
    let secret = if has_short_key || survey.has_existing_keys() {
        Secret::Variable("APP_KEY".to_owned())
    } else {
        draft.assume_with_risk(
            "APP_KEY can be a new key: data that you import needs its existing one",
        );
        Secret::GeneratedBytes(KEY_BYTES)
    };
    draft.set_secret("APP_KEY", "app-key", secret);
}

/// The code of a configuration file. Empty if it is missing.
fn configuration<'a>(name: &str, survey: &'a Survey) -> &'a str {
    let files =
        ["config", "app/Config"].map(|directory| code(&format!("{directory}/{name}.php"), survey));
    files
        .into_iter()
        .find(|code| !code.is_empty())
        .unwrap_or_default()
}

/// Since Laravel 11, the framework supplies the files and the keys that `config/` lacks.
fn has_defaults(survey: &Survey) -> bool {
    code("bootstrap/app.php", survey).contains("::configure(")
}

fn code<'a>(path: &str, survey: &'a Survey) -> &'a str {
    let file = survey.sources.iter().find(|file| file.path == path);
    file.map_or("", |file| &file.code)
}

fn report_hooks(composer: &Composer, draft: &mut Draft) {
    let hooks = composer.hooks.iter();
    let commands = listed(hooks.flat_map(|line| line.captures(DATABASE_COMMAND)));
    if !commands.is_empty() {
        draft.task(format!(
            "composer.json runs artisan's {commands} during the build, before `migrate` creates any table: move each command that uses the database to `migrate`"
        ));
    }
}

fn build(survey: &Survey, draft: &mut Draft) {
    draft.exclude(&[
        "/vendor/",
        "node_modules/",
        "/bootstrap/cache/",
        "/public/hot",
    ]);
    // Composer's autoloader would follow the link of `dependencies` out of the project.
    draft.build.extend(
        [
            "sh grid_prepare.sh",
            "composer install --no-dev --no-interaction --no-progress --optimize-autoloader",
            "php artisan storage:link",
        ]
        .map(Command::line),
    );
    // Vite's plugins may call artisan, or read the styles of packages.
    let Some(script) = survey
        .package
        .first_script(&["production", "prod", "build"])
    else {
        return;
    };
    node::install_frontend(survey, draft);
    draft
        .build
        .push(node::with_manager(&format!("npm run {script}"), survey));
    let vite = survey.project.first("vite.config.*");
    let moves_output = |file: String| {
        survey
            .project
            .code(&file)
            .has_match("outDir|buildDirectory|publicDirectory|assetsDir|FileNames")
    };
    if survey.package.version("laravel-vite-plugin").is_some() && !vite.is_some_and(moves_output) {
        draft.assets.push("public/build/assets/".to_owned());
    }
}

fn serve(survey: &Survey, draft: &mut Draft) {
    for (path, content) in FILES {
        draft.add_file(path, content);
    }
    let line = survey.answers.get(Topic::WebCommand);
    draft.web = Some(Command::line(
        line.unwrap_or("bash grid_server.sh grid_php_fpm.conf grid_nginx.conf"),
    ));
    let built_in = code("bootstrap/app.php", survey).capture(r#"\bhealth:\s*['"]/?([\w/-]+)['"]"#);
    let routed = code("routes/web.php", survey).capture(r#"^Route::get\(\s*['"]/?(up)['"]"#);
    if let Some(path) = built_in.or(routed) {
        draft.check = Check::Path(format!("/{path}"));
    }
    let project = &survey.project;
    if !project.has("public/index.php") {
        draft.task("public/index.php was not found: set `root` in grid_nginx.conf to a directory that has only public files");
    }
    let mut scripts = project.delivered("public/*.php");
    scripts.retain(|path| path != "public/index.php");
    if !scripts.is_empty() {
        draft.task(format!(
            "nginx runs only public/index.php: if visitors need {}, change grid_nginx.conf",
            listed(scripts)
        ));
    }
}
