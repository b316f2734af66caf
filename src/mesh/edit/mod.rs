//! Edits declaration files in place, preserving comments, order and formatting.
//!
//! Changes are applied in memory first, and written only if the whole declaration then loads with the intended value. A
//! command therefore never leaves an invalid or partly edited declaration. The caller must hold the mesh lock.
//!
//! In an environment, only that environment's file is edited.

mod text;

use std::collections::BTreeSet;
use std::os::unix::fs::{MetadataExt as _, fchown};

use camino::{Utf8Path, Utf8PathBuf};
use toml_edit::{InlineTable, Value};

use self::text::{Target, declare, set};
use super::diagnostics::Diagnostics;
use super::load::{Loaded, SourceNeed, load_as, load_with};
use super::model::Hold;
use super::model::select::{Selector, select};
use super::parse::environment;
use super::parse::source::Texts;
use crate::types::atomic_file::{StagedFile, write_synced};
use crate::types::{EnvironmentName, NodeName, ServiceName, nearest};

/// Assigns a service to exactly these machines, writing `node = "x"` for one, `nodes = […]` for several and neither key
/// for none. Returns the updated declaration, whose sources may be missing.
/// Fails if the service is unknown, the declaration is invalid before or after the edit, or the file cannot be written. The
/// declaration is left unchanged.
pub fn set_nodes(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
    service: &ServiceName,
    nodes: &[Selector],
) -> Result<Loaded, EditError> {
    let before =
        load_as(directory, environment, SourceNeed::Optional).map_err(EditError::Declaration)?;
    if !before.mesh.services.contains_key(service) {
        let names = before.mesh.services.keys().map(ServiceName::as_str);
        return Err(EditError::UnknownService {
            name: service.clone(),
            nearest: nearest(service.as_str(), names),
        });
    }
    let words: Vec<String> = nodes.iter().map(Selector::to_string).collect();
    let new = match words.as_slice() {
        // Without a key, an environment would inherit the assignment.
        [] if before.environment().is_none() => None,
        [one] => Some(("node", Value::from(one))),
        more => Some(("nodes", Value::Array(more.iter().collect()))),
    };
    let target = Target {
        section: "services",
        names: &[service.as_str()],
        old: &["node", "nodes"],
    };
    let edit = PendingEdit::new(directory, before, target, new)?;
    let now = edit.after.mesh.services.get(service);
    let expected = select(&edit.after.mesh, nodes).ok();
    if now.map(|service| &service.nodes) != expected.as_ref() {
        return Err(edit.mismatch_error());
    }
    edit.write()
}

/// Sets or removes the hold of machines. Returns the updated declaration, whose sources may be missing.
/// Fails if a machine is unknown, the declaration is invalid before or after the edit, the hold to remove is in `[defaults]`,
/// or a file cannot be written. The declaration is left unchanged.
pub fn set_hold(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
    nodes: &BTreeSet<NodeName>,
    hold: Option<&Hold>,
) -> Result<Loaded, EditError> {
    let before =
        load_as(directory, environment, SourceNeed::Optional).map_err(EditError::Declaration)?;
    let known = &before.mesh.nodes;
    if let Some(name) = nodes.iter().find(|name| !known.contains_key(*name)) {
        return Err(EditError::UnknownNode {
            name: name.clone(),
            nearest: nearest(name.as_str(), known.keys().map(NodeName::as_str)),
        });
    }
    let names: Vec<&str> = nodes.iter().map(NodeName::as_str).collect();
    let target = Target {
        section: "nodes",
        names: &names,
        old: &["hold"],
    };
    let new = hold.map(|hold| ("hold", hold_value(hold)));
    let mut edit = PendingEdit::new(directory, before, target, new)?;
    if hold.is_none() && edit.after.environment().is_some() {
        // The remaining holds are inherited from the base declaration.
        let nodes = &edit.after.mesh.nodes;
        let is_held = |name: &&str| nodes.get(*name).is_some_and(|node| node.hold.is_some());
        let names: &Vec<&str> = &names.iter().copied().filter(is_held).collect();
        edit = edit.set(Target { names, ..target }, Some(("hold", false.into())))?;
    }
    let hold_of = |name: &NodeName| edit.after.mesh.nodes.get(name)?.hold.as_ref();
    match nodes.iter().find(|name| hold_of(name) != hold) {
        None => edit.write(),
        Some(name) if hold.is_none() && edit.after.held_by_default.contains(name) => {
            Err(EditError::HeldByDefault { name: name.clone() })
        }
        Some(_) => Err(edit.mismatch_error()),
    }
}

