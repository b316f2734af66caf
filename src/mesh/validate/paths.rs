//! Checks that file destinations conflict neither with each other nor with files that grid generates.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::model::{CourierKind, FileDeclaration, FileMode, FilePath};
use crate::mesh::parse::machine::Machines;
use crate::mesh::parse::service::{Draft, Drafts};
use crate::mesh::parse::source::Sources;
use crate::types::{NodeName, ServiceName};

/// The ancestor directories of a path, outermost first.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/')
        .filter_map(|(at, _)| path.get(..at))
        .filter(|directory| !directory.is_empty())
}

fn is_at_or_below(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Checks the paths within one service.
pub(crate) fn within_service(
    draft: &Draft<'_>,
    machines: &Machines,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let mut seen: BTreeMap<&str, Span> = BTreeMap::new();
    for (file, spans) in draft.known_files() {
        let path = file.path.text();
        if let Some(first) = seen.get(path) {
            problems.push(Problem::new(
                spans.path,
                format!("{} declares the file {path} twice", draft.service.name),
                format!("also declared at {}", sources.reference(*first)),
            ));
        } else {
            seen.insert(path, spans.path);
        }
        match &file.path {
            FilePath::Release(path) => reserved(draft, path.as_str(), spans.path, problems),
            FilePath::Absolute(path) => {
                inside_root(draft, path.as_str(), spans.path, machines, problems);
            }
        }
    }
    let directories = draft.service.files.iter().filter(|file| is_directory(file));
    let directories: BTreeSet<&str> = directories.map(|file| file.path.text()).collect();
    for (path, span) in &seen {
        let mut parents = ancestors(path).filter(|parent| !directories.contains(parent));
        if let Some((directory, first)) = parents.find_map(|parent| seen.get_key_value(parent)) {
            problems.push(Problem::new(
                *span,
                format!("{directory} cannot be both a file and a parent directory of {path}"),
                format!("the file is declared at {}", sources.reference(*first)),
            ));
        }
    }
}

fn is_directory(file: &FileDeclaration) -> bool {
    file.mode.is_some_and(FileMode::is_directory)
}

/// Rejects paths that grid generates in a service's directory.
fn reserved(draft: &Draft<'_>, path: &str, span: Span, problems: &mut Vec<Problem>) {
    let service = &draft.service;
    let top = path.split('/').next().unwrap_or(path);
    let consumes = draft
        .table
        .is_some_and(|table| table.get("consumes").is_some());
    let subject = if consumes && top == "bindings" {
        "the service's bindings"
    } else if (consumes || !draft.service.application.env.is_empty())
        && top == format!("{}.env", service.name)
    {
        "the service's environment file"
    } else if draft.service.application.docker_env && top == format!("{}.docker.env", service.name)
    {
        "the service's environment file for Docker"
    } else if draft.provides.is_some() && top.starts_with("grants.") {
        "the provider's grant list"
    } else {
        return;
    };
    problems.push(Problem::new(
        span,
        format!("{top} is reserved for {subject}"),
        "choose a different path",
    ));
}

/// Rejects paths that overlap a machine's root, because installing there would modify releases.
fn inside_root(
    draft: &Draft<'_>,
    path: &str,
    span: Span,
    machines: &Machines,
    problems: &mut Vec<Problem>,
) {
    let nodes = draft.service.nodes.iter();
    let roots: BTreeSet<&str> = nodes
        .filter_map(|name| machines.nodes.get(name))
        .map(|node| node.root.as_str())
        .collect();
    let clash = |root: &&&str| is_at_or_below(path, root) || is_at_or_below(root, path);
    if let Some(root) = roots.iter().find(clash) {
        problems.push(Problem::new(
            span,
            format!("{path} overlaps the machine's root directory {root}"),
            "use a relative path to put the file in the release, or an absolute path outside the root",
        ));
    }
}

/// Identifies a machine's file system. `None` is the controller's, which all local machines share.
fn file_system<'a>(machines: &Machines, name: &'a NodeName) -> Option<&'a NodeName> {
    let local = |name| {
        let node = machines.nodes.get(name);
        node.is_some_and(|node| matches!(node.courier, CourierKind::Local | CourierKind::Manifests))
    };
    if local(name) { None } else { Some(name) }
}

