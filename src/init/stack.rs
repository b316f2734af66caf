//! Tells the Compose services that run the application from the others.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::formats::compose::{Build, Compose, Service};
use super::formats::hosting::{Hosting, Setting};
use super::needs::processes::MIGRATION;
use super::pattern::Search as _;
use super::project::{Project, file_name};
use super::survey::{Image, ImageSource};

/// The images whose work a declaration does with its own providers and balancer.
const PROVIDED: &str = r"(?x) ^(?:postgres(?:ql)?|postgis|pgvector|mysql(?:-server)?|mariadb|redis|valkey
    |nginx|caddy|traefik|haproxy|certbot)(?:[:@]|$)";

const PROXY: &str = "nginx|caddy|traefik|envoy|proxy";
pub(crate) const SERVER_DIRECTORY: &str = r"\b(?:backend|server|api|app|django)/";
const SERVER_COMMAND: &str =
    r"corn\b|daphne|[aw]sgi|puma|passenger|fpm|apache|serve|http|\bport\b|PORT|\bbind\b";
/// The images of further servers that support an application. A project builds them only to add settings.
const SUPPORTING: &str = r"(?x) (?:^|/) (?:mongo(?:db)?|mssql|timescaledb(?:-ha)?|clickhouse|cassandra|couchdb|neo4j|influxdb|memcached
    |elasticsearch|opensearch|kibana|solr|meilisearch|typesense|rabbitmq|(?:cp-)?kafka|nats|eclipse-mosquitto
    |minio|localstack|keycloak|grafana|prometheus|mailhog|mailpit|adminer|phpmyadmin|pgadmin4
    |watchtower|cloudflared) (?:[/:@]|$)";

#[derive(Default)]
pub(crate) struct Stack {
    pub web: Option<Service>,
    pub workers: Vec<Service>,
    pub migration: Option<Service>,
    /// The application's services that the declaration does not follow, each with the reason.
    pub skipped: Vec<(Service, &'static str)>,
    /// The services with other images, for which the declaration has no replacement.
    pub foreign: Vec<Service>,
}

impl Stack {
    pub fn new(root: &Project, compose: &Compose, image: Option<&Image>) -> Self {
        let tag = image.and_then(|image| own_tag(root, compose, image));
        let candidates = web_candidates(root, compose);
        let position = |service: &Service| candidates.iter().position(|it| it.name == service.name);
        let mut services = compose.services.clone();
        services.sort_by_key(|service| position(service).unwrap_or(usize::MAX));
        let mut stack = Self::default();
        for service in services {
            let is_own = match (&service.build, image.and_then(Image::build)) {
                (Some(its), Some(own)) => {
                    its.file == own.file
                        && (its.target.is_none()
                            || its.target == own.target
                            || service.is_for_development(root))
                }
                (Some(its), None) if image.is_none() => {
                    // Laravel's Sail mounts the project into an image of its own.
                    its.context.is_empty() || service.image.starts_with("sail-")
                }
                _ => Some(service.image.as_str()) == tag,
            };
            if !is_own {
                let is_needed = !service.has_profile && !is_provided(&service);
                stack.foreign.extend(is_needed.then_some(service));
            } else if service.is_for_development(root) {
                stack
                    .skipped
                    .push((service, "it is set up for development"));
            } else if image.is_none() {
                stack.skipped.push((service, "its image is not used"));
            } else if stack.web.is_none() && position(&service).is_some() {
                stack.web = Some(service);
            } else {
                stack.add(service);
            }
        }
        stack
    }

    fn add(&mut self, service: Service) {
        let line = service.command_line();
        let migrates = service.name.has_match(MIGRATION) || line.has_match(MIGRATION);
        if service.has_profile {
            self.skipped.push((service, "it has a profile"));
        } else if is_job(&service) && migrates && self.migration.is_none() {
            self.migration = Some(service);
        } else if is_job(&service) {
            self.skipped.push((service, "it seems to run only once"));
        } else if line.is_empty() || !service.ports.is_empty() || service.is_routed {
            self.skipped.push((service, "it may be a second server"));
        } else {
            self.workers.push(service);
        }
    }

    /// The services that the declaration follows.
    pub fn followed(&self) -> impl Iterator<Item = &Service> {
        self.web.iter().chain(&self.workers).chain(&self.migration)
    }