fn hold_value(hold: &Hold) -> Value {
    let Some(until) = hold.until else {
        return Value::from(&hold.reason);
    };
    let mut table = InlineTable::new();
    table.insert("reason", Value::from(&hold.reason));
    // A TOML date, or a string if the year does not fit in four digits.
    let day = until.to_string();
    table.insert("until", day.parse().unwrap_or_else(|_| Value::from(day)));
    Value::InlineTable(table)
}

/// A failure to edit the declaration.
#[derive(Debug, thiserror::Error)]
pub enum EditError {
    #[error("{0}")]
    Declaration(Diagnostics),
    /// The edit would make the declaration invalid, and was not applied.
    #[error("nothing was changed, because the declaration would become invalid:\n{0}")]
    Refused(Diagnostics),
    #[error("unknown service {name}{}", suggestion(nearest))]
    UnknownService {
        name: ServiceName,
        /// A similar name, if any.
        nearest: Option<String>,
    },
    #[error("unknown machine {name}{}", suggestion(nearest))]
    UnknownNode {
        name: NodeName,
        /// A similar name, if any.
        nearest: Option<String>,
    },
    /// The hold is inherited from `[defaults]`.
    #[error(
        "{name} inherits its hold from `[defaults]`; removing `hold` there affects every machine without its own \
         `hold`"
    )]
    HeldByDefault { name: NodeName },
    /// The edit would not produce the intended value, and was not applied.
    #[error("failed to edit {path} automatically, so nothing was changed; make the change by hand")]
    NotAsMeant { path: Utf8PathBuf },
    #[error("failed to edit {path}: {cause}")]
    File {
        path: Utf8PathBuf,
        #[source]
        cause: std::io::Error,
    },
    /// An edit of several files failed partway, and a changed file could not be rolled back.
    #[error(
        "failed to roll back {path} after an incomplete edit: {cause}; revert the change by hand"
    )]
    NotPutBack {
        path: Utf8PathBuf,
        #[source]
        cause: std::io::Error,
    },
}

fn suggestion(nearest: &Option<String>) -> String {
    let question = |name: &String| format!("; did you mean {name}?");
    nearest.as_ref().map(question).unwrap_or_default()
}

/// A validated edit that has not been written yet.
struct PendingEdit {
    /// The declaration with the edit applied.
    after: Loaded,
    directory: Utf8PathBuf,
    changes: Vec<Change>,
    /// The new content of the changed files.
    texts: Texts,
}

impl PendingEdit {
    /// Sets or removes a key in every target table, across all files.
    fn new(
        directory: &Utf8Path,
        before: Loaded,
        target: Target<'_>,
        new: Option<(&str, Value)>,
    ) -> Result<Self, EditError> {
        let edit = Self {
            after: before,
            directory: directory.to_owned(),
            changes: Vec::new(),
            texts: Texts::new(),
        };
        edit.set(target, new)
    }

    /// Adds a change to this edit.
    fn set(mut self, target: Target<'_>, new: Option<(&str, Value)>) -> Result<Self, EditError> {
        let environment = self.after.environment();
        let files = match environment {
            Some(name) => &vec![environment::path(name)],
            None => &self.after.files,
        };
        for file in files {
            let path = self.directory.join(file);
            let read = path
                .canonicalize_utf8()
                .and_then(|real| Ok((std::fs::read_to_string(&real)?, real)));
            let (old, path) = read.map_err(|cause| EditError::File { path, cause })?;
            let current = self.texts.get(file).unwrap_or(&old);
            let changed = if environment.is_some() && new.is_some() {
                set(&declare(current, target), target, new.clone())
            } else {
                set(current, target, new.clone())
            };
            if let Some(new) = changed.filter(|new| new != current) {
                self.texts.insert(file.clone(), new.clone());
                self.changes.retain(|change| change.path != path);
                self.changes.push(Change { path, old, new });
            }
        }
        if !self.texts.is_empty() {
            self.after = load_with(
                &self.directory,
                environment,
                self.after.source_need,
                &self.texts,
            )
            .map_err(EditError::Refused)?;
        }
        Ok(self)
    }

