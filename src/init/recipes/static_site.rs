//! A static site is built on the machine, and served by an nginx that runs as the service's own process.

use std::collections::BTreeSet;

use super::generators::{self, Generator, HUGO};
use super::node;
use crate::init::draft::{Check, Command, Draft};
use crate::init::needs::listed;
use crate::init::pattern::Search as _;
use crate::init::project::join;
use crate::init::recipe::PLACEHOLDER;
use crate::init::survey::Survey;

const CONFIGURATION: &str = "grid_nginx.conf";
/// nginx reads no variables. Each instance has a /tmp of its own.
const SERVER: &str =
    "grid_nginx.conf >/tmp/nginx.conf && exec /usr/sbin/nginx -e stderr -p . -c /tmp/nginx.conf";
/// With one of these, index.html is a template, and publishing the directory would disclose code.
const PROGRAM_FILES: &str = "*.py *.rb *.go *.csproj Gemfile Cargo.toml go.mod mix.exs pom.xml requirements.txt pyproject.toml _config.yml";

const UNREAD_SETTING: &str = r#"(?x) outDir | distDir | setOutputDirectory | mergeConfig
    | ['"](?:output|pages)['"]: | \.output\s*= | \b(?:build|dir)(?::\s*[A-Za-z_]|\s*[,}]) | [{,]\s*\.\.\.\w+\s*(?:\}|,\s*(?:\}|\w+:))
    | (?:export\s*\{\s*default\s*\}\s*from|exports\s*=\s*require\()"#;
const UNREAD_FLAG: &str = r"(?x) (?:(?:vite|astro|docusaurus)\b|eleventy|hugo) [^&;\n]* \s(?:--config|--root|-[cd])\b
    | vite\ build\ [\w.] | \s--\ --out | BUILD_PATH | \bmv\ (?:\./)?(?:dist|build|out|_site)/?\s";

/// Stands for the variable `SITE_DIRECTORY` in the configuration.
const DECLARED_ROOT: &str = "@SITE_DIRECTORY@";

#[derive(Default)]
struct Layout {
    root: String,
    /// Below the root. Every file in it has a hash in its name.
    immutable: Option<String>,
    /// The page for unknown paths, in a single-page application.
    fallback: Option<String>,
}

pub(crate) fn recognises(survey: &Survey) -> bool {
    node::server(survey).is_none()
        && (!generators::find(survey).is_empty()
            || finished_directory(survey).is_some()
            || unknown_tool(survey).is_some())
}

fn unknown_tool(survey: &Survey) -> Option<&str> {
    node::build_tool_in("npm start", survey).filter(|_| node::recognises(survey))
}

/// The directory of a site that needs no build.
fn finished_directory(survey: &Survey) -> Option<&'static str> {
    let (package, project) = (&survey.package, &survey.project);
    let is_program = project.first(PROGRAM_FILES).is_some()
        || project.files_in("").any(|file| file.ends_with(".php"))
        || package.scripts.contains_key("build")
        || !package.dependencies.is_empty();
    ["", "public/"]
        .into_iter()
        .find(|directory| !is_program && project.has(&format!("{directory}index.html")))
}

pub(crate) fn declare(survey: &Survey, domain: &str, draft: &mut Draft) {
    let found = generators::find(survey);
    let layout = match (found.first(), finished_directory(survey)) {
        (Some(generator), _) => build(generator, survey, domain, draft),
        (None, Some(directory)) => deliver(directory, draft),
        (None, None) => ask_for_build(survey, draft),
    };
    if found.len() > 1 {
        let names = listed(found.iter().map(|generator| generator.name));
        draft.task(format!("the project has several generators ({names}): confirm `build`, and `root` in {CONFIGURATION}"));
    }
    if let Some(page) = &layout.fallback {
        draft.assume(format!(
            "the site is a single-page application, so an unknown path gets {page}"
        ));
    }
    let substitutions = match layout.root.as_str() {
        DECLARED_ROOT => "-e s/@PORT@/$PORT/ -e s,@SITE_DIRECTORY@,$SITE_DIRECTORY,",
        _ => "s/@PORT@/$PORT/",
    };
    draft.packages.push("nginx");
    draft.add_file(CONFIGURATION, configuration(&layout));
    draft.web = Some(Command::new([
        "sh",
        "-c",
        &format!("sed {substitutions} {SERVER}"),
    ]));
    draft.check = Check::Path("/".to_owned());
    let project = &survey.project;
    let mut rules = project.delivered("netlify.toml vercel.json");
    rules.retain(|file| {
        project
            .code(file)
            .has_match("redirects|rewrites|headers|functions")
    });
    rules.extend(
        project.delivered("_redirects _headers .htaccess public/_redirects public/_headers"),
    );
    if !rules.is_empty() {
        draft.task(format!(
            "nginx does not read {}: add any rules that {CONFIGURATION} lacks",
            listed(rules)
        ));
    }
    let mut servers = project.delivered("api functions netlify/functions server backend");
    servers.retain(|directory| project.has_code_in(directory));
    if !servers.is_empty() {
        draft.task(format!(
            "no process runs the code in {}: add a service if the site needs it",
            listed(servers)
        ));
    }
}

/// The site gets a directory of its own, since the service's directory also has its variables.
fn deliver(directory: &str, draft: &mut Draft) -> Layout {
    draft.found(format!("a static site with {directory}index.html"));
    draft.assume_with_risk(format!(
        "every file in ./{directory} is public, unless it is hidden or git ignores it"
    ));
    let source = if directory.is_empty() { "." } else { directory };
    draft.files = Some(format!(
        r#"files = [
  {{ path = "site", source = "{source}", gitignore = true, exclude = [".*", "!.well-known/", "node_modules/", "/{CONFIGURATION}"] }},
  {{ path = "{CONFIGURATION}", source = "{CONFIGURATION}" }},
]"#
    ));
    Layout {
        root: "site".to_owned(),
        ..Layout::default()
    }
}

