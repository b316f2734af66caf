//! The store: sent releases, minted credentials and the journal.
//!
//! Every backend guarantees:
//! - Commits are atomic and durable, so minted credentials are on disk before they are sent.
//! - A damaged store is an error and never reads as empty. After a store is lost, every machine is behind, and the
//!   fence stops a new store from overwriting the old one's releases.
//! - Only names, times and digests can be read without a recipient's identity.

pub(crate) mod age_header;
mod backend;
mod cipher;
mod error;
mod etcd;
mod export;
mod files;
mod holder;
pub(crate) mod identity;
pub(crate) mod journal;
pub(crate) mod location;
mod memory;
mod mesh_store;
mod random;
mod recipients;
mod record;
mod s3;
pub(crate) mod sled;
mod variables;
mod vault;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use zeroize::Zeroizing;

use crate::compose::World;
use crate::mesh::Mesh;
use crate::provision::{Authorities, Identities, Provision, ProvisionId, Provisions, SiteIdentity};
use crate::state::deployment::{DeploymentUpdate, Deployments};
use crate::state::sent::{Fleet, Machine};
use crate::types::{Digest, Era, NodeName, Secret, SecretName, StoreId};

pub(crate) use backend::Compacted;
pub(crate) use error::BackendError;
pub use error::StoreError;
pub(crate) use export::Export;
pub(crate) use files::write_new;
pub use holder::Holder;
pub(crate) use holder::process_exists;
pub use identity::{Identity, IdentityError};
pub(crate) use identity::{default_path, open_age_file};
pub use journal::{BrokenLink, JournalRecord};
pub(crate) use journal::{Entry, Fence, GitCommit, Outcome, Touch, Touched};
pub(crate) use location::{ExitRelease, StoreLocation, StoreLock};
pub use memory::MemoryStore;
pub use mesh_store::MeshStore;
pub(crate) use mesh_store::{AccessChanges, StoreProfile, StoreSummary, has_key};
pub use random::SystemRandom;
pub(crate) use record::access::AddedRecipient;
pub(crate) use record::checkout::{CheckoutRecord, FileVersion, FileVersions};
pub(crate) use record::owner::StoreOwner;
pub(crate) use s3::{HttpFailure, HttpTransport, Objects, Patience, S3Error, StoredObject};
pub use sled::directory::StoreDir;
pub(crate) use sled::lock::Unlocked;
pub use sled::lock::{LockError, MeshLock};
pub(crate) use sled::newest_push;

/// The size limit for stored file content. Larger files are kept only on their machine.
pub const MAX_CONTENT_BYTES: usize = 64 * 1024;

/// Persistent storage for a mesh's state.
pub trait Store {
    /// Loads a consistent snapshot of the state.
    ///
    /// # Errors
    /// Fails if the store is missing, damaged, encrypted for other recipients, or busy for too long.
    fn load(&mut self) -> Result<State, StoreError>;

    /// Applies the changes atomically and syncs them to disk.
    ///
    /// # Errors
    /// Fails like [`Store::load`], with [`StoreError::NotLocked`] without the mesh lock, or if content is too large or
    /// does not match its digest. No change is applied in these cases.
    fn commit(&mut self, changes: &[Change]) -> Result<(), StoreError>;

    /// Reads file content by digest, or `None` if it is not stored.
    ///
    /// # Errors
    /// Those of [`Store::load`].
    fn content(&mut self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError>;

    /// Reads several file contents at once, skipping those that are not stored.
    ///
    /// # Errors
    /// Those of [`Store::load`].
    fn contents(&mut self, digests: &BTreeSet<Digest>) -> Result<Contents, StoreError> {
        let mut found = Contents::new();
        for digest in digests {
            if let Some(bytes) = self.content(digest)? {
                found.insert(*digest, Arc::new(bytes));
            }
        }
        Ok(found)
    }

    /// The `last` newest entries of the journal, oldest first; at most [`JournalRecord::MAX_LISTED`].
    ///
    /// # Errors
    /// Those of [`Store::load`].
    fn journal(&mut self, last: usize) -> Result<Vec<JournalRecord>, StoreError>;

    /// Verifies the journal's hash chain and returns the first broken link, if any.
    ///
    /// # Errors
    /// Those of [`Store::load`].
    fn check_journal(&mut self) -> Result<Option<BrokenLink>, StoreError>;

    /// Announces a wait, so that the store frees anything that blocks readers. The mesh lock stays held.
    fn idle(&mut self) {}
}

/// Contents by digest.
pub type Contents = BTreeMap<Digest, Arc<Zeroizing<Vec<u8>>>>;

/// The store's data, except for file contents and the journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct State {
    /// The store's unique id.
    pub id: StoreId,
    /// The era given to newly minted credentials.
    pub era: Era,
    /// The number of the last push, or 0 before the first.
    pub push: u64,
    /// All provisions.
    pub provisions: Provisions,
    /// The mesh's certificate authorities and site identities.
    pub identities: Identities,
    /// The recorded state of each machine.
    pub fleet: Fleet,
    /// Rollouts, rollbacks and kept versions.
    pub deployments: Deployments,
}

impl State {
    /// The state of a new store.
    pub fn new(id: StoreId, era: Era) -> Self {
        Self {
            id,
            era,
            push: 0,
            provisions: Provisions::default(),
            identities: Identities::default(),
            fleet: Fleet::new(),
            deployments: Deployments::default(),
        }
    }

