//! Messages about site identities, the certificate authority and signal settings.

use jiff::civil::Date;

use super::list;
use crate::compose::rules::identities::{IdentityStatus, Renewal};
use crate::provision::{Authority, Need, RENEWAL_WINDOW_DAYS, days_left};
use crate::types::NodeName;

/// Describes a newly minted certificate authority.
pub(crate) fn authority(number: u32) -> String {
    format!(
        "certificate authority {number}, to replace the expiring one; it issues identities once all sites trust it"
    )
}

/// Warns that the certificate authority has expired or is due for renewal.
pub(crate) fn authority_expiry(authority: &Authority, today: Date) -> String {
    let Authority { number, until, .. } = authority;
    if days_left(*until, today) < 0 {
        return format!(
            "certificate authority {number} expired on {until}, invalidating all site identities; the next push mints a new one"
        );
    }
    format!("certificate authority {number} expires on {until}; the next push mints a new one")
}

/// Describes a newly minted site identity.
pub(crate) fn identity(site: &NodeName, number: u32, need: Need) -> String {
    match need {
        Need::First => format!("identity of the site {site}"),
        Need::Renewal => format!("identity of the site {site}, number {number}"),
        Need::GoesOn => format!(
            "identity of the site {site}, number {number}: the current one expires soon or has expired, so renewal \
             proceeds without the remaining acknowledgements"
        ),
    }
}

/// Describes a renewal that other sites have not acknowledged yet.
pub(crate) fn renewal(renewal: &Renewal) -> String {
    format!(
        "identity renewal waits for acknowledgement from {}; it proceeds regardless from {}",
        list(&renewal.waits_for),
        renewal.goes_on
    )
}

/// Gives a site identity's expiry date if renewal is due or `always` is set.
pub(crate) fn expiry(standing: &IdentityStatus, today: Date, always: bool) -> Option<String> {
    let expires = standing.expires;
    match days_left(expires, today) {
        left if left < 0 => Some(format!("site identity expired on {expires}")),
        left if left < RENEWAL_WINDOW_DAYS || always => {
            Some(format!("site identity expires on {expires}"))
        }
        _ => None,
    }
}
