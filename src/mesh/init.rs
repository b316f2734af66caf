//! The starter declaration that `grid init` writes.

use super::parse::raw::schema::schema;
use crate::types::MeshName;

/// The schema path, referenced by the first line of the starter.
const SCHEMA: &str = "schemas/mesh.schema.json";

/// The relative paths and contents of a new, valid declaration: `mesh.toml`, `.gitignore` and a JSON Schema for
/// editors.
#[must_use]
pub fn starter(name: &MeshName) -> Vec<(&'static str, String)> {
    vec![
        ("mesh.toml", mesh_toml(name)),
        (
            ".gitignore",
            "# Delivery state and issued accounts. Secrets are encrypted, but do not commit them.\n.grid/\n"
                .to_owned(),
        ),
        (SCHEMA, format!("{:#}\n", schema())),
    ]
}

/// Lines that start with `#` and no space are examples, and must be valid when uncommented.
fn mesh_toml(name: &MeshName) -> String {
    format!(
        r#"#:schema ./{SCHEMA}

# The machines and services of this mesh. Run `grid check` to validate and `grid push` to deploy.
# Any `mesh.d/*.toml` files are loaded too.

[mesh]
name = "{name}"
grid = ">={version}"

# Default settings for all machines.
[defaults]
#user = "grid"          # SSH user; default: from ssh_config, otherwise your local user
#become = "sudo"        # privilege escalation; default: none

# A machine. Without an address, its name is resolved through ssh_config and DNS.
#[nodes.atlas]
#address = "10.0.0.1"
#tags = ["eu"]          # "@eu" selects all machines with this tag

#[nodes.borealis]
#address = "10.0.0.2"

# A provider. grid mints an account on it for each consumer.
#[services.broker]
#node = "atlas"
#provides = {{ kind = "rabbitmq" }}

# A consumer. It receives its credentials as files and environment variables.
# `grid push borealis` creates the account on the broker, then deploys the service.
#[services.billing]
#node = "borealis"
#consumes = ["broker"]
#apply = ["systemctl", "reload-or-restart", "billing"]
#check = ["systemctl", "is-active", "billing"]
#remove = ["systemctl", "disable", "--now", "billing"]     # runs on removal from a machine
#rollout = {{ waves = [1, "50%"] }}                         # updates machines in waves; a failure halts it
#
#[[services.billing.files]]
#path = "/etc/billing/billing.conf"
#content = "queue = invoices\n"
"#,
        version = env!("CARGO_PKG_VERSION")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::load;

    fn written(change: impl Fn(&str) -> String) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        for (path, content) in starter(&MeshName::new("prod").unwrap()) {
            let path = directory.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, change(&content)).unwrap();
        }
        directory
    }

    #[test]
    fn starter_declaration_is_valid() {
        let directory = written(str::to_owned);
        let mesh = load(directory.path().try_into().unwrap()).unwrap().mesh;
        assert_eq!(mesh.name.as_str(), "prod");
        assert!(mesh.nodes.is_empty() && mesh.services.is_empty());
    }

    #[test]
    fn the_examples_are_valid_when_uncommented() {
        let directory = written(|content| {
            let lines = content.lines().map(|line| match line.strip_prefix('#') {
                Some(example) if !example.starts_with([' ', ':']) => example,
                _ => line,
            });
            lines.collect::<Vec<_>>().join("\n")
        });
        let mesh = load(directory.path().try_into().unwrap())
            .unwrap_or_else(|error| panic!("{error}"))
            .mesh;
        assert_eq!(mesh.nodes["borealis"].user.as_deref(), Some("grid"));
        assert_eq!(mesh.services["billing"].files.len(), 1);
    }
}
