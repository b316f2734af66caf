//! `composer.json` and its lock file.

use std::collections::BTreeSet;

use super::document::{self, Document as _};
use super::versions::Range;
use crate::init::project::Project;

const LOCK: &str = "composer.lock";
const INSTALL_EVENTS: [&str; 2] = ["post-autoload-dump", "post-install-cmd"];

/// The requirements of production, without those of `require-dev`.
pub(crate) struct Composer {
    /// The packages that the project requires or locks, and their extensions, like `ext-gd`.
    pub required: BTreeSet<String>,
    /// The project's own constraint comes first.
    pub php: Vec<PhpConstraint>,
    pub has_lock: bool,
    /// The commands that `composer install` runs.
    pub hooks: Vec<String>,
}

pub(crate) struct PhpConstraint {
    /// `composer.json`, or the name of a locked package.
    pub source: String,
    pub text: String,
}

impl Composer {
    pub fn read(project: &Project) -> Self {
        let manifest = project.document("composer.json");
        let has_lock = project.has(LOCK);
        let text = if has_lock {
            project.read(LOCK)
        } else {
            String::new()
        };
        let lock = document::parse(".json", &text)
            .inspect_err(|cause| project.fail(LOCK, cause))
            .unwrap_or_default();
        let locked = lock.items("/packages").iter();
        let locked = locked.map(|package| (package.text("/name").unwrap_or_default(), package));
        let (mut required, mut php) = (BTreeSet::new(), Vec::new());
        for (source, package) in [("composer.json".to_owned(), &manifest)]
            .into_iter()
            .chain(locked)
        {
            let names = package.entries("/require").into_iter();
            required.extend(names.map(|(name, _)| name.to_lowercase()));
            php.extend(
                package
                    .text("/require/php")
                    .map(|text| PhpConstraint { source, text }),
            );
        }
        let hooks = INSTALL_EVENTS
            .into_iter()
            // Without a lock file, `install` updates.
            .chain((!has_lock).then_some("post-update-cmd"))
            .flat_map(|event| manifest.texts(&format!("/scripts/{event}")))
            .collect();
        Self {
            hooks,
            required,
            php,
            has_lock,
        }
    }

    pub fn requires(&self, name: &str) -> bool {
        self.required.contains(name)
    }
}

impl PhpConstraint {
    /// Whether the newest release of a series like `8.4` fits.
    pub fn admits(&self, series: &str) -> bool {
        // Composer also accepts a single bar, and its `~8.2` is Python's `~=8.2`.
        let text = self
            .text
            .replace("||", "|")
            .replace('|', "||")
            .replace('~', "~=");
        Range::parse(&text).admits_newest(series)
    }
}
