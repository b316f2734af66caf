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
        ("mesh.toml", mesh_toml(name, None)),
        (
            ".gitignore",
            "# Delivery state and issued accounts. Secrets are encrypted, but do not commit them.\n.grid/\n"
                .to_owned(),
        ),
        (SCHEMA, format!("{:#}\n", schema())),
    ]
}

/// The starter for an application at `domain` on the machine `host`. Without them, the same declaration is commented out.
pub(crate) fn mesh_toml(name: &MeshName, site: Option<(&str, &str)>) -> String {
    let (host, domain) = site.unwrap_or(("203.0.113.10", "shop.example"));
    let form = format!(
        r#"# Only the machines that need them reach the ports of applications and databases.
[defaults]
firewall = true

# A Debian machine that accepts your SSH key. For another login than root, add `become = "sudo"`.
[nodes.box]
address = "{host}"
user = "root"

# A database server. Each service that consumes it gets a database, an account and a DATABASE_URL.
[services.db]
node = "box"
packages = ["postgresql"]
provides = {{ kind = "postgresql", host = "127.0.0.1" }}

# Your application. Adapt `packages` and the commands to its language.
[services.app]
node = "box"
consumes = ["db"]
packages = ["nodejs"]
user = "app"
files = [{{ path = ".", source = ".", gitignore = true }}]
# For libraries, add "npm" to `packages` and:
# dependencies = {{ inputs = ["package.json", "package-lock.json"], output = "node_modules", build = ["npm", "ci"] }}
run.web = ["node", "server.js"]     # listens on $PORT
check = {{ http = "/" }}
# HTTPS from Let's Encrypt, once the domain points to the machine. With `overlap`, the old version serves until the new one works.
web = {{ domains = ["{domain}"], email = "ops@{domain}", overlap = true }}
"#
    );
    let lines =
        form.lines().map(
            |line| match site.is_some() || line.is_empty() || line.starts_with('#') {
                true => format!("{line}\n"),
                false => format!("#{line}\n"),
            },
        );
    format!(
        r#"#:schema ./{SCHEMA}
# The machines and services of this mesh. Run `grid check` to validate and `grid push` to deploy.
# Any `mesh.d/*.toml` files are loaded too.

[mesh]
name = "{name}"
grid = ">={version}"

{form}"#,
        version = env!("CARGO_PKG_VERSION"),
        form = String::from_iter(lines),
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
        std::fs::write(directory.path().join("server.js"), "").unwrap();
        let mesh = load(directory.path().try_into().unwrap())
            .unwrap_or_else(|error| panic!("{error}"))
            .mesh;
        assert_eq!(mesh.nodes["box"].user.as_deref(), Some("root"));
        assert_eq!(mesh.services["app-web"].nodes, mesh.services["app"].nodes);
    }
}
