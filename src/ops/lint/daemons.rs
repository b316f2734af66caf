//! Finds the packaged daemons that nothing reloads or checks, misidentified web processes, and the HAProxy backends that nothing tests.

use camino::Utf8Path;

use super::drain::configuration;
use crate::mesh::{FilePath, Loaded, Service};
use crate::types::ServiceName;

const DAEMONS: [&str; 9] = [
    "nginx", "apache2", "httpd", "caddy", "haproxy", "lighttpd", "varnish", "uwsgi", "tomcat",
];

/// The word by which a command or a unit refers to the daemon of `package`, and a likely name of its unit.
fn daemon(package: &str) -> Option<(&str, &str)> {
    match package {
        "php-fpm" => Some(("fpm", "phpVERSION-fpm")),
        _ if package.starts_with("php") && package.ends_with("-fpm") => Some(("fpm", package)),
        "nginx-light" | "nginx-full" | "nginx-core" | "nginx-extras" => Some(("nginx", "nginx")),
        _ => DAEMONS
            .into_iter()
            .find(|name| package.trim_end_matches(char::is_numeric) == name.trim_end_matches('2'))
            .map(|name| (name.trim_end_matches('2'), package)),
    }
}

pub(super) fn unmanaged(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let mut notes = Vec::new();
    let manages = |service: &Service, word: &str| {
        let commands = service.apply.iter().chain(
            service
                .application
                .run
                .values()
                .map(|process| &process.command),
        );
        let mut words = commands
            .flat_map(|command| command.words())
            .chain(&service.application.units);
        // A delivered script may do the reload.
        let runs_script = service
            .apply
            .iter()
            .flat_map(|apply| apply.words())
            .any(|word| {
                word.starts_with("./") || word.contains("{release}") || word.ends_with(".sh")
            });
        words.any(|text| text.contains(word))
            || (runs_script && configuration(directory, service).contains(word))
    };
    for service in loaded.mesh.services.values() {
        let is_managed = |package: &&String| {
            *package == "haproxy"
                && (service.route.is_some()
                    || service.application.web.is_some()
                    || service.application.network().is_some())
        };
        let packages = service
            .setup
            .packages
            .iter()
            .filter(|package| !is_managed(package));
        for (word, unit) in packages.filter_map(|package| daemon(package)) {
            let mut neighbours = loaded.mesh.services.values().filter(|other| {
                other.name == service.name || !other.nodes.is_disjoint(&service.nodes)
            });
            if !neighbours.any(|other| manages(other, word)) {
                notes.push(format!("nothing reloads or checks {unit}, which {} installs, so it may keep serving old files: add `units = [\"{unit}\"]`", service.name));
            }
        }
    }
    notes
}

/// A worker is taken for the web process if it is the only one, although a packaged server has the port.
pub(super) fn inferred_web_processes(loaded: &Loaded) -> Vec<String> {
    let note = |name: &ServiceName| {
        let service = loaded.mesh.services.get(name)?;
        let web = service
            .application
            .web
            .as_ref()
            .filter(|_| service.has_fixed_port)?;
        let (process, port) = (web.process.as_ref()?, web.port);
        let units = service.application.units.iter();
        let (_, server) = units
            .filter_map(|unit| daemon(unit.trim_end_matches(".service")))
            .find(|(word, _)| *word != "fpm")?;
        Some(format!(
            "`run.{process}` of {name} is taken for the web process: \
             set `web.process = false` if {server} listens on port {port}, or else `web.process = \"{process}\"`"
        ))
    };
    let routes = loaded.mesh.routes();
    routes
        .filter(|route| route.infers_process)
        .filter_map(|route| note(&route.service))
        .collect()
}

/// A service that leaves restores the files that it replaced, while its balancer may stay on the machine.
pub(super) fn restored_default_sites(loaded: &Loaded) -> Vec<String> {
    const LINK: &str = "/etc/nginx/sites-enabled/default";
    let is_default_site = |path: &FilePath| matches!(path, FilePath::Absolute(path) if [LINK, "/etc/nginx/sites-available/default"].contains(&path.as_str()));
    let services = &loaded.mesh.services;
    let beside_balancer = services.values().filter_map(|balancer| {
        let route = balancer.route.as_ref()?;
        services
            .get(&route.service)
            .filter(|service| !service.nodes.is_disjoint(&balancer.nodes))
    });
    beside_balancer
        .filter(|service| service.files.iter().any(|file| is_default_site(&file.path)))
        .map(|service| format!(
            "if {} moves, nginx gets its default site back, which needs the balancer's port 80: \
             leave that site out of `files`, and add `setup = [\"rm\", \"-f\", \"{LINK}\"]`", service.name
        ))
        .collect()
}

/// Without `drain`, grid does not know that a balancer decides whether the service is reachable.
pub(super) fn untested_backends(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let mut notes = Vec::new();
    let is_haproxy = |service: &&Service| {
        service
            .setup
            .packages
            .iter()
            .any(|package| package == "haproxy")
    };
    for proxy in loaded.mesh.services.values().filter(is_haproxy) {
        let text = configuration(directory, proxy);
        for name in loaded
            .mesh
            .services
            .keys()
            .filter(|name| loaded.mesh.drain(name).is_none())
        {
            if ["serving", "nodes"]
                .iter()
                .any(|list| text.contains(&format!("services.{name}.{list}")))
            {
                notes.push(format!("a push does not test whether {0} can reach {name}: add `drain = {{ via = \"{0}\", haproxy = \"BACKEND\" }}` to {name}", proxy.name));
            }
        }
    }
    notes
}
