//! Several clones of one git repository, which share a store and local machines.
//!
//! `app` and `side` run on the machine `a`, and have uploads, a stored secret and an account on `db`, which runs on `b`.
//! Their code is built, so git ignores it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::Command;

use super::{Bench, Seen};

/// The checkout that deploys.
pub const FULL: &str = "full";
/// A clone of the same commit, without built files.
pub const UNBUILT: &str = "unbuilt";
/// A built clone of the first commit, which lacks `side`.
pub const OUTDATED: &str = "outdated";

const MESH: &str = r#"[mesh]
name = "shop"
[defaults]
courier = "local"
firewall = false
[nodes.a]
root = "BENCH/machines/a"
[nodes.b]
root = "BENCH/machines/b"
[secrets]
pay.stored = true
[services.db]
node = "b"
provides = { kind = "custom", port = 7000, template = "list.j2", load = ["true"], check = ["true"] }
[services.app]
nodes = ["a"]
persist = ["uploads/"]
consumes.db.test_login = false
files = [{ path = "code", source = "build/app" }, { path = "name", template = "name.j2" }, { path = "key", template = "app.j2" }]
apply = ["sh", "-c", 'cat name >>BENCH/applied; ! grep -qsx "$(cat code) $(cat name)" BENCH/broken']
"#;

const SIDE: &str = r#"[services.side]
node = "a"
persist = ["notes/"]
consumes.db.test_login = false
files = [{ path = "code", source = "build/side" }, { path = "name", template = "name.j2" }, { path = "key", template = "side.j2" }]
apply = ["sh", "-c", "cat name >>BENCH/applied"]
"#;

/// Keeps the units and sockets of the machines away from the host's.
pub const CONFINEMENT: &str =
    r#"mount -t tmpfs run /run && mount --bind "$0" /etc/systemd/system && exec "$@""#;

pub struct Team {
    pub bench: Bench,
    is_confined: bool,
    /// The commands since the last [`Self::attempt`] began, with their output.
    transcript: RefCell<String>,
}

impl Team {
    /// The full checkout, before its first commit.
    pub fn new() -> Self {
        let mut team = Self {
            bench: Bench::new(""),
            is_confined: false,
            transcript: RefCell::default(),
        };
        let store = team.expand("BENCH/store");
        team.bench.variables.insert("GRID_STORE".to_owned(), store);
        team.write("mesh.toml", MESH);
        team.write(".gitignore", "build/\n");
        team.write("name.j2", "{{ service.name }}@{{ node.name }}\n");
        team.write("app.j2", "{{ secrets.pay }}");
        team.write("side.j2", "{{ secrets.pay }}");
        team.write(
            "list.j2",
            "{{ mark }}\n{% for account in accounts %}account {{ account.password }}\n{% endfor %}",
        );
        team.build("app", "v1");
        team.build("side", "v1");
        team.git(FULL, "init -b main");
        team
    }

    /// Lets the scripts that need systemd or a server succeed without running. Needs root.
    ///
    /// `scripts` is a shell pattern for paths below `commands/`. Balancers and checks are always included.
    pub fn mock(mut self, scripts: &str) -> Self {
        let patterns = ["*-web/*", "*/check", scripts].map(|path| format!("*/commands/{path}"));
        let skip = format!("case $1 in {}) exit 0 ;; esac", patterns.join(" | "));
        self.bench
            .add_program("sh", &format!("{skip}\nexec /bin/sh \"$@\""));
        self.bench.add_program("systemctl", "");
        self.bench
            .add_program("socat", include_str!("healthy_balancer.sh"));
        fs::create_dir(self.bench.path("units")).unwrap();
        self.is_confined = true;
        self
    }

    /// Deploys `v1` of `app` as push 1, and then `v2` together with `side`. Leaves all three checkouts.
    pub fn deploy(&self) {
        self.git(FULL, "add .");
        self.git(FULL, "commit -m first");
        for clone in [UNBUILT, OUTDATED] {
            self.git("", &format!("clone {FULL} {clone}"));
        }
        self.bench.copy("full/build", "outdated/build");
        self.set_secret(FULL, "secret-1").exits(0);
        self.grid(FULL, "push --all").exits(0);
        self.append(SIDE);
        self.build("app", "v2");
        self.commit();
        self.grid(FULL, "push --behind").exits(0);
        for machine in self.machines_of("app") {
            self.bench
                .file(&on(&machine, "app/uploads/photo"), "uploaded");
        }
        self.bench.file(&on("a", "side/notes/first"), "written");
    }

