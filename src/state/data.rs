//! Where each service's data is, and the transfers in progress. These types are stored, so they may only gain optional fields.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::edits::{Edit, EditRecord, Verdict};
use super::handovers::Handovers;
use crate::kinds::{DatabaseTraits, Endpoint};
use crate::types::{AbsolutePath, Digest, NodeName, ServiceName, is_loopback};

/// The oldest are dropped first.
const MAX_FORMER_COPIES: usize = 1024;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DataRecords {
    pub services: BTreeMap<ServiceName, ServiceData>,
    /// The fenced machines whose disk is a clone of another machine's.
    pub clones: BTreeSet<NodeName>,
    #[serde(default, skip_serializing_if = "Handovers::is_empty")]
    pub handovers: Handovers,
    /// Whether `grid restore --all` has found a lost store or machine, and has yet to finish.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_recovering: bool,
    /// Whether that command has imported this store from an export that lacks later pushes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_outdated_import: bool,
    /// The position of the last `grid backup --all` among the backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_order: Option<Timestamp>,
    /// The current name of each renamed machine with data, by the former name, which earlier backups still have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub renamed_nodes: BTreeMap<NodeName, NodeName>,
    /// By provider: the unmarked databases that the operator has accepted to leave out of backups.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub omitted_databases: BTreeMap<ServiceName, BTreeSet<String>>,
    /// The undelivered edits that could take a service away from its data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edits: Vec<EditRecord>,
    /// The declared connections in clear, job queues and open routes that a machine had. They may return after a loss.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub exposures: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServiceData {
    /// One for each database of a provider, or for each machine of a service with `persist`.
    pub copies: Vec<LiveCopy>,
    pub former: Vec<FormerCopy>,
    pub transfer: Option<Transfer>,
    /// The time of the last complete backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup: Option<Timestamp>,
    /// The time of the backup that was last restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_backup: Option<Timestamp>,
    /// The services that have run no migration since a restore gave them the data of another version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restored_schemas: BTreeMap<ServiceName, RestoredSchema>,
}

/// The version of a service whose migration ran last on some data. Archives have it too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SchemaVersion {
    pub id: Digest,
    /// The digest of the version's files, image and migration. Unlike the ID, it is equal across environments.
    pub code: Digest,
    /// A push that delivered the version, unless it comes from another environment.
    pub push: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RestoredSchema {
    /// The time of the backup.
    pub backup: Timestamp,
    pub version: Option<SchemaVersion>,
    /// The last push whose migration the data is known to have.
    pub last_push: Option<u64>,
    /// Whether the data's machine returned to a snapshot instead. `backup` is then the time when grid noticed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_snapshot: bool,
}

/// A database server, or a machine's root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    pub node: NodeName,
    pub address: String,
    pub root: AbsolutePath,
    pub server: Option<Endpoint>,
    /// For the files of a renamed service: the name under which they are still kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_name: Option<ServiceName>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LiveCopy {
    /// `None` for persistent paths.
    pub database: Option<String>,
    pub place: Place,
    /// Rises with each move, and is also written on the server, so that an outdated copy shows. 0 if it is not written.
    pub number: u64,
    /// Whether the copy was ever seen with content.
    pub has_content: bool,
    /// The place that the service is about to use, unless that is known to have this copy.
    pub destination: Option<(Place, CopyState)>,
    /// Whether `--accept-data` has allowed an empty copy here, on which the service has yet to start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_absent: bool,
    /// The highest number that any server may have for this database, if grid has written one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved_number: Option<u64>,
    /// Whether these files must not be left behind: they were once the only copy, or a move has begun to merge them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unique: bool,
    /// Whether the last inspection found no file here that the remaining machines lack.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_redundant: bool,
    /// The push that last recorded a migration of this database on its machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamped_push: Option<u64>,
}

/// The data at a place, compared with the live copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum CopyState {
    Unknown,
    Empty,
    Outdated,
    /// The live copy, or one that the operator made.
    Usable,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerCopy {
    pub database: Option<String>,
    pub place: Place,
    /// The tag of the move that shut its writers out.
    pub shut_by: Option<String>,
}

/// A restore, a move or a backup that keeps writers out. It is stored before it changes a machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub command: String,
    /// Names the copies that it keeps.
    pub tag: String,
    /// The number of the new copies, once they are whole. The transfer is then finished rather than undone.
    pub committed: Option<u64>,
    /// The places that have yet to be finished or undone.
    pub parts: Vec<Part>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    pub place: Place,
    pub is_target: bool,
    pub items: Vec<Item>,
    /// The users of the items, some of which are stopped while the place is shut.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consumers: Vec<Consumer>,
}

