//! `package.json` and its lock file.

use std::collections::{BTreeMap, BTreeSet};

use super::document::Document as _;
use super::versions::Range;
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
    /// The lock files, if there are several and `packageManager` selects none.
    pub rival_locks: Vec<String>,
    pnpm_range: Option<String>,
    has_workspaces: bool,
}

impl Package {
    pub fn read(project: &Project) -> Self {
        let json = project.document("package.json");
        let table = |pointer| {
            json.text_entries(pointer)
                .into_iter()
                .collect::<BTreeMap<_, _>>()
        };
        let locks =
            project.delivered("package-lock.json npm-shrinkwrap.json pnpm-lock.yaml yarn.lock");
        let manager = json.text("/packageManager").unwrap_or_default();
        let own_lock = manager.split_once('@').and_then(|(name, _)| {
            locks
                .iter()
                .find(|lock| lock.replace("package", "npm").starts_with(name))
        });
        Self {
            scripts: table("/scripts"),
            dependencies: table("/dependencies"),
            development: table("/devDependencies"),
            node_range: json.text("/engines/node").or(json.text("/volta/node")),
            lock: own_lock.or(locks.first()).cloned(),
            rival_locks: if own_lock.is_none() && locks.len() > 1 {
                locks.clone()
            } else {
                Vec::new()
            },
            pnpm_range: json.text("/engines/pnpm"),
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

    /// A command line, followed by the scripts that it names, and by those that they name.
    pub fn expand(&self, line: &str) -> String {
        let (mut pending, mut lines, mut seen) = (vec![line], Vec::new(), BTreeSet::new());
        while let Some(line) = pending.pop() {
            lines.push(line);
            let calls = line.captures(r"\b(?:p?npm|yarn|npm-run-all|run-[sp])[ :]([^&|;]*)");
            let words = calls
                .into_iter()
                .flat_map(|call| call.captures(r"[\w:.-]+"));
            for word in words.filter(|word| seen.insert(*word)) {
                let scripts =
                    ["pre", "", "post"].map(|hook| self.scripts.get(&format!("{hook}{word}")));
                pending.extend(scripts.into_iter().flatten().map(String::as_str));
            }
        }
        lines.join("\n")
    }

    /// The package of pnpm or Yarn, if one of them wrote the lock file.
    pub fn installer(&self, project: &Project) -> Option<String> {
        let name = self.lock.as_ref()?.capture("^(?:pnpm|yarn)")?;
        Some(self.manager_package(name, project))
    }

    /// The package of `pnpm` or `yarn`, in the project's version.
    pub fn manager_package(&self, name: &str, project: &Project) -> String {
        let declared = self
            .manager
            .strip_prefix(name)
            .and_then(|rest| rest.capture(r"^@([\d.]+)"));
        if name == "yarn" {
            return if declared.map_or(project.has(".yarnrc.yml"), |version| {
                !version.starts_with("1.")
            }) {
                format!("@yarnpkg/cli-dist@{}", declared.unwrap_or("4"))
            } else {
                "yarn@1".to_owned()
            };
        }
        let usual = match project
            .read("pnpm-lock.yaml")
            .capture(r"\AlockfileVersion\D*(\d+)")
        {
            Some("5") => "7",
            Some("6") => "8",
            _ => "10",
        };
        let range = self
            .pnpm_range
            .as_deref()
            .filter(|range| !Range::parse(range).admits_newest(usual));
        let required = range.and_then(|range| range.capture(r"\d+(?:\.\d+){0,2}"));
        format!("pnpm@{}", declared.or(required).unwrap_or(usual))
    }

    pub fn has_local_packages(&self) -> bool {
        let mut versions = self.dependencies.values().chain(self.development.values());
        self.has_workspaces
            || versions.any(|version| {
                ["file:", "link:", "."]
                    .iter()
                    .any(|prefix| version.starts_with(prefix))
            })
    }

    /// The versions of Node that the locked libraries accept. Yarn records none.
    pub fn locked_node_ranges(&self, project: &Project) -> BTreeSet<String> {
        match self.lock.as_deref() {
            None | Some("yarn.lock") => BTreeSet::new(),
            Some(lock @ "pnpm-lock.yaml") => {
                let text = project.read(lock);
                let engines: BTreeSet<_> = text
                    .lines()
                    .filter_map(|line| line.strip_prefix("    engines:"))
                    .collect();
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