    fn expand(&self, text: &str) -> String {
        text.replace("BENCH", self.bench.mesh.to_str().unwrap())
    }

    /// Writes a file of the full checkout. `BENCH` stands for the bench's directory.
    pub fn write(&self, path: &str, content: &str) {
        self.bench
            .file(&format!("{FULL}/{path}"), &self.expand(content));
    }

    /// Replaces the first `old` in the declaration of `checkout`.
    #[track_caller]
    pub fn edit_in(&self, checkout: &str, old: &str, new: &str) {
        let path = format!("{checkout}/mesh.toml");
        let (text, old) = (self.bench.read(&path), self.expand(old));
        assert!(text.contains(&old), "{old:?} is not in {path}");
        self.bench
            .file(&path, &text.replacen(&old, &self.expand(new), 1));
    }

    #[track_caller]
    pub fn edit(&self, old: &str, new: &str) {
        self.edit_in(FULL, old, new);
    }

    pub fn append(&self, tables: &str) {
        let text = self.bench.read("full/mesh.toml");
        self.write("mesh.toml", &format!("{text}{tables}\n"));
    }

    pub fn add_to_app(&self, keys: &str) {
        self.edit("[services.app]\n", &format!("[services.app]\n{keys}\n"));
    }

    pub fn add_machine(&self, name: &str) {
        self.append(&format!("[nodes.{name}]\nroot = 'BENCH/machines/{name}'"));
    }

    /// Changes the source of `service`, and builds it.
    pub fn build(&self, service: &str, code: &str) {
        self.write(&format!("source/{service}"), code);
        self.write(&format!("build/{service}"), code);
    }

    /// Commits the full checkout, and pulls the commit into the unbuilt clone.
    pub fn commit(&self) {
        self.git(FULL, "add .");
        self.git(FULL, "commit --allow-empty -m change");
        self.git(UNBUILT, "pull");
    }

    pub fn git(&self, checkout: &str, arguments: &str) {
        let mut git = self.bench.around("git");
        git.current_dir(self.bench.path(checkout))
            .args(["-c", "user.name=test", "-c", "user.email=test@example.org"])
            .args(["-c", "maintenance.auto=false"])
            .args(arguments.split(' '));
        let output = git.output().unwrap();
        assert!(output.status.success(), "git {arguments}: {output:?}");
    }

    pub fn command(&self, checkout: &str, line: &str) -> Command {
        let mut command = self.bench.command(&[]);
        if self.is_confined {
            command = self.bench.around("unshare");
            command
                .args(["--mount", "--net", "/bin/sh", "-c", CONFINEMENT])
                .arg(self.bench.path("units"))
                .arg(env!("CARGO_BIN_EXE_grid"));
        }
        command
            .args(line.split(' ').map(|word| self.expand(word)))
            .current_dir(self.bench.path(checkout));
        command
    }

    pub fn run(&self, mut command: Command, checkout: &str, line: &str) -> Seen {
        let seen = self.bench.seen(command.output().unwrap(), &[line]);
        *self.transcript.borrow_mut() += &format!("{checkout} {}", seen.all());
        seen
    }

    pub fn grid(&self, checkout: &str, line: &str) -> Seen {
        self.run(self.command(checkout, line), checkout, line)
    }

    /// A plain push from the full checkout.
    pub fn push(&self) -> Seen {
        self.grid(FULL, "push --behind")
    }

    pub fn set_secret(&self, checkout: &str, value: &str) -> Seen {
        let line = "secret set pay";
        self.bench.file("input", value);
        let mut command = self.command(checkout, line);
        command.stdin(fs::File::open(self.bench.path("input")).unwrap());
        self.run(command, checkout, line)
    }

    /// Reads `SERVICE/FILE` on a machine. A missing file is empty.
    pub fn read(&self, machine: &str, path: &str) -> String {
        self.bench.read(&on(machine, path))
    }

