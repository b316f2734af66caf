//! Tests whether machines may have a key of `[backup]`.

use std::path::Path;

use crate::store::Objects;
use crate::types::StoreUrl;

type Verdict = Result<(), (String, &'static str)>;

/// A machine cannot back the store up, and a recovery needs it to verify the machines' archives.
pub(super) fn require_shared(store: &Path) -> Result<StoreUrl, (String, &'static str)> {
    store.to_string_lossy().parse().map_err(|_| {
        (
            "the store is on this computer, and would be lost with it".to_owned(),
            "run `grid store migrate s3://BUCKET/PATH`, and set `store` in [mesh] to that URL",
        )
    })
}

/// Runs on the controller, so that a key with too many rights never reaches a machine.
pub(super) fn test(store: &Path, key: &str) -> Verdict {
    let StoreUrl::S3(url) = require_shared(store)? else {
        return Ok(());
    };
    match Objects::can_write(&url, key) {
        Ok(false) => Ok(()),
        Ok(true) => Err((
            format!("its key can write to the store at {url}, and so could any machine"),
            "create a key that can write only below `backup.to`",
        )),
        Err(cause) => Err((
            format!("failed to test whether its key can write to the store: {cause}"),
            "push again",
        )),
    }
}
