use super::*;

fn address(n: u32) -> IpAddr {
    std::net::Ipv4Addr::from_bits(0x0a00_0000 + n).into()
}

fn peer(n: u32) -> Caller {
    Caller::Peer(NodeName::new(&format!("site-{n}")).unwrap())
}

fn admission() -> Admission {
    Admission::new(Limits::CONTRACT)
}

/// Takes a slot at time zero.
fn acquire(admission: &Admission, address: IpAddr, is_own: bool) -> Result<Slot, LimitExceeded> {
    acquire_at(admission, address, is_own, 0)
}

fn acquire_at(
    admission: &Admission,
    address: IpAddr,
    is_own: bool,
    ms: u64,
) -> Result<Slot, LimitExceeded> {
    static BEGAN: std::sync::LazyLock<Instant> = std::sync::LazyLock::new(Instant::now);
    let now = *BEGAN + Duration::from_millis(ms);
    admission
        .acquire(address, is_own, now)
        .map(|(slot, _)| slot)
}

/// Fills all slots available to remote handshakes, eight per source.
fn remote_handshakes(admission: &Admission) -> Vec<Slot> {
    let slots: Vec<Slot> = (0..248)
        .map(|n| acquire(admission, address(n / 8), false).unwrap())
        .collect();
    assert_eq!(
        acquire(admission, address(1000), false).unwrap_err(),
        LimitExceeded::PeersFull
    );
    slots
}

#[test]
fn remote_callers_get_248_slots_and_8_are_reserved_for_local() {
    let admission = admission();
    let _strangers = remote_handshakes(&admission);
    let mut local: Vec<Slot> = (0..8)
        .map(|n| acquire(&admission, address(n), true).unwrap())
        .collect();
    for slot in &mut local {
        slot.identify(&Caller::Local).unwrap();
    }
    assert_eq!(
        acquire(&admission, address(1), true).unwrap_err(),
        LimitExceeded::Full
    );
    drop(local.pop());
    assert!(acquire(&admission, address(1), true).is_ok());
}

#[test]
fn own_address_caller_evicts_oldest_stalled_handshake() {
    let admission = admission();
    let mut remote_handshakes = remote_handshakes(&admission);
    let mut local: Vec<Slot> = (0..8)
        .map(|n| acquire(&admission, address(n), true).unwrap())
        .collect();
    for ms in [0, 499] {
        let refused = acquire_at(&admission, address(1), true, ms).unwrap_err();
        assert_eq!(refused, LimitExceeded::Full);
    }
    let mut ninth = acquire_at(&admission, address(1), true, 500).unwrap();
    assert_eq!(ninth.identify(&Caller::Local), Ok(()));
    assert_eq!(admission.held().all(), 256);
    // An evicted connection cannot be identified, and does not release its slot twice.
    assert_eq!(
        remote_handshakes[0].identify(&peer(1)),
        Err(LimitExceeded::Full)
    );
    drop(remote_handshakes.remove(0));
    assert_eq!(admission.held().all(), 256);
    // Remote connections never evict others.
    let refused = acquire_at(&admission, address(1000), false, 9_000).unwrap_err();
    assert_eq!(refused, LimitExceeded::Full);
    // Authenticated connections are never evicted.
    for slot in &mut local {
        slot.identify(&Caller::Local).unwrap();
    }
    for (n, slot) in (0..).zip(&mut remote_handshakes) {
        slot.identify(&peer(n / 8)).unwrap();
    }
    assert_eq!(
        acquire_at(&admission, address(1), true, 9_000).unwrap_err(),
        LimitExceeded::Full
    );
}

/// A local user needs no certificate to hold hundreds of idle connections.
#[test]
fn own_address_handshakes_are_limited_to_half_of_slots() {
    let admission = admission();
    let next = |ms| acquire_at(&admission, address(1), true, ms);
    let mut elsewhere = acquire(&admission, address(1000), false).unwrap();
    let _silent: Vec<Slot> = (0..128).map(|_| next(0).unwrap()).collect();
    // At this limit, a new own-address handshake must evict one of the same kind. It gets neither a free slot nor that
    // of an older remote handshake.
    assert_eq!(next(499).unwrap_err(), LimitExceeded::Full);
    let mut gateway = next(500).unwrap();
    assert_eq!(admission.held().own, 128);
    // A forced acquisition succeeds even if no handshake has stalled.
    let forced = admission.force_acquire(address(1), Instant::now());
    assert_eq!(admission.held().own, 128);
    drop(forced.unwrap());
    assert_eq!(
        admission
            .force_acquire(address(1), Instant::now())
            .unwrap_err(),
        LimitExceeded::Full
    );
    assert_eq!(elsewhere.identify(&peer(99)), Ok(()));
    assert_eq!(gateway.identify(&Caller::Local), Ok(()));
    let _another = next(500).unwrap();
    let peers: Result<Vec<Slot>, LimitExceeded> = (0..127)
        .map(|n| acquire(&admission, address(2 + n / 8), false))
        .collect();
    assert!(peers.is_ok());
    assert_eq!(admission.held().all(), 256);
}

