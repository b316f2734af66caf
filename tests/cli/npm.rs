//! Builds that reuse the libraries of `npm ci`. Each result is compared with that of a clean installation.

use serde_json::{Value, json};

use crate::support::{Bench, one_service};

const DIRECTORY: &str = "m/current/services/app";
const INSTALL: &str = "['npm', 'ci', '--include=dev']";
const PRINT_TREE: &str = "find . -path ./node_modules/.package-lock.json -o -name '*.env' -o ! -name . \
                          -printf '%p %y %m %l\\n' -type f -exec cksum {} + | sort";

/// A project whose libraries are in npm's cache, so that no registry is needed.
struct Project {
    bench: Bench,
    package: Value,
    /// The lock file's entries.
    libraries: Value,
    /// The shell command that follows the installation.
    build: &'static str,
    pushes: u32,
}

impl Project {
    fn new(build: &'static str) -> Self {
        let mut bench = one_service(&format!(
            "files = [{{ path = '.', source = 'app/' }}]\nbuild = [{INSTALL}, ['sh', '-ec', '{build}']]"
        ));
        let directory = bench.mesh.display().to_string();
        let path = std::env::var("PATH").unwrap();
        bench.add_program(
            "npm",
            &format!(
                "echo $1 >>{directory}/calls; exec \"$(PATH='{path}'; command -v npm)\" \"$@\""
            ),
        );
        let settings =
            format!("offline=true\naudit=false\nupdate-notifier=false\ncache={directory}/cache\n");
        bench.file("../home/.npmrc", &settings);
        let mut project = Self {
            bench,
            package: json!({ "name": "app" }),
            libraries: json!({}),
            build,
            pushes: 0,
        };
        project.add(
            "dependencies",
            "tool",
            json!({ "version": "1.0.0", "bin": { "tool": "index.js" } }),
        );
        project
    }

