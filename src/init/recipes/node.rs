//! A Node project runs the scripts of its package.json.

use std::collections::BTreeSet;

use super::example;
use crate::init::draft::{Command, Dependencies, Draft};
use crate::init::needs::database::{self, Engine};
use crate::init::needs::processes::{self, MIGRATION};
use crate::init::needs::{runtime, storage};
use crate::init::pattern::Search as _;
use crate::init::questions::{NONE, Topic};
use crate::init::survey::Survey;

const START_SCRIPTS: [&str; 3] = ["start:prod", "start:production", "start"];
const MIGRATION_SCRIPTS: [&str; 7] = [
    "migrate:deploy",
    "db:deploy",
    "db:migrate:deploy",
    "migrate:prod",
    "db:migrate",
    "migrate",
    "migration:run",
];
const MANAGER_CALL: &str = r"\b(pnpm|yarn)[ :]";
const DEVELOPMENT_SERVER: &str = r"react-scripts start|n[gx] serve|nodemon|dev-server|^vite|^astro preview|^\w+ dev(?:elop)?(?: |$)|\b(?:docusaurus|gatsby|hugo) (?:start|serve)|eleventy.* --(?:serve|watch)";
/// Tools that both build an application and run it in production, or that only run other commands.
const SERVER_TOOLS: &str = r"(?x) ^(?:node|bun|deno|tsx|ts-node|babel-node|next|nuxt|nuxi|nest|blitz|strapi|keystone|medusa|vinxi
    |directus|npm|pnpm|yarn|turbo|nx|lerna|concurrently|npm-run-all|run-[sp]|dotenvx?|env-cmd|sh|bash|make)$";
/// Without a flag, this command refuses to lose data.
const PRISMA_PUSH: &str = "npx prisma db push";
/// Frameworks whose build is a server, with its command.
const BUILT_SERVERS: [(&str, &str); 3] = [
    ("@sveltejs/kit", "node build"),
    ("nuxt", "node .output/server/index.mjs"),
    ("@astrojs/node", "node dist/server/entry.mjs"),
];

pub(crate) fn recognises(survey: &Survey) -> bool {
    // Other languages have a package.json for their stylesheets.
    let is_other_language = survey
        .project
        .first("composer.json go.mod mix.exs manage.py")
        .is_some();
    survey.project.has("package.json")
        && !is_other_language
        && (server(survey).is_some() || survey.package.first_script(&START_SCRIPTS).is_some())
}

/// The command line of the server for production.
pub(crate) fn server(survey: &Survey) -> Option<String> {
    if let Some(line) = survey.answers.get(Topic::WebCommand) {
        return Some(line.to_owned());
    }
    let package = &survey.package;
    let script = START_SCRIPTS.iter().find_map(|name| {
        let line = package.scripts.get(*name)?;
        match line.capture(r"^nodemon ([\w./-]+\.[cm]?js)$") {
            Some(file) => Some(format!("node {file}")),
            None => is_for_production(line, survey).then(|| format!("npm run {name}")),
        }
    });
    let built = BUILT_SERVERS
        .iter()
        .find(|(library, _)| package.version(library).is_some())
        .map(|(_, line)| *line)
        .filter(|_| !super::generators::is_prerendered(survey));
    let implied = built.or(survey.project.has("server.js").then_some("node server.js"));
    survey
        .hosting
        .web
        .clone()
        .filter(|line| resolve(line, survey) == line || is_for_production(line, survey))
        .or(script)
        .or(implied.map(str::to_owned))
}

/// Follows the scripts that only call another one.
fn resolve<'a>(mut line: &'a str, survey: &'a Survey) -> &'a str {
    for _ in 0..8 {
        let name = line.capture(r"\A(?:npm|pnpm|yarn) (?:run )?([\w:-]+)(?: --[^&;|]*)?\z");
        line = name
            .and_then(|name| survey.package.scripts.get(name))
            .map_or(line, String::as_str);
    }
    line
}

fn is_for_production(line: &str, survey: &Survey) -> bool {
    let line = resolve(line, survey);
    let is_exported = line.contains("next start") && super::generators::is_prerendered(survey);
    !line.has_match(DEVELOPMENT_SERVER) && !is_exported && build_tool_in(line, survey).is_none()
}

