//! Refuses a web server that serves a service's whole directory, and so its credentials.
//!
//! A service with `web` is safe, because its route answers those requests itself.

use std::sync::LazyLock;

use camino::Utf8Path;
use regex::Regex;

use super::refusals::{Effect, Refusal};
use crate::compose::{Composer, World};
use crate::mesh::{FileContent, FileDeclaration, FileMode, FilePath, Service};
use crate::state::manifest::{FileEntry, ServiceManifest};
use crate::types::{AbsolutePath, FindingKind, NodeName};

/// The users of packaged web servers.
const WEB_USERS: [&str; 5] = ["www-data", "nginx", "apache", "http", "caddy"];
/// A configuration that grid does not deliver may publish these.
const WEB_DIRECTORIES: [&str; 3] = ["/var/www", "/srv/", "/usr/share/"];
/// A pattern for the dotfile `.env`, alone or among alternatives. It does not match NAME.env.
static DOTFILE: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"(/\\?|\^\\|Files "?)\.(\((\?:)?[a-z.|]*)?env"#).ok());

/// The file `path` of `server` publishes the directory of `service`.
struct Publication<'a> {
    service: &'a Service,
    server: &'a Service,
    path: &'a AbsolutePath,
}

pub(super) fn find(composer: &Composer, world: &World<'_>) -> Vec<Refusal> {
    let services = || world.mesh.services.values();
    let mut refusals = Vec::new();
    for service in services().filter(|service| has_readable_credentials(service)) {
        let shares_machine = |server: &&Service| !server.nodes.is_disjoint(&service.nodes);
        for server in services().filter(shares_machine) {
            let publishes = |file: &&FileDeclaration| {
                let text = configuration(composer, file);
                text.is_some_and(|text| serves(&text, service, server.name == service.name))
                    && !is_private_link(composer, world, file)
            };
            if let Some(FilePath::Absolute(path)) =
                server.files.iter().find(publishes).map(|file| &file.path)
            {
                let publication = Publication {
                    service,
                    server,
                    path,
                };
                refusals.push(publication.refusal(composer, world));
            }
        }
    }
    refusals
}

impl Publication<'_> {
    /// Holds back the part that would complete the exposure.
    fn refusal(&self, composer: &Composer, world: &World<'_>) -> Refusal {
        let (name, path) = (&self.service.name, self.path);
        let machines = || self.server.nodes.intersection(&self.service.nodes);
        let has_credentials = |node| {
            let held = world.machine(node).holds(name);
            held.is_some_and(|held| held.files.iter().any(|file| self.is_readable_secret(file)))
        };
        let is_served = |node| self.is_installed(composer, world, node);
        let (refused, effect) = if !machines().all(is_served) {
            (&self.server.name, Effect::KeepsVersion)
        } else if !machines().all(has_credentials) {
            (name, Effect::KeepsVersion)
        } else {
            (name, Effect::Delivers)
        };
        let verb = if effect == Effect::Delivers {
            "can"
        } else {
            "could"
        };
        Refusal {
            service: refused.clone(),
            effect,
            kind: FindingKind::Declaration,
            message: format!(
                "{path} serves the whole directory of {name}, so anyone {verb} download /{name}.env and /bindings/"
            ),
            remedy: "deliver the pages with `path = \"public\"`, and set the document root to \
                     `{{ service.directory }}/public`"
                .to_owned(),
        }
    }

    fn is_readable_secret(&self, file: &FileEntry) -> bool {
        let name = &self.service.name;
        let path = file.path.as_str();
        (path == format!("services/{name}/{name}.env")
            || path.starts_with(&format!("services/{name}/bindings/")))
            && file.owner.as_deref().is_some_and(is_web_owner)
    }

    /// Whether `node` has the file as it is declared.
    fn is_installed(&self, composer: &Composer, world: &World<'_>, node: &NodeName) -> bool {
        let digest = |manifest: &ServiceManifest| {
            let mut files = manifest.files.iter();
            let file = files.find(|file| file.install.as_ref() == Some(self.path))?;
            Some(file.sha256)
        };
        let name = &self.server.name;
        let Some(held) = world.machine(node).holds(name).and_then(digest) else {
            return false;
        };
        let next = composer.release(world, node).ok();
        next.and_then(|(release, _)| digest(release.services.get(name)?)) == Some(held)
    }
}