    /// The error for an edit that did not produce the intended value.
    fn mismatch_error(&self) -> EditError {
        let path = self
            .changes
            .first()
            .map_or(&self.directory, |first| &first.path);
        EditError::NotAsMeant { path: path.clone() }
    }

    /// Writes the files and returns the updated declaration.
    fn write(self) -> Result<Loaded, EditError> {
        write(&self.changes)?;
        Ok(self.after)
    }
}

/// The old and new content of a file.
struct Change {
    /// With symlinks resolved.
    path: Utf8PathBuf,
    old: String,
    new: String,
}

/// Replaces all files or none. Every file is staged before the first rename, so a slow or failed write changes nothing.
fn write(changes: &[Change]) -> Result<(), EditError> {
    let staged = changes.iter().map(|change| {
        let staged = stage(&change.path, &change.new);
        staged.map_err(|cause| failed(change, cause))
    });
    let staged: Vec<StagedFile> = staged.collect::<Result<_, _>>()?;
    for (at, (change, staged)) in changes.iter().zip(staged).enumerate() {
        if let Err(cause) = staged.rename(change.path.as_ref()) {
            changes.iter().take(at).try_for_each(roll_back)?;
            return Err(failed(change, cause));
        }
    }
    Ok(())
}

fn failed(change: &Change, cause: std::io::Error) -> EditError {
    let path = change.path.clone();
    EditError::File { path, cause }
}

fn roll_back(change: &Change) -> Result<(), EditError> {
    let staged = stage(&change.path, &change.old);
    let result = staged.and_then(|staged| staged.rename(change.path.as_ref()));
    result.map_err(|cause| EditError::NotPutBack {
        path: change.path.clone(),
        cause,
    })
}

