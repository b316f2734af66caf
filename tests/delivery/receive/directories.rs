//! The lifetime of a service's directory, and the files that are switched inside it.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::Bench;
use crate::support::delivery::{Bed, Service, Shell, service};

crate::under_every_shell!(
    credentials_switch_together_at_every_crash_point,
    test_sees_new_credentials_while_the_service_sees_the_old,
    build_runs_once_per_directory_and_may_rewrite_delivered_files,
    rollback_repairs_a_file_changed_through_a_hard_link,
    commands_reach_a_neighbour_through_the_parent_directory,
    returning_directory_is_repaired_beside_many_other_files,
);

/// One local machine with the services in `services`.
pub(super) fn mesh(services: &str) -> Bench {
    Bench::new(&format!(
        "[mesh]\nname = 'prod'\n[nodes.atlas]\ncourier = 'local'\nroot = 'machine'\n{services}"
    ))
}

/// The files below `root` that contain `text`.
pub(super) fn files_with(root: &Path, text: &str) -> Vec<String> {
    let mut grep = Command::new("grep");
    let output = grep.args(["-rlF", "-e", text]).arg(root).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
    let output = String::from_utf8(output.stdout).unwrap();
    output.lines().map(str::to_owned).collect()
}

fn real_path(root: &Path, service: &str) -> PathBuf {
    fs::canonicalize(root.join("current/services").join(service)).unwrap()
}

#[test]
fn unchanged_service_keeps_its_directory_through_other_changes() {
    let bench = mesh(
        "[secrets.key]\ngenerate = 32\n\
         [services.app]\nnode = 'atlas'\nlimits = { apply = '50s' }\n\
         files = [{ path = 'conf/key', template = 'key.j2' }]\n\
         apply = ['sh', '-c', 'echo applied >>built.css']\n\
         [services.other]\nnode = 'atlas'\nfiles = [{ path = 'a', content = 'v1' }]\n",
    );
    bench.file("key.j2", "{{ secrets.key }}");
    let push = || bench.grid(&["push", "--behind"]).exits(0);
    let read = |path: &str| bench.read(&format!("machine/current/services/app/{path}"));
    push();
    let (directory, key) = (real_path(&bench.path("machine"), "app"), read("conf/key"));
    for (old, new) in [("v1", "v2"), ("v2", "v3"), ("v3", "v1"), ("50s", "55s")] {
        bench.edit(old, new);
        push();
        assert_eq!(read("built.css"), "applied\n", "{new}");
    }
    bench.grid(&["rotate", "--secret", "key"]).exits(0);
    push();
    assert_ne!(read("conf/key"), key);
    assert_eq!(read("built.css"), "applied\napplied\n");
    assert_eq!(real_path(&bench.path("machine"), "app"), directory);
    assert!(!directory.join("conf/key").is_symlink());
    assert_eq!(files_with(&bench.path("machine"), &key), [""; 0]);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn changed_private_source_gets_a_new_directory() {
    let bench = mesh(
        "[services.app]\nnode = 'atlas'\nfiles = [{ path = 'code', source = 'code', mode = '0644' }]\n",
    );
    let directories = ["1", "2"].map(|code| {
        bench.file("code", code);
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
        fs::set_permissions(bench.path("code"), private).unwrap();
        bench.grid(&["push", "atlas"]).exits(0);
        real_path(&bench.path("machine"), "app")
    });
    assert_ne!(directories[0], directories[1]);
}

#[test]
fn changed_build_timeout_keeps_the_directory() {
    let bench = mesh(
        "[services.app]\nnode = 'atlas'\nlimits = { build = '50s' }\nbuild = [['sh', '-c', 'echo x >>builds']]\n",
    );
    bench.grid(&["push", "atlas"]).exits(0);
    let directory = real_path(&bench.path("machine"), "app");
    bench.edit("50s", "1s");
    bench.grid(&["push", "atlas"]).exits(0);
    assert_eq!(real_path(&bench.path("machine"), "app"), directory);
    bench.edit("echo x >>builds", "sleep 60");
    bench
        .grid(&["push", "atlas"])
        .exits(4)
        .prints("timed out after 1 s");
    bench.edit("sleep 60", "echo broken; false");
    bench
        .grid(&["push", "atlas"])
        .exits(4)
        .prints("fix `build` of app");
}

#[test]
fn removed_secret_leaves_the_machine_with_that_push() {
    let file = "{ path = 'key', template = 'key.j2', mode = '0644' }, ";
    let app = format!(
        "[services.app]\nnode = 'atlas'\nfiles = [{file}{{ path = 'a', content = '1' }}]\n"
    );
    for removed in [file, app.as_str()] {
        let bench = mesh(&format!(
            "[secrets.key]\ngenerate = 32\n[services.other]\nnode = 'atlas'\n{app}"
        ));
        bench.file("key.j2", "{{ secrets.key }}");
        bench.grid(&["push", "--all"]).exits(0);
        let key = bench.read("machine/current/services/app/key");
        assert_eq!(files_with(&bench.path("machine"), &key).len(), 1);
        bench.edit(removed, "");
        bench.grid(&["push", "--all"]).exits(0);
        assert_eq!(files_with(&bench.path("machine"), &key), [""; 0]);
    }
}

#[test]
fn repair_does_not_write_through_a_linked_parent() {
    let bench = mesh(
        "[services.app]\nnode = 'atlas'\nfiles = [{ path = 'conf/passwd', content = 'ours' }]\n",
    );
    bench.file("outside/passwd", "theirs");
    bench.grid(&["push", "atlas"]).exits(0);
    let parent = bench.path("machine/current/services/app/conf");
    fs::remove_dir_all(&parent).unwrap();
    symlink(bench.path("outside"), &parent).unwrap();
    bench.grid(&["push", "atlas"]).exits(0);
    assert_eq!(bench.read("outside/passwd"), "theirs");
    assert!(!parent.is_symlink());
    assert_eq!(fs::read_to_string(parent.join("passwd")).unwrap(), "ours");
}

#[test]
fn install_refuses_a_parent_link_of_another_user() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let (outside, link) = (bed.state().join("outside"), bed.state().join("link"));
    fs::create_dir(&outside).unwrap();
    symlink(&outside, &link).unwrap();
    std::os::unix::fs::lchown(&link, Some(1), None).unwrap();
    let (failure, _) = bed.rolled_back(&[service("app").install(&link.join("passwd"), "ours")]);
    assert!(failure.cause.contains("root does not own"), "{failure:?}");
    assert_eq!(fs::read_dir(outside).unwrap().count(), 0);
}