    fn shell(&self, script: &str) -> String {
        let output = self
            .bench
            .around("sh")
            .args(["-ec", script])
            .output()
            .unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Publishes a library with these fields, and adds it to the project's table `kind`.
    fn add(&mut self, kind: &str, name: &str, mut fields: Value) {
        fields["name"] = name.into();
        let version = fields["version"].as_str().unwrap().to_owned();
        self.bench.file("package/package.json", &fields.to_string());
        self.bench
            .file("package/index.js", &format!("#!/bin/sh\necho {version}\n"));
        let digest = self.shell(
            "tar -czf library.tgz package; npm cache add ./library.tgz; \
             openssl dgst -sha512 -binary library.tgz | openssl base64 -A",
        );
        fields["integrity"] = format!("sha512-{digest}").into();
        fields["resolved"] =
            format!("https://registry.npmjs.org/{name}/-/{name}-{version}.tgz").into();
        fields["hasInstallScript"] = fields
            .as_object_mut()
            .unwrap()
            .remove("scripts")
            .is_some()
            .into();
        fields["optional"] = (kind == "optionalDependencies").into();
        self.libraries[format!("node_modules/{name}")] = fields;
        self.package[kind][name] = version.into();
    }

    /// Deploys a changed line, and returns the commands of npm that have run.
    fn push(&mut self) -> String {
        self.pushes += 1;
        self.libraries[""] = self.package.clone();
        let lock = json!({ "lockfileVersion": 3, "packages": self.libraries });
        self.bench.file("app/package-lock.json", &lock.to_string());
        self.bench
            .file("app/package.json", &self.package.to_string());
        self.bench.file("app/code", &self.pushes.to_string());
        self.bench.file("calls", "");
        self.bench.grid(&["push", "m"]).exits(0);
        self.bench.read("calls").trim().replace('\n', " ")
    }

    fn deployed_tree(&self) -> String {
        self.shell(&format!("cd {DIRECTORY}; {PRINT_TREE}"))
    }

    /// Like `push`, and compares the result with a clean installation and build.
    #[track_caller]
    fn expect(&mut self, calls: &str) {
        assert_eq!(self.push(), calls);
        let clean = self.shell(&format!(
            "umask 022; rm -rf clean; cp -r app clean; cd clean; npm ci --include=dev >&2; {}; {PRINT_TREE}",
            self.build
        ));
        assert_eq!(self.deployed_tree(), clean);
    }
}

#[test]
fn libraries_are_reused_until_the_lock_file_changes_whatever_the_build_does_to_them() {
    require!("npm", "openssl");
    let mut project = Project::new(
        "node_modules/.bin/tool >out; cat code >>node_modules/tool/index.js; touch node_modules/$(cat code); rm -r node_modules/.bin",
    );
    assert_eq!(project.push(), "ci");
    project.expect("");
    let before = project.deployed_tree();
    project.add(
        "dependencies",
        "tool",
        json!({ "version": "2.0.0", "bin": { "tool": "index.js" } }),
    );
    project.expect("ci");
    assert_eq!(project.bench.read(&format!("{DIRECTORY}/out")), "2.0.0\n");
    assert_eq!(project.push(), "");
    // The machine no longer has this version's directory.
    project
        .bench
        .grid(&["rollback", "app", "--to", "2"])
        .exits(0);
    assert_eq!(project.deployed_tree(), before);
}

#[test]
fn the_hooks_of_libraries_run_in_each_build() {
    require!("npm", "openssl");
    let mut project = Project::new("true");
    let hook = "cat $INIT_CWD/code >>generated; cp generated $INIT_CWD/copied";
    project.add(
        "dependencies",
        "client",
        json!({ "version": "1.0.0", "scripts": { "postinstall": hook } }),
    );
    assert_eq!(project.push(), "ci rebuild");
    project.expect("rebuild");
    assert_eq!(project.bench.read(&format!("{DIRECTORY}/copied")), "2");
}

#[test]
fn libraries_are_not_reused_after_the_download_of_an_optional_one_has_failed() {
    require!("npm", "openssl");
    let mut project = Project::new("true");
    let fields = |os| json!({ "version": "1.0.0", "os": [os] });
    project.add("optionalDependencies", "foreign", fields("darwin"));
    project.shell("cp -r cache incomplete");
    project.add("optionalDependencies", "binary", fields("linux"));
    project.shell("mv cache complete; mv incomplete cache");
    assert_eq!(project.push(), "ci");
    project.shell("rm -r cache; mv complete cache");
    project.expect("ci");
    assert_eq!(project.push(), "");
}

#[test]
fn a_project_that_installs_from_another_lock_file_gets_the_compiler() {
    require!("npm");
    let project = Project::new("true");
    let inspector = include_str!("../../src/compose/application/npm/tools.js");
    project.bench.file("tools.js", inspector);
    project
        .bench
        .file("app/package-lock.json", r#"{ "packages": {} }"#);
    let tools = |build: &str| {
        let package = json!({ "scripts": { "build": build } });
        project.bench.file("app/package.json", &package.to_string());
        project.shell("node -e \"$(cat tools.js)\" app")
    };
    for build in ["cd web && npm ci", "npm --prefix web ci"] {
        assert_eq!(tools(build), "some\n", "{build}");
    }
    assert_eq!(tools("npm run clean && playwright install"), "none\n");
    project.bench.file("app/pnpm-lock.yaml", "");
    assert_eq!(tools("tsc"), "some\n");
}

#[test]
fn each_other_input_and_a_damaged_archive_install_again() {
    slow!();
    require!("npm", "openssl");
    let mut project = Project::new("true");
    project.add(
        "optionalDependencies",
        "extra",
        json!({ "version": "1.0.0" }),
    );
    assert_eq!(project.push(), "ci");
    project.package["version"] = "2.0.0".into();
    project.expect("ci");
    project
        .bench
        .file("app/.npmrc", "omit=optional\nbin-links=${LINKS}\n");
    project.bench.edit("files", "env.LINKS = 'unset'\nfiles");
    for (old, new) in [("unset", "true"), ("true", "false")] {
        let [before, after] = [old, new].map(|value| format!("LINKS = '{value}'"));
        project.bench.edit(&before, &after);
        project.bench.variables.insert("LINKS".into(), new.into());
        project.expect("ci");
    }
    project.shell("echo fund=false >>~/.npmrc");
    project.expect("ci");
    project.shell("cp \"$(node -p process.execPath)\" programs/node");
    project.expect("ci");
    project.shell("dd if=/dev/zero of=m/cache/app/.grid-npm/0/libraries.tar bs=512 seek=2 count=2 conv=notrunc");
    project.expect("ci");
    project.expect("");
}

#[test]
fn a_project_with_a_hook_a_workspace_or_a_failing_optional_library_always_installs() {
    slow!();
    require!("npm", "openssl");
    let edits: [fn(&mut Project); 3] = [
        |project| project.package["scripts"]["prepare"] = "cp code node_modules/".into(),
        |project| {
            project
                .bench
                .file("app/part/package.json", r#"{ "name": "part" }"#);
            project.package["workspaces"] = json!(["part"]);
            project.libraries["part"] = json!({});
            project.libraries["node_modules/part"] = json!({ "resolved": "part", "link": true });
        },
        |project| {
            let fields = json!({ "version": "1.0.0", "scripts": { "install": "false" } });
            project.add("optionalDependencies", "native", fields);
        },
    ];
    for edit in edits {
        let mut project = Project::new("true");
        edit(&mut project);
        project.push();
        project.expect("ci");
    }
}

#[test]
fn a_second_installation_prunes_with_libraries_of_its_own() {
    slow!();
    require!("npm", "openssl");
    let mut project = Project::new("test -d node_modules/compiler");
    project.add(
        "devDependencies",
        "compiler",
        json!({ "version": "1.0.0", "dev": true }),
    );
    project
        .bench
        .edit("']]", "'], ['npm', 'ci', '--omit=dev']]");
    project.build = "npm ci --omit=dev >&2";
    assert_eq!(project.push(), "ci ci");
    project.expect("");
}