/// The unknown tool with which `line` ends, if the build calls it too. Its server is usually a preview of the build.
pub(super) fn build_tool_in<'a>(line: &'a str, survey: &'a Survey) -> Option<&'a str> {
    const TOOL: &str = r"(?:^|[&;|]) *(?:(?:\w+=\S*|npx|cross-env|env|-\S+) +)*([\w@./-]+)";
    let tool = resolve(line, survey).captures(TOOL).pop()?;
    (!tool.has_match(SERVER_TOOLS)
        && survey
            .package
            .expand("npm run build")
            .captures(TOOL)
            .contains(&tool))
    .then_some(tool)
}

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    configure(survey, draft);
    draft.exclude(&[
        "node_modules/",
        "/uploads/",
        "/public/uploads/",
        "*.sqlite",
        "*.sqlite3",
        "/data/*.db",
    ]);
    runtime::node(survey, draft);
    if draft.database == Some(Engine::Sqlite) {
        draft.packages.extend(["build-essential", "python3"]);
    }
    build(survey, draft);
    if survey.uses("next") {
        draft.assets.push(".next/static/".to_owned());
        draft.caches.push("/.next/");
    }
    install_managers(survey, draft);
    declare_migration(survey, draft);
    let Some(line) = server(survey) else {
        draft.found("no start script that runs a server for production");
        return example::ask_for_server(draft);
    };
    if ignores_port(&line, survey) {
        draft.task(format!(
            "no read of PORT was found: make sure that `{line}` listens on $PORT"
        ));
    } else {
        draft.assume(format!("`{line}` listens on $PORT"));
    }
    draft.web = Some(command(&line, survey));
    if survey.package.version("@sveltejs/kit").is_some()
        && survey
            .search("adapter-node", "@sveltejs/adapter-node")
            .is_empty()
    {
        draft.task(
            "SvelteKit builds no server for Node: \
             install @sveltejs/adapter-node, and use it in svelte.config.js",
        );
    }
}

/// Whether the project's own code opens a listener, and nothing names the variable.
fn ignores_port(line: &str, survey: &Survey) -> bool {
    !survey
        .search(".listen(", r"(?i)(?:app|server|fastify|\))\s*\.listen\(")
        .is_empty()
        && !survey.variables.contains_key("PORT")
        && !survey.package.expand(line).contains("$PORT")
}

/// The part that also applies in an image.
pub(super) fn configure(survey: &Survey, draft: &mut Draft) {
    draft.found("a Node project");
    let stated = survey
        .variables
        .get("NODE_ENV")
        .and_then(|variable| variable.deployed());
    draft.set(
        "NODE_ENV",
        stated
            .filter(|mode| !mode.has_match(r"^(?:dev|test|local)|\$"))
            .unwrap_or("production"),
    );
    database::declare(survey, draft);
    let takes_uploads = survey
        .libraries
        .iter()
        .any(|name| name.has_match("multer|formidable|busboy|fileupload|multipart"));
    if takes_uploads && storage::can_keep("uploads", survey) {
        storage::guess("uploads", survey, draft);
    }
}

fn declare_migration(survey: &Survey, draft: &mut Draft) {
    draft
        .migrate
        .extend(migration(survey).map(|line| command(&line, survey)));
    if draft.database.is_some() && survey.hosting.release.is_none() {
        match migration(survey).as_deref() {
            None => processes::ask_for_migration(NONE, draft),
            Some(PRISMA_PUSH)
                if !survey.answers.has(Topic::Migrate)
                    && survey
                        .package
                        .scripts
                        .values()
                        .any(|line| line.contains("migrate deploy")) =>
            {
                draft.task(
                    "the scripts expect Prisma migrations: \
                     create them with `prisma migrate dev`, and use them in `migrate`",
                );
            }
            Some(_) => {}
        }
    }
}

fn migration(survey: &Survey) -> Option<String> {
    let line = if survey.prisma.is_some() {
        if survey
            .project
            .files_in("")
            .any(|file| file.ends_with("/migration.sql"))
        {
            "npx prisma migrate deploy"
        } else {
            PRISMA_PUSH
        }
    } else if let Some(script) = survey.package.first_script(&MIGRATION_SCRIPTS) {
        return Some(format!("npm run {script}"));
    } else if survey.package.version("drizzle-kit").is_some()
        && survey
            .project
            .files_in("")
            .any(|file| file.ends_with("meta/_journal.json"))
    {
        "npx drizzle-kit migrate"
    } else if survey.project.has("knexfile.js") {
        "npx knex migrate:latest"
    } else if survey.package.version("sequelize-cli").is_some() {
        "npx sequelize-cli db:migrate"
    } else {
        return None;
    };
    Some(line.to_owned())
}