/// An instance of a service that uses a database server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Consumer {
    pub service: ServiceName,
    pub place: Place,
    /// Whether the running release has a worker or a schedule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_background_work: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Item {
    /// With the account of its writer.
    Database { name: String, account: String },
    /// As declared: a directory has a trailing slash.
    Path(String),
}

impl DataRecords {
    pub fn verdict(&self, name: &ServiceName, edit: &Edit) -> Option<&Verdict> {
        let mut records = self.edits.iter();
        let found = records.find(|record| record.service == *name && record.edit == *edit);
        found.map(|record| &record.verdict)
    }

    pub fn has_accepted_edit(&self, name: &ServiceName) -> bool {
        let mut records = self.edits.iter();
        records.any(|record| record.service == *name && record.verdict == Verdict::Accepted)
    }
}

impl Item {
    pub fn traits(&self) -> DatabaseTraits {
        DatabaseTraits::of(self.database())
    }

    pub fn database(&self) -> Option<&str> {
        match self {
            Self::Database { name, .. } => Some(name),
            Self::Path(_) => None,
        }
    }

    pub fn name(&self) -> &str {
        let (Self::Database { name, .. } | Self::Path(name)) = self;
        name
    }
}

impl Place {
    /// Whether both places name one port of one machine, by its address or by a loopback address.
    pub fn is_same_local_port(&self, other: &Self) -> bool {
        let local_port = |place: &Self| {
            let server = place.server.as_ref()?;
            (is_loopback(&server.host) || server.host == place.address).then_some(server.port)
        };
        self.address == other.address
            && local_port(self).is_some_and(|port| local_port(other) == Some(port))
    }

    /// Whether both places name one database server.
    pub fn is_same_server(&self, other: &Self) -> bool {
        let Some(server) = self.server.as_ref().filter(|_| self.server == other.server) else {
            return false;
        };
        !is_loopback(&server.host) || self.address == other.address
    }

    /// Ignores the machine's name.
    pub fn is_same_disk(&self, other: &Self) -> bool {
        (&self.address, &self.root, &self.server) == (&other.address, &other.root, &other.server)
            && self.former_name == other.former_name
    }

    /// The name under which the machine keeps the data of `service`.
    pub fn holder<'a>(&'a self, service: &'a ServiceName) -> &'a ServiceName {
        self.former_name.as_ref().unwrap_or(service)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            node,
            address,
            root,
            ..
        } = self;
        match (&self.server, &self.former_name) {
            (Some(server), _) => write!(f, "{node} ({})", server.authority()),
            (None, Some(name)) => write!(f, "{node} ({address}:{root}/data/{name})"),
            (None, None) => write!(f, "{node} ({address}:{root})"),
        }
    }
}

impl LiveCopy {
    pub fn new(database: Option<&str>, place: Place) -> Self {
        Self {
            database: database.map(str::to_owned),
            place,
            number: 0,
            has_content: false,
            destination: None,
            may_be_absent: false,
            reserved_number: None,
            is_unique: false,
            is_redundant: false,
            stamped_push: None,
        }
    }

    pub fn traits(&self) -> DatabaseTraits {
        DatabaseTraits::of(self.database.as_deref())
    }

    /// A new number must exceed this one.
    pub fn highest_number(&self) -> u64 {
        self.number.max(self.reserved_number.unwrap_or(0))
    }

    /// The copy's name in messages.
    pub fn describe(&self, service: &ServiceName) -> String {
        match &self.database {
            _ if self.traits().may_be_empty => format!("the data of {service}"),
            Some(database) => format!("database {database} of {service}"),
            None => format!("the persistent data of {service}"),
        }
    }

    /// Those of a service's `items` that belong to this copy.
    pub fn select(&self, items: &[Item]) -> Vec<Item> {
        let is_own = |item: &&Item| item.database() == self.database.as_deref();
        items.iter().filter(is_own).cloned().collect()
    }

    pub fn finding_at(&self, place: &Place) -> CopyState {
        match &self.destination {
            Some((destination, finding)) if destination == place => *finding,
            _ if self.place == *place => CopyState::Usable,
            _ => CopyState::Unknown,
        }
    }
}

impl ServiceData {
    /// Whether a place is not yet known to serve its copy.
    pub fn is_flagged(&self) -> bool {
        self.copies.iter().any(|copy| copy.destination.is_some())
    }

