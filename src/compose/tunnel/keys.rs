//! Derives the WireGuard keys of an address. A change to the derivation would break every deployed tunnel.

use std::net::Ipv4Addr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use x25519_dalek::{X25519_BASEPOINT_BYTES, x25519};
use zeroize::Zeroizing;

use crate::compose::World;
use crate::mesh::tunnel::TUNNEL_SECRET;
use crate::types::Secret;

pub(super) struct PrivateKey(Zeroizing<[u8; 32]>);

impl PrivateKey {
    /// A push mints the secret before it composes, so only previews derive from the placeholder.
    pub fn of(world: &World<'_>, address: Ipv4Addr) -> Self {
        let secret = world.provisions.secrets.get(TUNNEL_SECRET);
        Self::derive(secret.map_or("not-minted-yet", Secret::expose), address)
    }

    fn derive(secret: &str, address: Ipv4Addr) -> Self {
        let secret = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        let tag = hmac::sign(&secret, format!("grid-tunnel {address}").as_bytes());
        let mut key = Zeroizing::new([0; 32]);
        key.copy_from_slice(tag.as_ref());
        Self(key)
    }

    pub fn encode(&self) -> Zeroizing<String> {
        Zeroizing::new(STANDARD.encode(self.0.as_slice()))
    }

    pub fn public(&self) -> String {
        STANDARD.encode(x25519(*self.0, X25519_BASEPOINT_BYTES))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values are from `openssl dgst -hmac` and `openssl pkey -pubout`.
    #[test]
    fn keys_match_those_of_other_programs() {
        let key = PrivateKey::derive("secret", Ipv4Addr::new(10, 0, 0, 1));
        assert_eq!(
            *key.encode(),
            "Hd5+kuRkHI6t3tOM1W3MJDtTkddFMK9QQWgMYebbLnc="
        );
        assert_eq!(key.public(), "B94aJ9DMpHjcFM5RfKOrHWPmz3Ps1MAuga+hSIc6ggw=");
    }
}