    /// Adds the port, the health path and the variables of the web service.
    pub fn add_settings(&self, hosting: &mut Hosting) {
        let Some(web) = &self.web else {
            return;
        };
        hosting.ports.extend(&web.ports);
        hosting.health_path = hosting.health_path.take().or(web.health_path.clone());
        for (name, value) in &web.environment {
            let unresolved = web.unresolved_in(value);
            if web.is_example && unresolved.is_empty() {
                continue;
            }
            hosting.settings.push(Setting {
                name: name.clone(),
                value: value.clone(),
                is_required: unresolved.iter().any(|(_, is_mandatory)| **is_mandatory),
                is_unresolved: !unresolved.is_empty(),
                is_generated: false,
            });
        }
    }
}

/// The services that may answer visitors. If there are several, only the operator can choose.
pub(crate) fn web_candidates<'a>(root: &Project, compose: &'a Compose) -> Vec<&'a Service> {
    let mut all: Vec<_> = compose.services.iter().collect();
    if let Some(name) = &compose.web_service {
        all.retain(|service| service.name == *name);
        return all;
    }
    all.retain(|service| !service.has_profile && !is_worker(service) && !is_job(service));
    all.retain(|service| build_of(service, compose).is_some() || !is_provided(service));
    let has_code = root.has_code_in("");
    let all_are_published = compose.services.iter().all(|it| it.build.is_none());
    let is_public = |it: &Service| it.is_routed || (!it.ports.is_empty() && !it.is_local);
    let is_project = |service: &Service| match build_of(service, compose) {
        Some(build) if service.is_routed || (build.file == "Dockerfile" && is_public(service)) => {
            true
        }
        Some(build) => !is_stock(root, build) && !service.name.has_match(PROXY),
        None if service.image.has_match(SUPPORTING) => false,
        None if !has_code => may_serve(service),
        None if all_are_published && has_own_data(root, service) => true,
        None => has_web_name(service) || service.is_routed || has_project_name(root, service),
    };
    let context = |service: &Service| build_of(service, compose).map(|build| build.context.clone());
    let may_be_tool = |it: &Service| {
        let is_named = has_web_name(it) || has_project_name(root, it);
        it.is_local && !it.is_routed && !is_named && context(it).as_deref() != Some("")
    };
    // Behind a proxy, a published image needs no port. The image of a server, with another command, is its worker.
    let may_be_proxied = |it: &Service| {
        let mut servers = compose.services.iter().filter(|other| may_serve(other));
        build_of(it, compose).is_none()
            && !it.image.has_match(SUPPORTING)
            && (may_serve(it) || servers.all(|server| server.image != it.image))
    };
    if all.iter().any(|service| is_project(service)) {
        // A private tool must not be left as the only candidate beside a server.
        let is_open = all.iter().all(|it| !is_project(it) || may_be_tool(it));
        let is_rival = |it: &Service| {
            may_be_proxied(it) || (is_public(it) && (it.build.is_some() || !has_code))
        };
        all.retain(|service| is_project(service) || (is_open && is_rival(service)));
    } else if all.iter().any(|service| may_serve(service)) {
        all.retain(|service| may_serve(service) || (!has_code && may_be_proxied(service)));
    }
    let servers = all.iter().filter(|it| {
        is_public(it) || has_web_name(it) || (it.is_local && it.command_line().is_empty())
    });
    let served: Vec<_> = servers.filter_map(|service| context(service)).collect();
    // Another command for the code of a server is its worker.
    all.retain(|service| {
        may_serve(service)
            || service.command_line().is_empty()
            || !context(service).is_some_and(|own| served.contains(&own))
    });
    // The commands of development are not followed, so its services differ only in their code.
    let mut developed = BTreeSet::new();
    all.retain(|service| !service.is_for_development(root) || developed.insert(context(service)));
    // The first is only the default answer.
    all.sort_by_key(|service| {
        let is_nested = context(service).is_some_and(|path| !path.is_empty());
        let kind = (service.is_local, is_nested, !may_serve(service));
        (
            kind,
            !has_visitors(service, compose),
            service.command_line(),
        )
    });
    all
}

/// Whether the service has a proxy's route, or a published port. Beside a proxy, such a port is likelier a tool's.
pub(crate) fn has_visitors(service: &Service, compose: &Compose) -> bool {
    let is_open = |it: &Service| it.is_published && !it.is_local;
    let is_proxy = |it: &Service| it.name.has_match(PROXY) || file_name(&it.image).has_match(PROXY);
    let mut open = compose.services.iter().filter(|it| is_open(it));
    service.is_routed || (is_open(service) && !open.any(is_proxy))
}