    pub fn former_at(&self, database: Option<&str>, place: &Place) -> Option<&FormerCopy> {
        self.former.iter().find(|former| {
            former.database.as_deref() == database && former.place.is_same_disk(place)
        })
    }

    /// Whether the database or path `name` has left `node`, and is known to be part of a live copy. The records do not
    /// name a move's target, so no later copy may have been abandoned either.
    pub fn has_moved_from(&self, node: &NodeName, name: &str) -> bool {
        let is_own = |database: Option<&str>| database.is_none_or(|database| database == name);
        let live = self
            .copies
            .iter()
            .filter(|copy| is_own(copy.database.as_deref()));
        let mut later: Vec<_> = live.map(|copy| &copy.place).collect();
        if later.iter().any(|place| place.node == *node) {
            return false;
        }
        for former in self
            .former
            .iter()
            .rev()
            .filter(|copy| is_own(copy.database.as_deref()))
        {
            let has_stayed = later.iter().any(|place| {
                place.node == former.place.node || place.is_same_server(&former.place)
            });
            if former.shut_by.is_none() && !has_stayed {
                return false;
            }
            if former.place.node == *node {
                return true;
            }
            later.push(&former.place);
        }
        false
    }

    /// The other names under which the service has or had files.
    pub fn former_names(&self) -> impl Iterator<Item = &ServiceName> {
        let live = self.copies.iter().map(|copy| &copy.place);
        live.chain(self.former.iter().map(|copy| &copy.place))
            .filter_map(|place| place.former_name.as_ref())
    }

    /// Must be stored before `number` is written on a server, whose answer may be lost.
    pub fn reserve_number(&mut self, items: &[Item], number: u64) {
        for copy in self
            .copies
            .iter_mut()
            .filter(|copy| !copy.select(items).is_empty())
        {
            copy.reserved_number = Some(number);
        }
    }

    /// Drops parts of the transfer, and the transfer with its last part.
    pub fn end_parts(&mut self, has_ended: impl Fn(&Part) -> bool) {
        self.transfer.take_if(|transfer| {
            transfer.parts.retain(|part| !has_ended(part));
            transfer.parts.is_empty()
        });
    }

    /// Makes the data at `place` the live copy, instead of the copy at `index`.
    pub fn relocate(&mut self, index: usize, place: &Place, number: u64, shut_by: Option<&str>) {
        let Some(copy) = self.copies.get_mut(index) else {
            return;
        };
        let (old, database) = (
            std::mem::replace(&mut copy.place, place.clone()),
            copy.database.clone(),
        );
        if number != copy.number || !old.is_same_disk(place) {
            copy.stamped_push = None;
        }
        if number < copy.number {
            copy.reserved_number = Some(copy.highest_number());
        }
        (copy.number, copy.destination, copy.may_be_absent) = (number, None, false);
        copy.is_redundant = false;
        self.former
            .retain(|former| former.database != database || !former.place.is_same_disk(place));
        if !old.is_same_disk(place) {
            self.add_former(database, old, shut_by);
        }
    }

    /// Records that `place` has a clone of the copy at `index`, with the same number but perhaps older data.
    pub fn add_clone(&mut self, index: usize, place: &Place) {
        let Some(copy) = self.copies.get_mut(index) else {
            return;
        };
        let database = copy.database.clone();
        if database.is_some() {
            copy.reserved_number = Some(copy.highest_number().max(copy.number.saturating_add(1)));
        }
        if self.former_at(database.as_deref(), place).is_none() {
            self.add_former(database, place.clone(), None);
        }
    }

    /// Forbids leaving the files at `place` behind.
    pub fn keep_files(&mut self, place: &Place) {
        for copy in self.copies.iter_mut().filter(|copy| copy.place == *place) {
            (copy.is_unique, copy.is_redundant) = (true, false);
        }
    }

    /// Makes the files at `place` a former copy.
    pub fn retire_files(&mut self, place: &Place, shut_by: Option<&str>) {
        self.copies.retain(|copy| copy.place != *place);
        self.add_former(None, place.clone(), shut_by);
    }

    fn add_former(&mut self, database: Option<String>, place: Place, shut_by: Option<&str>) {
        self.former
            .retain(|former| former.database != database || former.place != place);
        self.former.push(FormerCopy {
            database,
            place,
            shut_by: shut_by.map(str::to_owned),
        });
        self.former
            .drain(..self.former.len().saturating_sub(MAX_FORMER_COPIES));
    }
}
