//! The SWIM failure detector: foca, with its timers and a filter on its input.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Duration;

use foca::{
    AccumulatingRuntime, Config, Foca, Header, Member, Message, NoCustomBroadcast,
    OwnedNotification, PostcardCodec, State, Timer,
};
use rand::rngs::StdRng;

use super::message::{DropReason, Instance, MAX_BODY_BYTES, MemberId, SiteId};
use crate::types::SwimSettings;

/// foca's methods fail only on invalid input, or when called in a state where they have nothing to do. Only the
/// former is reported.
pub(super) struct Detector {
    foca: Foca<MemberId, PostcardCodec, StdRng, NoCustomBroadcast>,
    runtime: AccumulatingRuntime<MemberId>,
    settings: SwimSettings,
    timers: BTreeMap<u64, Vec<Timer<MemberId>>>,
    /// The last ping, until it is acknowledged.
    ping: Option<(MemberId, Vec<u8>)>,
}

fn config(settings: SwimSettings, sites: usize) -> Config {
    let sites = NonZeroU32::new(u32::try_from(sites.max(10)).unwrap_or(u32::MAX));
    let probe_period = Duration::from_millis(settings.probe_interval_ms.into());
    let preset = Config::new_wan(sites.unwrap_or(NonZeroU32::MIN));
    Config {
        // With the preset, one site in fifty of a small mesh would miss an update even without packet loss.
        max_transmissions: preset.max_transmissions.saturating_add(8),
        probe_period,
        probe_rtt: probe_period / 2,
        suspect_to_down_after: Duration::from_millis(settings.suspicion_ms.into()),
        max_packet_size: NonZeroUsize::new(MAX_BODY_BYTES).unwrap_or(NonZeroUsize::MIN),
        // The declaration bounds the member list, and the node drives joining and gossip.
        remove_down_after: None,
        periodic_announce: None,
        periodic_announce_to_down_members: None,
        periodic_gossip: None,
        ..preset
    }
}

impl Detector {
    pub fn new(identity: MemberId, settings: SwimSettings, random: StdRng) -> Self {
        Self {
            foca: Foca::new(identity, config(settings, 0), random, PostcardCodec),
            runtime: AccumulatingRuntime::new(),
            settings,
            timers: BTreeMap::new(),
            ping: None,
        }
    }

    pub fn identity(&self) -> MemberId {
        *self.foca.identity()
    }

    pub fn set_identity(&mut self, identity: MemberId) {
        let _ = self.foca.change_identity(identity, &mut self.runtime);
    }

    /// Scales the number of retransmissions to the size of the mesh.
    pub fn resize(&mut self, sites: usize) {
        let _ = self.foca.set_config(config(self.settings, sites));
    }

    fn apply(&mut self, member: Option<Member<MemberId>>) {
        let _ = self
            .foca
            .apply_many(member.into_iter(), false, &mut self.runtime);
    }

    /// Adds a member, unless this identity is already known to be down.
    pub fn add(&mut self, identity: MemberId) {
        self.apply(Some(Member::alive(identity)));
    }

    /// Forgets a site without telling other members, which may still declare it.
    pub fn remove(&mut self, site: SiteId) {
        let identities = self.foca.iter_membership_state().map(|member| *member.id());
        let identity = identities
            .filter(|identity| identity.instance.site == site)
            .max();
        if let Some(identity) = identity {
            self.apply(Some(Member::down(identity)));
            let _ = self
                .foca
                .handle_timer(Timer::RemoveDown(identity), &mut self.runtime);
        }
    }

    pub fn announce(&mut self, to: MemberId) {
        let _ = self.foca.announce(to, &mut self.runtime);
    }

    pub fn leave(&mut self) {
        let _ = self.foca.leave_cluster(&mut self.runtime);
    }

    /// Handles a packet, ignoring the membership updates for which `keep` is false.
    pub fn receive(
        &mut self,
        from: Instance,
        packet: &[u8],
        mut keep: impl FnMut(&Member<MemberId>) -> bool,
    ) -> Result<(), DropReason> {
        let (header, rest) = postcard::take_from_bytes::<Header<MemberId>>(packet)?;
        if header.src.instance != from {
            return Err(DropReason::Malformed);
        }
        if matches!(header.message, Message::Ack(_)) {
            self.ping.take_if(|(target, _)| target.instance == from);
        }
        // foca has no hook for rejecting a member, so the packet is rebuilt: a header, a count and the updates.
        let mut filtered = postcard::to_stdvec(&header)?;
        if let Some((count, mut rest)) = rest.split_first_chunk() {
            let (mut kept, mut updates) = (0_u16, Vec::new());
            for _ in 0..u16::from_be_bytes(*count) {
                let member;
                (member, rest) = postcard::take_from_bytes(rest)?;
                if keep(&member) {
                    kept += 1;
                    updates = postcard::to_extend(&member, updates)?;
                }
            }
            filtered.extend(kept.to_be_bytes());
            filtered.extend(updates);
        }
        let handled = self.foca.handle_data(&filtered, &mut self.runtime);
        handled.map_err(|_| DropReason::Malformed)
    }

    /// Runs one gossip round.
    pub fn tick(&mut self, now: u64) {
        // After a change of identity, foca does not probe again until it applies updates.
        self.apply(None);
        while let Some(due) = self
            .timers
            .first_entry()
            .filter(|entry| *entry.key() <= now)
        {
            for timer in due.remove() {
                if matches!(timer, Timer::ProbeRandomMember(_)) {
                    self.ping = None;
                }
                if !self.is_refuted(&timer) {
                    let _ = self.foca.handle_timer(timer, &mut self.runtime);
                }
            }
        }
        // With a single ping, 30% packet loss would fail one probe in five.
        if let Some((target, packet)) = self.ping.take() {
            foca::Runtime::send_to(&mut self.runtime, target, &packet);
        }
        if self.foca.updates_backlog() > 0 {
            let _ = self.foca.gossip(&mut self.runtime);
        }
    }

    /// Whether `timer` ends a suspicion that no longer holds. foca would still tell the member that it is down.
    fn is_refuted(&self, timer: &Timer<MemberId>) -> bool {
        let Timer::ChangeSuspectToDown {
            member_id,
            incarnation,
            ..
        } = timer
        else {
            return false;
        };
        let suspect = Member::new(*member_id, *incarnation, State::Suspect);
        !self.foca.iter_members().any(|member| *member == suspect)
    }

    /// Starts the timers that foca has requested.
    pub fn schedule(&mut self, now: u64) {
        while let Some((delay, timer)) = self.runtime.to_schedule() {
            let delay = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
            self.timers
                .entry(now.saturating_add(delay))
                .or_default()
                .push(timer);
        }
    }

    pub fn next_notification(&mut self) -> Option<OwnedNotification<MemberId>> {
        self.runtime.to_notify()
    }

    pub fn next_packet(&mut self) -> Option<(MemberId, bytes::Bytes)> {
        let (to, packet) = self.runtime.to_send()?;
        let header = postcard::from_bytes::<Header<MemberId>>(&packet);
        if header.is_ok_and(|header| matches!(header.message, Message::Ping(_))) {
            self.ping = Some((to, packet.to_vec()));
        }
        Some((to, packet))
    }
}
