//! The defaults of the known generators of static sites.

use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

pub(super) struct Generator {
    /// The library, or else the Debian package.
    pub name: &'static str,
    pub configuration: &'static str,
    /// The build, for a project without such a script.
    pub command: &'static str,
    /// The directory of the result, and the setting that moves it.
    pub output: (&'static str, &'static str),
    /// The same for the files with a hash in their name.
    pub assets: Option<(&'static str, &'static str)>,
    /// The settings for the site's path and for its origin.
    pub address: [&'static str; 2],
    /// A pattern that the configuration must have, since the build is a server otherwise.
    prerenders_if: Option<&'static str>,
}

pub(super) const HUGO: &str = "hugo";

const fn generator(
    name: &'static str,
    configuration: &'static str,
    command: &'static str,
    output: (&'static str, &'static str),
) -> Generator {
    Generator {
        name,
        configuration,
        command,
        output,
        assets: None,
        address: [""; 2],
        prerenders_if: None,
    }
}

/// Vite is last, because the others may use it.
static GENERATORS: [Generator; 9] = [
    Generator {
        assets: Some(("_astro", "assets")),
        address: ["base", "site"],
        ..generator(
            "astro",
            "astro.config.*",
            "npx astro build",
            ("dist", "outDir"),
        )
    },
    Generator {
        assets: Some(("static", "")),
        ..generator(
            "react-scripts",
            "",
            "npx react-scripts build",
            ("build", "outDir"),
        )
    },
    Generator {
        assets: Some(("assets", "")),
        address: ["baseUrl", "url"],
        ..generator(
            "@docusaurus/core",
            "docusaurus.config.*",
            "npx docusaurus build",
            ("build", "out-dir"),
        )
    },
    Generator {
        address: ["pathPrefix", ""],
        ..generator(
            "@11ty/eleventy",
            ".eleventy.js eleventy.config.*",
            "npx @11ty/eleventy",
            ("_site", "output"),
        )
    },
    generator(
        "gatsby",
        "gatsby-config.*",
        "npx gatsby build",
        ("public", ""),
    ),
    Generator {
        assets: Some(("_app/immutable", "")),
        address: ["base", ""],
        prerenders_if: Some("@sveltejs/adapter-static"),
        ..generator(
            "@sveltejs/kit",
            "svelte.config.* vite.config.*",
            "npx vite build",
            ("build", "pages"),
        )
    },
    Generator {
        assets: Some(("_next/static", "")),
        address: ["basePath", ""],
        prerenders_if: Some(r#"\boutput:\s*['"]export['"]"#),
        ..generator(
            "next",
            "next.config.*",
            "npx next build",
            ("out", "distDir"),
        )
    },
    generator(
        HUGO,
        "hugo.toml hugo.y*ml hugo.json config/_default/hugo.* config/_default/config.* config.toml config.y*ml",
        "hugo --minify",
        ("public", "destination"),
    ),
    Generator {
        assets: Some(("assets", "assetsDir")),
        address: ["base", ""],
        ..generator(
            "vite",
            "vite.config.*",
            "npx vite build",
            ("dist", "outDir"),
        )
    },
];

impl Generator {
    fn builds(&self, survey: &Survey) -> bool {
        let (package, project) = (&survey.package, &survey.project);
        let file = project.first(self.configuration).unwrap_or_default();
        if self.name == HUGO {
            return file.contains(HUGO)
                || (project.has("content") && project.read(&file).has_match(r"(?i)^baseURL\b"));
        }
        if package.version(self.name).is_none() {
            return false;
        }
        let code = project.code(&file);
        // Without a page, Vite builds a library or the scripts of another server.
        let has_page = self.name != "vite" || project.first("index.html */index.html").is_some();
        let has_server = project
            .first("composer.json go.mod mix.exs manage.py")
            .is_some()
            || code.has_match(r#"\boutput:\s*['"](?:server|hybrid)"#);
        has_page
            && !has_server
            && self
                .prerenders_if
                .is_none_or(|pattern| code.has_match(pattern))
    }
}

/// The generators that the project uses, the likeliest first.
pub(super) fn find(survey: &Survey) -> Vec<&'static Generator> {
    let used = GENERATORS
        .iter()
        .filter(|generator| generator.builds(survey))
        .enumerate();
    used.filter(|(index, generator)| *index == 0 || generator.name != "vite")
        .map(|(_, generator)| generator)
        .collect()
}

/// Whether a framework that usually builds a server is set to build files.
pub(super) fn is_prerendered(survey: &Survey) -> bool {
    GENERATORS
        .iter()
        .any(|generator| generator.prerenders_if.is_some() && generator.builds(survey))
}
