//! The named fields that precede the receiver. Each becomes the shell variable `request_NAME`.

use std::time::Duration;

use super::layout::{Batches, LargeFiles};
use crate::delivery::script::Launch;
use crate::delivery::traffic::assets::AssetScript;
use crate::mesh::Node;
use crate::types::Digest;
use crate::types::shell::ShellScript;

/// Separates the fields from the receiver.
const END: &str = ": end of request";

/// A request to the receiver. A list has one item per line; service names are separated by spaces.
#[derive(Default)]
pub(super) struct Request {
    /// `send`, `ask` or `peek`.
    pub mode: &'static str,
    /// A random suffix for temporary files.
    pub id: String,
    /// Identifies the controller in the lock and the log.
    pub sender: String,
    pub lock_wait: Duration,
    pub sync_timeout: Duration,
    /// The release to deliver or to verify.
    pub digest: Option<Digest>,
    /// The digest of its `sums` file.
    pub sums: Option<Digest>,
    pub batches: Batches,
    /// The further work of a probe, and the list that limits it.
    pub inspection: (&'static str, Vec<String>),
    pub send: SendFields,
}

/// The fields that only a send uses.
#[derive(Default)]
pub(super) struct SendFields {
    pub token: String,
    /// The other tokens that the machine may hold.
    pub replaces: Vec<String>,
    pub take_over: bool,
    pub may_repair: bool,
    /// The release that the delta archive and the next four fields assume.
    pub base: Option<Digest>,
    /// The services whose own files and build stay the same.
    pub same_code: Vec<String>,
    /// The services that keep their directory.
    pub kept: Vec<String>,
    /// The files that change or disappear in those directories.
    pub changed: Vec<String>,
    /// The providers that close an account before other services are prepared.
    pub closing: Vec<String>,
    /// `PROVIDER:PORT` for each provider.
    pub server_ports: Vec<String>,
    /// The [patches](super::patch::Patch::line) in the delta archive.
    pub patches: Vec<String>,
    /// The unchanged services whose directories a delta does not verify.
    pub skipped: Vec<String>,
    /// The ranges of `sums` that it then verifies.
    pub verified: Vec<String>,
    pub large: LargeFiles,
    /// Whether a delta may rely on their earlier verification.
    pub skips_unchanged: bool,
    /// The archive that may follow a compressed script at once, `delta` or `all`. The receiver must request it first.
    pub early: &'static str,
    /// The installed paths with an explicit mode.
    pub declared_modes: Vec<String>,
    /// `SERVICE:TIMEOUT` for each migration that runs on this machine.
    pub migrations: Vec<String>,
    /// The services whose `test` runs a command of the user.
    pub tested: Vec<String>,
    /// The services that the controller drains when the machine asks for that.
    pub web_services: Vec<String>,
    /// The services whose private files are set aside before they are replaced.
    pub foreign: Vec<String>,
    /// The services whose directory and data are closed to other users.
    pub private: Vec<String>,
    /// The providers whose load must fail if their server has the accounts of another store.
    pub first_loads: Vec<String>,
    /// The services whose directory and data keep their mode.
    pub same_mode: Vec<String>,
    /// A line for each [`DefaultPort`](crate::state::release::DefaultPort), as listeners.sh describes.
    pub default_ports: Vec<String>,
    /// The services that return to an earlier version.
    pub rolled_back: Vec<String>,
    /// The services that stay as they are after a failure in this push. Only their grant lists are loaded.
    pub frozen: Vec<String>,
    /// The services that restart even if a database in a container must be set aside.
    pub set_aside: Vec<String>,
    /// The services of `--accept-data`.
    pub accepted: Vec<String>,
    /// The files in service directories that are rendered from templates.
    pub templates: Vec<String>,
    /// `SERVICE OFFSET LENGTH PATH` for each secret that a build can read.
    pub secrets: Vec<String>,
    pub has_owners: bool,
    /// Whether both releases are known to have no image, so that the script for containers can be left out.
    pub has_no_image: bool,
    /// The bytes to hold back for a rollback.
    pub reserve: u64,
    /// How long the prepared machine waits for the word `activate`. Zero: it does not wait.
    pub pause: Duration,
    /// `build` or `discard` for an early build, and otherwise empty.
    pub early_build: &'static str,
    pub assets: AssetScript,
    /// The services whose home page is tested, and the script for that.
    pub home_pages: Vec<String>,
    pub home_page_script: String,
}

impl Request {
    /// The command that starts the receiver. Its arguments only identify the process, so a reused session does without them.
    pub fn launch(&self, node: &Node) -> Launch {
        Launch {
            become_root: node.become_root,
            arguments: vec![self.mode.to_owned(), node.root.to_string()],
        }
    }