fn build(survey: &Survey, draft: &mut Draft) {
    let package = &survey.package;
    let install = install(survey, draft);
    // `dependencies` is read-only and sees no source file, which suits neither bundlers nor installation hooks.
    let hook = package.first_script(&["build", "preinstall", "install", "postinstall", "prepare"]);
    if hook.is_some()
        || package.has_local_packages()
        || survey.prisma.is_some()
        || manager(survey).is_some()
    {
        draft.build.push(install);
        draft.build.extend(
            survey
                .prisma
                .as_ref()
                .map(|_| Command::line("npx prisma generate")),
        );
        if let Some(line) = package.scripts.get("build") {
            draft.build.push(build_script(survey));
            if line.has_match(MIGRATION) {
                draft.found("a build script that also migrates the database");
            }
        }
    } else if !package.dependencies.is_empty() || !package.development.is_empty() {
        let mut inputs = survey.project.delivered("package.json .npmrc");
        inputs.extend(package.lock.clone());
        draft.dependencies = Some(Dependencies {
            inputs,
            output: "node_modules",
            env: &[],
            build: vec![install],
        });
    }
}

/// Builds the scripts and styles of a project in another language.
pub(super) fn build_frontend(survey: &Survey, draft: &mut Draft) {
    install_frontend(survey, draft);
    draft.build.push(build_script(survey));
}

pub(super) fn install_frontend(survey: &Survey, draft: &mut Draft) {
    runtime::node(survey, draft);
    draft.exclude(&["node_modules/"]);
    let install = install(survey, draft);
    draft.build.push(install);
}

fn manager(survey: &Survey) -> Option<String> {
    survey.package.installer(&survey.project)
}

/// Puts the package managers that run after the build into the release. npx could need the registry at each start.
fn install_managers(survey: &Survey, draft: &mut Draft) {
    let others = survey.hosting.other_commands().cloned();
    let lines = others.chain(server(survey)).chain(migration(survey));
    let code = lines
        .map(|line| survey.package.expand(&with_npm(&line, survey)))
        .collect::<Vec<_>>()
        .join("\n");
    for name in code
        .captures(MANAGER_CALL)
        .into_iter()
        .collect::<BTreeSet<_>>()
    {
        let package = survey.package.manager_package(name, &survey.project);
        draft.build.push(Command::line(&format!(
            "npm install --global --prefix .tools {package}"
        )));
    }
}

fn install(survey: &Survey, draft: &mut Draft) -> Command {
    if let [chosen, others @ ..] = survey.package.rival_locks.as_slice() {
        draft.task(format!(
            "the project also has {}: confirm that {chosen} is its lock file",
            others.join(", ")
        ));
    }
    Command::line(&match manager(survey) {
        Some(pnpm) if pnpm.starts_with("pnpm") => {
            format!("npx --yes {pnpm} install --frozen-lockfile --prod=false")
        }
        Some(yarn) if yarn.starts_with("yarn") => {
            format!("npx --yes {yarn} install --frozen-lockfile --production=false")
        }
        Some(yarn) => format!("env YARN_NODE_LINKER=node-modules npx --yes {yarn} --immutable"),
        None if survey.package.lock.is_some() => "npm ci --include=dev".to_owned(),
        None => "npm install --include=dev".to_owned(),
    })
}

fn build_script(survey: &Survey) -> Command {
    with_manager("npm run build", survey)
}

/// Runs a command that may call the project's package manager.
pub(super) fn with_manager(line: &str, survey: &Survey) -> Command {
    match manager(survey) {
        Some(package) => Command::line(&format!("npx --yes --package={package} -- {line}")),
        None => Command::line(line),
    }
}

/// npm can run a script for any package manager.
fn with_npm(line: &str, survey: &Survey) -> String {
    match line.capture(r"^(?:yarn|pnpm) (?:run )?([\w:-]+)$") {
        Some(script) if survey.package.scripts.contains_key(script) => format!("npm run {script}"),
        _ => line.to_owned(),
    }
}

pub(crate) fn command(line: &str, survey: &Survey) -> Command {
    let line = with_npm(line, survey);
    if survey.package.expand(&line).has_match(MANAGER_CALL) {
        processes::with_path(".tools/bin:$PWD/node_modules/.bin", &line)
    } else if line.has_match("^(?:node|npm|npx) [^;&|]*$") {
        Command::line(&line)
    } else {
        processes::with_path("node_modules/.bin", &line)
    }
}
