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
