//! Decides which services have their directory and their data closed to other users.
//!
//! Without the key `private`, a deployed directory keeps its mode, because another user's program may read it.

use crate::compose::World;
use crate::mesh::application::Application;
use crate::mesh::{FilePath, Mesh, Owner, Service};
use crate::state::health::DirectoryMode;
use crate::state::release::{Directories, Release};
use crate::state::steps::USER_FILE;
use crate::state::version::{Destination, Version};
use crate::types::{NodeName, ServiceName};

/// `release` has the versions of the services that it renders. Any other service keeps its mode.
pub(super) fn of_release(world: &World<'_>, release: &Release) -> Directories {
    let mut directories = Directories::default();
    for (name, service) in &release.services {
        if service.command(name, USER_FILE).is_none() {
            continue;
        }
        let declared = world.mesh.services.get(name);
        if let Some(is_private) = declared.and_then(|service| service.is_private) {
            directories.private.extend(is_private.then(|| name.clone()));
            continue;
        }
        let Some(version) = release.versions.get(name) else {
            directories.unchanged.push(name.clone());
            continue;
        };
        if !is_private_version(world.mesh, name, version) {
            continue;
        }
        let machine = world.machine(&release.node);
        let is_new_here = machine.holds(name).is_none();
        let closes = match world.deployments.health.directories.get(name) {
            // After a take-over, the service only seemed new.
            Some(DirectoryMode::Private) => machine.holds_reported(name).is_none(),
            Some(DirectoryMode::FoundPrivate) => is_new_here,
            Some(DirectoryMode::Open) => false,
            None => is_new_here && was_closed_by_default(world, &release.node, name),
        };
        let list = if closes {
            &mut directories.private
        } else {
            &mut directories.unchanged
        };
        list.push(name.clone());
    }
    directories
}

/// For a service of an earlier grid whose machines have not reported, as in a recovery. 0.2.0 closed the directory of a
/// web service, unless a daemon beside it read the files.
fn was_closed_by_default(world: &World<'_>, node: &NodeName, name: &ServiceName) -> bool {
    let mut neighbours = world.services_on(node);
    world.mesh.application(name).web.is_some()
        && neighbours.all(|other| other.application.units.is_empty() || other.provides.is_some())
}

/// Whether the declared version would be private on a new machine, without the key.
pub(crate) fn is_private_by_default(mesh: &Mesh, service: &Service) -> bool {
    let files = service.files.iter();
    let files = files.filter(|file| matches!(file.path, FilePath::Release(_)));
    let owners = files.flat_map(|file| &file.owner).chain(&service.owner);
    has_one_reader(&service.application, owners.map(Owner::as_str))
        && !is_served_outside_run(mesh, &service.name, &service.application)
}

/// Whether other users cannot read the directory of `service` after a push, as far as the store knows.
pub(crate) fn is_private(world: &World<'_>, service: &Service) -> bool {
    service.is_private.unwrap_or_else(|| {
        let name = &service.name;
        let mut held = (world.fleet.values()).filter_map(|machine| machine.holds(name));
        let may_close = match world.deployments.health.directories.get(name) {
            Some(mode) => *mode != DirectoryMode::Open,
            None => held.all(|held| {
                held.command(name, USER_FILE).is_some() && held.web_port(name).is_some()
            }),
        };
        may_close && is_private_by_default(world.mesh, service)
    })
}

fn is_private_version(mesh: &Mesh, name: &ServiceName, version: &Version) -> bool {
    let definition = &version.definition;
    let files = definition.files.iter();
    let files = files.filter(|file| matches!(file.path, Destination::Release(_)));
    let owners = files.flat_map(|file| &file.owner).chain(&definition.owner);
    definition.application.as_ref().is_some_and(|application| {
        has_one_reader(application, owners.map(String::as_str))
            && !is_served_outside_run(mesh, name, application)
    })
}

/// Whether all processes run as the service's `user`, and none of the files' `owners` is anyone else.
fn has_one_reader<'a>(application: &Application, owners: impl Iterator<Item = &'a str>) -> bool {
    // A server that starts as root usually has workers of another user.
    let Some(user) = application.user.as_ref().filter(|user| *user != "root") else {
        return false;
    };
    let mut accounts = owners.flat_map(|owner| owner.split(':'));
    let processes = application.run.values();
    let mut directives = processes.flat_map(|process| process.directives.values().flatten());
    let changes_user =
        |line: &String| line.starts_with("User=") || line.starts_with("DynamicUser=");
    !application.run.is_empty()
        && application.units.is_empty()
        && accounts.all(|account| account == user)
        && !directives.any(changes_user)
}

/// Whether `web.process` is `false`. The version alone does not tell that from an unset key.
fn is_served_outside_run(mesh: &Mesh, name: &ServiceName, application: &Application) -> bool {
    let processes = application.run.values();
    let mut sockets = processes.filter_map(|process| process.socket.as_deref());
    application.web.as_ref().is_some_and(|web| {
        let has_port = |socket: &str| socket.rsplit(':').next() == Some(&web.port.to_string());
        web.process.is_none()
            && !sockets.any(has_port)
            && (mesh.routes()).any(|route| route.service == *name && !route.infers_process)
    })
}

#[cfg(test)]
mod tests {
    use camino::Utf8Path;

    use super::*;

    const WORKER: &str = "user = 'shop'\nrun.web = ['serve']";
    const WEB: &str = "web = { domains = ['a.example'], https = false";

    fn is_private(keys: &str) -> bool {
        let directory = tempfile::tempdir().unwrap();
        let path = Utf8Path::from_path(directory.path()).unwrap();
        let declaration = format!(
            "mesh.name = 'shop'\nnodes.a.address = '10.0.0.1'\n[services.app]\nnode = 'a'\n{keys}"
        );
        std::fs::write(path.join("mesh.toml"), &declaration).unwrap();
        let loaded =
            crate::mesh::load(path).unwrap_or_else(|errors| panic!("{declaration}: {errors:?}"));
        is_private_by_default(&loaded.mesh, &loaded.mesh.services["app"])
    }

    #[test]
    fn directory_stays_open_if_another_user_may_serve_it() {
        assert!(is_private(WORKER));
        assert!(is_private(&format!("{WORKER}\n{WEB} }}")));
        for key in [
            "units = ['nginx']",
            "owner = 'shop:www-data'",
            "files = [{ path = 'a', content = '', owner = 'www-data' }]",
        ] {
            assert!(!is_private(&format!("{WORKER}\n{key}")), "{key}");
        }
        assert!(!is_private("run.web = ['serve']"));
        assert!(!is_private("user = 'shop'"));
    }

    #[test]
    fn directory_stays_open_if_its_user_may_not_be_the_servers() {
        assert!(!is_private(&WORKER.replace("'shop'", "'root'")));
        for (run, web, is_own) in [
            ("run.work = ['work']", "process = false, port = 8000", false),
            ("run = { a = ['a'], b = ['b'] }", "port = 8000", true),
            (
                "run.a = { command = ['a'], socket = '8000' }",
                "process = 'a'",
                true,
            ),
        ] {
            let keys = format!("user = 'shop'\n{run}\n{WEB}, {web} }}");
            assert_eq!(is_private(&keys), is_own, "{keys}");
        }
    }
}