fn ask_for_build(survey: &Survey, draft: &mut Draft) -> Layout {
    if survey.package.scripts.contains_key("build") {
        node::build_frontend(survey, draft);
        report_variables(survey, draft);
    } else {
        draft.build.push(Command::new([PLACEHOLDER]));
        draft.task(format!("replace {PLACEHOLDER} in `build` with the command that builds the site, and add its `packages`"));
    }
    draft.set("SITE_DIRECTORY", PLACEHOLDER);
    draft.task(format!("replace {PLACEHOLDER} in `env.SITE_DIRECTORY` with the subdirectory that the build writes, all of which becomes public"));
    if let Some(tool) = unknown_tool(survey) {
        draft.task(format!(
            "the scripts `start` and `build` both call {tool}, which suggests a static site: if `start` is a server for production, delete mesh.toml and add `--recipe node`"
        ));
    }
    Layout {
        root: DECLARED_ROOT.to_owned(),
        ..Layout::default()
    }
}

fn build_with_hugo(generator: &Generator, survey: &Survey, domain: &str, draft: &mut Draft) {
    let project = &survey.project;
    draft.packages.push(HUGO);
    draft.assume("the Hugo of the machine's Debian release builds the site");
    draft.set("HUGO_BASEURL", &format!("https://{domain}/"));
    draft.set("HUGO_PUBLISHDIR", generator.output.0);
    // The machine gets no repository.
    draft.set("HUGO_ENABLEGITINFO", "false");
    if project.has("go.mod") {
        draft.packages.extend(["golang-go", "git"]);
    }
    if survey.package.scripts.contains_key("build") {
        node::build_frontend(survey, draft);
    } else if project.has("package.json") {
        node::install_frontend(survey, draft);
    }
    if !survey.package.expand("npm run build").contains(HUGO) {
        draft.build.push(Command::line(generator.command));
    }
}

