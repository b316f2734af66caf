//! Expands `encrypt` into a generated service, which carries TCP between the declared addresses through WireGuard.
//!
//! Like the firewall, the service is not part of the mesh, because its content follows from the machines' releases.

mod ends;
mod keys;
mod pairs;
mod service;
mod waits;

pub(super) use self::ends::Ends;
pub(crate) use self::ends::{has_tunnel, is_peer_marker};
pub(crate) use self::pairs::{Pair, TunnelSchedule, Tunnels, clear_pairs_note};
pub(super) use self::waits::awaited_tunnel;
