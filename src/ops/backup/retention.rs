//! Decides which backups may go. A backup with less data never displaces the last one that has that data.

use std::fmt;
use std::path::PathBuf;

use super::directory::{BackupDirectory, Content, Part, Position};
use crate::data::Result;
use crate::state::data::DataRecords;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

/// A part that is empty or omitted, although an earlier backup has content in it.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct EmptiedPart {
    /// The provider, or the service with `persist`.
    pub service: ServiceName,
    /// The database or path.
    pub name: String,
    /// The machine.
    pub node: NodeName,
    /// The newest backup with content in this part, which `--keep` does not delete.
    pub last_content: PathBuf,
    /// Whether the new backup lacks the part, or has only some paths inside it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub omitted: bool,
    #[serde(skip)]
    is_narrowed: bool,
    #[serde(skip)]
    pub archive: PathBuf,
    #[serde(skip)]
    pub position: Position,
}

impl EmptiedPart {
    pub fn warning(&self) -> Finding {
        FindingKind::Data
            .warning(self)
            .of(&self.service)
            .on(&self.node)
    }

    fn is_for(&self, part: &Part) -> bool {
        (&self.service, &self.name, &self.node) == (&part.service, &part.name, &part.node)
    }
}

impl fmt::Display for EmptiedPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            service,
            name,
            node,
            ..
        } = self;
        let earlier = self.last_content.display();
        let state = match (self.omitted, self.is_narrowed) {
            (false, _) => "empty",
            (true, false) => "not backed up",
            (true, true) => "only partly backed up",
        };
        write!(
            f,
            "{name} of {service} on {node} is {state}, unlike in {earlier}"
        )
    }
}

impl BackupDirectory {
    fn parts(&self) -> impl Iterator<Item = &Part> + Clone {
        self.index.parts.iter().flatten()
    }

    /// Gives the parts the current names of their machines. The index on disk stays as it is.
    pub fn follow_renamed_nodes(&mut self, records: &DataRecords) {
        for part in self.index.parts.iter_mut().flatten() {
            if let Some(current) = records.renamed_nodes.get(&part.node) {
                part.node.clone_from(current);
            }
        }
    }

    /// Whether this backup has parts of `service`, and none has content.
    pub fn has_only_empty_parts(&self, service: &ServiceName) -> bool {
        let mut parts = self
            .parts()
            .filter(|part| part.service == *service)
            .peekable();
        parts.peek().is_some() && parts.all(|part| part.content != Content::Present)
    }

    /// Whether the empty parts of `service` are no loss.
    pub fn accepts_empty(&self, service: &ServiceName) -> bool {
        self.parts()
            .any(|part| part.service == *service && part.content == Content::Accepted)
    }

    /// `earlier` has the newest backup first. `current_name` gives today's name of a service.
    pub fn emptied_parts(
        &self,
        earlier: &[Self],
        current_name: impl Fn(&ServiceName) -> ServiceName,
    ) -> Vec<EmptiedPart> {
        let emptied = |part: &Part| {
            let mut states = earlier.iter().filter_map(|backup| {
                let (service, content) = self.earlier_content(part, backup, &current_name)?;
                Some((backup, service, content))
            });
            let (backup, service, content) =
                states.find(|(.., content)| *content != Content::Empty)?;
            (content == Content::Present).then(|| backup.last_with(part, service, false))
        };
        let empty = self.parts().filter(|part| part.content == Content::Empty);
        empty.filter_map(emptied).collect()
    }

