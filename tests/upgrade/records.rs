//! The records and fields that are new in 0.3.0 keep their effect. ad0f8681 and a835f41f wrote them.
//! `generate-records.sh` and `generate-marks.sh` in `fixtures/upgrade` describe the fixtures.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::Fixture;
use crate::support::Seen;
use crate::support::team::CONFINEMENT;

struct Mesh {
    fixture: Fixture,
    directory: &'static str,
    /// The words before the program.
    wrapper: Vec<String>,
}

impl Mesh {
    fn import(directory: &'static str) -> Self {
        let fixture = Fixture::unpack_at("ad0f8681-records", "/tmp/grid-upgrade-records");
        Self::import_from(fixture, directory)
    }

    fn import_marked(directory: &'static str) -> Self {
        let fixture = Fixture::unpack_at("a835f41f-marks", "/tmp/grid-upgrade-marks");
        Self::import_from(fixture, directory)
    }

    fn import_from(fixture: Fixture, directory: &'static str) -> Self {
        let mesh = Self {
            fixture,
            directory,
            wrapper: Vec::new(),
        };
        mesh.grid("store import store.grid").exits(0);
        mesh
    }

    /// Lets the machine's commands succeed without running, and without a network. Needs root.
    fn mock(mut self) -> Self {
        let bench = &mut self.fixture.bench;
        bench.add_program(
            "sh",
            "case $1 in */commands/*/*) exit ;; esac\nexec /bin/sh \"$@\"",
        );
        bench.add_program("systemctl", "");
        bench.add_program("socat", include_str!("../support/healthy_balancer.sh"));
        let units = bench.path("units").display().to_string();
        self.wrap(&["unshare", "--mount", "--net", "/bin/sh", "-c"]);
        self.wrap(&[CONFINEMENT, &units]);
        self
    }

    fn wrap(&mut self, words: &[&str]) {
        self.wrapper.extend(words.iter().map(ToString::to_string));
    }

    fn grid(&self, line: &str) -> Seen {
        let (bench, plain) = (&self.fixture.bench, self.fixture.command(&[]));
        let variables = plain.get_envs();
        let output = bench
            .around("env")
            .envs(variables.filter_map(|(name, value)| Some((name, value?))))
            .args(&self.wrapper)
            .arg(plain.get_program())
            .args(line.split(' '))
            .current_dir(bench.path(self.directory))
            .output();
        bench.seen(output.unwrap(), &[line])
    }

    fn path(&self, path: &str) -> String {
        format!("{}/{path}", self.directory)
    }

    fn read(&self, path: &str) -> String {
        self.fixture.bench.read(&self.path(path))
    }

    fn write(&self, path: &str, content: &str) {
        self.fixture.bench.file(&self.path(path), content);
    }

    /// Reads `SERVICE/FILE` on the machine `a`.
    fn delivered(&self, path: &str) -> String {
        self.read(&format!("a/current/services/{path}"))
    }

    fn names_in(&self, directory: &str) -> Vec<String> {
        let entries = fs::read_dir(self.fixture.bench.path(&self.path(directory))).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<_> = names.collect();
        names.sort();
        names
    }
}

#[test]
fn the_rollback_and_the_hotfix_last() {
    require!("faketime", "git", "root");
    let mesh = Mesh::import("team");
    let running = || ["app/code", "side/code"].map(|path| mesh.delivered(path));
    mesh.write("app", "v3");
    mesh.grid("push --all")
        .exits(4)
        .prints("`grid rollback app --end`")
        .prints("maria@laptop deployed it with uncommitted changes of side");
    assert_eq!(running(), ["v1", "hotfix"]);
    assert_eq!(mesh.read("applied"), "");

    mesh.grid("rollback app --end").exits(0);
    mesh.grid("push --all --older").exits(0);
    assert_eq!(running(), ["v3", "v1"]);
    assert_eq!(mesh.delivered("app/key"), "secret-1");
}

#[test]
fn the_edits_wait_and_a_revoked_service_returns_with_its_files() {
    require!("faketime");
    let mesh = Mesh::import("files");
    // Unlike a push, `status` does not ask the machines again.
    mesh.grid("status")
        .prints("leaving stays on a")
        .prints("the change of slash waits");
    mesh.write("mesh.toml", &mesh.read("mesh.toml").replace("v1", "v2"));
    mesh.grid("issue db/revoked").exits(0);
    mesh.grid("push --keep-versions").exits(0);
    for service in ["revoked", "leaving"] {
        let files = ["code", "uploads/photo"];
        let files = files.map(|file| mesh.delivered(&format!("{service}/{file}")));
        assert_eq!(files, ["v1", "photo"], "{service}");
    }
    assert_eq!(mesh.delivered("slash/code"), "v1");
}

#[test]
fn a_take_over_replaces_the_provisional_secret() {
    require!("faketime");
    let mesh = Mesh::import("fenced");
    let before = mesh.delivered("app/app.env");
    mesh.grid("push --all --take-over")
        .exits(0)
        .prints("adopted the generated secret key");
    assert_eq!(mesh.delivered("app/app.env"), before);
}