/// The build of the service, or of another one with the same image.
pub(crate) fn build_of<'a>(service: &'a Service, compose: &'a Compose) -> Option<&'a Build> {
    let mut others = compose
        .services
        .iter()
        .filter(|other| !other.image.is_empty() && other.image == service.image);
    service
        .build
        .as_ref()
        .or_else(|| others.find_map(|other| other.build.as_ref()))
}

/// Whether the service mounts a path of the project's Dockerfile.
fn has_own_data(root: &Project, service: &Service) -> bool {
    let code = root.code("Dockerfile");
    let paths = code.captures(r#"(?i)^(?:WORKDIR|VOLUME) [\[" ]*(/[\w./-]+)"#);
    let mut targets = service.mounts.iter().map(|it| Utf8Path::new(&it.target));
    targets.any(|target| paths.iter().any(|path| target.starts_with(path)))
}

fn has_project_name(root: &Project, service: &Service) -> bool {
    file_name(&service.image).split(':').next() == root.name()
}

fn has_web_name(service: &Service) -> bool {
    service
        .name
        .has_match("^(?:web|app|server|site|api|backend)$")
}

fn is_worker(service: &Service) -> bool {
    service.name.has_match(
        r"(?:\b|_)(?:workers?|queue|celery\w*|sidekiq|scheduler|cron|beat|flower)(?:\b|_)",
    )
}

fn may_serve(service: &Service) -> bool {
    !service.ports.is_empty()
        || service.is_routed
        || has_web_name(service)
        || service.command_line().has_match(SERVER_COMMAND)
}

/// Whether the build only configures a proxy or a database. With several stages, it builds a site for its web server.
fn is_stock(root: &Project, build: &Build) -> bool {
    let code = root.code(&build.file);
    match code.captures(r"(?i)^FROM +(?:--\S+ +)?(\S+)").as_slice() {
        [base] => file_name(base).has_match(PROVIDED) || base.has_match(SUPPORTING),
        _ => false,
    }
}

fn is_job(service: &Service) -> bool {
    let has_job_name = service
        .name
        .has_match(r"migrat|(?:\b|_)(?:prestart|release|init|setup|tests?|seed|lint)(?:\b|_)");
    (service.is_job || has_job_name)
        && service.ports.is_empty()
        && !service.is_routed
        && !has_web_name(service)
        && !service.command_line().is_empty()
}

fn is_provided(service: &Service) -> bool {
    file_name(&service.image).has_match(PROVIDED)
}

/// The application's image, in a project that builds none.
pub(crate) fn published_image<'a>(root: &Project, compose: &'a Compose) -> Option<&'a str> {
    // Beside source code, Compose often has only the tools for its development.
    let is_likely = |service: &Service| {
        !service.is_for_development(root) && (!root.has_code_in("") || has_web_name(service))
    };
    let service = web_candidates(root, compose).into_iter().find(|service| {
        service.build.is_none()
            && !service.image.is_empty()
            && !service.image.contains('$')
            && (compose.web_service.is_some() || is_likely(service))
    })?;
    Some(&service.image)
}

/// The name under which Compose knows the application's image.
fn own_tag<'a>(root: &Project, compose: &'a Compose, image: &'a Image) -> Option<&'a str> {
    let build = match &image.source {
        ImageSource::Name(name) => return Some(name),
        ImageSource::Build(build) => build,
    };
    let builders = compose.services.iter().filter(|service| {
        service
            .build
            .as_ref()
            .is_some_and(|its| its.file == build.file)
    });
    if let Some(tag) = builders.map(|service| service.image.as_str()).max() {
        return Some(tag).filter(|tag| !tag.is_empty());
    }
    let stage = &image.stage;
    let is_own_path = |path: &String| {
        stage.volumes.contains(path)
            || (!stage.workdir.is_empty() && path.starts_with(&format!("{}/", stage.workdir)))
    };
    let is_own = |service: &&Service| {
        compose.web_service.is_some()
            || has_project_name(root, service)
            || has_web_name(service)
            || service.is_routed
            || service
                .mounts
                .iter()
                .any(|mount| is_own_path(&mount.target))
            || service.ports.iter().any(|port| stage.ports.contains(port))
    };
    let candidates = web_candidates(root, compose).into_iter();
    let mut published = candidates.filter(|service| service.build.is_none());
    published.find(is_own).map(|service| service.image.as_str())
}
