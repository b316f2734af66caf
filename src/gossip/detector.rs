//! The SWIM failure detector: foca, with its timers and a filter on its input.
//!
//! foca removes a member on any site's report, so a site that returns from an outage would remove healthy ones. Here a
//! report of a failure only starts a suspicion, which [`Suspicions`] ends. Only a member's own leave is passed on.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Duration;

use foca::{
    AccumulatingRuntime, Config, Foca, Header, Incarnation, Member, Message, NoCustomBroadcast,
    OwnedNotification, PostcardCodec, ProbeNumber, State, Timer,
};
use rand::rngs::StdRng;

use super::message::{DropReason, Instance, MAX_BODY_BYTES, MemberId, SiteId};
use super::suspicions::{Action, Suspect, Suspicions};
use crate::types::SwimSettings;

/// The incarnation that marks a `Down` update as a leave. foca relays the value, and gives it no meaning.
const LEFT: Incarnation = Incarnation::MAX;

/// foca's methods fail only on invalid input, or when called in a state where they have nothing to do. Only the
/// former is reported.
pub(super) struct Detector {
    foca: Foca<MemberId, PostcardCodec, StdRng, NoCustomBroadcast>,
    runtime: AccumulatingRuntime<MemberId>,
    settings: SwimSettings,
    timers: BTreeMap<u64, Vec<Timer<MemberId>>>,
    suspicions: Suspicions,
    /// The last probe's ping, until it is acknowledged.
    ping: Option<(MemberId, ProbeNumber, Vec<u8>)>,
    /// The pings to suspects that have yet to be sent.
    challenges: Vec<(MemberId, bytes::Bytes)>,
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
            suspicions: Suspicions::new(settings),
            ping: None,
            challenges: Vec::new(),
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

    pub fn has_left(&self, identity: MemberId) -> bool {
        let mut members = self.foca.iter_membership_state();
        members.any(|member| *member == Member::new(identity, LEFT, State::Down))
    }

    /// Restores a member that this site declared down, but that has shown signs of life since.
    pub fn revive(&mut self, identity: MemberId) {
        if !self.has_left(identity) {
            let _ = self
                .foca
                .handle_timer(Timer::RemoveDown(identity), &mut self.runtime);
            self.add(identity);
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
        let (mut header, rest) = postcard::take_from_bytes::<Header<MemberId>>(packet)?;
        if header.src.instance != from {
            return Err(DropReason::Malformed);
        }
        self.suspicions.heard_from(from);
        match header.message {
            Message::Ack(acknowledged) => {
                self.ping.take_if(|(target, number, _)| {
                    target.instance == from && *number == acknowledged
                });
            }
            // foca would ignore a ping from a site that missed this one's rejoin.
            Message::Ping(_) if header.dst.instance == self.identity().instance => {
                header.dst = self.identity();
            }
            _ => {}
        }
        // foca has no hook for rejecting a member, so the packet is rebuilt.
        let mut updates = Vec::new();
        if let Some((count, mut rest)) = rest.split_first_chunk() {
            for _ in 0..u16::from_be_bytes(*count) {
                let member;
                (member, rest) = postcard::take_from_bytes(rest)?;
                if keep(&member) {
                    updates.extend(self.interpret(header.src, member));
                }
            }
        }
        let filtered = encode(&header, &updates)?;
        let handled = self.foca.handle_data(&filtered, &mut self.runtime);
        handled.map_err(|_| DropReason::Malformed)
    }

    /// Marks a member's own `Down` update as a leave, and reduces a report of a failure to a suspicion.
    fn interpret(&self, sender: MemberId, update: Member<MemberId>) -> Option<Member<MemberId>> {
        let (identity, incarnation) = (*update.id(), update.incarnation());
        if update.state() != State::Down || incarnation == LEFT || identity == self.identity() {
            return Some(update);
        }
        if identity == sender {
            return Some(Member::new(identity, LEFT, State::Down));
        }
        let mut members = self.foca.iter_members();
        members
            .any(|member| member.id().instance.site == identity.instance.site)
            .then(|| Member::new(identity, incarnation, State::Suspect))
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
                let _ = self.foca.handle_timer(timer, &mut self.runtime);
            }
        }
        self.schedule(now);
        let members = self.foca.iter_members();
        let suspects = members
            .filter(|member| member.state() == State::Suspect)
            .map(|member| (*member.id(), member.incarnation()));
        for (suspect, action) in self.suspicions.advance(suspects) {
            match action {
                Action::Ping => self.challenge(suspect),
                Action::Remove => self.apply(Some(Member::down(suspect.0))),
            }
        }
        // With a single ping, 30% packet loss would fail one probe in five.
        if let Some((target, _, packet)) = self.ping.take() {
            foca::Runtime::send_to(&mut self.runtime, target, &packet);
        }
        if self.foca.updates_backlog() > 0 {
            let _ = self.foca.gossip(&mut self.runtime);
        }
    }

    /// Pings a suspect with the suspicion attached. Its ack then has a higher incarnation, which alone refutes it.
    fn challenge(&mut self, (identity, incarnation): Suspect) {
        let header = Header {
            src: self.identity(),
            src_incarnation: 0,
            dst: identity,
            message: Message::Ping(0),
        };
        let suspicion = Member::new(identity, incarnation, State::Suspect);
        if let Ok(packet) = encode(&header, &[suspicion]) {
            self.challenges.push((identity, packet.into()));
        }
    }

    /// Starts the timers that foca has requested.
    pub fn schedule(&mut self, now: u64) {
        while let Some((delay, timer)) = self.runtime.to_schedule() {
            if let Timer::ChangeSuspectToDown {
                member_id,
                incarnation,
                ..
            } = timer
            {
                self.suspicions.probe_failed((member_id, incarnation));
                continue;
            }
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
        let Some((to, packet)) = self.runtime.to_send() else {
            return self.challenges.pop();
        };
        let header = postcard::from_bytes::<Header<MemberId>>(&packet);
        if let Ok(Message::Ping(number)) = header.map(|header| header.message) {
            self.ping = Some((to, number, packet.to_vec()));
        }
        Some((to, packet))
    }
}

/// A packet in foca's format: the header, then a count and the updates that fit.
fn encode(header: &Header<MemberId>, updates: &[Member<MemberId>]) -> Result<Vec<u8>, DropReason> {
    let mut packet = postcard::to_vec(header)?;
    let (mut count, mut body) = (0_u16, Vec::new());
    for update in updates {
        let update = postcard::to_vec(update)?;
        if packet.len() + size_of::<u16>() + body.len() + update.len() <= MAX_BODY_BYTES {
            count += 1;
            body.extend(update);
        }
    }
    if count > 0 {
        packet.extend(count.to_be_bytes());
        packet.extend(body);
    }
    Ok(packet)
}
