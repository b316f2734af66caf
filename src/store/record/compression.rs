//! LZ4 compression of large records. Manifests shrink to about a tenth, which saves decryption time and memory.
//!
//! A compressed record is a marker byte, the uncompressed size and an LZ4 block. Records without the marker are plain
//! JSON. The size limit is a second defence, since encryption already authenticates records.

use std::borrow::Cow;

use crate::state::manifest::Manifest;

/// JSON never starts with this byte.
const MARKER: u8 = 1;
/// The limit on the uncompressed size.
const MAX_RECORD_BYTES: usize = Manifest::MAX_BYTES;

pub(in crate::store) fn pack(json: &[u8]) -> Vec<u8> {
    let mut packed = vec![MARKER];
    packed.extend(lz4_flex::block::compress_prepend_size(json));
    packed
}

/// Returns a record's JSON, decompressing it if necessary.
pub(in crate::store) fn unpack(record: &[u8]) -> Result<Cow<'_, [u8]>, String> {
    let Some(block) = record.strip_prefix(&[MARKER]) else {
        return Ok(Cow::Borrowed(record));
    };
    let size = block
        .first_chunk::<4>()
        .map(|size| u32::from_le_bytes(*size));
    match size.map(usize::try_from) {
        Some(Ok(size)) if size <= MAX_RECORD_BYTES => {}
        _ => {
            return Err(format!(
                "the uncompressed size is missing or exceeds {MAX_RECORD_BYTES} bytes"
            ));
        }
    }
    lz4_flex::block::decompress_size_prepended(block)
        .map(Cow::Owned)
        .map_err(|why| format!("decompression failed: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compression_round_trips_and_plain_json_passes_through() {
        let json = format!("{{\"files\":[{}]}}", "\"services/app/a\",".repeat(500));
        let packed = pack(json.as_bytes());
        assert!(packed.len() * 10 < json.len(), "{}", packed.len());
        assert_eq!(unpack(&packed).unwrap(), json.as_bytes());
        assert_eq!(unpack(b"{}").unwrap(), b"{}".as_slice());
    }

    #[test]
    fn truncated_or_oversized_record_is_rejected() {
        let packed = pack("{\"format\":1}".repeat(100).as_bytes());
        for truncated in [&packed[..3], &packed[..packed.len() - 1]] {
            assert!(unpack(truncated).is_err());
        }
        let mut large = packed;
        large[1..5].copy_from_slice(&u32::MAX.to_le_bytes());
        let why = unpack(&large).unwrap_err();
        assert_eq!(
            why,
            "the uncompressed size is missing or exceeds 67108864 bytes"
        );
    }
}
