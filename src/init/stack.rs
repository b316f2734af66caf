//! Tells the Compose services that run the application from the others.

use std::collections::BTreeSet;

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
pub(crate) const SERVER_COMMAND: &str =
    r"corn\b|daphne|[aw]sgi|puma|passenger|fpm|apache|serve|http|\bport\b|PORT|\bbind\b";
/// A command that is usual for a server, but does not prove one.
const MAIN_COMMAND: &str = r"\b(?:start|web|api|www|app|index|main)(?:[.:]\w+)?$|entrypoint";
/// The images of further servers that support an application. A project builds them only to add settings.
const SUPPORTING: &str = r"(?x) (?:^|/) (?:mongo(?:db)?|mssql|timescaledb(?:-ha)?|clickhouse|cassandra|couchdb|neo4j|influxdb|memcached
    |elasticsearch|opensearch|kibana|solr|meilisearch|typesense|rabbitmq|(?:cp-)?kafka|nats|eclipse-mosquitto
    |minio|localstack|keycloak|grafana|prometheus|mailhog|mailpit|adminer|phpmyadmin|pgadmin4) (?:[/:@]|$)";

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
        let mut services = compose.services.clone();
        services.sort_by_key(rank);
        let mut stack = Self::default();
        let has_server = !built_servers(root, compose).is_empty();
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
            } else {
                let is_background = has_server
                    && !service.command_line().is_empty()
                    && works_in_background(&service);
                stack.add(service, is_background);
            }
        }
        stack
    }

    fn add(&mut self, service: Service, is_background: bool) {
        let line = service.command_line();
        let migrates = service.name.has_match(MIGRATION) || line.has_match(MIGRATION);
        if service.has_profile {
            self.skipped.push((service, "it has a profile"));
        } else if is_job(&service) && migrates && self.migration.is_none() {
            self.migration = Some(service);
        } else if is_job(&service) {
            self.skipped.push((service, "it seems to run only once"));
        } else if self.web.is_none()
            && self
                .skipped
                .iter()
                .all(|(other, _)| other.has_profile || rank(other) >= rank(&service))
            && !is_worker(&service)
            && !is_background
        {
            self.web = Some(service);
        } else if line.is_empty() || !service.ports.is_empty() {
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

/// The service that is likeliest to answer visitors sorts first.
pub(crate) fn rank(service: &Service) -> [bool; 4] {
    [
        service.ports.is_empty(),
        !has_web_name(service),
        is_worker(service),
        !service.command_line().is_empty(),
    ]
}

fn has_web_name(service: &Service) -> bool {
    service
        .name
        .has_match("^(?:web|app|server|site|api|backend)$")
}

pub(crate) fn is_worker(service: &Service) -> bool {
    service.name.has_match(
        r"(?:\b|_)(?:workers?|queue|celery\w*|sidekiq|scheduler|cron|beat|flower)(?:\b|_)",
    )
}

/// Whether the service has the name of a worker, or else no sign of a server.
pub(crate) fn works_in_background(service: &Service) -> bool {
    let file = service.build.as_ref().map_or("", |build| &build.file);
    is_worker(service)
        || (service.ports.is_empty()
            && !service.is_dependency
            && !has_web_name(service)
            && !file.has_match(SERVER_DIRECTORY)
            && !service.command_line().has_match(SERVER_COMMAND)
            && !service.command_line().has_match(MAIN_COMMAND))
}

/// The services, other than proxies and workers, that are built from the project and publish a port. The likeliest is first.
pub(crate) fn built_servers<'a>(root: &Project, compose: &'a Compose) -> Vec<&'a Service> {
    let is_own_program = |service: &Service, build: &Build| {
        let code = root.code(&build.file);
        // An image with several stages builds a site for its web server.
        let is_stock = match code.captures(r"(?i)^FROM +(?:--\S+ +)?(\S+)").as_slice() {
            [base] => file_name(base).has_match(PROVIDED) || base.has_match(SUPPORTING),
            _ => false,
        };
        let has_files =
            code.has_match(r"(?i)^\s*(?:COPY|ADD)\s") || service.is_for_development(root);
        has_files && !is_stock && !service.name.has_match(PROXY)
    };
    let mut servers: Vec<_> = compose
        .services
        .iter()
        .filter(|service| {
            !service.ports.is_empty()
                && !service.has_profile
                && !is_worker(service)
                && service
                    .build
                    .as_ref()
                    .is_some_and(|build| is_own_program(service, build))
        })
        .collect();
    servers.sort_by_key(|service| rank(service));
    servers
}

fn is_job(service: &Service) -> bool {
    let has_job_name = service
        .name
        .has_match(r"migrat|(?:\b|_)(?:prestart|release|init|setup|tests?|seed|lint)(?:\b|_)");
    (service.is_job || has_job_name)
        && service.ports.is_empty()
        && !has_web_name(service)
        && !service.command_line().is_empty()
}

fn is_provided(service: &Service) -> bool {
    file_name(&service.image).has_match(PROVIDED)
}

/// The only image, apart from databases and proxies, whose service `fits`.
fn only_image(compose: &Compose, fits: impl Fn(&Service) -> bool) -> Option<&str> {
    let services = compose.services.iter().filter(|service| {
        service.build.is_none()
            && !service.image.is_empty()
            && !service.has_profile
            && !is_provided(service)
            && fits(service)
    });
    let mut images: BTreeSet<_> = services.map(|service| service.image.as_str()).collect();
    images.pop_first().filter(|_| images.is_empty())
}

/// The application's image, in a project that builds none.
pub(crate) fn published_image<'a>(root: &Project, compose: &'a Compose) -> Option<&'a str> {
    // Beside source code, Compose often has only the tools for its development.
    let has_code = root.has_code_in("");
    let fits = |service: &Service| {
        !service.is_for_development(root)
            && !service.image.contains('$')
            && (!has_code || has_web_name(service))
    };
    only_image(compose, fits)
        .or_else(|| only_image(compose, |service| fits(service) && has_web_name(service)))
        .or_else(|| {
            only_image(compose, |service| {
                fits(service) && !service.ports.is_empty()
            })
        })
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
    only_image(compose, |service| {
        file_name(&service.image).split(':').next() == root.name()
    })
    .or_else(|| only_image(compose, has_web_name))
    .or_else(|| {
        only_image(compose, |service| {
            service
                .mounts
                .iter()
                .any(|mount| is_own_path(&mount.target))
        })
    })
    .or_else(|| {
        only_image(compose, |service| {
            service.ports.iter().any(|port| stage.ports.contains(port))
        })
    })
}
