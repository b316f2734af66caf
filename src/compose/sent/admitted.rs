//! Whom a machine admits on a provider.

use crate::compose::manifest::{Grant, Grants};

/// The grants that are certainly loaded on a machine. Borrows the lists because they can be long.
#[derive(Debug, Clone, Copy)]
pub enum Admitted<'a> {
    /// No grants.
    Nothing,
    /// The grants on this list.
    List(&'a Grants),
    /// The intersection of the last acknowledged list and that of an unsettled attempt.
    Both(&'a Grants, &'a Grants),
}

impl<'a> Admitted<'a> {
    /// Whether `grant` is acknowledged.
    #[must_use]
    pub fn contains(self, grant: &Grant) -> bool {
        match self {
            Self::Nothing => false,
            Self::List(list) => list.contains(grant),
            Self::Both(held, attempted) => held.contains(grant) && attempted.contains(grant),
        }
    }

    /// The acknowledged grants, in order.
    pub fn iter(self) -> impl Iterator<Item = &'a Grant> {
        let (list, too) = match self {
            Self::Nothing => (None, None),
            Self::List(list) => (Some(list), None),
            Self::Both(held, attempted) => (Some(held), Some(attempted)),
        };
        let both = move |grant: &&Grant| too.is_none_or(|too| too.contains(*grant));
        list.into_iter().flatten().filter(both)
    }
}
