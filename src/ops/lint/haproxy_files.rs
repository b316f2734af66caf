//! Finds the HAProxy configuration among a service's files.

use camino::Utf8Path;

use super::declared_commands::all_commands;
use super::declared_files::{path_text, small_text};
use crate::mesh::{FileContent, FileDeclaration, Loaded, Mesh, Service};

/// The files of directory sources that are read. Files that are declared singly are always read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scan {
    All,
    /// Those that may configure HAProxy, by their path or because a command names them. A push cannot afford a tree,
    /// except that of a service that runs HAProxy.
    Likely,
}

pub(super) fn read(directory: &Utf8Path, loaded: &Loaded, service: &Service, scan: Scan) -> String {
    let commands = all_commands(&loaded.mesh, service);
    let words = commands.iter().flat_map(|(.., command)| command.words());
    let names: Vec<_> = words
        .flat_map(|word| word.split([' ', '/']))
        .map(|name| format!("/{name}"))
        .collect();
    let whole_tree = || join_texts(directory, service.files.iter());
    if scan == Scan::All
        || declares_haproxy(&loaded.mesh, service)
        || names.iter().any(|name| name.contains("haproxy"))
    {
        return whole_tree();
    }
    let is_named = |path: &str| names.iter().any(|name| path.ends_with(name.as_str()));
    let haproxy = memchr::memmem::Finder::new("haproxy");
    let is_likely = |path: &str| {
        path.ends_with(".cfg")
            || path.ends_with(".conf")
            || haproxy.find(path.as_bytes()).is_some()
            || is_named(path)
    };
    let matches = |file: &FileDeclaration, test: &dyn Fn(&str) -> bool| match &file.content {
        FileContent::Source(path) => {
            test(path.as_str())
                || test(path_text(&file.path))
                || !loaded.directory_files.contains(path)
        }
        _ => true,
    };
    let files: Vec<_> = service
        .files
        .iter()
        .filter(|file| matches(file, &is_likely))
        .collect();
    // A script or unit file may start HAProxy with any file of the tree.
    let named = files
        .iter()
        .copied()
        .filter(|file| matches(file, &is_named));
    if join_texts(directory, named).contains("haproxy") {
        whole_tree()
    } else {
        join_texts(directory, files.into_iter())
    }
}

fn declares_haproxy(mesh: &Mesh, service: &Service) -> bool {
    let application = &service.application;
    // grid adds the package to these applications for its own proxies.
    let has_own_proxy = application.web.is_some() || application.network().is_some();
    let packages = service.setup.packages.iter().filter(|_| !has_own_proxy);
    let mut names = packages.chain(&application.units);
    let mut drains = mesh
        .services
        .values()
        .filter_map(|service| service.drain.as_ref());
    names.any(|name| name.contains("haproxy")) || drains.any(|drain| drain.via == service.name)
}

pub(super) fn join_texts<'a>(
    directory: &Utf8Path,
    files: impl Iterator<Item = &'a FileDeclaration>,
) -> String {
    let texts = files.filter_map(|file| match &file.content {
        FileContent::Inline(text) => Some(text.clone()),
        FileContent::Source(path) | FileContent::Template(path) => {
            small_text(&directory.join(path))
        }
    });
    texts.collect::<Vec<_>>().join("\n")
}
