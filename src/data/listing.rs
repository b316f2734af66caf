//! Compares the persistent files of several machines, file by file.

use std::collections::BTreeMap;

use super::Result;
use super::action::{Action, Call, CopyRole};
use super::control::DataControl;
use super::streams::Answer;
use crate::delivery::sanitize;
use crate::state::data::{Item, Place};

/// About two million files.
const MAX_LISTING_MIB: usize = 256;
const DIRECTORY: &str = "directory";

pub(crate) struct UnsavedFiles {
    pub names: String,
    /// The edits of `persist` and `caches`. `None` if the declared `persist` has the files, and has yet to arrive.
    pub remedies: Option<String>,
}

/// The type or checksum of each path.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Listing(BTreeMap<Vec<u8>, String>);

#[derive(Debug)]
pub(super) struct ConflictingPath(pub String);

fn shown(path: &[u8]) -> String {
    sanitize(&String::from_utf8_lossy(path))
}

impl Listing {
    /// Adds the lines `CONTENT  ./NAME` of one item. `None` unless the answer is whole.
    fn read(&mut self, item: &str, answer: &[u8]) -> Option<()> {
        let lines = answer
            .strip_suffix(b"end\n")
            .filter(|lines| lines.is_empty() || lines.ends_with(b"\n"))?;
        for line in lines
            .split(|byte| *byte == b'\n')
            .filter(|line| !line.is_empty())
        {
            let (content, name) =
                line.split_at_checked(line.iter().position(|byte| *byte == b' ')?)?;
            let path = [item.as_bytes(), name.strip_prefix(b"  ./")?].concat();
            self.0
                .insert(path, String::from_utf8_lossy(content).into_owned());
        }
        Some(())
    }

    /// A file that `other` lacks, or has with other contents.
    pub fn first_missing_from(&self, other: &Self) -> Option<String> {
        let mut files = self.0.iter().filter(|(_, content)| *content != DIRECTORY);
        files
            .find(|(path, content)| other.0.get(*path) != Some(content))
            .map(|(path, _)| shown(path))
    }

    /// Adds the files of `other`. If a path has different contents in both, returns it and changes nothing.
    pub fn merge(&mut self, mut other: Self) -> std::result::Result<(), ConflictingPath> {
        let conflict = other
            .0
            .iter()
            .find(|(path, content)| self.0.get(*path).is_some_and(|own| own != *content));
        if let Some((path, _)) = conflict {
            return Err(ConflictingPath(shown(path)));
        }
        self.0.append(&mut other.0);
        Ok(())
    }
}

impl DataControl<'_> {
    pub(super) fn list(&self, place: &Place, items: &[Item], copy: CopyRole) -> Result<Listing> {
        let mut listing = Listing::default();
        for item in items {
            let call = Call::new(Action::List, place, std::slice::from_ref(item)).reading(copy);
            let mut answer = Answer::with_limit(MAX_LISTING_MIB);
            self.stream(call, &mut answer)?;
            listing
                .read(item.name(), &answer.bytes)
                .ok_or_else(|| self.error(call, "the answer is incomplete"))?;
        }
        Ok(listing)
    }

    /// A file at `place` that the release does not deliver in this form, outside the `excluded` paths.
    pub fn first_own_file(
        &self,
        place: &Place,
        items: &[Item],
        excluded: &[String],
    ) -> Result<Option<String>> {
        let call = Call::new(Action::FindOwnFile, place, items);
        let answer = self.ask(Call { excluded, ..call })?;
        match answer.lines().find_map(|line| line.strip_prefix("file ")) {
            Some(file) => Ok(Some(sanitize(file))),
            None if answer.lines().last() == Some("end") => Ok(None),
            None => Err(self.error(call, "the answer is incomplete")),
        }
    }

    /// The files outside `persist` that the service would leave at `place`.
    pub fn unsaved_files(&self, place: &Place) -> Result<Option<UnsavedFiles>> {
        let answer = self.ask(Call::new(Action::FindUnsaved, place, &[]))?;
        let field = |key| answer.lines().find_map(|line| line.strip_prefix(key));
        Ok(field("files ").map(|names| UnsavedFiles {
            names: sanitize(names),
            remedies: field("remedies ").map(sanitize),
        }))
    }

    /// Whether the service's directory at `place` has anything at `path`.
    pub fn has_path(&self, place: &Place, path: &str) -> Result<bool> {
        let call = Call {
            subpath: Some(path),
            ..Call::new(Action::FindPath, place, &[])
        };
        Ok(self.ask(call)?.lines().any(|line| line == "found"))
    }

    /// A file at `from` that `to` lacks. The source is read first, since both may be one mount that gains files.
    pub fn first_unique_file(
        &self,
        from: &Place,
        to: &Place,
        items: &[Item],
    ) -> Result<Option<String>> {
        let source = self.list(from, items, CopyRole::Live)?;
        Ok(source.first_missing_from(&self.list(to, items, CopyRole::Live)?))
    }
}

#[cfg(test)]
mod tests {
    use super::Listing;

    fn listing(lines: &str) -> Listing {
        let mut listing = Listing::default();
        listing
            .read("uploads/", format!("{lines}end\n").as_bytes())
            .unwrap();
        listing
    }

    #[test]
    fn an_empty_or_cut_answer_is_no_listing() {
        for answer in ["", "1  ./a\n", "1  ./weekend\n", "garbage\nend\n"] {
            assert_eq!(
                Listing::default().read("uploads/", answer.as_bytes()),
                None,
                "{answer}"
            );
        }
    }

    #[test]
    fn only_files_count_as_missing() {
        let target = listing("1  ./a\n");
        assert_eq!(
            listing("directory  ./d\n1  ./a\n").first_missing_from(&target),
            None
        );
        assert_eq!(
            listing("2  ./a\n").first_missing_from(&target).unwrap(),
            "uploads/a"
        );
        assert_eq!(
            listing("1  ./b  c\n").first_missing_from(&target).unwrap(),
            "uploads/b  c"
        );
    }

    #[test]
    fn a_conflict_merges_nothing() {
        let mut all = listing("1  ./b\n");
        assert_eq!(
            all.merge(listing("1  ./a\ndirectory  ./b\n"))
                .unwrap_err()
                .0,
            "uploads/b"
        );
        all.merge(listing("1  ./b\n2  ./c\n")).unwrap();
        assert_eq!(all, listing("1  ./b\n2  ./c\n"));
    }
}
