//! Decides which services have their directory and their data closed to other users.
//!
//! The modes are in no manifest, so that closing or opening a directory restarts nothing.

use std::sync::Arc;

use memchr::memmem;

use super::Composer;
use crate::compose::World;
use crate::compose::schedule::Restriction;
use crate::mesh::Node;
use crate::state::manifest::Manifest;
use crate::state::version::{Destination, Origin, Version, VersionFile};
use crate::types::ServiceName;

impl Composer {
    pub(super) fn private_services(
        &self,
        world: &World<'_>,
        node: &Node,
        manifest: &Manifest,
    ) -> Vec<ServiceName> {
        let versions = |name: &ServiceName| self.possible_versions(world, node, name);
        let is_private = |name: &&ServiceName| {
            let own = versions(name);
            let may_close = |version: &Arc<Version>| {
                has_one_reader(version) && !is_served_outside_run(world, name, version)
            };
            if own.is_empty() || !own.iter().all(may_close) {
                return false;
            }
            let paths = Paths::of(node, name);
            let is_named_by = |other: &ServiceName| {
                let is_own = other == *name;
                let declared = world.mesh.services.get(other).filter(|_| !is_own);
                let mut setup = declared.iter().flat_map(|service| &service.setup.commands);
                setup.any(|command| paths.are_in_declared(&command.words().join(" ")))
                    || (versions(other).iter())
                        .any(|version| self.names_paths(version, &paths, is_own))
            };
            !manifest.services.keys().any(is_named_by)
        };
        let names = manifest.services.keys();
        names.filter(is_private).cloned().collect()
    }

    /// A machine has either version during a rollout.
    fn possible_versions(
        &self,
        world: &World<'_>,
        node: &Node,
        name: &ServiceName,
    ) -> Vec<Arc<Version>> {
        if let Some(Restriction::HeldVersion(version)) = world.restriction(name, &node.name) {
            return vec![Arc::clone(version)];
        }
        if let Some(goal) = self.goals(world).get(name) {
            let mut versions = vec![Arc::clone(&goal.declared), Arc::clone(&goal.target)];
            versions.dedup_by_key(|version| version.id);
            return versions;
        }
        let declared = world.mesh.services.get(name).into_iter();
        let captured = declared.map(|service| self.versions.captured(world.mesh, service));
        captured.flatten().collect()
    }

    /// Of the service's own files, only those at absolute paths can configure another user's program.
    fn names_paths(&self, version: &Version, paths: &Paths, is_own: bool) -> bool {
        let definition = &version.definition;
        let is_installed = |file: &VersionFile| matches!(file.path, Destination::Absolute(_));
        let is_named = |text: &str| {
            let own_paths = ["service.directory", "service.data", "/{{ service.name }}"];
            paths.are_in_declared(text) || is_own && own_paths.iter().any(|own| text.contains(own))
        };
        let mut files = (definition.files.iter()).filter(|file| !is_own || is_installed(file));
        let is_in_files = files.any(|file| match &file.content {
            Origin::Inline(text) => is_named(text),
            Origin::Template(path) => version.templates.get(path).is_some_and(|it| is_named(it)),
            Origin::Source { path, .. } => {
                let content = self.sources.file(path).ok().and_then(|file| file.bytes);
                content.is_some_and(|bytes| paths.are_in_source(&bytes))
            }
        });
        if is_in_files || is_own {
            return is_in_files;
        }
        let commands = [
            &definition.test,
            &definition.migrate,
            &definition.apply,
            &definition.check,
            &definition.remove,
        ];
        let rest = (
            commands,
            &definition.application,
            &version.templates,
            &version.variables,
        );
        // Cannot fail: all map keys are strings.
        is_named(&serde_json::to_string(&rest).unwrap_or_default())
    }
}

/// Whether processes of the service's `user` serve all of its pages, and no file is meant for anyone else.
fn has_one_reader(version: &Version) -> bool {
    let definition = &version.definition;
    let Some(application) = &definition.application else {
        return false;
    };
    // A server that starts as root usually has workers of another user.
    let Some(user) = application.user.as_ref().filter(|user| *user != "root") else {
        return false;
    };
    let files = definition.files.iter();
    let files = files.filter(|file| matches!(file.path, Destination::Release(_)));
    let owners = files.flat_map(|file| &file.owner).chain(&definition.owner);
    let mut accounts = owners.flat_map(|owner| owner.split(':'));
    let processes = application.run.values();
    let mut directives = processes.flat_map(|process| process.directives.values().flatten());
    let changes_user =
        |line: &String| line.starts_with("User=") || line.starts_with("DynamicUser=");
    !application.run.is_empty()
        && application.web.is_some()
        && application.units.is_empty()
        && application.image.is_none()
        && accounts.all(|account| account == user)
        && !directives.any(changes_user)
}

/// Whether `web.process` is `false`. The version alone does not tell that from an unset key.
fn is_served_outside_run(world: &World<'_>, name: &ServiceName, version: &Version) -> bool {
    let Some(application) = &version.definition.application else {
        return false;
    };
    let processes = application.run.values();
    let mut sockets = processes.filter_map(|process| process.socket.as_deref());
    application.web.as_ref().is_some_and(|web| {
        let has_port = |socket: &str| socket.rsplit(':').next() == Some(&web.port.to_string());
        web.process.is_none()
            && !sockets.any(has_port)
            && (world.mesh.routes()).any(|route| route.service == *name && !route.infers_process)
    })
}

