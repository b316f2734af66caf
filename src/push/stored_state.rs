//! The state that a push works on, with its store. A change is in memory at once, and on disk after the next commit.

use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use super::PushOptions;
use super::batch::Send;
use super::cached_state::CachedState;
use super::versions::{Catalog, Record, Versions};
use crate::state::bundle::Content;
use crate::state::data::DataRecords;
use crate::state::deployment::{Deployment, DeploymentUpdate};
use crate::state::drains::OpenDrain;
use crate::state::health::HealthRecords;
use crate::state::images::ImageRecord;
use crate::state::maintenance::Windows;
use crate::state::manifest::Grant;
use crate::state::sent::Machine;
use crate::store::{Change, Contents, State, Store, StoreError};
use crate::types::{Digest, NodeName, ServiceName};

const MAX_BATCH_CHANGES: usize = 4096;

pub(super) struct StoredState<'a> {
    pub store: &'a mut dyn Store,
    state: CachedState,
    pub record: Record,
    /// The contents that the uncommitted changes refer to.
    unsaved_contents: Vec<Change>,
    /// Machines with uncommitted changes.
    unrecorded: BTreeSet<NodeName>,
    /// The other uncommitted changes.
    deployment_update: DeploymentUpdate,
    /// Whether the push number is stored. It is written with the first commit.
    is_numbered: bool,
}

impl<'a> StoredState<'a> {
    /// Loads the state, with the number of the next push.
    pub fn load(store: &'a mut dyn Store, options: &PushOptions) -> Result<Self, StoreError> {
        let mut state = store.load()?;
        state.push = state.push.saturating_add(1);
        Ok(Self {
            store,
            record: Record::load(&state)?,
            unsaved_contents: Vec::new(),
            state: CachedState::new(state, options),
            unrecorded: BTreeSet::new(),
            deployment_update: DeploymentUpdate::default(),
            is_numbered: false,
        })
    }

    /// Lends the store together with the state.
    pub fn read<T>(&mut self, read: impl FnOnce(&State, &mut dyn Store) -> T) -> T {
        read(&self.state, self.store)
    }

    /// Likewise with the deployed record.
    pub fn with_record<T>(
        &mut self,
        work: impl FnOnce(&mut Record, &State, &mut dyn Store) -> T,
    ) -> T {
        work(&mut self.record, &self.state, self.store)
    }

    /// Those of the deployed versions `ids` that are stored.
    pub fn versions(&mut self, ids: Vec<Digest>) -> Result<Versions, StoreError> {
        self.record.versions(self.store, ids)
    }

    /// Makes the next commit include the changes of the deployed record.
    pub fn save_record(&mut self) {
        if let Some((mut contents, document)) = self.record.unsaved(&self.state) {
            self.unsaved_contents.append(&mut contents);
            self.state.deployed_mut().clone_from(&document);
            self.deployment_update.deployed = Some(document);
        }
    }

    pub fn catalog(&mut self) -> Result<Catalog, StoreError> {
        Catalog::load(self.store, &self.state)
    }

    /// The stored contents among `wanted`, including the large files of kept versions.
    pub fn contents(&mut self, wanted: &BTreeSet<Digest>) -> Result<Contents, StoreError> {
        let mut found = self.store.contents(wanted)?;
        let versions = self.state.deployments.versions();
        found.extend(super::versions::load_large_files(
            self.store,
            versions.chain(self.record.used_versions()),
            wanted,
        )?);
        Ok(found)
    }

    /// Loads the file contents of kept services from the store, in case a machine has lost them.
    pub fn load_kept_contents(&mut self, sends: &mut [Send]) -> Result<(), StoreError> {
        let is_kept = |content: &Content| matches!(content, Content::Kept);
        let kept: BTreeSet<Digest> = sends
            .iter()
            .flat_map(|send| &send.bundle.contents)
            .filter(|(_, content)| is_kept(content))
            .map(|(digest, _)| *digest)
            .collect();
        if kept.is_empty() {
            return Ok(());
        }
        let stored = self.contents(&kept)?;
        for Send { bundle, .. } in sends {
            for (digest, content) in &mut bundle.contents {
                if let (true, Some(bytes)) = (is_kept(content), stored.get(digest)) {
                    *content = Content::Bytes(Arc::clone(bytes));
                }
            }
        }
        Ok(())
    }

    /// Commits, and lets other processes use the store while the push waits for machines.
    pub fn before_contact(&mut self) -> Result<(), StoreError> {
        self.commit(Vec::new())?;
        self.store_push_number()?;
        self.store.idle();
        Ok(())
    }

    /// Commits `changes`, adding the push number to the first commit. A push without changes stores its number with its
    /// journal entry instead.
    pub fn commit(&mut self, mut changes: Vec<Change>) -> Result<(), StoreError> {
        changes.append(&mut self.unsaved_contents);
        if self.deployment_update != DeploymentUpdate::default() {
            changes.push(Change::Deployments(std::mem::take(
                &mut self.deployment_update,
            )));
        }
        if changes.is_empty() {
            return Ok(());
        }
        if !self.is_numbered {
            changes.insert(0, Change::Push(self.state.push));
        }
        self.store.commit(&changes)?;
        self.is_numbered = true;
        Ok(())
    }

    /// Commits independent changes in order. The database's memory use grows with the size of a commit.
    pub fn commit_in_batches(
        &mut self,
        changes: impl IntoIterator<Item = Change>,
    ) -> Result<(), StoreError> {
        let mut changes = changes.into_iter().peekable();
        while changes.peek().is_some() {
            self.commit(changes.by_ref().take(MAX_BATCH_CHANGES).collect())?;
        }
        Ok(())
    }

