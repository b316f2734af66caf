//! Identifies the origin of an unexpected token on a machine, which determines the recovery advice.

use crate::store::State;
use crate::types::{NodeName, Token};

/// The origin of an unexpected token on a machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "is", content = "node")]
#[schemars(rename = "Whose")]
pub enum FenceOwner {
    /// The machine has no token, although one was expected.
    Nobody,
    /// Another store.
    OtherStore,
    /// This store, under another machine name: the machine was renamed, or two names share a root.
    OtherMachine(NodeName),
    /// A later push from a copy of this store.
    LaterPush,
    /// An earlier push from this store or a copy, for example after the machine was restored from a backup.
    EarlierPush,
}

/// Classifies the token `held` found on `node`. `next` is the number of the running push, or else of the next one.
pub fn fence_owner(state: &State, next: u64, node: &NodeName, held: Option<&Token>) -> FenceOwner {
    let Some(held) = held else {
        return FenceOwner::Nobody;
    };
    if held.store != state.id {
        return FenceOwner::OtherStore;
    }
    let other = state
        .fleet
        .iter()
        .find(|(name, machine)| *name != node && machine.took(held));
    // Copies of a store reuse push numbers, so prefer this machine's last token to the store's counter.
    let known = state.fleet.get(node).and_then(|machine| machine.token);
    let known = known.filter(|known| known.store == state.id);
    let is_later = match known {
        Some(known) => (held.era, held.push) > (known.era, known.push),
        None => (held.era, held.push) >= (state.era, next),
    };
    match other {
        Some(_) if state.deployments.data.clones.contains(node) => FenceOwner::EarlierPush,
        Some((name, _)) => FenceOwner::OtherMachine(name.clone()),
        None if is_later => FenceOwner::LaterPush,
        None => FenceOwner::EarlierPush,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, node};
    use crate::types::{Era, StoreId};

    #[test]
    fn fence_owner_is_classified_from_token() {
        let token = |store: u8, era, push, random: u8| Token {
            store: StoreId([store; 8]),
            era: Era(era),
            push,
            random: [random; 8],
        };
        let mut state = State::new(StoreId([1; 8]), Era(5));
        state.fleet = Sample::of(&[]).sent("m0", vec![]).sent("m1", vec![]).fleet;
        state.fleet.get_mut("m0").unwrap().token = Some(token(1, 5, 7, 9));
        state.fleet.get_mut("m1").unwrap().token = None;
        let of = |held: Option<Token>| fence_owner(&state, 8, &node("m1"), held.as_ref());
        assert_eq!(of(None), FenceOwner::Nobody);
        assert_eq!(of(Some(token(2, 5, 7, 9))), FenceOwner::OtherStore);
        assert_eq!(
            of(Some(token(1, 5, 7, 9))),
            FenceOwner::OtherMachine(node("m0"))
        );
        assert_eq!(of(Some(token(1, 5, 7, 1))), FenceOwner::EarlierPush);
        assert_eq!(of(Some(token(1, 5, 8, 1))), FenceOwner::LaterPush);
        assert_eq!(of(Some(token(1, 6, 1, 1))), FenceOwner::LaterPush);
        assert_eq!(of(Some(token(1, 4, 99, 1))), FenceOwner::EarlierPush);
        // A token newer than the machine's recorded one is later, even if the store's counter has passed it.
        state.fleet.get_mut("m1").unwrap().token = Some(token(1, 5, 5, 1));
        let of = |held: Token| fence_owner(&state, 8, &node("m1"), Some(&held));
        assert_eq!(of(token(1, 5, 6, 2)), FenceOwner::LaterPush);
        assert_eq!(of(token(1, 5, 5, 2)), FenceOwner::EarlierPush);
        assert_eq!(of(token(1, 5, 4, 2)), FenceOwner::EarlierPush);
    }
}
