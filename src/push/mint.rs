//! Mints secrets and accounts. They are committed before anything is sent, so a killed controller loses none.

use super::PushError;
use super::event::Event;
use super::run::Run;
use crate::mesh::extensions::web::{ACME_ACCOUNT, Tls};
use crate::provision;
use crate::provision::ProvisionId;
use crate::store::Change;
use crate::types::Secret;

impl Run<'_> {
    /// Mints and stores the generated secrets that have no value yet.
    pub(super) fn mint_secrets(&mut self) -> Result<(), PushError> {
        let mut minted = provision::secrets::mint_missing(
            self.mesh,
            &self.state.provisions.secrets,
            self.random,
        );
        let mut routes = self
            .extensions
            .services
            .values()
            .filter_map(|settings| settings.route.as_ref());
        if routes.any(|route| matches!(route.tls, Tls::Acme { .. }))
            && !self.state.provisions.secrets.contains_key(ACME_ACCOUNT)
        {
            minted.extend(ACME_ACCOUNT.parse().ok().zip(acme_account_key()));
        }
        if !minted.is_empty() {
            let changes = minted.clone().into_iter();
            self.commit(
                changes
                    .map(|(name, value)| Change::Secret(name, value))
                    .collect(),
            )?;
            self.state.edit().provisions.secrets.extend(minted);
        }
        Ok(())
    }

    pub(super) fn mint_accounts(&mut self, wanted: Vec<ProvisionId>) -> Result<(), PushError> {
        let state = self.state.edit();
        provision::mint(&mut state.provisions, &wanted, state.era, self.random);
        let midnight = jiff::tz::Offset::UTC.to_timestamp(self.options.today.into());
        if let Some(now) = self.deploy.now.or(midnight.ok()) {
            state.provisions.date(&wanted, now);
        }
        let changes: Vec<Change> = wanted
            .iter()
            .filter_map(|id| {
                let minted = self.state.provisions.get(&id.provider, &id.consumer)?;
                Some(Change::Provision(id.clone(), minted.clone()))
            })
            .collect();
        self.commit_in_batches(changes)?;
        self.progress.minted = self.progress.minted.saturating_add(wanted.len());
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
