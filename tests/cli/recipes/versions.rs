//! The versions of interpreters.

use super::{MANAGE, NODE, RAILS, init};

#[test]
fn python_follows_version_files_and_manifests() {
    for (file, expected) in [
        ((".python-version", "# 3.9\n3.14.1"), "python = \"3.14\""),
        (("runtime.txt", "python-3.10.2"), "python = \"3.10\""),
        (
            (".tool-versions", "nodejs 20\npython 3.12.1"),
            "python = \"3.12\"",
        ),
        (
            (
                "pyproject.toml",
                "project.requires-python = '>=3.12, <3.13'",
            ),
            "python = \"3.12\"",
        ),
        (
            ("pyproject.toml", "project.requires-python = '==3.14.*'"),
            "python = \"3.14\"",
        ),
        (
            ("pyproject.toml", "project.requires-python = '~=3.9'"),
            "!runtime",
        ),
        (
            ("pyproject.toml", "project.requires-python = '>=4'"),
            "to do  no known version",
        ),
        (
            ("requirements.txt", "Django[argon2]>=6.0"),
            "python = \"3.13\"",
        ),
        (("requirements.txt", "django<6"), "!runtime"),
    ] {
        init(&[MANAGE, file], &[expected]);
    }
}

#[test]
fn node_follows_version_files_engines_and_libraries() {
    let package = |range| {
        format!(r#"{{"scripts": {{"start": "node ."}}, "engines": {{"node": "{range}"}}}}"#)
    };
    for (range, expected) in [
        (">= 20.9", "node = \"22\""),
        ("16.x || 24.x", "node = \"24\""),
        ("20.11.0", "node = \"20\""),
        ("14 - 22", "!runtime"),
    ] {
        init(&[("package.json", &package(range))], &[expected]);
    }
    init(
        &[NODE, (".nvmrc", "lts/iron")],
        &["node = \"20\"", "!nodejs"],
    );
    init(
        &[
            NODE,
            (
                "package-lock.json",
                r#"{"packages": {"a": {"engines": {"node": ">=24"}}}}"#,
            ),
        ],
        &["node = \"24\""],
    );
    init(
        &[("package.json", &package(">=22")), (".nvmrc", "v18")],
        &["node = \"22\"", "to do  .nvmrc asks for node 18"],
    );
}

#[test]
fn a_push_tests_ruby_first() {
    for (gemfile, conditions, fits) in [
        ("ruby '~> 3.1.0'", r#"">= 3.1.0", "< 3.2"]"#, true),
        ("ruby file: '.ruby-version'", r#""= 3.4.1"]"#, false),
        ("# ruby '2.7.0'", r#"">= 3.4"]"#, false),
    ] {
        let bench = init(
            &[
                RAILS[1],
                ("Gemfile", gemfile),
                ("config/database.yml", "production:\n  adapter: postgresql"),
                (".ruby-version", "ruby-3.4.1"),
            ],
            &[conditions],
        );
        let notes = bench.grid(&["check"]).exits(0).all();
        assert!(!notes.contains("shares the source"), "{notes}");
        if !std::path::Path::new("/usr/bin/dpkg").exists() {
            continue;
        }
        let arguments: Vec<String> = serde_json::from_str(&format!("[{conditions}")).unwrap();
        let output = std::process::Command::new("sh")
            .args(["-c", "ruby() { echo 3.1.2; }; . \"$0\""])
            .arg(bench.path("grid_ruby.sh"))
            .args(arguments)
            .output()
            .unwrap();
        assert_eq!(output.status.success(), fits);
        assert_eq!(
            String::from_utf8_lossy(&output.stderr).contains("add a Dockerfile"),
            !fits
        );
    }
}

#[test]
fn an_exact_requirement_gets_that_release() {
    let project = "[project]\nname = 'a'\nrequires-python = '==3.12.4'\ndependencies = ['flask']";
    init(
        &[
            ("pyproject.toml", project),
            ("app.py", "app = Flask(__name__)"),
        ],
        &["\"3.12.4\"", "!no single version"],
    );
}

#[test]
fn node_is_as_precise_as_the_package_manager_needs() {
    for (lock, manager, range, expected) in [
        ("yarn.lock", "", "20.11.1", "node = \"20.11.1\""),
        ("yarn.lock", "", "~22.3.1", "node = \"22.3\""),
        ("yarn.lock", "", "^20.20.0", "node = \"20.20\""),
        ("yarn.lock", "", "^22.3.1", "node = \"22\""),
        ("pnpm-lock.yaml", "pnpm@11.0.0", ">=18", "node = \"22\""),
        (
            "pnpm-lock.yaml",
            "pnpm@11.0.0",
            "20",
            "the package manager's \">=22.13\"",
        ),
    ] {
        let package = serde_json::json!({"scripts": {"start": "node ."}, "packageManager": manager, "engines": {"node": range}});
        init(
            &[("package.json", &package.to_string()), (lock, "")],
            &[expected, "!.tools"],
        );
    }
}

#[test]
fn a_package_manager_that_the_start_calls_is_on_its_path() {
    for (scripts, lock, package) in [
        (r#""start": "pnpm serve""#, "pnpm-lock.yaml", "pnpm@10"),
        (
            r#""start": "node .", "prestart": "npm run a", "a": "yarn b""#,
            "yarn.lock",
            "yarn@1",
        ),
    ] {
        init(
            &[
                ("package.json", &format!(r#"{{"scripts": {{{scripts}}}}}"#)),
                (lock, ""),
            ],
            &[
                &format!(r#"".tools", "{package}"]"#),
                "PATH=$PWD/.tools/bin:",
            ],
        );
    }
}