fn is_web_owner(owner: &str) -> bool {
    owner.split(':').any(|name| WEB_USERS.contains(&name))
}

fn has_readable_credentials(service: &Service) -> bool {
    let has_secrets = !service.consumes.is_empty() || !service.application.env.is_empty();
    let mut owners = service.owner.iter();
    has_secrets
        && service.application.web.is_none()
        && owners.any(|owner| is_web_owner(owner.as_str()))
}

/// The text of a file at an absolute path, without comments. A link counts as a root at its target.
fn configuration(composer: &Composer, file: &FileDeclaration) -> Option<String> {
    let FilePath::Absolute(_) = file.path else {
        return None;
    };
    let text = match &file.content {
        FileContent::Inline(target) if file.mode == Some(FileMode::SYMLINK) => {
            format!("root {target};")
        }
        FileContent::Inline(text) => text.clone(),
        FileContent::Template(path) => composer.sources().template(path).ok()?,
        FileContent::Source(path) => {
            let bytes = composer.sources().file(path).ok()?.bytes?;
            String::from_utf8_lossy(&bytes).into_owned()
        }
    };
    let lines = text
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    Some(lines.collect::<Vec<_>>().join("\n"))
}

/// Whether `file` is a link that no web server has as its root.
fn is_private_link(composer: &Composer, world: &World<'_>, file: &FileDeclaration) -> bool {
    let link = match &file.path {
        FilePath::Absolute(path) if file.mode == Some(FileMode::SYMLINK) => path.as_str(),
        _ => return false,
    };
    let files = world.mesh.services.values().flat_map(|one| &one.files);
    let files = files.filter(|other| other.mode != Some(FileMode::SYMLINK));
    let mut is_root_below = false;
    for text in files.filter_map(|other| configuration(composer, other)) {
        let words = text.split(|c: char| c.is_whitespace() || "\"';{".contains(c));
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        for pair in words.windows(2) {
            if let ["root" | "alias" | "DocumentRoot", root] = pair {
                let root = Utf8Path::new(*root);
                if Utf8Path::new(link).starts_with(root) {
                    return false;
                }
                is_root_below |= root.starts_with(link);
            }
        }
    }
    is_root_below || !WEB_DIRECTORIES.iter().any(|start| link.starts_with(*start))
}

/// Whether `text` publishes the directory of `service`, and has no rule for the credentials there.
fn serves(text: &str, service: &Service, is_own_file: bool) -> bool {
    let count = |word: &str| {
        text.split(|c: char| !c.is_alphanumeric() && c != '_')
            .filter(|it| *it == word)
            .count()
    };
    let mentions = |word: &str| count(word) > 0;
    let dotfiles = DOTFILE
        .as_ref()
        .map_or(0, |pattern| pattern.find_iter(text).count());
    if count("env") > dotfiles && (service.consumes.is_empty() || mentions("bindings")) {
        return false;
    }
    let own = ["«service.directory»", "/services/«service.name»"];
    let is_directory = |value: &str| {
        let value = value.trim_end_matches(['/', '.']);
        value.ends_with(&format!("/services/{}", service.name))
            || is_own_file && own.iter().any(|end| value.ends_with(end))
    };
    // Only the braces of blocks remain.
    let text = [("{{", "«"), ("}}", "»"), ("{%", ";"), ("%}", ";")]
        .iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
    // For each open block, whether it is a location other than `/`.
    let mut blocks = Vec::new();
    let mut header = Vec::new();
    for statement in text.split_inclusive([';', '{', '}', '\n']) {
        let words: Vec<_> = statement
            .trim_end_matches([';', '{', '}'])
            .split_whitespace()
            .collect();
        let is_public = match words.first() {
            Some(&"root") => !blocks.contains(&true),
            Some(&"alias" | &"Alias") => !mentions("internal"),
            Some(word) => word.eq_ignore_ascii_case("DocumentRoot"),
            None => false,
        };
        if is_public && is_directory(&words.concat().replace(['"', '\''], "")) {
            return true;
        }
        // The brace may stand on a line of its own.
        if !words.is_empty() {
            header = words;
        }
        if statement.ends_with('{') {
            blocks.push(header.first() == Some(&"location") && header != ["location", "/"]);
        } else if statement.ends_with('}') {
            blocks.pop();
        }
    }
    false
}
