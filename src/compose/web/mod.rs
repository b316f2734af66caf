//! Expands `web` into the files and scripts of a route on the machine's balancer, and of an overlapping restart.
//!
//! A service with `overlap` has a *local hop*: a frontend on its own machine, in front of its main and its temporary
//! instance. So the machine switches between them by itself, wherever the public balancers are.

mod credentials;
mod home_page;
pub(super) mod maintenance;
mod route;

pub(crate) use self::home_page::home_page_script;
pub(super) use self::route::route_files;
use crate::mesh::Mesh;
use crate::mesh::application::HttpCheck;
use crate::mesh::web::{DRAIN_SECONDS, Overlap, WebProcess, route_key};
use crate::shell_library;
use crate::state::steps::{BALANCER_FILE, WEB_MARKER};
use crate::types::shell::{ShellScript, quote};
use crate::types::{Digest, ServiceName};

/// A hop answers 425 only for a request that has reached no process, so the public balancer may send it elsewhere.
/// The application's own 425 travels under another status.
const HOP_BACKEND: &str = "timeout server 1h
retries 0
http-error status 503 errorfile @FILES@/refused.http
http-response set-header x-grid-status 425 if { status 425 }
http-response set-status 409 if { status 425 }
";

/// The counterpart of [`HOP_BACKEND`] on the public balancer.
const BEFORE_HOPS: &str = "retry-on conn-failure 425
http-response set-status 503 if { status 425 }
http-response set-status 425 if { res.hdr(x-grid-status) -m str 425 }
http-response del-header x-grid-status
";

/// Files in `commands/NAME/`, by name.
pub(super) type CommandFiles = Vec<(String, String)>;

/// The script that manages the machine's balancer.
fn balancer() -> (String, String) {
    let parts = [
        shell_library::PORTS,
        include_str!("routes.sh"),
        include_str!("routing.sh"),
        include_str!("visitors.sh"),
        include_str!("configuration.sh"),
        include_str!("hold.sh"),
        include_str!("ties.sh"),
        include_str!("certificates.sh"),
        include_str!("orders.sh"),
        include_str!("process.sh"),
        include_str!("read_back.sh"),
        include_str!("balancer.sh"),
    ];
    (
        BALANCER_FILE.to_owned(),
        ShellScript::default()
            .include(&parts.concat())
            .with_prelude(),
    )
}

/// The line that runs `action` of the balancer's script, which is beside the calling one.
fn call(action: &str, key: &str) -> String {
    format!("sh \"${{0%/*}}/{BALANCER_FILE}\" {action} {key} || exit")
}

/// The file that tells the balancers which health check a release answers.
fn check_marker(check: &HttpCheck) -> String {
    // Cannot fail: all map keys are strings.
    let digest = Digest::of(&serde_json::to_vec(check).unwrap_or_default());
    format!("{WEB_MARKER}check.{}", digest.short())
}

/// The part of `web` that runs on the service's own machines.
pub(super) struct WebService<'a> {
    pub mesh: &'a Mesh,
    pub service: &'a ServiceName,
    pub web: &'a WebProcess,
}

