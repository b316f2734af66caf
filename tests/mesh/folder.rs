//! Fixtures for loading declarations.

use camino::Utf8Path;
use grid::testing::mesh::{Diagnostics, Loaded, load};

/// A temporary directory with a declaration.
pub struct Folder {
    folder: tempfile::TempDir,
}

impl Folder {
    pub fn new(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let this = Self { folder };
        for (path, content) in files {
            this.write(path, content.as_bytes());
        }
        this
    }

    pub fn write(&self, path: &str, content: &[u8]) {
        let path = self.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    pub fn path(&self) -> &Utf8Path {
        Utf8Path::from_path(self.folder.path()).unwrap()
    }

    pub fn load(&self) -> Result<Loaded, Diagnostics> {
        load(self.path())
    }

    /// Uses `text` as `mesh.toml`, and adds the source files that `GOOD` needs.
    pub fn with(text: &str) -> Self {
        Self::new(&[
            ("mesh.toml", text),
            ("templates/billing.toml.j2", "x"),
            ("secrets/redis-admin.age", "x"),
        ])
    }

    /// The rendered errors, with relative paths.
    pub fn errors(&self) -> String {
        let folder = format!("{}/", self.path());
        self.load().unwrap_err().to_string().replace(&folder, "")
    }
}

/// The errors of one file.
pub fn errors(text: &str) -> String {
    Folder::new(&[("mesh.toml", text)]).errors()
}

/// A valid declaration with two machines.
pub const MACHINES: &str = r#"[mesh]
name = "prod"
[nodes.atlas]
tags = ["eu"]
[nodes.borealis]
tags = ["eu"]
"#;

/// The errors of `services` appended to `MACHINES`.
pub fn errors_in(services: &str) -> String {
    errors(&format!("{MACHINES}{services}"))
}

/// Asserts that `services` appended to `MACHINES` is valid.
pub fn is_right(services: &str) {
    let folder = Folder::with(&format!("{MACHINES}{services}"));
    if let Err(wrong) = folder.load() {
        panic!("{wrong}");
    }
}

/// A valid declaration that uses most keys.
pub const GOOD: &str = r#"
#:schema ./schemas/mesh.schema.json

[mesh]
name = "prod"
grid = ">=0.1"
store = "sled"
recipients = [{ name = "maria", key = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p" }]

[secrets.redis-admin]
file = "secrets/redis-admin.age"
[secrets.from-pass]
command = ["pass", "show", "redis"]
[secrets.from-env]
env = "REDIS"

[defaults]
user = "grid"
become = "sudo"

[nodes.atlas]
address = "10.0.0.1"
tags = ["eu"]

[nodes.borealis]
hold = { reason = "in the rack on Monday", until = 2026-12-01 }

[nodes.here]
courier = "local"
root = "machines/here"
hold = "for now"

[services.broker]
node = "atlas"
provides = { kind = "rabbitmq", port = 5673 }

[services.billing]
nodes = ["borealis", "@eu"]
consumes = { broker = { vhost = "billing", wait = false } }
test = ["billing", "--check-config", "{release}/billing.toml"]
apply = ["systemctl", "reload-or-restart", "billing"]
check = ["systemctl", "is-active", "billing"]
remove = ["systemctl", "disable", "--now", "billing"]
move = "start-first"
owner = "billing:billing"
limits = { test = "10s", apply = "2m" }

[[services.billing.files]]
path = "billing.toml"
template = "templates/billing.toml.j2"
mode = "0640"
owner = "billing:billing"

[[services.billing.files]]
path = "/etc/systemd/system/billing.service"
content = "[Service]"
"#;

pub fn good() -> Folder {
    Folder::with(GOOD)
}