fn build(generator: &Generator, survey: &Survey, domain: &str, draft: &mut Draft) -> Layout {
    draft.found(format!("a static site that {} builds", generator.name));
    if generator.name == HUGO {
        build_with_hugo(generator, survey, domain, draft);
    } else if survey.package.scripts.contains_key("build") {
        node::build_frontend(survey, draft);
    } else {
        node::install_frontend(survey, draft);
        draft.build.push(Command::line(generator.command));
    }
    for path in survey
        .project
        .read(".gitmodules")
        .captures(r"^\s*path *= *(.+)")
    {
        if !survey.project.has(path) {
            draft.task(format!(
                "the submodule {path} is empty: run `git submodule update --init`"
            ));
        }
    }
    let options = Options::read(generator, survey);
    let source = match generator.name {
        "vite" | "astro" => options.directory("root", "", "", draft),
        _ => String::new(),
    };
    let root = options.directory(generator.output.1, &source, generator.output.0, draft);
    if options.may_hide(generator.output.1) || survey.variables.contains_key("BUILD_PATH") {
        draft.task(format!("the build may write to another directory than {root}/: confirm the directories in {CONFIGURATION} and `assets`"));
    }
    let assets = generator
        .assets
        .map(|(default, key)| options.directory(key, "", default, draft));
    draft.excluded.push(format!("/{root}/"));
    draft
        .assets
        .extend(assets.iter().map(|assets| format!("{root}/{assets}/")));
    for (key, own) in generator
        .address
        .into_iter()
        .zip([String::new(), format!("https://{domain}")])
    {
        let is_own =
            |value: &str| literal(value).is_some_and(|text| text.trim_matches(['.', '/']) == own);
        if !options.values(key).into_iter().all(is_own) {
            draft.task(format!(
                "`{key}` in {} may be for another address: make it {own}/",
                options.file
            ));
        }
    }
    if options.code.has_match(r"\b(?:adapter|proxy):") && !generators::is_prerendered(survey) {
        draft.task(format!("{} has an adapter or a proxy, but nginx serves only the files in {root}/: confirm that the site needs no server", options.file));
    }
    report_variables(survey, draft);
    let is_hashed = |assets: &String| {
        let mut copied = ["public", "static"]
            .into_iter()
            .filter_map(|directory| join(&source, &format!("{directory}/{assets}")));
        !copied.any(|path| survey.project.has(&path)) && !options.code.contains("FileNames")
    };
    let has_pages =
        options.code.captures(r"\.html\b").len() > 1 || options.code.has_match(r"\bmpa\b");
    let fallback = match generator.name {
        "vite" | "react-scripts" => (!has_pages).then_some("index.html"),
        _ => options
            .code
            .capture(r#"\bfallback:\s*['"]([\w-]+\.html)"#)
            .filter(|page| *page != "404.html"),
    };
    Layout {
        root,
        immutable: assets.filter(is_hashed),
        fallback: fallback.map(str::to_owned),
    }
}

fn report_variables(survey: &Survey, draft: &mut Draft) {
    let mut names: BTreeSet<_> = survey
        .search("import.meta.env", r"import\.meta\.env\.(\w+)")
        .into_iter()
        .collect();
    names.extend(survey.variables.keys().map(String::as_str));
    names.retain(|name| {
        !name.has_match(
            "^(?:BASE_URL|PUBLIC_URL|DEV|PROD|MODE|SSR|SITE|NODE_ENV|CI|PORT|ORIGIN|ELEVENTY_RUN_MODE)$",
        )
    });
    if !names.is_empty() {
        draft.task(format!(
            "the build gets no .env file, so set each variable that it needs in `env`: {}",
            listed(names)
        ));
    }
}

fn configuration(layout: &Layout) -> String {
    let assets = layout.immutable.as_ref().map(|path| {
        format!("        location /{path}/ {{ add_header Cache-Control \"public, max-age=31536000, immutable\"; }}\n")
    });
    include_str!("static_nginx.conf.in")
        .replace("<< root >>", &layout.root)
        .replace("<< assets >>\n", &assets.unwrap_or_default())
        .replace(
            "<< fallback >>",
            &layout
                .fallback
                .as_ref()
                .map_or("=404".to_owned(), |page| format!("/{page} =404")),
        )
}

/// The generator's configuration file, and the build script, whose flags override it.
struct Options {
    file: String,
    code: String,
    script: String,
}

impl Options {
    fn read(generator: &Generator, survey: &Survey) -> Self {
        let file = survey.project.first(generator.configuration);
        Self {
            code: file
                .as_ref()
                .map(|file| survey.project.code(file))
                .unwrap_or_default(),
            file: file.unwrap_or_else(|| "package.json".to_owned()),
            script: survey
                .package
                .expand("npm run build")
                .replace("BUILD_PATH=", "--outDir="),
        }
    }

    /// The text after each occurrence of the key.
    fn values(&self, key: &str) -> Vec<&str> {
        let flags = self
            .script
            .captures(r"(?:(?:(?:vite|astro|docusaurus) build|eleventy|hugo)[^&;\n]* |^|env )--((?:outDir|out-dir|output|destination|base|site)[ =]\S+)");
        let flag = flags.into_iter().find_map(|flag| {
            flag.strip_prefix(key)
                .filter(|rest| rest.starts_with([' ', '=']))
        });
        if let Some(value) = flag {
            return vec![value];
        }
        let properties = self
            .code
            .split(['{', ','])
            .filter_map(|text| text.trim_start().strip_prefix(key));
        properties
            .filter(|rest| !key.is_empty() && rest.has_match(r"\A(?::|\s*\}|\z)"))
            .collect()
    }

    /// Whether the output's key may be set in a form or a file that `values` does not read.
    fn may_hide(&self, key: &str) -> bool {
        !key.is_empty()
            && self.values(key).is_empty()
            && (self.code.has_match(UNREAD_SETTING) || self.script.has_match(UNREAD_FLAG))
    }

    /// A directory of the project. Asks if the option has anything but one plain path.
    fn directory(&self, key: &str, base: &str, default: &str, draft: &mut Draft) -> String {
        let usual = join(base, default).unwrap_or_default();
        let stated = match self.values(key).as_slice() {
            [] => return usual,
            [value] => literal(value).and_then(|path| join(base, path)),
            _ => None,
        };
        stated.filter(|path| *path == usual || path.has_match(r"\A[\w./-]+\z")).unwrap_or_else(|| {
            draft.task(format!("`{key}` in {} is not a plain path in the project: confirm the directories in {CONFIGURATION} and `assets`", self.file));
            usual
        })
    }
}

/// The value of a property that is one string, or of a flag.
fn literal(value: &str) -> Option<&str> {
    value
        .capture(r#"\A:\s*['"`]([^'"`$]*)['"`]\s*(?:\}|\z)"#)
        .or(value.capture(r#"\A[ =]['"]?([^'"$]+)['"]?\z"#))
}