impl WebService<'_> {
    fn hop(&self) -> String {
        route_key(&self.mesh.name, self.service) + ".local"
    }

    pub fn test(&self, has_units: bool, script: &mut ShellScript) {
        let hint = if has_units {
            "set `web.process = false` if that daemon serves the site, or else change `web.port`"
        } else {
            "set `web.port`"
        };
        let owner = format!("/grid[-a-z]*[.]{}[.]", self.mesh.name);
        let ports = self
            .web
            .process
            .iter()
            .map(|_| self.web.port)
            .chain(self.web.overlap.map(|overlap| overlap.port));
        script.include(shell_library::PORTS);
        for port in ports {
            script.line(format!("require_port {port} '{owner}' '; {hint}'"));
        }
        self.on_hop("test", script);
    }

    pub fn on_hop(&self, action: &str, script: &mut ShellScript) {
        if self.web.overlap.is_some() {
            script.line(call(action, &self.hop()));
        }
    }

    pub fn require_listener(&self, script: &mut ShellScript) {
        script
            .include(shell_library::PORTS)
            .include(shell_library::VERDICTS)
            .include(include_str!("listener.sh"))
            .line(format!("require_listener {}", self.web.port));
    }

    /// A failure also shows the journal of `units`, a list for the shell.
    pub fn check_pages(&self, port: u16, units: &str, script: &mut ShellScript) {
        let Some(pages) = &self.web.pages else {
            return;
        };
        let paths = pages
            .paths
            .iter()
            .map(|path| quote(path))
            .collect::<Vec<_>>()
            .join(" ");
        self.set_prefixes(script);
        script
            .set("port", &port.to_string())
            .set("domains", &pages.domains.join(" "))
            .set("scheme", &pages.scheme)
            .include(shell_library::PAGE)
            .include(shell_library::VERDICTS)
            .include(include_str!("pages.sh"))
            .line(format!("check_pages \"{units}\" {paths}"));
    }

    /// Routes are no part of a version, so an earlier version is checked with the declared prefixes too.
    fn set_prefixes(&self, script: &mut ShellScript) {
        let routes = || self.mesh.routes();
        let route = routes().find(|route| route.service == *self.service);
        let place = route.and_then(|route| route.under.as_ref());
        let parent = place.map_or(self.service, |under| &under.parent.service);
        let others = routes()
            .filter(|route| route.service != *self.service)
            .flat_map(|route| &route.under)
            .filter(|under| under.parent.service == *parent)
            .map(|under| under.prefixes.join(" "));
        let own = place.map(|under| under.prefixes.join(" "));
        let strips = place.is_some_and(|under| under.strips);
        script
            .set("own_prefixes", &own.unwrap_or_default())
            .set("other_prefixes", &others.collect::<Vec<_>>().join(" "))
            .set("strips", if strips { "1" } else { "" });
    }

    /// The hop outlives `overlap`, because the balancers use it until they have the next list.
    pub fn remove(&self, script: &mut ShellScript) {
        script.line(format!("[ ! -f /var/lib/grid-balancer/balancer ] || sh /var/lib/grid-balancer/balancer remove {} || exit", self.hop()));
    }

    /// The markers for the balancers, and the files of the local hop.
    pub fn files(&self, check: Option<&HttpCheck>, is_local: bool) -> CommandFiles {
        let port = self
            .web
            .overlap
            .map_or(self.web.port, |overlap| overlap.hop_port);
        let markers = [format!("{WEB_MARKER}port.{port}")]
            .into_iter()
            .chain(check.map(check_marker));
        let mut files: CommandFiles = markers.map(|name| (name.clone(), name)).collect();
        if let Some(Overlap {
            port: next,
            hop_port,
            ..
        }) = self.web.overlap
        {
            let host = if is_local { "127.0.0.1:" } else { "" };
            files.extend([
                balancer(),
                ("route".to_owned(), format!("bind={host}{hop_port}\n")),
                (
                    "servers".to_owned(),
                    format!(
                        "main 127.0.0.1 {}\nnext 127.0.0.1 {next} backup\n",
                        self.web.port
                    ),
                ),
                ("backend".to_owned(), HOP_BACKEND.to_owned()),
            ]);
        }
        files
    }

    fn drain_seconds(&self) -> u64 {
        let declared = self.web.overlap.and_then(|overlap| overlap.drain_seconds);
        declared.unwrap_or(DRAIN_SECONDS)
    }

    /// The text of [`OVERLAP_SETTINGS_FILE`](crate::state::steps::OVERLAP_SETTINGS_FILE).
    pub fn overlap_settings(&self, unit: &str) -> String {
        format!("{} {unit}\n", self.drain_seconds())
    }

    /// Starts the script of the step `overlap`. The check of the temporary instance follows.
    pub fn overlap(&self, unit: &str, text: &str, script: &mut ShellScript) {
        script
            .set("drain_seconds", &self.drain_seconds().to_string())
            .set("key", &self.hop())
            .set("unit", unit)
            .set("text", text)
            .include(shell_library::STOPS)
            .include(shell_library::STREAMS)
            .include(include_str!("overlap.sh"));
    }
}
