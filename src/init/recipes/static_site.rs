//! A static site is built on the machine, and served by an nginx that runs as the service's own process.

use std::collections::BTreeSet;

use super::node;
use crate::init::draft::{Check, Command, Draft};
use crate::init::needs::listed;
use crate::init::pattern::Search as _;
use crate::init::project::join;
use crate::init::survey::Survey;

const CONFIGURATION: &str = "grid_nginx.conf";
/// nginx reads no variables. Each instance has a /tmp of its own.
const SERVER: &str = "sed s/@PORT@/$PORT/ grid_nginx.conf >/tmp/nginx.conf && exec /usr/sbin/nginx -e stderr -p . -c /tmp/nginx.conf";
/// With one of these, index.html is a template, and publishing the directory would disclose code.
const PROGRAM_FILES: &str = "*.py *.rb *.go *.csproj Gemfile Cargo.toml go.mod mix.exs pom.xml requirements.txt pyproject.toml _config.yml";

struct Generator {
    library: &'static str,
    configuration: &'static str,
    output: &'static str,
    /// The directory for files with a hash in their name, and the setting that moves it.
    assets: (&'static str, &'static str),
}

static GENERATORS: [Generator; 3] = [
    Generator {
        library: "astro",
        configuration: "astro.config.*",
        output: "dist",
        assets: ("_astro", "assets"),
    },
    Generator {
        library: "react-scripts",
        configuration: "",
        output: "build",
        assets: ("static", ""),
    },
    Generator {
        library: "vite",
        configuration: "vite.config.*",
        output: "dist",
        assets: ("assets", "assetsDir"),
    },
];

#[derive(Default)]
struct Layout {
    root: String,
    /// Below the root. Every file in it has a hash in its name.
    immutable: Option<String>,
    is_single_page: bool,
}

pub(crate) fn recognises(survey: &Survey) -> bool {
    node::server(survey).is_none()
        && (generator(survey).is_some() || finished_directory(survey).is_some())
}

fn generator(survey: &Survey) -> Option<&'static Generator> {
    let (package, project) = (&survey.package, &survey.project);
    let generator = GENERATORS
        .iter()
        .find(|it| package.version(it.library).is_some())?;
    // Without a page, Vite builds a library or the scripts of another server.
    let has_page =
        generator.library != "vite" || !project.delivered("index.html */index.html").is_empty();
    let has_server = project
        .first("composer.json go.mod mix.exs manage.py")
        .is_some()
        || Options::read(generator, survey)
            .code
            .has_match(r#"\boutput:\s*['"](?:server|hybrid)"#);
    (package.scripts.contains_key("build") && has_page && !has_server).then_some(generator)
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
    let layout = match generator(survey) {
        Some(generator) => build(generator, survey, domain, draft),
        None => deliver(survey, draft),
    };
    if layout.is_single_page {
        draft.assume("the site is a single-page application, so an unknown path gets index.html");
    }
    draft.packages.push("nginx");
    draft.add_file(CONFIGURATION, configuration(&layout));
    draft.web = Some(Command::new(["sh", "-c", SERVER]));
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
fn deliver(survey: &Survey, draft: &mut Draft) -> Layout {
    let directory = finished_directory(survey).unwrap_or_default();
    draft.found(format!("a static site with {directory}index.html"));
    draft.assume(format!(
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

fn build(generator: &Generator, survey: &Survey, domain: &str, draft: &mut Draft) -> Layout {
    draft.found(format!("a static site that {} builds", generator.library));
    node::build_frontend(survey, draft);
    let options = Options::read(generator, survey);
    let source = options.directory("root", "", "", draft);
    let root = options.directory("outDir", &source, generator.output, draft);
    let assets = options.directory(generator.assets.1, "", generator.assets.0, draft);
    draft.excluded.push(format!("/{root}/"));
    draft.assets.push(format!("{root}/{assets}/"));
    for (key, own) in [
        ("base", String::new()),
        ("site", format!("https://{domain}")),
    ] {
        let is_own =
            |value: &str| literal(value).is_some_and(|text| text.trim_matches(['.', '/']) == own);
        if !options.values(key).into_iter().all(is_own) {
            draft.task(format!(
                "`{key}` in {} may be for another address: make it {own}/",
                options.file
            ));
        }
    }
    if options.code.has_match(r"\b(?:adapter|proxy):") {
        draft.task(format!("{} has an adapter or a proxy, but nginx serves only the files in {root}/: confirm that the site needs no server", options.file));
    }
    report_variables(survey, draft);
    let has_unhashed = join(&source, &format!("public/{assets}"))
        .is_some_and(|path| survey.project.has(&path))
        || options.code.contains("FileNames");
    let has_pages = generator.library == "astro"
        || options.code.captures(r"\.html\b").len() > 1
        || options.code.has_match(r"\bmpa\b");
    Layout {
        root,
        immutable: (!has_unhashed).then_some(assets),
        is_single_page: !has_pages,
    }
}

fn report_variables(survey: &Survey, draft: &mut Draft) {
    let mut names =
        BTreeSet::from_iter(survey.search("import.meta.env", r"import\.meta\.env\.(\w+)"));
    names.extend(survey.variables.keys().map(String::as_str));
    names.retain(|name| {
        !name.has_match("^(?:BASE_URL|PUBLIC_URL|DEV|PROD|MODE|SSR|SITE|NODE_ENV|CI|PORT)$")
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
            if layout.is_single_page {
                "/index.html =404"
            } else {
                "=404"
            },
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
            .captures(r"(?:(?:vite|astro) build[^&;\n]* |^|env )--((?:outDir|base|site)[ =]\S+)");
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
