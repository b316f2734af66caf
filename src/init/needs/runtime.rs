//! Chooses the versions of Python and Node. A project that runs on every supported system gets no `runtime`.

use crate::init::draft::Draft;
use crate::init::formats::versions::{self, Range};
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

struct Interpreter {
    name: &'static str,
    /// The start of a version that names its series.
    series: &'static str,
    /// The versions of Debian 12, Ubuntu 24.04 and Debian 13.
    system: [&'static str; 3],
    /// In order of preference.
    candidates: &'static [&'static str],
}

const PYTHON: Interpreter = Interpreter {
    name: "python",
    series: r"^3\.\d+",
    system: ["3.11.2", "3.12.3", "3.13.5"],
    candidates: &["3.13", "3.12", "3.11", "3.14", "3.10", "3.9", "3.8", "3.15"],
};
const NODE: Interpreter = Interpreter {
    name: "node",
    series: r"^\d+",
    system: ["18.19.0", "18.19.1", "20.19.2"],
    candidates: &[
        "22", "24", "20", "18", "26", "25", "23", "21", "16", "14", "12",
    ],
};

/// The first major versions of frameworks that need Node 20, for projects whose lock file does not say so.
const NEWER_FRAMEWORKS: [(&str, u64); 9] = [
    ("@nestjs/core", 11),
    ("astro", 5),
    ("better-sqlite3", 12),
    ("fastify", 5),
    ("next", 16),
    ("nuxt", 4),
    ("prisma", 7),
    ("tailwindcss", 4),
    ("vite", 7),
];

struct Demands<'a> {
    /// The project's own range.
    range: &'a str,
    /// Whether the installer refuses a release outside that range.
    is_enforced: bool,
    /// The range that the installer itself runs on.
    installer: &'a str,
    libraries: Vec<Range>,
}

pub(crate) fn python(survey: &Survey, draft: &mut Draft) {
    let locked = survey
        .requirements
        .libraries
        .get("django")
        .and_then(|range| range.capture(r"(?:[=>~]=|[\]^~]) *(\d+)"));
    let generator = survey
        .django
        .as_ref()
        .and_then(|settings| settings.generator.as_ref()?.capture(r"\d+"));
    let django = locked
        .or(generator)
        .and_then(|major| major.parse::<u64>().ok());
    if survey
        .project
        .code(".python-version")
        .has_match("pypy|graalpy|jython")
    {
        draft.task(".python-version asks for another interpreter than CPython, which `runtime` lacks: use a Dockerfile, or confirm CPython");
    }
    let libraries: Vec<_> = (django >= Some(6))
        .then(|| Range::parse(">=3.12"))
        .into_iter()
        .collect();
    let demands = Demands {
        range: survey
            .requirements
            .python_range
            .as_deref()
            .unwrap_or_default(),
        is_enforced: true,
        installer: "",
        libraries,
    };
    PYTHON.declare(&demands, survey, draft);
}

pub(crate) fn node(survey: &Survey, draft: &mut Draft) {
    let package = &survey.package;
    let mut libraries: Vec<_> = package
        .locked_node_ranges(&survey.project)
        .iter()
        .map(|range| Range::parse(range))
        .collect();
    let is_newer = |(name, major): &(&str, u64)| {
        package.version(name).is_some() && package.major(name).is_none_or(|own| own >= *major)
    };
    if NEWER_FRAMEWORKS.iter().any(is_newer) {
        libraries.push(Range::parse(">=20.19"));
    }
    let installer = package.installer(&survey.project).unwrap_or_default();
    let demands = Demands {
        range: package.node_range.as_deref().unwrap_or_default(),
        is_enforced: !installer.is_empty()
            || survey
                .project
                .code(".npmrc")
                .has_match("^engine-strict *= *true"),
        installer: match installer.split('.').next() {
            Some("pnpm@11") => ">=22.13",
            Some("pnpm@9" | "pnpm@10" | "pnpm@12" | "@yarnpkg/cli-dist@4") => ">=18.12",
            _ => "",
        },
        libraries,
    };
    if !NODE.declare(&demands, survey, draft) {
        draft.packages.extend(["nodejs", "npm"]);
    }
}

impl Interpreter {
    /// A longer version from the range `text`, if a machine could select a release of `series` outside that range.
    fn narrow<'a>(&self, series: &str, text: &'a str) -> Option<&'a str> {
        let range = Range::parse(text);
        let is_in = |version: &str, series: &str| version.starts_with(&format!("{series}."));
        let is_safe = |series: &str| {
            let mut installed = self.system.iter().filter(|version| is_in(version, series));
            range.admits_newest(series) && installed.all(|version| range.admits_newest(version))
        };
        let named = [
            text.captures(r"(\d+\.\d+)[.\d]*"),
            text.captures(r"\d+\.\d+\.\d+"),
        ]
        .concat();
        named
            .into_iter()
            .find(|version| !is_safe(series) && is_in(version, series) && is_safe(version))
    }

    /// Returns whether `runtime` is set.
    fn declare(&self, demands: &Demands<'_>, survey: &Survey, draft: &mut Draft) -> bool {
        let (name, text, libraries) = (self.name, demands.range, &demands.libraries);
        let (range, installer) = (Range::parse(text), Range::parse(demands.installer));
        let fits = |version: &str| range.admits(version) && installer.admits(version);
        let pins = versions::pins(&survey.project, name);
        let pinned: Vec<_> = pins
            .iter()
            .filter_map(|pin| Some((&pin.file, pin.version.as_ref()?.capture(self.series)?)))
            .collect();
        let objections = |version: &str| {
            libraries
                .iter()
                .filter(|range| !range.admits(version))
                .count()
        };
        if pins.is_empty()
            && self
                .system
                .iter()
                .all(|version| fits(version) && objections(version) == 0)
        {
            return false;
        }
        let fitting = self
            .candidates
            .iter()
            .copied()
            .filter(|series| fits(series));
        let own = pinned
            .iter()
            .map(|(_, series)| *series)
            .find(|series| fits(series));
        let Some(chosen) = own.or_else(|| fitting.min_by_key(|series| objections(series))) else {
            let also = match demands.installer {
                "" => String::new(),
                range => format!(" and the package manager's \"{range}\""),
            };
            draft.task(format!(
                "no known version of {name} fits \"{text}\"{also}: set `runtime.{name}`"
            ));
            return false;
        };
        for (file, series) in pinned.iter().filter(|(_, series)| *series != chosen) {
            draft.task(format!(
                "{file} asks for {name} {series}, but another file disagrees: \
                 confirm {chosen} in `runtime`"
            ));
        }
        let exact = self.narrow(chosen, text).filter(|_| demands.is_enforced);
        let chosen = exact.unwrap_or(chosen);
        if !installer.admits_newest(chosen) {
            draft.task(format!("the package manager needs {name} {}, but the project asks for {chosen}: change one of them", demands.installer));
        }
        match exact.or(own) {
            Some(_) => draft.found(format!("its version of {name}, {chosen}")),
            None => draft.assume(format!(
                "{name} {chosen} suits the project, for which no single version was found"
            )),
        }
        draft.runtime.push((name, chosen.to_owned()));
        true
    }
}
