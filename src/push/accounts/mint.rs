//! Mints secrets and accounts. They are committed before anything is sent, so a killed controller loses none.

use std::collections::BTreeSet;

use crate::mesh::backup::BACKUP_SECRET;
use crate::mesh::tunnel::TUNNEL_SECRET;
use crate::mesh::web::{ACME_ACCOUNT, Tls};
use crate::provision;
use crate::provision::ProvisionId;
use crate::provision::secrets::GeneratedSecrets;
use crate::push::PushError;
use crate::push::inputs::Inputs;
use crate::push::report::event::Event;
use crate::push::run::Run;
use crate::push::stored_state::StoredState;
use crate::store::Change;
use crate::types::{RandomSource, Secret};

pub(in crate::push) struct Minter<'a, 's> {
    pub inputs: &'a Inputs<'a>,
    pub state: &'a mut StoredState<'s>,
    pub random: &'a mut dyn RandomSource,
    pub emit: &'a mut dyn FnMut(Event),
    /// The number of accounts and identities minted.
    pub minted: &'a mut usize,
}

impl<'a> Run<'a> {
    pub fn minter(&mut self) -> Minter<'_, 'a> {
        Minter {
            inputs: self.inputs,
            state: &mut self.state,
            random: self.random,
            emit: self.emit,
            minted: &mut self.progress.accounts.minted,
        }
    }
}

impl Minter<'_, '_> {
    /// Drops the generations that no release uses.
    pub fn prune_accounts(&mut self) -> Result<(), PushError> {
        let world = std::cell::OnceCell::new();
        let mut changes = Vec::new();
        for (id, provision) in self.state.provisions.iter() {
            if provision.generations().nth(1).is_none() {
                continue; // the newest generation is never pruned
            }
            let in_use: BTreeSet<_> = world
                .get_or_init(|| self.state.scheduled_world(self.inputs.mesh))
                .uses
                .accounts(&id.provider, &id.consumer)
                .map(|(generation, _)| *generation)
                .collect();
            let mut pruned = provision.clone();
            pruned.prune(|generation| in_use.contains(&generation));
            if &pruned != provision {
                changes.push((id, pruned));
            }
        }
        let records: Vec<Change> = changes
            .iter()
            .map(|(id, provision)| Change::Provision(id.clone(), provision.clone()))
            .collect();
        self.state.commit(records)?;
        for (id, provision) in changes {
            self.state.edit().provisions.insert(id, provision);
        }
        Ok(())
    }

    /// Mints and stores the generated secrets that have no value yet.
    pub fn mint_secrets(&mut self) -> Result<(), PushError> {
        let mut minted = provision::secrets::mint_missing(
            self.inputs.mesh,
            &self.state.provisions.secrets,
            self.random,
        );
        let mut routes = self.inputs.mesh.routes();
        if routes.any(|route| matches!(route.tls, Tls::Acme { .. }))
            && !self.state.provisions.secrets.contains_key(ACME_ACCOUNT)
        {
            minted.extend(ACME_ACCOUNT.parse().ok().zip(acme_account_key()));
        }
        let roots = [
            (TUNNEL_SECRET, self.inputs.mesh.encryption.is_on()),
            (BACKUP_SECRET, self.inputs.mesh.backup.is_some()),
        ];
        for (name, is_needed) in roots {
            if is_needed
                && !self.state.provisions.secrets.contains_key(name)
                && let Ok(name) = name.parse()
            {
                minted.insert(name, provision::secrets::mint_root(self.random));
            }
        }
        if !minted.is_empty() {
            super::adopted_secrets::mark_provisional(self.inputs.mesh, &minted, self.state);
            self.store_secrets(minted)?;
        }
        Ok(())
    }

    /// Commits the values of generated secrets, and then uses them.
    pub(super) fn store_secrets(&mut self, secrets: GeneratedSecrets) -> Result<(), PushError> {
        let changes = secrets.clone().into_iter();
        let changes = changes.map(|(name, value)| Change::Secret(name, value));
        self.state.commit(changes.collect())?;
        self.state.edit().provisions.secrets.extend(secrets);
        Ok(())
    }

    pub fn mint_accounts(&mut self, mut wanted: Vec<ProvisionId>) -> Result<(), PushError> {
        let state = self.state.edit();
        provision::mint(&mut state.provisions, &wanted, state.era, self.random);
        let midnight = jiff::tz::Offset::UTC.to_timestamp(self.inputs.options.today.into());
        if let Some(now) = self.inputs.deploy.now.or(midnight.ok()) {
            state.provisions.date(&wanted, now);
        }
        let changes: Vec<Change> = wanted
            .iter()
            .filter_map(|id| {
                let minted = self.state.provisions.get(&id.provider, &id.consumer)?;
                Some(Change::Provision(id.clone(), minted.clone()))
            })
            .collect();
        self.state.commit_in_batches(changes)?;
        wanted.retain(|id| !self.inputs.mesh.is_callee(&id.provider));
        *self.minted = self.minted.saturating_add(wanted.len());
        for id in wanted {
            let minted = self.state.provisions.get(&id.provider, &id.consumer);
            let Some(generation) = minted.map(|minted| minted.newest().generation.number) else {
                continue;
            };
            (self.emit)(Event::Minted {
                provider: id.provider,
                consumer: id.consumer,
                generation,
            });
        }
        Ok(())
    }
}

/// After a failure the balancers reject the route, because its key is invalid.
fn acme_account_key() -> Option<Secret> {
    let pem = openssl::rsa::Rsa::generate(2048)
        .and_then(|key| key.private_key_to_pem())
        .ok()?;
    Some(Secret::new(String::from_utf8(pem).ok()?))
}
