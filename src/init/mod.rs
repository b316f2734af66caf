//! The starter declaration that `grid init` writes.
//!
//! [`formats`] reads a project's files into a [`survey`]. From that, [`recipes`], [`needs`] and [`kamal`] fill in a [`draft`].
//! [`inventory`] supplies the machines of an Ansible inventory.

mod draft;
mod formats;
pub(crate) mod inventory;
mod kamal;
mod needs;
mod pattern;
pub(crate) mod placement;
mod project;
pub(crate) mod questions;
pub(crate) mod recipe;
mod recipes;
mod stack;
mod survey;
mod variables;

use self::draft::Draft;
pub(crate) use self::formats::{dockerfile, dotenv::is_variable_name};
use self::placement::{Flags, Placement};
use self::recipe::Proposal;
use crate::mesh::schema;
use crate::types::MeshName;

/// The schema path, referenced by the first line of the starter.
const SCHEMA: &str = "schemas/mesh.schema.json";

const EXAMPLE: Flags<'static> = Flags {
    login: Some("203.0.113.10"),
    domain: Some("shop.example"),
    recipe: None,
};

/// The relative paths and contents of a new, valid declaration: `mesh.toml`, `.gitignore` and a JSON Schema for
/// editors.
pub fn starter(name: &MeshName) -> Vec<(&'static str, String)> {
    vec![
        ("mesh.toml", mesh_toml(name, &Proposal::default())),
        (
            ".gitignore",
            "# Delivery state and issued accounts. Secrets are encrypted, but do not commit them.\n.grid/\n"
                .to_owned(),
        ),
        (SCHEMA, format!("{:#}\n", schema())),
    ]
}

/// A declaration with a recipe's tables, or else with an example that is commented out.
pub(crate) fn mesh_toml(name: &MeshName, proposal: &Proposal) -> String {
    let is_active = proposal.tables.is_some();
    let form = proposal.tables.clone().unwrap_or_else(|| example(name));
    let lines = form.lines().map(|line| {
        if is_active || line.is_empty() || line.starts_with('#') {
            format!("{line}\n")
        } else {
            format!("#{line}\n")
        }
    });
    format!(
        r#"#:schema ./{SCHEMA}
# The machines and services of this mesh. Run `grid check` to validate and `grid push` to deploy.
# Any `mesh.d/*.toml` files are loaded too.

[mesh]
name = "{name}"
grid = ">={version}"
{encrypt}
{form}"#,
        version = env!("CARGO_PKG_VERSION"),
        encrypt = proposal.encrypt,
        form = lines.collect::<String>(),
    )
}

fn example(name: &MeshName) -> String {
    let mut draft = Draft::default();
    draft.database = Some(needs::database::Engine::Postgresql);
    recipes::example::ask_for_server(&mut draft);
    draft
        .finish(name, &Placement::new(EXAMPLE, None))
        .tables
        .unwrap_or_default()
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
