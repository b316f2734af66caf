//! `image` without an engine. The bed `images` runs containers.

use crate::support::{Bench, one_service};

fn with_context(keys: &str) -> Bench {
    let bench = one_service(&format!(
        "image = {{ build = 'app', network = 'host' }}\n{keys}"
    ));
    bench.file("app/Dockerfile", "FROM scratch\nCOPY . .\n");
    bench.file("app/.dockerignore", "log\n");
    bench.file("app/code", "v1");
    bench
}

#[test]
fn previews_need_no_engine_and_a_push_without_one_changes_nothing() {
    let bench = with_context("");
    for command in ["status", "diff", "plan"] {
        bench
            .grid_with(("GRID_ENGINE", "missing"), &[command])
            .exits(0)
            .prints("app needs a build");
    }
    bench
        .grid_with(("GRID_ENGINE", "missing"), &["push", "m"])
        .exits(4)
        .prints("no container engine");
    assert!(!bench.path("m").exists());
}

#[test]
fn an_image_without_port_or_network_is_refused_and_the_rest_is_delivered() {
    let bench = one_service("image = 'redis:7'\n[services.page]\nnode = 'm'\nenv.A = 'a'");
    let remedy = "`network = \"host\"`";
    bench.grid(&["check"]).exits(3).prints(remedy);
    let pushed = bench.grid_with(("GRID_ENGINE", "missing"), &["push", "m"]);
    let output = pushed.exits(4).prints(remedy).all();
    assert!(!output.contains("no container engine"), "{output}");
    assert!(bench.path("m/current/services/page").exists());
    assert!(!bench.path("m/current/services/app").exists());
    for key in ["port = 6379", "network = 'private'", "network = 'host'"] {
        let bench = one_service(&format!("image = {{ name = 'redis:7', {key} }}"));
        bench.grid(&["check"]).exits(0);
    }
}

