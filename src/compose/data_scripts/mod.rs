//! Assembles the scripts that act on a service's data. The controller sends them, and `grid-backup` has some of them.
//!
//! A script is [`start`], followed by one of the other parts. Each part reads variables that the caller has set.

use super::container_data;
use crate::kinds::{Endpoint, Owner, Provider};
use crate::mesh::{FileContent, FileDeclaration, FilePath, Service};
use crate::shell_library;
use crate::state::persist;
use crate::types::shell::ShellScript;
use crate::types::{MeshName, ServiceName};

pub(crate) fn start(script: &mut ShellScript) -> &mut ShellScript {
    script
        .include(shell_library::STOPS)
        .include(include_str!("machine.sh"))
}

/// Stops and starts the processes of a consumer.
pub(crate) fn add_processes(script: &mut ShellScript) {
    container_data::define_in(script)
        .include(shell_library::BASICS)
        .include(include_str!("processes.sh"));
}

/// Finds the files that a service has written outside `persist`.
pub(crate) fn add_review(script: &mut ShellScript) {
    container_data::define_in(script);
    for fragment in shell_library::FILE_REVIEW {
        script.include(fragment);
    }
    script.include(include_str!("unsaved_files.sh"));
}

/// The arguments of an action on a server, other than its databases.
#[derive(Default)]
pub(crate) struct ServerCall<'a> {
    pub root: &'a str,
    pub tag: &'a str,
    pub number: u64,
    pub is_same: bool,
    pub describes: bool,
    pub is_forced: bool,
    /// For a broker: the vhosts whose messages are counted.
    pub vhosts: &'a [&'a str],
}

pub(crate) fn flag(is_set: bool) -> &'static str {
    if is_set { "1" } else { "" }
}

/// Acts on the databases of `server`. `None` unless `service` provides some.
pub(crate) fn add_server(
    script: &mut ShellScript,
    (mesh, service): (&MeshName, &Service),
    server: &Endpoint,
    call: &ServerCall<'_>,
) -> Option<()> {
    let (provides, provider) = (service.provides.as_ref()?, &service.name);
    let variables = [
        ("tag", call.tag),
        ("root", call.root),
        ("service", provider.as_str()),
        ("number", &call.number.to_string()),
        ("is_same", flag(call.is_same)),
        ("describes", flag(call.describes)),
        ("is_forced", flag(call.is_forced)),
    ];
    let connection = provides.connection(service.admin_endpoint(server.clone()));
    let engine = match &provides.provider {
        Provider::Rabbitmq(broker) => broker.count_script(call.vhosts),
        other => other.data_script(Owner { mesh, provider }, &connection, &variables)?,
    };
    let traits = service.traits();
    let installs_locales = traits.uses_system_locales
        && provides.provider.is_on_its_machine()
        && !service.server_units().is_empty();
    script
        .set("engine", &service.admin_script(engine))
        .set("loads_in_place", flag(traits.loads_dumps_in_place))
        .set("shuts_by_list", flag(traits.shuts_by_list))
        .set("installs_locales", flag(installs_locales))
        .include(include_str!("locales.sh"))
        .include(include_str!("server.sh"));
    Some(())
}

/// Tells a review which files are rendered. `holder` is the name under which the machine has the service.
pub(crate) fn set_templates(settings: &mut ShellScript, service: &Service, holder: &ServiceName) {
    let template = |file: &FileDeclaration| match (&file.path, &file.content) {
        (FilePath::Release(path), FileContent::Template(_)) => {
            Some(format!("services/{holder}/{path}"))
        }
        _ => None,
    };
    let templates: Vec<_> = service.files.iter().filter_map(template).collect();
    settings.set("request_templates", &templates.join("\n"));
}

/// Sets the variables of [`add_files`] that follow from the service.
pub(crate) fn set_file_settings(settings: &mut ShellScript, service: &Service) {
    let owner = service.owner.as_ref().map_or("", |owner| owner.as_str());
    settings
        .set("has_image", flag(service.application.image.is_some()))
        .set("owner", owner)
        .set("declared_caches", &persist::render_caches(&service.caches));
}

/// Acts on persistent paths.
pub(crate) fn add_files(script: &mut ShellScript) {
    script
        .include(shell_library::BASICS)
        .include(shell_library::CACHES)
        .include(shell_library::ENTER)
        .include(shell_library::VOLUME_RECORD)
        .include(include_str!("files/paths.sh"))
        .include(include_str!("files/volumes.sh"))
        .include(include_str!("files/sqlite.sh"))
        .include(include_str!("files/tar.sh"))
        .include(include_str!("files/reread.sh"))
        .include(include_str!("files/dump.sh"))
        .include(include_str!("files/load.sh"))
        .include(include_str!("files/merge.sh"))
        .include(include_str!("files/own_files.sh"))
        .include(include_str!("files/switch.sh"))
        .include(include_str!("files/widened.sh"))
        .include(include_str!("files/actions.sh"));
}
