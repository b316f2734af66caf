//! Version files, and the version ranges of npm, Python and Poetry.

use semver::{Comparator, Version};

use super::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::Project;

const NODE_CODE_NAMES: [(&str, &str); 5] = [
    ("gallium", "16"),
    ("hydrogen", "18"),
    ("iron", "20"),
    ("jod", "22"),
    ("krypton", "24"),
];

/// The version that one file asks for.
pub(crate) struct Pin {
    pub file: String,
    /// Up to three numbers. `None` for an alias such as `lts/*`.
    pub version: Option<String>,
}

/// The pins of `python`, `node` or `ruby`, in order of precedence.
pub(crate) fn pins(project: &Project, tool: &str) -> Vec<Pin> {
    let own_files = match tool {
        "python" => ".python-version runtime.txt",
        "node" => ".nvmrc .node-version",
        _ => ".ruby-version",
    };
    let pin = |file: String| {
        let text = match file.as_str() {
            ".tool-versions" => project
                .code(&file)
                .lines()
                .find(|line| line.starts_with(tool))?
                .to_owned(),
            "mise.toml" | ".mise.toml" => {
                project.document(&file).text(&format!("/tools/{tool}"))?
            }
            "Pipfile" => project
                .document(&file)
                .text(&format!("/requires/{tool}_version"))?,
            _ => project.code(&file).to_lowercase(),
        };
        let named = NODE_CODE_NAMES
            .iter()
            .find(|(name, _)| text.contains(name))
            .map(|(_, major)| *major);
        let version = named
            .or(text.capture(r"\d+(?:\.\d+){0,2}"))
            .map(str::to_owned);
        Some(Pin { file, version })
    };
    let files = project.shared(&format!(
        "{own_files} .tool-versions mise.toml .mise.toml Pipfile"
    ));
    files.filter_map(pin).collect()
}

/// Alternatives, each of which needs all of its comparators.
pub(crate) struct Range(Vec<Vec<Comparator>>);

impl Range {
    /// A part that is not understood, such as `!=`, excludes no version.
    pub fn parse(text: &str) -> Self {
        let alternative = |text: &str| {
            let text = match text.split_once(" - ") {
                Some((low, high)) => format!(">={low} <={high}"),
                None => text.to_owned(),
            };
            text.captures(r"[<>=~^!]* *v?\d+(?:\.\d+){0,2}")
                .into_iter()
                .filter_map(comparator)
                .collect()
        };
        Self(text.split("||").map(alternative).collect())
    }

    pub fn admits_newest(&self, series: &str) -> bool {
        let newest = newest(series);
        self.0
            .iter()
            .any(|all| all.iter().all(|comparator| comparator.matches(&newest)))
    }

    /// Whether the newest release of a series like `3.13` fits, or a release of it that the range names.
    pub fn admits(&self, series: &str) -> bool {
        let newest = newest(series);
        self.0.iter().any(|all| {
            let named = all.first().map(|comparator| {
                Version::new(
                    comparator.major,
                    comparator.minor.unwrap_or(0),
                    comparator.patch.unwrap_or(0),
                )
            });
            let named =
                named.filter(|version| version.to_string().starts_with(&format!("{series}.")));
            named
                .iter()
                .chain([&newest])
                .any(|version| all.iter().all(|comparator| comparator.matches(version)))
        })
    }
}

fn newest(series: &str) -> Version {
    let mut numbers = series.split('.').filter_map(|number| number.parse().ok());
    let mut next = || numbers.next().unwrap_or(u64::MAX);
    Version::new(next(), next(), next())
}

fn comparator(text: &str) -> Option<Comparator> {
    let (operator, version) = text.split_at(text.find(|c: char| c.is_ascii_digit())?);
    let operator = match operator.trim_matches([' ', 'v']) {
        "" | "==" | "===" => "=",
        "~=" if version.split('.').count() == 3 => "~",
        "~=" => "^",
        other => other,
    };
    Comparator::parse(&format!("{operator}{version}")).ok()
}