    pub fn has_committed(&self) -> bool {
        self.is_numbered
    }

    /// Stores the push number, and with it the store's record that the push began. Call before contacting a machine.
    pub fn store_push_number(&mut self) -> Result<(), StoreError> {
        if self.is_numbered {
            return Ok(());
        }
        self.store.commit(&[Change::Push(self.state.push)])?;
        self.is_numbered = true;
        Ok(())
    }

    /// Borrows a machine's state mutably. The next [`Self::record_all`] commits it.
    pub fn machine(&mut self, node: &NodeName) -> &mut Machine {
        self.unrecorded.insert(node.clone());
        self.state.edit().fleet.entry(node.clone()).or_default()
    }

    /// Withdraws the acknowledgement of the grants that `provider` on `node` has lost. Their consumers then wait for a
    /// send that loads the list again.
    pub fn reload_accounts(
        &mut self,
        node: &NodeName,
        provider: &ServiceName,
        is_lost: impl Fn(&Grant) -> bool,
    ) {
        let machine = self.machine(node);
        if let Some(sent) = &mut machine.sent
            && let Some(mut grants) = sent.grants(provider).cloned()
        {
            grants.retain(|grant| !is_lost(grant));
            sent.lists.insert(provider.clone(), grants);
            machine.reload(provider);
        }
    }

    /// Commits all changed machine states at once.
    pub fn record_all(&mut self) -> Result<(), StoreError> {
        if self.unrecorded.is_empty() {
            return Ok(());
        }
        let fleet = &self.state.fleet;
        let changes = self.unrecorded.iter().map(|node| {
            let machine = fleet.get(node).cloned().unwrap_or_default();
            Change::Machine(node.clone(), machine)
        });
        let changes = changes.collect();
        self.commit(changes)?;
        self.unrecorded.clear();
        Ok(())
    }

    /// Changes a service's deployment, if it has one. The next commit includes the change.
    pub fn edit_deployment(&mut self, name: &ServiceName, edit: impl FnOnce(&mut Deployment)) {
        if let Some(mut deployment) = self.state.deployments.services.get(name).cloned() {
            edit(&mut deployment);
            self.set_deployment(name, Some(deployment));
        }
    }

    /// Replaces or removes a service's deployment. The next commit includes the change.
    pub fn set_deployment(&mut self, name: &ServiceName, deployment: Option<Deployment>) {
        if self.state.deployments.services.get(name) == deployment.as_ref() {
            return;
        }
        self.state.edit().deployments.set(name, deployment.clone());
        self.deployment_update
            .services
            .insert(name.clone(), deployment);
    }

    pub fn commit_catalog(
        &mut self,
        catalog: Catalog,
        changes: Vec<Change>,
    ) -> Result<(), StoreError> {
        let changes = self.set_catalog(catalog, changes);
        self.commit(changes)
    }

    /// Adds the catalog's contents to `changes`, which the next commit must include.
    pub fn set_catalog(&mut self, catalog: Catalog, mut changes: Vec<Change>) -> Vec<Change> {
        if let Some(chunks) = catalog.save(&mut changes) {
            self.state.edit().deployments.catalog.clone_from(&chunks);
            self.deployment_update.catalog = Some(chunks);
        }
        changes
    }

    /// Replaces a drain, or removes it if it has no balancer. The next commit includes the change.
    pub fn set_drain(&mut self, node: &NodeName, service: &ServiceName, open: OpenDrain) {
        let open = Some(open).filter(|open| !open.balancers.is_empty());
        if self
            .deployments
            .drains
            .get(node)
            .and_then(|drains| drains.get(service))
            == open.as_ref()
        {
            return;
        }
        let drains = self.state.drains_mut();
        let services = drains.entry(node.clone()).or_default();
        match open {
            Some(open) => services.insert(service.clone(), open),
            None => services.remove(service),
        };
        drains.retain(|_, services| !services.is_empty());
        self.deployment_update.drains = Some(drains.clone());
    }

    pub fn set_data(&mut self, records: DataRecords) {
        if records != self.state.deployments.data {
            self.state.edit().deployments.data.clone_from(&records);
            self.deployment_update.data = Some(Box::new(records));
        }
    }

    pub fn set_maintenance(&mut self, windows: Windows) {
        if windows != self.state.deployments.maintenance {
            self.state
                .edit()
                .deployments
                .maintenance
                .clone_from(&windows);
            self.deployment_update.maintenance = Some(windows);
        }
    }

    pub fn edit_data(&mut self, edit: impl FnOnce(&mut DataRecords)) {
        let mut records = self.state.deployments.data.clone();
        edit(&mut records);
        self.set_data(records);
    }

    pub fn edit_health(&mut self, edit: impl FnOnce(&mut HealthRecords)) {
        let mut records = self.state.deployments.health.clone();
        edit(&mut records);
        if records != self.state.deployments.health {
            self.state.edit().deployments.health.clone_from(&records);
            self.deployment_update.health = Some(records);
        }
    }

    pub fn add_image(&mut self, name: &ServiceName, record: ImageRecord) {
        let images = &mut self.state.edit().deployments.images;
        images.add(name, record);
        self.deployment_update.images = Some(images.clone());
    }
}

impl Deref for StoredState<'_> {
    type Target = CachedState;

    fn deref(&self) -> &CachedState {
        &self.state
    }
}

impl DerefMut for StoredState<'_> {
    fn deref_mut(&mut self) -> &mut CachedState {
        &mut self.state
    }
}