#[test]
fn an_older_image_is_refused() {
    require!("faketime");
    let mut mesh = Mesh::import("image");
    mesh.wrap(&["GRID_ENGINE=/tmp/grid-upgrade-records/image/engine"]);
    mesh.write("created", r#""2026-05-01T00:00:00Z""#);
    mesh.grid("push --behind")
        .exits(4)
        .prints("app keeps its image");
}

#[test]
fn the_uploads_restore_and_know_their_secrets() {
    require!("faketime", "root");
    let mesh = Mesh::import("nightly").mock();
    let data = || ["app/media/photo", "app/notes/note"].map(|path| mesh.delivered(path));
    mesh.grid("restore app bucket --yes")
        .exits(0)
        .prints("the newest backup lacks media/ on a");
    assert_eq!(data(), ["first", "second"]);

    let backup_key = mesh.read("a/current/commands/grid-backup/key");
    mesh.write("mesh.toml", &mesh.read("mesh.toml").replace("04:", "05:"));
    mesh.grid("rotate --secret key").exits(0);
    mesh.grid("push --keep-versions").exits(0);
    assert_eq!(mesh.read("a/current/commands/grid-backup/key"), backup_key);
    let destination = mesh.read("a/current/commands/grid-backup/destination");
    assert!(destination.contains("04:00 UTC"), "{destination}");

    let manual = format!("bucket/{}", mesh.names_in("bucket")[1]);
    for (path, expected) in [(&*manual, ["manual"; 2]), ("bucket", ["first", "second"])] {
        mesh.grid(&format!("restore app {path} --yes"))
            .exits(4)
            .prints("the secret key has changed since the backup");
        assert_eq!(data(), expected);
    }
}

#[test]
fn the_deployed_record_equals_the_declaration() {
    require!("faketime", "root");
    let mesh = Mesh::import(".").mock();
    mesh.fixture.assert_stored(&[
        r"loaded_providers: \{[^}]*gone",
        r"directories: \{[^}]*jobs: Open[^}]*site: Private",
    ]);
    let plan = mesh.grid("plan").exits(4);
    let plan = plan.prints("ports open to every network: 8000 (site on a)");
    // Applying a route only reloads the balancer.
    let steps = plan.stdout().replace("restart site-web", "");
    assert!(!steps.contains("restart "), "{steps}");
    let output = mesh.grid("push --keep-versions").exits(0).all();
    assert!(!output.contains("not delivered"), "{output}");
}

#[test]
fn a_rotation_takes_every_setting_from_the_deployed_record() {
    require!("faketime", "root");
    let mesh = Mesh::import(".").mock();
    let declaration = mesh.read("mesh.toml");
    mesh.write("mesh.toml", declaration.split_once("notify =").unwrap().0);
    let variables = || ["jobs/jobs.env", "site/site.env"].map(|path| mesh.delivered(path));
    let before = variables();
    mesh.grid("rotate cache/jobs").exits(0);
    mesh.grid("rotate --secret session").exits(0);
    mesh.grid("push --keep-versions")
        .exits(0)
        .prints("failed to post to `notify.webhook`");

    let [jobs, site] = variables();
    assert!(jobs != before[0] && site != before[1]);
    assert!(site.contains("WORKERS=2\n"), "{site}");
    for origin in [":5672/tasks\n", "REDIS_PREFIX=shop:tasks:\n"] {
        assert!(jobs.contains(origin), "{jobs}");
    }
    // `beat` has copies only with `everywhere`, and `idle` is stopped.
    let units = mesh.names_in("units");
    let processes = units.iter().filter_map(|unit| {
        let name = unit.strip_prefix("grid.shop.jobs.")?;
        name.strip_suffix(".service")
    });
    assert_eq!(
        processes.collect::<Vec<_>>(),
        ["beat", "beat_2", "report", "worker", "worker_2", "worker_3"]
    );
    let path = |path: &str| mesh.fixture.bench.path(&format!("a/current/{path}"));
    assert!(!path("commands/site/hang-test").exists());
    assert!(path("commands/grid-firewall/open.8000").exists());
    for (service, mode) in [("jobs", 0o755), ("site", 0o750)] {
        let directory = fs::metadata(path(&format!("services/{service}"))).unwrap();
        assert_eq!(directory.permissions().mode() & 0o777, mode, "{service}");
    }
}

#[test]
fn a_retry_takes_the_listener_on_a_free_port_for_its_own_server() {
    require!("faketime", "python3", "root");
    let mut mesh = Mesh::import("retry").mock();
    let listener = "import socket, subprocess, sys\n\
        with socket.create_server(('', 6379)): sys.exit(subprocess.call(sys.argv[1:]))";
    mesh.wrap(&["python3", "-c", listener]);
    mesh.grid("push --all")
        .exits(0)
        .prints("the firewall closes port 6379");
}

#[test]
fn a_replaced_secret_does_not_return() {
    require!("faketime", "git", "root");
    let mesh = Mesh::import_marked("secret");
    mesh.grid("push --all").exits(7);
    assert!(mesh.delivered("app/app.env").contains("secret-2"));
}

#[test]
fn a_recovery_from_an_outdated_export_goes_on_with_the_checkout() {
    require!("faketime");
    let mesh = Mesh::import_marked("recovery");
    mesh.grid("restore --all bucket --yes").exits(0);
    let files = ["app/code", "app/media/photo"].map(|path| mesh.delivered(path));
    assert_eq!(files, ["v2", "v2"]);
}