/// Stages `text` with the target's permissions and, if permitted, its owner and group.
fn stage(path: &Utf8Path, text: &str) -> std::io::Result<StagedFile> {
    // Hidden, so that it is not loaded as part of the declaration.
    let name = path.file_name().unwrap_or("mesh.toml");
    let temporary = path.with_file_name(format!(".{name}.{}.new", std::process::id()));
    let old = path.metadata()?;
    let (staged, file) = StagedFile::create(temporary.as_ref(), 0o600)?;
    // Only root can change the owner; other users can still set one of their own groups.
    if fchown(&file, Some(old.uid()), Some(old.gid())).is_err() {
        let _ = fchown(&file, None, Some(old.gid()));
    }
    write_synced(&file, text.as_bytes(), old.mode())?;
    Ok(staged)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    const MAIN: &str = "\
[mesh]   # ours
name = \"prod\"

[nodes.atlas]
tags = [\"eu\"]
[nodes.borealis] # slow
tags = [\"eu\"]
";
    const MORE: &str = "\
# Who sends the invoices.
[services.billing]
node = \"atlas\" # for now
";

    struct TestDir(tempfile::TempDir);

    impl TestDir {
        fn new() -> Self {
            let directory = Self(tempfile::tempdir().unwrap());
            std::fs::create_dir(directory.path().join("mesh.d")).unwrap();
            directory.write("mesh.toml", MAIN);
            directory.write("mesh.d/billing.toml", MORE);
            directory
        }
        fn path(&self) -> &Utf8Path {
            self.0.path().try_into().unwrap()
        }
        fn write(&self, path: &str, text: &str) {
            std::fs::write(self.path().join(path), text).unwrap();
        }
        fn read(&self, path: &str) -> String {
            std::fs::read_to_string(self.path().join(path)).unwrap()
        }
        fn nodes(&self, words: &[&str]) -> Result<Loaded, EditError> {
            let nodes: Vec<Selector> = words.iter().map(|word| word.parse().unwrap()).collect();
            set_nodes(
                self.path(),
                None,
                &ServiceName::new("billing").unwrap(),
                &nodes,
            )
        }
        fn hold(&self, node: &str, hold: Option<&Hold>) -> Result<Loaded, EditError> {
            set_hold(
                self.path(),
                None,
                &BTreeSet::from([NodeName::new(node).unwrap()]),
                hold,
            )
        }
        fn names(&self) -> Vec<String> {
            let mut names: Vec<String> = [self.path().to_owned(), self.path().join("mesh.d")]
                .iter()
                .flat_map(|directory| directory.read_dir_utf8().unwrap())
                .map(|entry| entry.unwrap().file_name().to_owned())
                .collect();
            names.sort();
            names
        }
    }

    #[test]
    fn assign_edits_only_declaring_file() {
        let directory = TestDir::new();
        let loaded = directory.nodes(&["@eu"]).unwrap();
        assert_eq!(loaded.mesh.services["billing"].nodes.len(), 2);
        assert_eq!(
            directory.read("mesh.d/billing.toml"),
            MORE.replace("atlas", "@eu")
        );
        directory.nodes(&["borealis", "atlas"]).unwrap();
        let two = "nodes = [\"borealis\", \"atlas\"] # for now";
        assert!(directory.read("mesh.d/billing.toml").contains(two));
        let loaded = directory.nodes(&[]).unwrap();
        assert!(loaded.mesh.services["billing"].nodes.is_empty());
        assert_eq!(directory.read("mesh.toml"), MAIN);
        assert_eq!(directory.names(), ["billing.toml", "mesh.d", "mesh.toml"]);
    }

    #[test]
    fn hold_is_set_and_removed() {
        let directory = TestDir::new();
        let mut hold = Hold {
            reason: "\"moving\" \\ house".into(),
            until: Some(jiff::civil::date(2026, 12, 1)),
        };
        directory.hold("borealis", Some(&hold)).unwrap();
        let text = directory.read("mesh.toml");
        assert!(text.contains("until = 2026-12-01"), "{text}");
        hold.until = None;
        let loaded = directory.hold("borealis", Some(&hold)).unwrap();
        assert_eq!(loaded.mesh.nodes["borealis"].hold, Some(hold));
        directory.hold("borealis", None).unwrap();
        assert_eq!(directory.read("mesh.toml"), MAIN);
    }

    #[test]
    fn an_invalid_edit_changes_nothing() {
        let directory = TestDir::new();
        let error = directory.nodes(&["zeus"]).unwrap_err();
        assert!(matches!(error, EditError::Refused(_)), "{error}");
        assert!(error.to_string().contains("unknown machine zeus"));
        let error = directory.nodes(&["@us", "atlas"]).unwrap_err();
        assert!(matches!(error, EditError::Refused(_)), "{error}");
        assert_eq!(directory.read("mesh.d/billing.toml"), MORE);
        assert_eq!(directory.names(), ["billing.toml", "mesh.d", "mesh.toml"]);
    }

    #[test]
    fn unknown_names_and_invalid_declarations_are_rejected() {
        let directory = TestDir::new();
        let name = ServiceName::new("biling").unwrap();
        let error = set_nodes(directory.path(), None, &name, &[]).unwrap_err();
        insta::assert_snapshot!(error, @"unknown service biling; did you mean billing?");
        let error = directory.hold("zeus", None).unwrap_err();
        insta::assert_snapshot!(error, @"unknown machine zeus");
        directory.write("mesh.toml", "[mesh]\n");
        let error = directory.hold("atlas", None).unwrap_err();
        assert!(matches!(error, EditError::Declaration(_)), "{error}");
    }

    #[test]
    fn inherited_hold_cannot_be_removed_from_one_machine() {
        let directory = TestDir::new();
        let text = format!("{MAIN}[defaults]\nhold = \"holidays\"\n");
        directory.write("mesh.toml", &text);
        let error = directory.hold("atlas", None).unwrap_err();
        assert!(matches!(error, EditError::HeldByDefault { .. }), "{error}");
        assert_eq!(directory.read("mesh.toml"), text);
    }

    #[test]
    fn hold_on_several_machines_is_all_or_nothing() {
        let directory = TestDir::new();
        let hold = Hold {
            reason: "moving".into(),
            until: None,
        };
        let nodes = |names: &[&str]| {
            let names = names.iter().map(|name| NodeName::new(name).unwrap());
            names.collect::<BTreeSet<_>>()
        };
        let both = nodes(&["atlas", "borealis"]);
        let loaded = set_hold(directory.path(), None, &both, Some(&hold)).unwrap();
        assert!(loaded.mesh.nodes.values().all(|node| node.hold.is_some()));
        set_hold(directory.path(), None, &both, None).unwrap();
        assert_eq!(directory.read("mesh.toml"), MAIN);
        let error = set_hold(
            directory.path(),
            None,
            &nodes(&["atlas", "zeus"]),
            Some(&hold),
        );
        assert!(matches!(error, Err(EditError::UnknownNode { .. })));
        assert_eq!(directory.read("mesh.toml"), MAIN);
    }

    #[test]
    fn readers_never_see_a_partly_applied_hold() {
        let directory = TestDir::new();
        let names: Vec<String> = (0..40).map(|number| format!("m{number}")).collect();
        let text: String = names
            .iter()
            .map(|name| format!("[nodes.{name}]\n"))
            .collect();
        let text = format!("{MAIN}{text}");
        directory.write("mesh.toml", &text);
        let nodes = names
            .iter()
            .map(|name| NodeName::new(name).unwrap())
            .collect();
        let hold = Hold {
            reason: "moving".into(),
            until: None,
        };
        let path = directory.path().join("mesh.toml");
        let (end, ended) = std::sync::mpsc::channel::<()>();
        let reader = std::thread::spawn(move || {
            let mut seen = BTreeSet::new();
            while ended.try_recv() == Err(std::sync::mpsc::TryRecvError::Empty) {
                let text = std::fs::read_to_string(&path).unwrap();
                seen.insert(text.matches("hold = ").count());
            }
            seen
        });
        set_hold(directory.path(), None, &nodes, Some(&hold)).unwrap();
        set_hold(directory.path(), None, &nodes, None).unwrap();
        drop(end);
        let seen = reader.join().unwrap();
        assert!(seen.iter().all(|held| [0, 40].contains(held)), "{seen:?}");
        assert_eq!(directory.read("mesh.toml"), text);
    }

    #[test]
    fn failed_write_of_one_file_changes_no_file() {
        let directory = TestDir::new();
        let more = "[nodes.cygnus]\n";
        directory.write("mesh.d/more.toml", more);
        let nodes = ["atlas", "cygnus"].map(|name| NodeName::new(name).unwrap());
        let hold = Hold {
            reason: "moving".into(),
            until: None,
        };
        let in_the_way = format!("mesh.d/.more.toml.{}.new", std::process::id());
        std::fs::create_dir(directory.path().join(&in_the_way)).unwrap();
        let error =
            set_hold(directory.path(), None, &nodes.clone().into(), Some(&hold)).unwrap_err();
        assert!(matches!(error, EditError::File { .. }), "{error}");
        assert_eq!(directory.read("mesh.toml"), MAIN);
        assert_eq!(directory.read("mesh.d/more.toml"), more);
        std::fs::remove_dir(directory.path().join(&in_the_way)).unwrap();
        set_hold(directory.path(), None, &nodes.into(), Some(&hold)).unwrap();
        assert!(directory.read("mesh.toml").contains("hold"));
        assert!(directory.read("mesh.d/more.toml").contains("hold"));
        let names = ["billing.toml", "mesh.d", "mesh.toml", "more.toml"];
        assert_eq!(directory.names(), names);
    }

    #[test]
    fn edit_preserves_owner_permissions_and_symlink() {
        let directory = TestDir::new();
        let real = directory.path().join("real.toml");
        let link = directory.path().join("mesh.d/billing.toml");
        std::fs::rename(&link, &real).unwrap();
        std::fs::set_permissions(&real, std::fs::Permissions::from_mode(0o640)).unwrap();
        std::os::unix::fs::symlink("../real.toml", &link).unwrap();
        // Only root can change the owner. For other users, the test checks the original owner.
        let _ = std::os::unix::fs::chown(&real, Some(65_534), Some(65_533));
        let owner = |path: &Utf8Path| {
            let metadata = path.metadata().unwrap();
            (metadata.uid(), metadata.gid())
        };
        let before = owner(&real);
        directory.nodes(&["borealis"]).unwrap();
        assert_eq!(owner(&real), before);
        assert!(link.is_symlink());
        let mode = real.metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o640);
        assert!(directory.read("real.toml").contains("borealis"));
    }
}