    /// The digests of all files in sent releases and unresolved attempts, including those at former locations.
    /// Also those of rollouts and rollbacks in progress. [`Change::KeepContents`] must keep all of them.
    pub fn contents(&self) -> BTreeSet<Digest> {
        let releases = self.fleet.values().flat_map(Machine::releases);
        let masks = releases.filter_map(|release| release.masks());
        self.fleet
            .values()
            .flat_map(Machine::releases)
            .flat_map(|manifest| manifest.services.values())
            .flat_map(|service| service.files.digests())
            .chain(self.deployments.contents())
            .chain(masks.flat_map(|masks| masks.values().flatten().copied()))
            .collect()
    }

    /// Combines the state with a declaration, as input to the composition rules.
    pub fn world<'a>(&'a self, mesh: &'a Mesh) -> World<'a> {
        World::new(mesh, &self.provisions, &self.fleet)
            .with_identities(&self.identities)
            .with_deployments(&self.deployments)
    }

    /// Applies a change, ignoring changes to file contents and the journal.
    pub(super) fn apply(&mut self, change: &Change) {
        match change {
            Change::Push(number) => self.push = *number,
            Change::Provision(id, provision) => {
                self.provisions.insert(id.clone(), provision.clone());
            }
            Change::Secret(name, value) => {
                self.provisions.secrets.insert(name.clone(), value.clone());
            }
            Change::StoredSecret(name, value) => {
                let secrets = &mut self.provisions.stored_secrets;
                secrets.insert(name.clone(), value.clone());
            }
            Change::Authorities(authorities) => {
                self.identities.set_authorities(authorities.clone());
            }
            Change::Identity(site, identity) => {
                self.identities.insert(site.clone(), identity.clone());
            }
            Change::Deployments(update) => self.deployments.apply(update),
            Change::ForgetIdentity(site) => self.identities.remove(site),
            Change::Machine(node, machine) => {
                self.fleet.insert(node.clone(), machine.clone());
            }
            Change::ForgetMachine(node) => {
                self.fleet.remove(node);
            }
            Change::Content(..) | Change::KeepContents(_) | Change::Journal(_) => {}
        }
    }
}

/// One change of a commit.
#[derive(Clone, PartialEq, Eq)]
pub enum Change {
    /// Sets the number of the push that is starting.
    Push(u64),
    /// Inserts or replaces a provision.
    Provision(ProvisionId, Provision),
    /// Inserts or replaces a generated secret.
    Secret(SecretName, Secret),
    /// Inserts or replaces a secret that an operator has set.
    StoredSecret(SecretName, Secret),
    /// Replaces all certificate authorities. There must be at least one.
    Authorities(Authorities),
    /// Inserts or replaces a site's identity.
    Identity(NodeName, SiteIdentity),
    /// Removes a site's identity.
    ForgetIdentity(NodeName),
    /// Inserts or replaces a machine's state.
    Machine(NodeName, Machine),
    /// Removes a machine's state.
    ForgetMachine(NodeName),
    /// Stores file content of at most [`MAX_CONTENT_BYTES`] bytes, unless it is already stored.
    Content(Digest, Arc<Zeroizing<Vec<u8>>>),
    /// Removes all file contents except these. See [`State::contents`].
    KeepContents(BTreeSet<Digest>),
    /// Appends a journal entry. The store numbers and chains it.
    Journal(Entry),
    /// Updates rollouts, rollbacks and kept versions.
    Deployments(DeploymentUpdate),
}

/// Prints no secrets: provisions redact theirs, and file content is shown as a size.
impl fmt::Debug for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Push(number) => write!(f, "Push({number})"),
            Self::Provision(id, provision) => write!(f, "Provision({id}, {provision:?})"),
            Self::Secret(name, _) => write!(f, "Secret({name})"),
            Self::StoredSecret(name, _) => write!(f, "StoredSecret({name})"),
            Self::Authorities(all) => write!(f, "Authorities({})", all.all().len()),
            Self::Identity(site, identity) => {
                write!(f, "Identity({site}, {})", identity.newest().number)
            }
            Self::ForgetIdentity(site) => write!(f, "ForgetIdentity({site})"),
            Self::Machine(node, machine) => write!(f, "Machine({node}, {machine:?})"),
            Self::ForgetMachine(node) => write!(f, "ForgetMachine({node})"),
            Self::Content(digest, bytes) => write!(f, "Content({digest:?}, {})", bytes.len()),
            Self::KeepContents(kept) => write!(f, "KeepContents({})", kept.len()),
            Self::Deployments(update) => write!(f, "Deployments({:?})", update.services.keys()),
            Self::Journal(entry) => write!(f, "Journal({entry:?})"),
        }
    }
}

/// Rejects content that is too large or does not match its digest.
fn check_contents(changes: &[Change]) -> Result<(), StoreError> {
    for change in changes {
        let Change::Content(digest, bytes) = change else {
            continue;
        };
        if bytes.len() > MAX_CONTENT_BYTES {
            return Err(StoreError::ContentTooLarge {
                digest: *digest,
                size: bytes.len(),
            });
        }
        if Digest::of(bytes) != *digest {
            return Err(StoreError::ContentDiffers { digest: *digest });
        }
    }
    Ok(())
}
