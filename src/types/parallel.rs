//! Runs blocking jobs on a bounded number of threads.

use std::sync::Mutex;

use super::sync::MutexExt as _;

/// Applies `job` to each item, at most `limit` at a time. The results are in the order of their completion.
pub(crate) fn map<I: Send, T: Send>(
    items: Vec<I>,
    limit: usize,
    job: impl Fn(I) -> T + Sync,
) -> Vec<T> {
    let threads = limit.min(items.len());
    let (queue, results) = (Mutex::new(items.into_iter()), Mutex::new(Vec::new()));
    let next = || queue.locked().next();
    let work = || {
        while let Some(item) = next() {
            let result = job(item);
            results.locked().push(result);
        }
    };
    std::thread::scope(|scope| {
        for _ in 1..threads {
            // The other threads do the work of one that cannot start.
            let _ = std::thread::Builder::new().spawn_scoped(scope, work);
        }
        work();
    });
    std::mem::take(&mut results.locked())
}
