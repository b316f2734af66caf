//! `package.json` and its lock file.

use std::collections::{BTreeMap, BTreeSet};

use super::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::Project;

pub(crate) struct Package {
    pub scripts: BTreeMap<String, String>,
    pub dependencies: BTreeMap<String, String>,
    pub development: BTreeMap<String, String>,
    pub node_range: Option<String>,
    /// Like `pnpm@9.1.0`.
    pub manager: String,
    pub lock: Option<String>,
    has_workspaces: bool,
}

impl Package {
    pub fn read(project: &Project) -> Self {
        let json = project.document("package.json");
        let table = |pointer| BTreeMap::from_iter(json.text_entries(pointer));
        let locks =
            project.delivered("package-lock.json npm-shrinkwrap.json pnpm-lock.yaml yarn.lock");
        let manager = json.text("/packageManager").unwrap_or_default();
        let own_lock = manager
            .split_once('@')
            .and_then(|(name, _)| locks.iter().find(|lock| lock.starts_with(name)));
        Self {
            scripts: table("/scripts"),
            dependencies: table("/dependencies"),
            development: table("/devDependencies"),
            node_range: json.text("/engines/node").or(json.text("/volta/node")),
            lock: own_lock.or(locks.first()).cloned(),
            manager,
            has_workspaces: json.get("workspaces").is_some(),
        }
    }

    pub fn version(&self, library: &str) -> Option<&String> {
        self.dependencies
            .get(library)
            .or(self.development.get(library))
    }

    pub fn major(&self, library: &str) -> Option<u64> {
        self.version(library)?.capture(r"\d+")?.parse().ok()
    }

    pub fn first_script<'a>(&self, names: &[&'a str]) -> Option<&'a str> {
        names
            .iter()
            .copied()
            .find(|name| self.scripts.contains_key(*name))
    }

    pub fn has_local_packages(&self) -> bool {
        let mut versions = self.dependencies.values().chain(self.development.values());
        self.has_workspaces
            || versions.any(|version| {
                ["file:", "link:", "."]
                    .iter()
                    .any(|it| version.starts_with(it))
            })
    }

    /// The versions of Node that the locked libraries accept. Yarn records none.
    pub fn locked_node_ranges(&self, project: &Project) -> BTreeSet<String> {
        match self.lock.as_deref() {
            None | Some("yarn.lock") => BTreeSet::new(),
            Some(lock @ "pnpm-lock.yaml") => {
                let text = project.read(lock);
                let engines = BTreeSet::from_iter(
                    text.lines()
                        .filter_map(|line| line.strip_prefix("    engines:")),
                );
                engines
                    .iter()
                    .filter_map(|line| line.capture("node: '?([^',}]+)"))
                    .map(str::to_owned)
                    .collect()
            }
            Some(lock) => {
                let json = project.document(lock);
                json.entries("/packages")
                    .iter()
                    .filter_map(|(_, library)| library.text("/engines/node"))
                    .collect()
            }
        }
    }
}
