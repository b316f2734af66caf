//! Responses to the peers that an access policy excludes.

use super::{Page, PageOptions, SignalCache, Snapshot};
use crate::signals::Moment;
use crate::signals::access::Restrictions;
use crate::signals::query::Query;
use crate::site::tls::trust::Caller;

impl SignalCache {
    /// Like [`Self::page`], without the providers that exclude the caller.
    pub(crate) fn permitted_page(
        &self,
        caller: &Caller,
        restrictions: &Restrictions,
        query: Option<&Query>,
        options: PageOptions<'_>,
        now: Moment,
    ) -> Page {
        match caller {
            Caller::Peer(peer) if restrictions.excludes(peer) => {
                let snapshot = Snapshot {
                    own: restrictions.visible(&self.own_rows(now), Some(peer)),
                    ..Snapshot::default()
                };
                snapshot.page(caller, query, options, &self.filter, now.wall)
            }
            _ => self.page(caller, query, options, now),
        }
    }
}