#[test]
fn the_engine_sees_only_the_filtered_files_and_its_failure_is_shown() {
    let bench = with_context("");
    bench.file("app/log/today", "private");
    bench.file("engine", "#!/bin/sh\n[ $1 = build ] || exit 0\nfor last; do :; done\ncd $last && echo files: $(find . -type f | sort) && printf 'no \\033[91mcompiler' >&2 && exit 1");
    let engine = bench.path("engine");
    std::fs::set_permissions(&engine, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    bench
        .grid_with(("GRID_ENGINE", engine.to_str().unwrap()), &["push", "m"])
        .exits(4)
        .prints("files: ./.dockerignore ./Dockerfile ./code\n")
        .prints("no compiler")
        .prints("not sent, because of an error on this computer: app has no image")
        .prints("next: fix the image, or the container engine of this computer, then");
}

#[test]
fn keys_that_cannot_work_in_a_container_are_refused() {
    for (keys, message) in [
        ("build = ['make']", "`build` and `image`"),
        (
            "dependencies = { inputs = [], output = 'v', build = ['make'] }",
            "`dependencies` and `image`",
        ),
        (
            "run.web = { command = ['x'], socket = 80 }",
            "`socket` and `image`",
        ),
        ("persist = ['media/']", "a directory in the container"),
        (
            "persist = ['/app/db.sqlite3']",
            "a directory in the container",
        ),
    ] {
        with_context(keys).grid(&["check"]).exits(3).prints(message);
    }
}

#[test]
fn contradictory_image_options_are_refused() {
    let web = "web = { domains = ['shop.example'], https = false }";
    for (image, keys, message) in [
        ("name = 'a', target = 'b'", "", "without build options"),
        (
            "name = 'a', port = 80, network = 'host'",
            "",
            "need a private network",
        ),
        ("name = 'a', entrypoint = ['']", "", "`image.entrypoint`: "),
        (
            "name = 'a', entrypoint = 'tini --'",
            "",
            r#"entrypoint = ["tini", "--"]"#,
        ),
        ("name = 'a', port = '8000:5000'", "", "write `port = 5000`"),
        ("name = 'a', publish = 80", "", "`publish` needs `port`"),
        (
            "name = 'a', port = 80, publish = 'any:80'",
            "",
            "an IP address with a port",
        ),
        ("name = 'a', port = 80, host_ports = [80]", "", "own `port`"),
        ("name = 'a', network = 'private'", web, "set `image.port`"),
        (
            "name = 'a', port = 80",
            "run = { a = ['a'], b = ['b'] }",
            "belongs to no process",
        ),
        (
            "name = 'a', port = 6379",
            "provides.kind = 'redis'",
            "needs a password",
        ),
        (
            "name = 'a'",
            "assets = ['static/']",
            "a directory in the container",
        ),
        ("build = 'app', secrets = ['npm']", "", "unknown secret npm"),
        (
            "build = 'app', secrets = { 'a,src=b' = 'npm' }",
            "",
            "invalid name of a build secret",
        ),
        (
            "build = 'app', args.KEY = '{{ secrets.key }}'",
            "",
            "cannot be a template",
        ),
    ] {
        let bench = one_service(&format!("image = {{ {image} }}\n{keys}"));
        bench.file("app/Dockerfile", "FROM scratch\n");
        bench.grid(&["check"]).exits(3).prints(message);
    }
}

#[test]
fn an_ignored_directory_is_not_walked_despite_exceptions() {
    for patterns in ["**/.venv\n!log/.keep", ".venv\n!*.md"] {
        let bench = with_context("");
        bench.file("app/.dockerignore", patterns);
        // A walk would refuse this name.
        bench.file("app/.venv/line\nbreak", "");
        for link in ["app/.venv/python", "app/python"] {
            std::os::unix::fs::symlink("/usr/bin/python3", bench.path(link)).unwrap();
        }
        bench.grid(&["check"]).exits(0);
    }
}

#[test]
fn a_build_gets_its_options_and_its_log_hides_the_secret() {
    let bench = one_service(
        "image = { build = 'app', network = 'host', target = 'web', args.N = 1, secrets = ['npm'] }\n\
         [secrets]\nnpm.command = ['echo', 'hunter2']",
    );
    bench.file("app/Dockerfile", "FROM scratch\n");
    bench.file("engine", "#!/bin/sh\n[ $1 = build ] || exit 0\nshift 6\necho $1 $2 ${3%,*} $(cat ${3#*src=})\nexit 1");
    let engine = bench.path("engine");
    std::fs::set_permissions(&engine, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    for secret in ["'hunter2'", r#""hun\u0001ter\u200e2""#] {
        bench.edit("'hunter2'", secret);
        bench
            .grid_with(("GRID_ENGINE", engine.to_str().unwrap()), &["push", "m"])
            .exits(4)
            .prints("--target=web --build-arg=N=1 --secret=id=npm [secret]");
    }
}

#[test]
fn the_plan_names_a_limit_that_no_engine_takes() {
    with_context(
        "run.web = { command = ['x'], systemd.Service = { MemoryMax = '2G', MemoryHigh = '1G' } }",
    )
    .grid(&["plan"])
    .exits(0)
    .prints("the container of web does not get MemoryHigh=1G\n");
}

#[test]
fn hand_written_containers_are_pointed_to_image() {
    for keys in [
        "run.worker = ['docker', 'run', 'shop']",
        "migrate = ['sh', '-c', 'exec /usr/bin/podman run shop migrate']",
    ] {
        one_service(keys)
            .grid(&["check"])
            .exits(0)
            .prints("use `image` instead");
    }
    assert!(
        !one_service("apply = ['docker', 'compose', 'up', '-d']")
            .grid(&["check"])
            .all()
            .contains("`image`")
    );
}

/// An archive as `docker save` writes it, with one layer.
fn image_archive() -> Vec<u8> {
    let layer = "x".repeat(4096);
    let id = grid::testing::types::Digest::of(layer.as_bytes());
    let config = format!(r#"{{"rootfs": {{"diff_ids": ["sha256:{id}"]}}}}"#);
    let manifest = r#"[{"Config": "config", "Layers": ["layer"]}]"#;
    let mut archive = tar::Builder::new(Vec::new());
    for (name, text) in [
        ("manifest.json", manifest),
        ("config", &config),
        ("layer", &layer),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        archive
            .append_data(&mut header, name, text.as_bytes())
            .unwrap();
    }
    archive.into_inner().unwrap()
}

#[test]
fn a_damaged_archive_fails_the_plan_like_the_push() {
    let (bench, whole) = (
        one_service("image = { path = 'shop.tar', network = 'host' }"),
        image_archive(),
    );
    std::fs::write(bench.path("shop.tar"), &whole).unwrap();
    bench
        .grid(&["plan"])
        .exits(0)
        .prints("load the image of app");
    let mut flipped = whole.clone();
    flipped[4000] ^= 1;
    let mut long_name = tar::Header::new_gnu();
    long_name.set_entry_type(tar::EntryType::GNULongName);
    long_name.set_size(1 << 30);
    long_name.set_cksum();
    for (damaged, cause) in [
        (&whole[..1024], "the archive lacks config"),
        (&whole[..4000], "the archive is truncated"),
        (&flipped, "is corrupt"),
    ] {
        std::fs::write(bench.path("shop.tar"), damaged).unwrap();
        for command in ["plan", "push"] {
            bench
                .grid(&[command, "m"])
                .exits(4)
                .prints(cause)
                .prints("0 machines");
        }
    }
    std::fs::write(bench.path("shop.tar"), long_name.as_bytes()).unwrap();
    bench.grid(&["plan"]).exits(3).prints("exceeds 8 KiB");
    assert!(!bench.path("m").exists());
}

#[test]
fn a_retagged_image_that_cannot_be_exported_fails_the_push() {
    let bench = one_service("image = { name = 'shop:1', network = 'host' }");
    // The first push only stores the image's ID.
    bench.grid(&["hold", "m", "later"]).exits(0);
    std::fs::write(bench.path("saved.tar"), image_archive()).unwrap();
    bench.file("engine", "#!/bin/sh\ncase $1 in image) echo \"id-$5-\" ;; save) mv \"${0%/*}/saved.tar\" \"$3\" ;; esac");
    let engine = bench.path("engine");
    std::fs::set_permissions(&engine, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let push = || {
        bench.grid_with(
            ("GRID_ENGINE", engine.to_str().unwrap()),
            &["push", "--behind"],
        )
    };
    push().exits(0);
    bench.grid(&["unhold", "m"]).exits(0);
    push()
        .exits(4)
        .prints("failed to export the new image of app");
}

#[test]
fn an_older_image_of_the_same_name_needs_a_flag() {
    let bench = one_service("image = { name = 'shop:1', network = 'host' }");
    // The pushes only store the image's ID.
    bench.grid(&["hold", "m", "later"]).exits(0);
    std::fs::write(bench.path("saved.tar"), image_archive()).unwrap();
    bench.file(
        "engine",
        "#!/bin/sh\ncase $1,$4 in image,*Created*) echo \"$CREATED\" ;; image,*) echo \"id-$5-\" ;;\n\
         save,*) cp \"${0%/*}/saved.tar\" \"$3\" ;; esac",
    );
    let engine = bench.path("engine");
    let push = |created: &str, flags: &[&str]| {
        let script = format!(
            "#!/bin/sh\nCREATED='{created}' exec sh '{}' \"$@\"",
            engine.display()
        );
        bench.file("pulled", &script);
        let pulled = bench.path("pulled");
        std::fs::set_permissions(&pulled, std::os::unix::fs::PermissionsExt::from_mode(0o755))
            .unwrap();
        let arguments = [&["push", "--behind"], flags].concat();
        bench.grid_with(("GRID_ENGINE", pulled.to_str().unwrap()), &arguments)
    };
    let (may, june) = (
        r#""2026-05-01T10:00:00.5+02:00""#,
        r#""2026-06-01T00:00:00Z""#,
    );
    push(june, &[]).exits(0);
    for _ in 0..2 {
        push(may, &[])
            .exits(4)
            .prints("app keeps its image of [WHEN], because")
            .prints("`grid push --behind --older`");
    }
    bench.grid(&["status"]).prints("needs `--older`");
    push(may, &["--keep-versions"]).exits(0);
    push(may, &["--older"]).exits(0);
    for created in [may, june, r#""0001-01-01T00:00:00Z""#, june, "null", june] {
        push(created, &[]).exits(0);
    }
    bench.edit("shop:1", "shop:0");
    push(may, &[]).exits(0);
}

#[test]
fn a_shell_variable_in_a_build_argument_gets_a_warning() {
    let bench = one_service("image = { build = 'app', network = 'host', args.V = '${V}' }");
    bench.file("app/Dockerfile", "FROM scratch\n");
    bench
        .grid(&["check"])
        .exits(0)
        .prints("`image.args.V` of app keeps $V as literal text");
}

#[test]
fn a_volume_over_the_code_of_an_image_gets_a_warning() {
    for (volume, hides_code) in [
        ("/code/", true),
        ("/code/shop/", true),
        ("/code/uploads/", false),
    ] {
        let bench = one_service(&format!(
            "image = {{ build = 'app', network = 'host' }}\npersist = ['{volume}']"
        ));
        bench.file(
            "app/Dockerfile",
            "FROM scratch\nENV HOME=/code\nworkdir $HOME\nCOPY . .\n",
        );
        bench.file("app/shop/views.py", "");
        bench.file("app/uploads/sample.png", "");
        let checked = bench.grid(&["check"]).exits(0);
        let warning = "hides later versions of code such as shop/views.py";
        assert_eq!(checked.all().contains(warning), hides_code, "{volume}");
    }
}

#[test]
fn a_port_variable_that_is_not_set_gets_a_warning() {
    for (variable, keys, instruction, is_unset) in [
        ("$PORT", "", "", true),
        ("${PORT}", "", "", true),
        ("${PORT:-80}", "", "", false),
        ("$PORTAL", "", "", false),
        ("$PORT", "env.PORT = 80", "", false),
        ("$PORT", "", "ENV PORT=80", false),
    ] {
        let bench = one_service(&format!(
            "image = {{ build = 'app', port = 80 }}\nrun.web = ['sh', '-c', 'serve {variable}']\n{keys}"
        ));
        bench.file("app/Dockerfile", &format!("FROM scratch\n{instruction}\n"));
        let checked = bench.grid(&["check"]).exits(0);
        assert_eq!(
            checked.all().contains("add `env.PORT = 80`"),
            is_unset,
            "{variable} {keys} {instruction}"
        );
    }
}

fn with_options(options: &str) -> Bench {
    one_service(&format!(
        "image = {{ name = 'shop', port = 80, options = [{options}] }}\npersist = ['/data/']"
    ))
}

#[test]
fn reserved_and_malformed_options_are_refused() {
    for (options, expected) in [
        ("'--net', 'host'", "`image.network`"),
        ("'-p8080:80'", "`image.publish`"),
        ("'--restart=always'", "`systemd.Service.Restart`"),
        ("'--name=shop'", "--name is reserved"),
        ("'-it'", "`grid exec -t`"),
        ("'-e', 'A=b'", "use `env`"),
        ("'--device=/dev/fuse'", "`image.devices`"),
        ("'--add-host=a:192.0.2.1'", "`image.host_ports`"),
        ("'--read-only', 'other-image'", "invalid option"),
        ("'--cap-add NET_RAW'", "invalid option"),
        ("'--'", "invalid option"),
        ("'--cap-add', '--read-only'", "--cap-add has no value"),
        (r#""--label=a\n--name=b""#, "write one line"),
        ("'--label={{ secrets.a }}'", "cannot be a template"),
        ("'--user=../a'", "USER:GROUP"),
        ("'-v', './maps:/maps'", "needs absolute paths"),
        ("'-v', '/maps'", "use `persist`"),
        ("'--tmpfs=/data:size=1m'", "`persist` mount /data"),
    ] {
        with_options(options)
            .grid(&["check"])
            .exits(3)
            .prints(expected);
    }
    one_service(
        "image = { name = 'shop', network = 'host', options = ['--add-host=a:192.0.2.1', '--pids-limit', '-1'] }",
    )
    .grid(&["check"])
    .exits(0);
}

#[test]
fn only_a_writable_mount_is_named_as_not_backed_up() {
    for (options, is_named) in [
        ("'-v', '/srv/in box:/in'", true),
        ("'--mount=type=bind,src=/srv/in,dst=/in,ro=false'", true),
        (r#"'--mount=type=bind,"src=/srv/a,ro","dst=/in"'"#, true),
        (
            r#"'--mount=src=nfs,dst=/in,"volume-opt=o=addr=a,ro,soft"'"#,
            true,
        ),
        (
            r#"'--mount=type=bind,src=/srv/in,dst=/in,"readonly"'"#,
            false,
        ),
        ("'--volume=named:/data/in:z'", true),
        ("'--volume=/srv/in:/in:z,ro'", false),
        (
            "'--mount', 'type=bind,source=/srv/in,target=/in,readonly'",
            false,
        ),
        ("'--tmpfs=/in', '-v/run/mail:/mail'", false),
    ] {
        let output = with_options(options).grid(&["check"]).exits(0).all();
        assert_eq!(
            output.contains("does not back up or move"),
            is_named,
            "{options}"
        );
    }
}

#[test]
fn a_build_warns_of_ignored_secrets_in_its_context() {
    require!("git");
    let bench = with_context("");
    bench.file(".gitignore", ".env.local\n*.key\nsecrets*");
    for path in [
        ".env.example",
        ".kamal/secrets-common",
        "config/credentials/a.key",
        "log/.env.local",
        "ui/.env.local",
    ] {
        bench.file(&format!("app/{path}"), "");
    }
    let warning = "secrets: .kamal/secrets-common, config/credentials/a.key, ui/.env.local;";
    bench
        .grid_with(("GRID_ENGINE", "missing"), &["push", "m"])
        .prints(warning);
    for arguments in [&["init"][..], &["add", "--force", "app/.kamal"]] {
        let mut git = std::process::Command::new("git");
        git.current_dir(bench.path("")).args(arguments);
        assert!(git.output().unwrap().status.success());
    }
    bench
        .grid(&["check"])
        .exits(0)
        .prints("secrets: config/credentials/a.key, ui/.env.local;");
}

#[test]
fn a_mount_at_a_persistent_path_is_refused_in_any_spelling() {
    one_service("image = { name = 'a', network = 'host', options = ['-v', '/srv:/www//old/../photos/.'] }\npersist = ['/www/photos/']")
        .grid(&["check"])
        .exits(3)
        .prints("both `image.options` and `persist`");
}
