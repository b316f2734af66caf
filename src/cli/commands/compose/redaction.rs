//! Finds release files to redact: those that contain a secret or have a restricted mode.

use std::io::{self, Read};

use memchr::memmem;
use zeroize::Zeroizing;

use crate::compose::sources::Sources;
use crate::mesh::Mesh;
use crate::state::manifest::FileEntry;
use crate::store::State;

/// Bytes scanned at a time, since source files can be arbitrarily large.
const CHUNK_BYTES: u64 = 1024 * 1024;

/// All known secrets. File modes alone do not identify secret files, because the declaration can override them.
pub(super) struct Secrets(Vec<Zeroizing<Vec<u8>>>);

impl Secrets {
    /// Collects minted and operator-supplied secrets.
    pub(super) fn of(mesh: &Mesh, state: &State, sources: &dyn Sources) -> Self {
        let minted = state.provisions.iter().flat_map(|(_, provision)| {
            let generations = provision.generations();
            generations.map(|credential| credential.secret.expose().as_bytes().to_vec())
        });
        let supplied = mesh
            .secrets
            .keys()
            .filter_map(|name| sources.secret(name).ok())
            .map(|secret| secret.expose().trim_end().as_bytes().to_vec());
        let generated = state
            .provisions
            .secrets
            .values()
            .map(|secret| secret.expose().as_bytes().to_vec());
        let secrets = minted
            .chain(supplied)
            .chain(generated)
            .filter(|secret| !secret.is_empty());
        Self(secrets.map(Zeroizing::new).collect())
    }

    /// Whether the file must be redacted.
    pub(super) fn must_redact(&self, file: &FileEntry, mut content: impl Read) -> io::Result<bool> {
        if file.mode & 0o007 == 0 && !file.path.as_str().starts_with("commands/") {
            return Ok(true);
        }
        // A secret may span two chunks.
        let longest = self.0.iter().map(|secret| secret.len()).max();
        let overlap = longest.unwrap_or_default().saturating_sub(1);
        let mut window = Zeroizing::new(Vec::new());
        while content
            .by_ref()
            .take(CHUNK_BYTES)
            .read_to_end(&mut window)?
            > 0
        {
            let is_in = |secret: &Zeroizing<Vec<u8>>| memmem::find(&window, secret).is_some();
            if self.0.iter().any(is_in) {
                return Ok(true);
            }
            let scanned = window.len().saturating_sub(overlap);
            window.drain(..scanned);
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_detected_across_chunk_boundaries() {
        let secrets = Secrets(vec![Zeroizing::new(b"hunter2".to_vec())]);
        let file: FileEntry = serde_json::from_value(serde_json::json!({
            "path": "services/app/large", "mode": 0o644, "size": 0, "sha256": "0".repeat(64),
        }))
        .unwrap();
        let chunk = usize::try_from(CHUNK_BYTES).unwrap();
        for before in [0, chunk - 7, chunk - 3, chunk, 2 * chunk - 1] {
            let mut content = vec![b'.'; before];
            content.extend(b"hunter2 and more");
            assert!(secrets.must_redact(&file, content.as_slice()).unwrap());
            content[before] = b'H';
            assert!(!secrets.must_redact(&file, content.as_slice()).unwrap());
        }
    }
}
