//! Static sites. The bed `static-site` deploys them.

use super::{File, init};

const PAGE: File = ("index.html", "");
const VITE: File = (
    "package.json",
    r#"{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "7"}}"#,
);

#[test]
fn only_a_single_page_application_gets_the_fallback() {
    let astro = VITE.1.replace("vite", "astro");
    let pages = ("vite.config.js", "{ input: ['index.html', 'about.html'] }");
    for (files, expected, has_fallback) in [
        (vec![PAGE, VITE], "assets = [\"dist/assets/\"]", true),
        (vec![PAGE, VITE, pages], r#"["npm", "run", "build"]"#, false),
        (
            vec![("package.json", astro.as_str())],
            "dist/_astro/",
            false,
        ),
        (vec![PAGE], "path = \"site\"", false),
        (
            vec![("public/index.html", "")],
            "source = \"public/\"",
            false,
        ),
    ] {
        let bench = init(&files, &[expected, "\"nginx\"", "!to do"]);
        assert_eq!(
            bench.read("grid_nginx.conf").contains(" /index.html"),
            has_fallback
        );
    }
}

#[test]
fn options_are_followed_or_asked_for() {
    for (options, expected) in [
        (
            "{ root: 'web', build: { outDir: '../out', assetsDir: \"a\" } }",
            "[\"out/a/\"]",
        ),
        ("{ build: { outDir: 'out' + suffix } }", "to do  `outDir`"),
        ("{ build: { outDir } }", "to do  `outDir`"),
        ("{ build: { outDir: '.' } }", "to do  `outDir`"),
        (
            "{ build: { 'outDir': 'www' } }",
            "to do  the build may write",
        ),
        ("{ ...shared, plugins: [] }", "to do  the build may write"),
        ("{ build: settings }", "to do  the build may write"),
        ("{ build: { minify: true } }", "!to do"),
        ("{ base: '/blog/' }", "to do  `base`"),
        ("use(import.meta.env.VITE_API)", "`env`: VITE_API"),
    ] {
        init(&[PAGE, VITE, ("vite.config.ts", options)], &[expected]);
    }
    let flag = VITE.1.replace("vite build", "vite build --outDir www");
    let bench = init(
        &[
            PAGE,
            ("package.json", &flag),
            ("public/assets/logo.svg", ""),
        ],
        &["www/assets/"],
    );
    assert!(!bench.read("grid_nginx.conf").contains("immutable"));
}

#[test]
fn the_code_of_a_server_is_not_published() {
    for file in ["lib/db.php", "app.py", "server.js"] {
        init(&[PAGE, (file, "")], &["!nginx"]);
    }
}

fn package(library: &str, build: &str, start: &str) -> String {
    let scripts = serde_json::json!({ "build": build, "start": "npm run dev", "dev": start });
    serde_json::json!({ "scripts": scripts, "dependencies": { library: "3" } }).to_string()
}

#[test]
fn generators_are_built_and_their_development_servers_never_run() {
    let adapter = "import adapter from '@sveltejs/adapter-static'\nexport default { kit: { adapter: adapter({ pages: 'www' }) } }";
    for (library, build, start, file, root) in [
        (
            "@docusaurus/core",
            "docusaurus build",
            "docusaurus start",
            ("Procfile", "web: npm start"),
            "build",
        ),
        (
            "@11ty/eleventy",
            "npx @11ty/eleventy",
            "npx @11ty/eleventy --serve",
            PAGE,
            "_site",
        ),
        (
            "@11ty/eleventy",
            "eleventy",
            "eleventy --watch",
            (".eleventy.js", "{ dir: { output: 'out' } }"),
            "out",
        ),
        (
            "@sveltejs/kit",
            "vite build",
            "vite dev",
            ("svelte.config.js", adapter),
            "www",
        ),
        (
            "next",
            "next build",
            "next start",
            ("next.config.js", "{ output: 'export' }"),
            "out",
        ),
        (
            "postcss",
            "hugo --destination docs",
            "hugo server",
            ("hugo.toml", ""),
            "docs",
        ),
    ] {
        let bench = init(
            &[("package.json", &package(library, build, start)), file],
            &["!to do", "!\"start\""],
        );
        assert!(
            bench
                .read("grid_nginx.conf")
                .contains(&format!("root {root};")),
            "{library}"
        );
    }
    init(
        &[
            ("config.toml", "baseURL = '/'"),
            ("content/a.md", ""),
            (".gitmodules", "path = themes/plain"),
        ],
        &[
            "[\"hugo\", \"nginx\"]",
            "HUGO_BASEURL = \"https://shop.example/\"",
            "to do  the submodule themes/plain",
        ],
    );
}

#[test]
fn an_unknown_generator_is_left_to_the_user() {
    let unknown = package(
        "pagesmith",
        "rm -rf out && pagesmith make",
        "cross-env A=b pagesmith preview",
    );
    init(
        &[("package.json", &unknown)],
        &["SITE_DIRECTORY = \"FILL-IN\"", "both call pagesmith"],
    );
    for (build, start) in [
        ("next build", "next start"),
        ("tsc", "tsc && node out"),
        ("node build.js", "node app.js"),
    ] {
        init(
            &[("package.json", &package("next", build, start))],
            &["!nginx", "!FILL-IN"],
        );
    }
    let bench = super::project(&[("mkdocs.yml", "")]);
    bench
        .grid(&[&super::INIT[..], &["--recipe", "static"]].concat())
        .exits(0);
    bench
        .grid(&["check"])
        .prints("`build` of app is not filled in")
        .prints("`env.SITE_DIRECTORY` of app");
}