    /// The parts of `earlier` that no later backup covers, apart from the `emptied` ones. An incomplete backup reports
    /// its own gaps.
    pub fn omitted_parts(
        &self,
        earlier: &[Self],
        emptied: &[EmptiedPart],
        records: &DataRecords,
        current_name: impl Fn(&ServiceName) -> ServiceName,
    ) -> Vec<EmptiedPart> {
        let covers = |later: &Part, part: &Part| {
            let service = current_name(&part.service);
            let data = records.services.get(&service);
            current_name(&later.service) == service
                && contains(&later.name, &part.name)
                && (later.node == part.node
                    || data.is_some_and(|data| data.has_moved_from(&part.node, &part.name)))
        };
        let (mut settled, mut omitted) = (self.settled_parts().collect::<Vec<_>>(), Vec::new());
        let successors = [self].into_iter().chain(earlier);
        for (backup, _) in earlier
            .iter()
            .zip(successors)
            .take_while(|(_, next)| self.is_complete() && !next.index.accepts_omissions)
        {
            let reported = self.parts().filter(|own| {
                emptied
                    .iter()
                    .any(|one| one.last_content == backup.path && one.is_for(own))
            });
            let later: Vec<_> = settled.iter().copied().chain(reported).collect();
            for part in backup.settled_parts() {
                if part.content == Content::Present && !later.iter().any(|one| covers(one, part)) {
                    omitted.push(EmptiedPart {
                        is_narrowed: self
                            .parts()
                            .any(|own| own.name != part.name && covers(part, own)),
                        ..backup.last_with(part, &part.service, true)
                    });
                }
            }
            settled.extend(backup.settled_parts());
        }
        omitted
    }

    /// The parts that can replace those of an earlier backup.
    fn settled_parts(&self) -> impl Iterator<Item = &Part> {
        self.parts()
            .filter(|part| part.content != Content::Empty && self.has_archive(&part.service))
    }

    /// `service` is the name in this backup.
    fn last_with(&self, part: &Part, service: &ServiceName, omitted: bool) -> EmptiedPart {
        EmptiedPart {
            service: part.service.clone(),
            name: part.name.clone(),
            node: part.node.clone(),
            last_content: self.path.clone(),
            omitted,
            is_narrowed: false,
            archive: self.archive(service),
            position: self.index.position(),
        }
    }

    /// The content of `part` in `backup`, with the name that its service had there.
    fn earlier_content<'b>(
        &self,
        part: &Part,
        backup: &'b Self,
        current_name: impl Fn(&ServiceName) -> ServiceName,
    ) -> Option<(&'b ServiceName, Content)> {
        let mut services = backup.index.services.iter();
        let service = services.find(|name| {
            current_name(name) == current_name(&part.service) && backup.has_archive(name)
        })?;
        let Some(parts) = &backup.index.parts else {
            return Some((service, Content::Present));
        };
        // The data of a machine that this backup lacks has moved to another one.
        let has_left = |node: &NodeName| {
            let mut own = self.parts().filter(|own| own.service == part.service);
            own.all(|own| own.node != *node)
        };
        let same = parts.iter().filter(|other| {
            other.service == *service
                && overlap(&other.name, &part.name)
                && (other.node == part.node || has_left(&other.node))
        });
        let fullest = same
            .map(|other| other.content)
            .min_by_key(|content| *content != Content::Present);
        Some((service, fullest?))
    }

    /// Deletes those of `earlier` that are older than the `keep` newest complete backups, and adds their paths to
    /// `removed`. Deletes none unless this backup is complete.
    pub fn prune(
        &self,
        earlier: &[Self],
        keep: usize,
        emptied: &[EmptiedPart],
        removed: &mut Vec<PathBuf>,
    ) -> Result<()> {
        let mut complete = [self]
            .into_iter()
            .chain(earlier)
            .filter(|one| one.is_complete());
        let oldest_kept = complete.nth(keep.saturating_sub(1));
        let Some(oldest_kept) = oldest_kept.filter(|_| self.is_complete()) else {
            return Ok(());
        };
        for backup in earlier {
            let Self { path, index, .. } = backup;
            let is_needed = emptied.iter().any(|part| part.last_content == *path);
            if index.position() < oldest_kept.index.position() && !is_needed {
                backup.remove()?;
                removed.push(path.clone());
            }
        }
        Ok(())
    }
}

/// Whether two databases are the same, or two paths are after `persist` was widened or narrowed.
fn overlap(one: &str, other: &str) -> bool {
    contains(one, other) || contains(other, one)
}

fn contains(outer: &str, inner: &str) -> bool {
    outer == inner || (outer.ends_with('/') && inner.starts_with(outer))
}