    /// The assignments that precede the receiver.
    pub fn script(&self, node: &Node) -> String {
        let send = &self.send;
        let release = |digest: Option<Digest>| digest.map_or("-".to_owned(), |d| d.to_string());
        let seconds = |time: Duration| time.as_secs().to_string();
        let sender = super::message::sanitize(&self.sender);
        let sender = Some(sender).filter(|sender| !sender.is_empty());
        let mut script = ShellScript::default();
        for (name, value) in [
            ("mode", self.mode.to_owned()),
            ("root", node.root.to_string()),
            ("id", self.id.clone()),
            ("sender", sender.unwrap_or_else(|| "-".to_owned())),
            ("lock_wait", seconds(self.lock_wait)),
            ("sync_timeout", seconds(self.sync_timeout)),
            ("digest", release(self.digest)),
            ("sums", release(self.sums)),
            ("batches", self.batches.listed.clone()),
            ("indexed", self.batches.indexed.clone()),
            ("unindexed", self.batches.unindexed.clone()),
            ("inspection", self.inspection.0.to_owned()),
            ("subjects", self.inspection.1.join("\n")),
            ("token", send.token.clone()),
            ("replaces", send.replaces.join("\n")),
            ("take_over", u8::from(send.take_over).to_string()),
            ("may_repair", u8::from(send.may_repair).to_string()),
            ("base", release(send.base)),
            ("same_code", send.same_code.join(" ")),
            ("kept", send.kept.join(" ")),
            ("changed", send.changed.join("\n")),
            ("closing", send.closing.join(" ")),
            ("server_ports", send.server_ports.join("\n")),
            ("patches", send.patches.join("\n")),
            ("skipped", send.skipped.join(" ")),
            ("verified", send.verified.join("\n")),
            ("large", send.large.in_release.join("\n")),
            ("large_installs", send.large.installed.join("\n")),
            (
                "skips_unchanged",
                u8::from(send.skips_unchanged).to_string(),
            ),
            ("early", send.early.to_owned()),
            ("declared_modes", send.declared_modes.join("\n")),
            ("migrations", send.migrations.join("\n")),
            ("web_services", send.web_services.join(" ")),
            ("tested", send.tested.join(" ")),
            ("foreign", send.foreign.join(" ")),
            ("private", send.private.join(" ")),
            ("first_loads", send.first_loads.join(" ")),
            ("same_mode", send.same_mode.join(" ")),
            ("default_ports", send.default_ports.join("\n")),
            ("rolled_back", send.rolled_back.join(" ")),
            ("frozen", send.frozen.join(" ")),
            ("set_aside", send.set_aside.join(" ")),
            ("accepted", send.accepted.join(" ")),
            ("templates", send.templates.join("\n")),
            ("secrets", send.secrets.join("\n")),
            ("has_owners", u8::from(send.has_owners).to_string()),
            ("reserve", send.reserve.to_string()),
            ("pause", seconds(send.pause)),
            ("early_build", send.early_build.to_owned()),
            ("asset_services", send.assets.services.join("\n")),
            ("asset_script", send.assets.text.clone()),
            ("home_pages", send.home_pages.join(" ")),
            ("home_page_script", send.home_page_script.clone()),
        ] {
            script.set(&format!("request_{name}"), &value);
        }
        if !send.has_no_image {
            crate::delivery::container_data::define_in(&mut script);
        }
        script.line(END).finish()
    }
}