    pub fn has(&self, machine: &str, service: &str) -> bool {
        self.bench.path(&on(machine, service)).exists()
    }

    pub fn machines_of(&self, service: &str) -> Vec<String> {
        let machines = ["a", "b", "c"].into_iter();
        let holders = machines.filter(|machine| self.has(machine, service));
        holders.map(str::to_owned).collect()
    }

    pub fn password(&self, machine: &str, service: &str) -> String {
        self.read(machine, &format!("{service}/bindings/db/password"))
    }

    pub fn is_granted(&self, password: &str) -> bool {
        assert!(!password.is_empty(), "the service has no password");
        self.read("b", "db/grants.txt").contains(password)
    }

    /// The instances, as `SERVICE@MACHINE`, that have been applied since the last call.
    pub fn take_applied(&self) -> Vec<String> {
        let log = self.bench.read("applied");
        self.bench.file("applied", "");
        let mut instances: Vec<_> = log.lines().map(str::to_owned).collect();
        instances.sort();
        instances
    }

    pub fn delivered(&self) -> Delivered {
        delivered(&self.bench.path("machines"))
    }

    pub fn remove(&self, path: &str) {
        fs::remove_dir_all(self.bench.path(path)).unwrap();
    }

    /// Saves the checkouts, the store and the machines.
    pub fn save(&self) {
        self.bench.copy(".", "../saved");
    }

    pub fn return_to_saved(&self) {
        let saved = self.bench.mesh.with_file_name("saved");
        self.bench
            .copy(saved.to_str().unwrap(), self.bench.mesh.to_str().unwrap());
    }

    /// Runs `case`. If it fails, returns its name, the cause and its commands.
    pub fn attempt(&self, name: &str, case: impl FnOnce()) -> Option<String> {
        self.transcript.take();
        let failure = failure_of(name, case)?;
        Some(format!("{failure}\n{}", self.transcript.take()))
    }
}

fn on(machine: &str, path: &str) -> String {
    format!("machines/{machine}/current/services/{path}")
}

/// The contents of files, by `MACHINE/SERVICE/FILE`.
pub type Delivered = BTreeMap<String, String>;

/// The files of the services on each machine in `machines`, without accounts and secrets.
pub fn delivered(machines: &Path) -> Delivered {
    let credentials = regex::Regex::new(r"account .*\n|secret-\d+").unwrap();
    let pattern = machines.join("*/current/services/**/*");
    let mut files = Delivered::new();
    for path in glob::glob(pattern.to_str().unwrap()).unwrap().flatten() {
        let is_credential = ["username", "password", "uri"].map(|name| path.ends_with(name));
        if !path.is_file() || is_credential.contains(&true) {
            continue;
        }
        let name = path.strip_prefix(machines).unwrap().to_str().unwrap();
        let content = fs::read_to_string(&path).unwrap();
        files.insert(
            name.replace("/current/services", ""),
            credentials.replace_all(&content, "").into_owned(),
        );
    }
    files
}

/// Names only the files that differ.
#[track_caller]
pub fn assert_same_files(found: &Delivered, expected: &Delivered) {
    let mut paths: Vec<_> = found.keys().chain(expected.keys()).collect();
    paths.sort();
    paths.dedup();
    paths.retain(|path| found.get(*path) != expected.get(*path));
    let describe = |path: &String| {
        let (found, expected) = (found.get(path), expected.get(path));
        format!("{path} is {found:?} instead of {expected:?}")
    };
    let differences: Vec<_> = paths.into_iter().map(describe).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

/// Runs `case`. If it fails, returns its name and the cause.
pub fn failure_of(name: &str, case: impl FnOnce()) -> Option<String> {
    let panic = catch_unwind(AssertUnwindSafe(case)).err()?;
    let literal = || panic.downcast_ref::<&str>().map(ToString::to_string);
    let cause = panic.downcast_ref::<String>().cloned().or_else(literal);
    Some(format!("FAILED {name}: {}", cause.unwrap_or_default()))
}

#[track_caller]
pub fn assert_no_failure(failures: &[String]) {
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}
