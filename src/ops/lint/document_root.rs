//! Warns about a web server that serves a service's whole directory, and so its credentials.

use camino::Utf8Path;

use super::declared_files::small_text;
use crate::mesh::{FileContent, FileMode, FilePath, Loaded, Service};

/// The users of packaged web servers.
const WEB_USERS: [&str; 5] = ["www-data", "nginx", "apache", "http", "caddy"];
const DIRECTIVES: [&str; 4] = ["root", "alias", "DocumentRoot", "Alias"];

pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let services = &loaded.mesh.services;
    let is_readable = |service: &&Service| {
        let has_secrets = !service.consumes.is_empty() || !service.application.env.is_empty();
        has_secrets
            && service
                .owner
                .iter()
                .flat_map(|owner| owner.as_str().split(':'))
                .any(|name| WEB_USERS.contains(&name))
    };
    let exposed = services.values().filter(is_readable).filter_map(|service| {
        let (name, mut files) = (&service.name, services.values().flat_map(|server| server.files.iter().map(move |file| (server, file))));
        let path = files.find_map(|(server, file)| {
            let FilePath::Absolute(path) = &file.path else { return None };
            let text = match &file.content {
                FileContent::Inline(target) if file.mode == Some(FileMode::SYMLINK) => format!("root {target};"),
                FileContent::Inline(text) => text.clone(),
                FileContent::Template(source) | FileContent::Source(source) => small_text(&directory.join(source))?,
            };
            (serves(&text, service, server.name == *name) && !text.contains("bindings")).then_some(path)
        })?;
        Some(format!(
            "{path} serves the whole directory of {name}, so anyone can download /{name}.env and /bindings/: deliver the pages with \
             `path = \"public\"`, and set the document root to `{{{{ service.directory }}}}/public`"
        ))
    });
    exposed.collect()
}

/// Whether a directive in `text` ends at the directory of `service`.
fn serves(text: &str, service: &Service, is_own_file: bool) -> bool {
    let lines = text
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(|line| line.split(';')).any(|statement| {
        let value = statement.replace([' ', '\t', '"', '\''], "");
        let value = value.trim_end_matches(['/', '.']);
        let is_own = is_own_file
            && ["{{service.directory}}", "/services/{{service.name}}"]
                .iter()
                .any(|end| value.ends_with(end));
        statement
            .split([' ', '\t', '{'])
            .any(|word| DIRECTIVES.contains(&word))
            && (is_own || value.ends_with(&format!("/services/{}", service.name)))
    })
}
