//! Tests the machine's Ruby before the packages of the application and its database are installed.

use crate::init::draft::Draft;
use crate::init::formats::versions;
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;
use crate::mesh::corrections::list;

const SCRIPT: &str = "grid_ruby.sh";
const SYSTEMS: [(&str, &str); 3] = [
    ("Debian 12", "3.1.2"),
    ("Ubuntu 24.04", "3.2.3"),
    ("Debian 13", "3.3.8"),
];

pub(super) fn declare(survey: &Survey, draft: &mut Draft) {
    let conditions = conditions(survey);
    if conditions.is_empty() {
        return draft.assume("the project runs on the Ruby of the machine's Debian release");
    }
    let needed = conditions.join(" and ");
    let range = versions::Range::parse(&needed);
    if SYSTEMS
        .iter()
        .all(|(_, version)| range.admits_newest(version))
    {
        draft.assume(format!(
            "the machine's Ruby is {needed}, which a push tests first"
        ));
    } else {
        let offers = SYSTEMS.map(|(system, version)| format!("{system} has {version}"));
        draft.task(format!(
            "the project needs Ruby {needed} ({}): unless the machine's fits, add a Dockerfile, delete mesh.toml and repeat the command",
            offers.join(", ")
        ));
    }
    draft.add_file(SCRIPT, include_str!("ruby_version.sh"));
    // A service that shares a source with the application waits for its migration.
    draft.excluded.push(format!("/{SCRIPT}"));
    let setup = list(
        ["sh", SCRIPT]
            .into_iter()
            .chain(conditions.iter().map(String::as_str)),
    );
    draft.precondition = Some(format!(
        "[services.0-ruby]  # tests the version of Ruby; the name puts it before the other services\n\
         node = \"box\"\nfiles = [{{ path = \"{SCRIPT}\", source = \"{SCRIPT}\" }}]\nsetup = {setup}"
    ));
}

/// Comparisons like `>= 3.2`. Bundler enforces only the Gemfile's, so a version file alone sets a minimum.
fn conditions(survey: &Survey) -> Vec<String> {
    let pinned = versions::pins(&survey.project, "ruby")
        .into_iter()
        .find_map(|pin| pin.version);
    let statement = survey.gemfile.ruby.as_deref().unwrap_or_default();
    let declared = statement.captures(r#"(?:^|, *)['"]([<>=~ ]*\d[\d.]*)['"]"#);
    if !declared.is_empty() {
        return declared.into_iter().flat_map(comparisons).collect();
    }
    match pinned {
        Some(version) if statement.has_match("(?i)file") => comparisons(&version),
        Some(version) => vec![format!(
            ">= {}",
            version.capture(r"^\d+\.\d+").unwrap_or(&version)
        )],
        None if survey
            .project
            .read("Gemfile.lock")
            .contains(" railties (8.") =>
        {
            vec![">= 3.2".to_owned()]
        }
        None => Vec::new(),
    }
}

fn comparisons(requirement: &str) -> Vec<String> {
    let version = requirement.trim_start_matches(['<', '>', '=', '~', ' ']);
    match requirement.trim_end_matches(version).trim() {
        "" => vec![format!("= {version}")],
        "~>" => {
            let numbers: Vec<_> = version
                .split('.')
                .filter_map(|number| number.parse::<u16>().ok())
                .map(u32::from)
                .collect();
            let limit = match numbers.as_slice() {
                [major, minor, _, ..] => format!("{major}.{}", minor + 1),
                [major, ..] => format!("{}", major + 1),
                [] => return Vec::new(),
            };
            vec![format!(">= {version}"), format!("< {limit}")]
        }
        operator => vec![format!("{operator} {version}")],
    }
}
