//! The content-defined chunks of a file. Two lists show which parts of a new version a machine already has.

use std::io::{self, Read};

use fastcdc::v2020::StreamCDC;

use super::Release;
use crate::types::Digest;

/// Smaller files are always sent whole.
pub(crate) const MIN_FILE_BYTES: u64 = 256 * 1024;
const MIN_AVERAGE_BYTES: usize = 16 * 1024;
const MAX_AVERAGE_BYTES: usize = 4 * 1024 * 1024;
/// Keeps a list within one content of the store, which has room for 4,096 chunks.
const MAX_EXPECTED_CHUNKS: u64 = 3000;

/// The length of a chunk (4 bytes, big-endian) and the start of its SHA-256. A collision only costs a full transfer,
/// since the machine verifies the whole file.
pub(crate) type Chunk = [u8; 16];

pub(crate) fn length(chunk: &Chunk) -> u64 {
    let [a, b, c, d, ..] = *chunk;
    u32::from_be_bytes([a, b, c, d]).into()
}

/// The average chunk size for a file of `size` bytes. `None` if such a file gets no list.
pub(crate) fn average_for(size: u64) -> Option<usize> {
    // Coarse steps, because versions on either side of a step share no chunks.
    std::iter::successors(Some(MIN_AVERAGE_BYTES), |average| average.checked_mul(4))
        .take_while(|average| size >= MIN_FILE_BYTES && *average <= MAX_AVERAGE_BYTES)
        .find(|average| size / (*average as u64) <= MAX_EXPECTED_CHUNKS)
}

/// Splits `input` into chunks of about `average` bytes, a power of two from 4 KiB to 4 MiB.
pub(crate) fn split(input: impl Read, average: usize) -> io::Result<Vec<Chunk>> {
    let mut chunks = Vec::new();
    for found in StreamCDC::new(input, average / 4, average, average * 4) {
        let data = found?.data;
        let size = u32::try_from(data.len()).map_err(io::Error::other)?;
        let (mut chunk, digest) = (Chunk::default(), Digest::of(&data));
        for (to, from) in (chunk.iter_mut()).zip(size.to_be_bytes().iter().chain(digest.as_bytes()))
        {
            *to = *from;
        }
        chunks.push(chunk);
    }
    Ok(chunks)
}

/// The key under which a release's masks refer to the list of the file with digest `file`. It is no file's digest. As a
/// mask, the list is stored and kept with the release, also by older versions of grid, and stays out of the manifest.
pub(crate) fn mask_key(file: &Digest) -> Digest {
    Digest::of(
        &[
            b"\0grid: chunk list 1 of ".as_slice(),
            file.as_bytes().as_slice(),
        ]
        .concat(),
    )
}

/// The digest of the stored list of a file of `release`.
pub(crate) fn recorded(release: &Release, file: &Digest) -> Option<Digest> {
    *release.masks()?.get(&mask_key(file))?
}