fn consumer(generation: &str) -> Service {
    service("app")
        .file("code", "1")
        .file("bindings/db/username", generation)
        .file("bindings/db/password", generation)
        .file(&format!("bindings/only-{generation}/host"), generation)
        .file("app.env", generation)
}

/// The generation that all credential files have.
fn generation(bed: &Bed) -> String {
    let read = |path: &str| bed.read(&format!("services/app/{path}"));
    let generation = read("app.env").unwrap();
    for path in ["bindings/db/username", "bindings/db/password"] {
        assert_eq!(read(path).unwrap(), generation, "{path}");
    }
    for other in ["1", "2"] {
        let host = read(&format!("bindings/only-{other}/host"));
        assert_eq!(host.is_some(), other == generation, "{other}");
    }
    generation
}

fn credentials_switch_together_at_every_crash_point(shell: Shell) {
    slow!();
    for (place, apply, expected) in [
        ("redirected", "true", "1"),
        ("swapped", "true", "2"),
        ("retired", "true", "2"),
        ("undo", "false", "1"),
        ("back-switched", "false", "1"),
    ] {
        let mut bed = Bed::new(shell);
        bed.applied(&[consumer("1")]);
        let directory = real_path(&bed.root, "app");
        bed.stop = Some(place);
        bed.send(&[consumer("2").command("apply", apply)]);
        bed.stop = None;
        generation(&bed);
        bed.ask();
        assert_eq!(generation(&bed), expected, "{place}");
        assert_eq!(real_path(&bed.root, "app"), directory, "{place}");
        assert!(!directory.join("app.env").is_symlink(), "{place}");
        let providers = fs::read_dir(directory.join("bindings")).unwrap();
        assert_eq!(providers.count(), 2, "{place}");
        assert!(!bed.root.join("set-aside").exists(), "{place}");
    }
}

fn test_sees_new_credentials_while_the_service_sees_the_old(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&[consumer("1").command("apply", "echo css >built")]);
    let test = "cat built app.env \"$GRID_RELEASE/bindings/db/password\" ../../../../current/services/app/app.env; exit 1";
    let failure = bed.refused(&[consumer("2").command("test", test)]);
    assert_eq!(failure.output, ["css", "221"]);
    assert_eq!(generation(&bed), "1");
    assert_eq!(bed.releases(), 1);
}

