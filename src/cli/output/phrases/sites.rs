//! Messages about site identities, the certificate authority and signal settings.

use jiff::civil::Date;

use super::list;
use crate::compose::identities::{Renewal, Standing};
use crate::mesh::Mesh;
use crate::provision::{Authority, Need, RENEWAL_WINDOW_DAYS, days_left};
use crate::words::{NodeName, SignalMode};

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
            "identity of the site {site}, number {number}: the current one expires soon, so renewal proceeds \
             without the remaining acknowledgements"
        ),
    }
}

/// Warns if the mesh uses gossip mode, which is not implemented.
pub(crate) fn gossip(mesh: &Mesh) -> Option<&'static str> {
    let mode = mesh.signals.as_ref()?.mode.unwrap_or_default();
    (mode == SignalMode::Gossip).then_some(
        "gossip is not implemented, so sites exchange no signals; set `mode = \"poll\"` in `[signals]`",
    )
}

/// The only writable directory under packaging/grid-site.service (its `StateDirectory`).
const UNIT_STATE: &str = "/var/lib/grid-site/";
/// The lowest port that the unit can bind, since it has no capabilities.
const UNIT_PORT: u16 = 1024;

/// Warns about settings that the sandbox of packaging/grid-site.service does not allow.
pub(crate) fn systemd_unit_warnings(mesh: &Mesh) -> Vec<String> {
    let Some(signals) = &mesh.signals else {
        return Vec::new();
    };
    let mut notes = Vec::new();
    let ports = [
        ("port", signals.port),
        ("metrics_port", signals.metrics_port),
    ];
    for (key, port) in ports.into_iter().filter(|(_, port)| *port < UNIT_PORT) {
        notes.push(format!(
            "`{key}` is {port}, but packaging/grid-site.service cannot bind ports below {UNIT_PORT}: set \
             `AmbientCapabilities=CAP_NET_BIND_SERVICE` and add it to `CapabilityBoundingSet`"
        ));
    }
    let state = signals.state.as_str();
    if !state.starts_with(UNIT_STATE) {
        notes.push(format!(
            "`state` is {state}, but packaging/grid-site.service can write only under {UNIT_STATE}: create the \
             directory and set `ReadWritePaths={state}`"
        ));
    }
    notes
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
pub(crate) fn expiry(standing: &Standing, today: Date, always: bool) -> Option<String> {
    let expires = standing.expires;
    match days_left(expires, today) {
        left if left < 0 => Some(format!("site identity expired on {expires}")),
        left if left < RENEWAL_WINDOW_DAYS || always => {
            Some(format!("site identity expires on {expires}"))
        }
        _ => None,
    }
}
