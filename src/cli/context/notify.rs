//! Collects the message to `notify.webhook`, and posts it at the end of the command.

use super::{Context, Writing};
use crate::cli::exit::Exit;
use crate::cli::ui::Line;
use crate::types::sync::MutexExt as _;
use crate::types::{FindingKind, ServiceName};

impl Context {
    pub(in crate::cli) fn record_restore(&self, service: &ServiceName) {
        let mut activity = self.activity.locked();
        activity.services.insert(service.clone());
        activity.has_news = true;
    }

    /// Makes the command post its result, if the mesh has a webhook.
    pub(in crate::cli) fn address_post(&self, writing: &Writing) {
        let notify = writing.loaded.mesh.notify.as_ref();
        if notify.is_none_or(|notify| notify.webhook.is_none()) {
            return;
        }
        let mut activity = self.activity.locked();
        let sources = activity.sources.take().unwrap_or_else(|| {
            self.sources_of(&writing.folder, &writing.loaded, &writing.sealed_for)
        });
        activity.address(writing, self.holder("").who, sources);
    }

    /// Follows the release of the store, and never changes the exit code.
    pub(in crate::cli) fn post_result(&mut self, command: &str, exit: Exit) {
        let activity = std::mem::take(&mut *self.activity.locked());
        if let Err(cause) = activity.post(command, exit.code()) {
            let text = format!("failed to post to `notify.webhook`: {cause}");
            self.ui
                .note(&Line::finding(&FindingKind::Declaration.warning(text)));
        }
    }
}