struct Installer<'a> {
    draft: &'a Draft<'a>,
    span: Span,
    is_directory: bool,
}

/// The service that installs a path on each file system.
type Holders<'a> = HashMap<Option<&'a NodeName>, (&'a ServiceName, Span)>;

fn holders<'a>(installers: &[Installer<'a>], machines: &Machines) -> Holders<'a> {
    let mut holders = Holders::new();
    for installer in installers {
        for node in &installer.draft.service.nodes {
            holders
                .entry(file_system(machines, node))
                .or_insert((&installer.draft.service.name, installer.span));
        }
    }
    holders
}

/// Checks for conflicting absolute paths between services on the same machine.
pub(crate) fn between_services(
    drafts: &Drafts<'_>,
    machines: &Machines,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let mut installed: BTreeMap<&str, Vec<Installer<'_>>> = BTreeMap::new();
    for draft in drafts.values() {
        for (file, spans) in draft.known_files() {
            if let FilePath::Absolute(path) = &file.path {
                installed.entry(path.as_str()).or_default().push(Installer {
                    draft,
                    span: spans.path,
                    is_directory: is_directory(file),
                });
            }
        }
    }
    // Each path's machines are walked once, however many services install it.
    let mut known: HashMap<&str, Holders<'_>> = HashMap::new();
    for (path, installers) in &installed {
        let shared = (installers.len() > 1).then_some(*path);
        let has_file = |all: &Vec<Installer<'_>>| all.iter().any(|one| !one.is_directory);
        let directories =
            ancestors(path).filter(|parent| installed.get(parent).is_some_and(has_file));
        for other in shared.into_iter().chain(directories) {
            let holders = known.entry(other).or_insert_with(|| {
                let installers = installed.get(other).map_or(&[][..], Vec::as_slice);
                holders(installers, machines)
            });
            for installer in installers {
                clash(installer, path, other, holders, machines, sources, problems);
            }
        }
    }
}

fn clash(
    installer: &Installer<'_>,
    path: &str,
    other: &str,
    holders: &Holders<'_>,
    machines: &Machines,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let service = &installer.draft.service;
    let held = service.nodes.iter().find_map(|node| {
        let (holder, span) = holders.get(&file_system(machines, node))?;
        (*holder != &service.name).then_some((node, *holder, *span))
    });
    let Some((node, holder, span)) = held else {
        return;
    };
    let message = if path == other {
        format!(
            "{} and {holder} both install {path} on {node}",
            service.name
        )
    } else {
        format!(
            "on {node}, {holder} installs {other} as a file, but {} needs it as a parent directory of {path}",
            service.name
        )
    };
    problems.push(Problem::new(
        installer.span,
        message,
        format!("{holder} declares its file at {}", sources.reference(span)),
    ));
}

#[cfg(test)]
mod tests {
    use super::{ancestors, is_at_or_below};

    #[test]
    fn ancestors_are_listed_outermost_first() {
        assert_eq!(
            ancestors("/etc/a/b").collect::<Vec<_>>(),
            ["/etc", "/etc/a"]
        );
        assert_eq!(ancestors("a/b").collect::<Vec<_>>(), ["a"]);
        assert_eq!(ancestors("a").count(), 0);
    }

    #[test]
    fn containment_compares_whole_components() {
        assert!(is_at_or_below("/var/lib/grid/x", "/var/lib/grid"));
        assert!(is_at_or_below("/var/lib/grid", "/var/lib/grid"));
        assert!(!is_at_or_below("/var/lib/gridlock", "/var/lib/grid"));
    }
}