#[tokio::test]
async fn evicted_handshake_is_notified() {
    let limits = Limits {
        all: 1,
        ..Limits::CONTRACT
    };
    let admission = Admission::new(limits);
    let now = Instant::now();
    let (_first, evicted) = admission.acquire(address(1), true, now).unwrap();
    let _second = admission
        .acquire(address(1), true, now + STALL_AGE)
        .unwrap();
    assert_eq!(evicted.await, Ok(()));
}

#[test]
fn peer_from_own_address_cannot_use_reserved_local_slots() {
    let admission = admission();
    let _strangers = remote_handshakes(&admission);
    let mut slot = acquire(&admission, address(1), true).unwrap();
    assert_eq!(slot.identify(&peer(1)), Err(LimitExceeded::PeersFull));
    drop(slot);
    assert_eq!(admission.held().own, 0);
}

#[test]
fn handshake_identified_as_peer_is_counted_once() {
    let admission = admission();
    let mut remote_handshakes = remote_handshakes(&admission);
    for (n, slot) in (0..).zip(&mut remote_handshakes) {
        slot.identify(&peer(n / 8)).unwrap();
    }
    let held = ConnectionCounts {
        peers: 248,
        ..ConnectionCounts::default()
    };
    assert_eq!(admission.held(), held);
    assert_eq!(
        acquire(&admission, address(1000), false).unwrap_err(),
        LimitExceeded::PeersFull
    );
    drop(remote_handshakes.pop());
    assert!(acquire(&admission, address(1000), false).is_ok());
}

#[test]
fn local_callers_may_use_all_256_slots() {
    let admission = admission();
    let mut slots = Vec::new();
    for _ in 0..256 {
        let mut slot = acquire(&admission, address(1), true).unwrap();
        slot.identify(&Caller::Local).unwrap();
        slots.push(slot);
    }
    for is_own in [true, false] {
        let refused = acquire_at(&admission, address(1), is_own, 9_000).unwrap_err();
        assert_eq!(refused, LimitExceeded::Full);
    }
}

#[test]
fn handshakes_are_limited_to_8_per_source_or_ipv6_prefix() {
    let admission = admission();
    let v6 = |text: &str| text.parse::<IpAddr>().unwrap();
    let other = v6("2001:db8:0:1:ffff::");
    let mut slots: Vec<Slot> = (0..8)
        .map(|n| acquire(&admission, v6(&format!("2001:db8:0:1::{n}")), false).unwrap())
        .collect();
    assert_eq!(
        acquire(&admission, other, false).unwrap_err(),
        LimitExceeded::Source
    );
    assert!(acquire(&admission, v6("2001:db8:0:2::1"), false).is_ok());
    // An authenticated connection no longer counts against its source.
    slots[0].identify(&peer(1)).unwrap();
    assert!(acquire(&admission, other, false).is_ok());
    assert_eq!(
        Source::of(v6("::ffff:10.0.0.1")),
        Source::of(v6("10.0.0.1"))
    );
}

#[test]
fn connections_are_limited_to_8_per_site_and_excess_counts_until_closed() {
    let admission = admission();
    let mut slots = Vec::new();
    for n in 0..8 {
        let mut slot = acquire(&admission, address(n), false).unwrap();
        slot.identify(&peer(1)).unwrap();
        slots.push(slot);
    }
    let mut past = acquire(&admission, address(9), false).unwrap();
    assert_eq!(past.identify(&peer(1)), Err(LimitExceeded::Share));
    assert_eq!(admission.held().foreign, 1);
    assert_eq!(past.identify(&peer(2)), Ok(()));
    drop(past);
    drop(slots);
    assert_eq!(admission.held(), ConnectionCounts::default());
    let table = admission.table.locked();
    assert!(table.sites.is_empty() && table.sources.is_empty());
    assert!(table.pending.is_empty());
}