fn build_runs_once_per_directory_and_may_rewrite_delivered_files(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |code: &str, key: &str, result: &str| {
        let build = format!(
            "echo {code} >>\"$GRID_CACHE/builds\"; echo more >>lock; pwd -P >venv; {result}"
        );
        let app = service("app").file("lock", "pins\n").file("code", code);
        [app.file("app.env", key).command("build", build)]
    };
    bed.applied(&app("1", "a", "true"));
    let first = real_path(&bed.root, "app");
    let venv = bed.read("services/app/venv").unwrap();
    assert_eq!(Path::new(venv.trim()), first);
    bed.applied(&app("1", "b", "true"));
    assert!(!bed.applied(&app("1", "b", "true")).has_mended());
    let failure = bed.refused(&app("2", "b", "false"));
    assert_eq!(failure.exact_step(), Some("build"));
    assert_eq!(bed.read("services/app/lock").unwrap(), "pins\nmore\n");
    bed.applied(&app("3", "b", "true"));
    // The previous directory is reused with its build.
    bed.applied(&app("1", "a", "true"));
    assert_eq!(real_path(&bed.root, "app"), first);
    assert_eq!(bed.read("services/app/app.env").unwrap(), "a");
    let builds = fs::read_to_string(bed.root.join("cache/app/builds")).unwrap();
    // Without `find`, the cache of a rejected build is deleted.
    let kept = if matches!(shell, Shell::Busybox) {
        "3\n"
    } else {
        "1\n2\n3\n"
    };
    assert_eq!(builds, kept);
    assert!(!bed.root.join("set-aside").exists());
}

fn rollback_repairs_a_file_changed_through_a_hard_link(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |code: &str| service("app").file("shared", "intact").file("code", code);
    bed.applied(&[app("1")]);
    bed.rolled_back(&[app("2").command("apply", "echo damage >>shared; false")]);
    assert_eq!(bed.read("services/app/shared").unwrap(), "intact");
}

fn commands_reach_a_neighbour_through_the_parent_directory(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |key: &str| {
        let app = service("app").file("app.env", key);
        app.command(
            "apply",
            "[ ! -L \"$GRID_RELEASE\" ] && cat ../other/a >seen",
        )
    };
    for (key, version) in [("a", "1"), ("a", "2"), ("a", "3"), ("b", "3")] {
        bed.applied(&[app(key), service("other").file("a", version)]);
    }
    assert_eq!(bed.read("services/app/seen").unwrap(), "3");
}

fn returning_directory_is_repaired_beside_many_other_files(shell: Shell) {
    let names = ["api", "blog", "chat", "docs", "mail", "shop"];
    let path = |n: usize| {
        format!("app/controllers/administration/accounting/settings/controller-number-{n}.rb")
    };
    // The receiver takes the paths of the larger services from the plan.
    for (count, files) in [(6, 60), (2, 150)] {
        let release = |version: &str| {
            let services = names[..count].iter().map(|&name| {
                let paths = (0..files).map(path);
                let service = paths.fold(service(name), |all, path| all.file(&path, name));
                service.file("version", if name == "api" { version } else { "1" })
            });
            let mut services: Vec<_> = services.collect();
            services[0] = services[0].clone().link("link", "version");
            services
        };
        let mut bed = Bed::new(shell);
        // The other services stay in this release, and later ones only link to them.
        bed.applied(&release("0"));
        bed.applied(&release("1"));
        let directory = real_path(&bed.root, "api");
        bed.applied(&release("2"));
        let file = |n: usize| directory.join(path(n));
        // The running version shares the files by hard links.
        (0..4).for_each(|n| fs::remove_file(file(n)).unwrap());
        fs::write(file(1), "edited").unwrap();
        symlink("controller-number-9.rb", file(2)).unwrap();
        assert!(
            Command::new("mkfifo")
                .arg(file(3))
                .status()
                .unwrap()
                .success()
        );
        fs::remove_file(directory.join("link")).unwrap();
        symlink("app", directory.join("link")).unwrap();

        bed.applied(&release("1"));
        assert_eq!(real_path(&bed.root, "api"), directory);
        assert_eq!(bed.read("services/api/link").unwrap(), "1");
        for n in 0..5 {
            assert!(fs::symlink_metadata(file(n)).unwrap().is_file(), "{n}");
            assert_eq!(fs::read_to_string(file(n)).unwrap(), "api", "{n}");
        }
    }
}
