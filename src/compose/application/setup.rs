//! The script that installs packages, creates the user and runs `setup`.

use super::{ShellScript, npm, sequence};
use crate::compose::World;
use crate::kinds::{Owner, RedisInstance};
use crate::mesh::Service;
use crate::shell_library;
use crate::state::manifest::FileEntry;

/// Debian creates the first cluster in the system's locale. Without one, its databases get the encoding SQL_ASCII.
const DEFAULT_LOCALE: &str = "[ ! -f /etc/debian_version ] || [ -d /etc/postgresql ] || [ \"$(id -u)\" != 0 ] || \
     grep -Eqs '^(LANG|LC_ALL|LC_CTYPE)=' /etc/default/locale /etc/environment || echo LANG=C.UTF-8 >>/etc/default/locale";

/// `files` are the service's own files. The machine runs the script whenever its text changes.
pub(in crate::compose) fn script(service: &Service, files: &[FileEntry]) -> Option<String> {
    let (setup, user) = (&service.setup, service.application.user.as_deref());
    let mut script = ShellScript::default();
    if !setup.packages.is_empty() {
        if !setup.commands.is_empty() {
            script.text(&service.machine_login());
        }
        if service.traits().uses_system_locales {
            script.line(DEFAULT_LOCALE);
        }
        if setup.has_loopback_server && service.traits().has_socket_unit {
            // The package stays even if a later command fails.
            script
                .include(include_str!("mariadb_socket.sh"))
                .line("trap disable_socket EXIT");
        }
        let packages = setup.packages.join(" ");
        script.include(shell_library::PACKAGES);
        // After the next call, a new line would make an upgrade of grid run `setup` again.
        if npm::include_tools(service, &mut script) {
            script.line(format!("install_npm_with_tools {packages}"));
        }
        script.line(format!("install_packages {packages}"));
    }
    // After the packages, which may bring the user.
    if let Some(user) = user {
        script
            .include(include_str!("user.sh"))
            .line(format!("create_user {user}"));
    }
    if !setup.commands.is_empty() {
        script.line(sequence(&setup.commands));
    }
    for digest in named_files(service, files) {
        script.line(format!("# file {}", digest.short()));
    }
    (!script.is_empty()).then(|| script.with_prelude())
}

/// The digests of the delivered files that the commands name: an edit to one is a change to its command.
pub(in crate::compose) fn named_files(
    service: &Service,
    files: &[FileEntry],
) -> Vec<crate::types::Digest> {
    let named = service
        .setup
        .commands
        .iter()
        .flat_map(|command| command.words())
        .filter_map(|word| {
            let relative = word
                .trim_start_matches("{release}/")
                .trim_start_matches("./");
            let path = format!("services/{}/{relative}", service.name);
            files.iter().find(|file| file.path.as_str() == path)
        });
    // The digest of a private file would help to guess its secrets.
    named
        .filter(|file| file.mode & 0o004 != 0)
        .map(|file| file.sha256)
        .collect()
}

/// The script that tests whether the packages, the user and the provider's server still exist.
pub(in crate::compose) fn requirements_script(service: &Service) -> Option<String> {
    let (setup, user) = (&service.setup, service.application.user.as_deref());
    if setup.packages.is_empty() && user.is_none() {
        return None;
    }
    let mut script = ShellScript::default();
    script
        .include(shell_library::PACKAGES)
        .include(include_str!("requirements.sh"));
    script.line(format!("require_packages {}", setup.packages.join(" ")));
    if npm::include_tools(service, &mut script) {
        script.line("require_npm_tools");
    }
    if let Some(user) = user {
        script.line(format!("require_user {user}"));
    }
    if setup.has_loopback_server && service.traits().has_socket_unit {
        script
            .include(include_str!("mariadb_socket.sh"))
            .line("require_closed_server");
    }
    let mut units = service.server_units().join(" ");
    if let Some(port) = service.redis_instance_port() {
        script.include(shell_library::REDIS_INSTANCE);
        units = format!("\"$(instance_unit {port} | grep . || echo redis-server)\" {units}");
    }
    Some(
        script
            .line(format!("require_server {units}"))
            .with_prelude(),
    )
}

/// The script that closes the default login of the provider's server, and gives a Redis a server of its own.
pub(in crate::compose) fn secure_script(world: &World<'_>, service: &Service) -> Option<String> {
    let name = &service.name;
    let owner = Owner {
        mesh: &world.mesh.name,
        provider: name,
    };
    let instance = service.redis_instance_port().map(|port| RedisInstance {
        mark: owner.mark(),
        has_former_clients: world
            .bound_to(name)
            .any(|(consumer, held)| !held.is_told_port(consumer, name, port)),
    });
    service.secure_script(instance.as_ref())
}
