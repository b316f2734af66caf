//! Decrypts and parses rows in parallel, since that is nearly all of the cost of loading a store.

use std::num::NonZero;
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{LazyLock, Mutex};

use crate::store::StoreError;
use crate::store::backend::Rows;
use crate::types::sync::MutexExt as _;

/// A scan smaller than one batch starts no thread.
const BATCH_BYTES: usize = 128 * 1024;
/// The single scanning thread cannot keep more workers busy.
const MAX_THREADS: usize = 8;

type Batch = Vec<(String, Vec<u8>)>;

/// Maps each row under `prefix` with `read`, in no particular order. Buffers at most two batches per thread.
pub(super) fn read_all<T: Send>(
    rows: &dyn Rows,
    prefix: &str,
    read: impl Fn(&str, &[u8]) -> Result<T, StoreError> + Sync,
) -> Result<Vec<T>, StoreError> {
    static CORES: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZero::get));
    let max = MAX_THREADS.min(*CORES);
    let (sender, receiver) = sync_channel::<Batch>(max);
    let receiver = Mutex::new(receiver);
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        let (mut batch, mut bytes) = (Batch::new(), 0_usize);
        let scanned = rows.scan(prefix, &mut |name, row| {
            bytes = bytes.saturating_add(row.len());
            batch.push((name.to_owned(), row.to_vec()));
            if bytes >= BATCH_BYTES {
                if threads.len() < max {
                    threads.push(scope.spawn(|| read_batches(&receiver, &read)));
                }
                bytes = 0;
                // Cannot fail: the receiver outlives this loop, and the workers drain the channel.
                let _ = sender.send(std::mem::take(&mut batch));
            }
            Ok(())
        });
        drop(sender);
        let mut all = Vec::new();
        let mut result = scanned.and_then(|()| read_batch(&batch, &read, &mut all));
        for thread in threads {
            match thread.join() {
                Ok(Ok(found)) => all.extend(found),
                Ok(Err(e)) => result = result.and(Err(e)),
                Err(panicked) => std::panic::resume_unwind(panicked),
            }
        }
        result.map(|()| all)
    })
}

/// Drains the channel even after an error, because the sender would otherwise block forever.
fn read_batches<T>(
    receiver: &Mutex<Receiver<Batch>>,
    read: &impl Fn(&str, &[u8]) -> Result<T, StoreError>,
) -> Result<Vec<T>, StoreError> {
    let (mut found, mut result) = (Vec::new(), Ok(()));
    loop {
        let next = receiver.locked().recv();
        let Ok(batch) = next else {
            return result.map(|()| found);
        };
        if result.is_ok() {
            result = read_batch(&batch, read, &mut found);
        }
    }
}

fn read_batch<T>(
    batch: &Batch,
    read: &impl Fn(&str, &[u8]) -> Result<T, StoreError>,
    found: &mut Vec<T>,
) -> Result<(), StoreError> {
    for (name, row) in batch {
        found.push(read(name, row)?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::{BTreeMap, BTreeSet};

    fn table(rows: usize) -> BTreeMap<String, Vec<u8>> {
        let row = |n| (format!("machine/{n:06}"), vec![7; 4096]);
        (0..rows).map(row).collect()
    }

    #[test]
    fn every_row_is_read_exactly_once() {
        for count in [0, 1, 255, 256, 257, 5000] {
            let table = table(count);
            let read = read_all(&table, "machine/", |name, _| Ok(name.to_owned())).unwrap();
            assert_eq!(read.len(), count);
            assert_eq!(read.iter().collect::<BTreeSet<_>>(), table.keys().collect());
        }
    }

    #[test]
    fn error_in_any_row_aborts_scan() {
        let table = table(5000);
        for invalid in ["machine/000000", "machine/002500", "machine/004999"] {
            let read = read_all(&table, "machine/", |name, _| match name {
                _ if name == invalid => Err(StoreError::NotLocked),
                _ => Ok(()),
            });
            assert!(matches!(read, Err(StoreError::NotLocked)), "{invalid}");
        }
        let all = read_all(&table, "machine/", |_, _| {
            Err::<(), _>(StoreError::NotLocked)
        });
        assert!(all.is_err());
    }
}