/// The spellings of the paths of a service's directory and data.
struct Paths {
    qualified: [String; 2],
    /// In source code these usually mean something else, as in `require("../app")`.
    partial: [String; 3],
}

impl Paths {
    fn of(node: &Node, name: &ServiceName) -> Self {
        let root = node.root.as_str().rsplit('/').next().unwrap_or_default();
        Self {
            qualified: [
                format!("current/services/{name}"),
                format!("{root}/data/{name}"),
            ],
            partial: ["/services", "/data", ".."].map(|parent| format!("{parent}/{name}")),
        }
    }

    fn are_in_source(&self, content: &[u8]) -> bool {
        self.qualified.iter().any(|path| has_path(content, path))
    }

    /// A template may also compute the name.
    fn are_in_declared(&self, text: &str) -> bool {
        let mut computed = text.split("/services/{{").skip(1);
        (self.partial.iter()).any(|path| has_path(text.as_bytes(), path))
            || computed.any(|rest| !rest.trim_start().starts_with("service.name"))
    }
}

/// Whether `path` occurs in `content`, and not just as the start of a longer name.
fn has_path(content: &[u8], path: &str) -> bool {
    memmem::find_iter(content, path).any(|start| {
        let next = content.get(start + path.len());
        next.is_none_or(|byte| !byte.is_ascii_alphanumeric() && !b"-_.".contains(byte))
    })
}

#[cfg(test)]
mod tests {
    use camino::Utf8Path;

    use super::*;
    use crate::ops::sources::FsSources;
    use crate::store::{IdentityError, MemoryStore, Store as _};
    use crate::types::{Era, NodeName, StoreId};

    const APP: &str =
        "user = 'shop'\nrun.web = ['serve']\nweb = { domains = ['a.example'], https = false }";

    /// `text` is the content of the file "text" in the checkout.
    fn is_private(app: &str, other: &str, text: &str) -> bool {
        let directory = tempfile::tempdir().unwrap();
        let path = Utf8Path::from_path(directory.path()).unwrap();
        let declaration = format!(
            "mesh.name = 'shop'\nnodes.a.address = '10.0.0.1'\n\
             [services.app]\nnode = 'a'\n{app}\n[services.other]\nnode = 'a'\n{other}"
        );
        std::fs::write(path.join("mesh.toml"), &declaration).unwrap();
        std::fs::write(path.join("text"), text).unwrap();
        let loaded =
            crate::mesh::load(path).unwrap_or_else(|errors| panic!("{declaration}: {errors:?}"));
        let no_identity = Box::new(|| Err(IdentityError::NoHome));
        let sources = FsSources::for_declaration(path.to_owned(), &loaded, no_identity);
        let state = MemoryStore::new(StoreId([1; 8]), Era(1)).load().unwrap();
        let composer = Composer::new(&loaded.mesh, Arc::new(sources));
        let composition =
            composer.compose(&state.world(&loaded.mesh), &NodeName::new("a").unwrap());
        !composition.unwrap().bundle.manifest.private.is_empty()
    }

    #[test]
    fn directory_stays_open_if_another_user_may_serve_it() {
        assert!(is_private(APP, "", ""));
        for key in [
            "units = ['nginx']",
            "owner = 'shop:www-data'",
            "files = [{ path = '/etc/nginx/conf.d/app.conf', template = 'text' }]",
        ] {
            let text = "root {{ service.directory }}/public;";
            assert!(!is_private(&format!("{APP}\n{key}"), "", text), "{key}");
        }
        assert!(!is_private("user = 'shop'\nrun.web = ['serve']", "", ""));
        assert!(!is_private(&APP.replace("user = 'shop'", ""), "", ""));
    }

    #[test]
    fn directory_stays_open_if_its_user_may_not_be_the_servers() {
        assert!(!is_private(&APP.replace("'shop'", "'root'"), "", ""));
        for (run, web, is_own) in [
            ("run.work = ['work']", "process = false, port = 8000", false),
            ("run = { a = ['a'], b = ['b'] }", "port = 8000", true),
            (
                "run.a = { command = ['a'], socket = '8000' }",
                "process = 'a'",
                true,
            ),
        ] {
            let app = APP.replace("run.web = ['serve']", run);
            let app = app.replace("https =", &format!("{web}, https ="));
            assert_eq!(is_private(&app, "", ""), is_own, "{app}");
        }
    }

    #[test]
    fn directory_stays_open_if_another_service_names_it() {
        let source = "files = [{ path = 'a', source = 'text' }]";
        let template = "files = [{ path = 'a', template = 'text' }]";
        for (other, text, is_named) in [
            (source, "/var/lib/grid/shop/data/app/media", true),
            (source, "'/var/lib/grid/shop/current/services/app'", true),
            (source, "/var/lib/grid/shop/data/app-two", false),
            (source, "require('../app')", false),
            (template, "{{ service.directory }}/../app/media", true),
            (template, "/services/{{ 'app' }}", true),
            (template, "/services/{{ service.name }}", false),
            (template, "{{ service.data }}", false),
            ("run.work = ['work', '../app/media']", "", true),
            ("env.MEDIA = '/var/lib/grid/shop/data/app'", "", true),
            (
                "setup = ['ln', '-s', '/var/lib/grid/shop/data/app', '/srv']",
                "",
                true,
            ),
        ] {
            assert_eq!(is_private(APP, other, text), !is_named, "{other}: {text}");
        }
    }
}
