//! Mints and prunes site identities during a push.
//!
//! Each round mints for all sites, not just its targets. They share one peer list, so minting one at a time would
//! resend every machine once per site.

use std::collections::BTreeSet;

use super::mint::Minter;
use crate::compose::rules::identities::{in_use, needed, needs, needs_authority, overdue};
use crate::compose::rules::swim_keys::KeyUsage;
use crate::provision::Need;
use crate::push::PushError;
use crate::push::report::event::Event;
use crate::store::Change;
use crate::types::NodeName;

impl Minter<'_, '_> {
    /// Renews the mesh CA if due. Runs first, so that new identities are issued by a CA that outlasts them.
    fn mint_authority(&mut self) -> Result<(), PushError> {
        let today = self.inputs.options.today;
        let is_due = self.state.identities.authorities().are_due(today);
        if !is_due || !needs_authority(&self.state.scheduled_world(self.inputs.mesh), today) {
            return Ok(());
        }
        let identities = &mut self.state.edit().identities;
        let minted = identities.renew_due_authority(&self.inputs.mesh.name, today, self.random)?;
        let authorities = identities.authorities().clone();
        self.state.commit(vec![Change::Authorities(authorities)])?;
        if let Some(number) = minted {
            (self.emit)(Event::MintedAuthority { number });
        }
        Ok(())
    }

    fn update_swim_keys(&mut self) -> Result<(), PushError> {
        let Some(keys) = KeyUsage::of(&self.state.world(self.inputs.mesh)).updated(self.random)
        else {
            return Ok(());
        };
        let identities = &mut self.state.edit().identities;
        identities.set_swim_keys(keys);
        let authorities = identities.authorities().clone();
        Ok(self.state.commit(vec![Change::Authorities(authorities)])?)
    }

    /// Mints and stores the SWIM key and every site identity that is due.
    pub fn mint_identities(&mut self) -> Result<(), PushError> {
        if self.inputs.mesh.signals.is_none() {
            return Ok(());
        }
        self.update_swim_keys()?;
        self.mint_authority()?;
        let (mesh, today) = (self.inputs.mesh, self.inputs.options.today);
        let wanted = needs(&self.state.scheduled_world(mesh), today);
        self.mint_site_identities(wanted)?;
        let wanted = overdue(&self.state.scheduled_world(mesh), today);
        self.mint_site_identities(wanted)
    }

    fn mint_site_identities(&mut self, wanted: Vec<(NodeName, Need)>) -> Result<(), PushError> {
        if wanted.is_empty() {
            return Ok(());
        }
        let today = self.inputs.options.today;
        let identities = &mut self.state.edit().identities;
        for (site, need) in &wanted {
            identities.mint(&self.inputs.mesh.name, site, *need, today, self.random)?;
        }
        let mut changes = vec![Change::Authorities(identities.authorities().clone())];
        changes.extend(wanted.iter().filter_map(|(site, _)| {
            let identity = self.state.identities.of(site)?;
            Some(Change::Identity(site.clone(), identity.clone()))
        }));
        self.state.commit(changes)?;
        for (site, need) in wanted {
            let Some(number) = self.state.identities.of(&site).map(|i| i.newest().number) else {
                continue;
            };
            if need != Need::GoesOn {
                *self.minted = self.minted.saturating_add(1);
            }
            (self.emit)(Event::MintedIdentity { site, number, need });
        }
        Ok(())
    }

    /// Drops unused identities, those of removed sites, and CAs with no remaining identity.
    pub fn prune_identities(&mut self) -> Result<(), PushError> {
        let mut changes = Vec::new();
        let mut gone: Vec<NodeName> = Vec::new();
        for (site, identity) in self.state.identities.iter() {
            let machine = self.state.fleet.get(site);
            let used: BTreeSet<u32> = machine.map(in_use).unwrap_or_default();
            let is_declared = self.inputs.mesh.signals.is_some()
                && self
                    .inputs
                    .mesh
                    .nodes
                    .get(site)
                    .is_some_and(|node| !node.has_own_identity());
            if !is_declared && used.is_empty() {
                gone.push(site.clone());
                continue;
            }
            if identity.generations().nth(1).is_none() {
                continue; // the newest generation is never pruned
            }
            let mut pruned = identity.clone();
            let needed = machine.map(|machine| needed(self.inputs.mesh, machine, site, identity));
            let needed = needed.unwrap_or_default();
            if pruned.prune(|number| needed.contains(&number)) {
                changes.push(Change::Identity(site.clone(), pruned));
            }
        }
        changes.extend(gone.into_iter().map(Change::ForgetIdentity));
        if changes.is_empty() {
            return Ok(());
        }
        self.state.commit(changes.clone())?;
        let state = self.state.edit();
        for change in &changes {
            match change {
                Change::Identity(site, identity) => {
                    state.identities.insert(site.clone(), identity.clone());
                }
                Change::ForgetIdentity(site) => state.identities.remove(site),
                _ => {}
            }
        }
        if state.identities.prune_authorities() {
            let authorities = state.identities.authorities().clone();
            self.state.commit(vec![Change::Authorities(authorities)])?;
        }
        Ok(())
    }
}
