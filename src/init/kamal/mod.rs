//! Completes a draft from Kamal's file. Each of its settings is declared, or else named in a task.

mod accessories;
mod builder;
mod gaps;
mod options;
mod variables;
mod volumes;

pub(super) use self::gaps::report_outranked;
pub(super) use self::variables::declare as declare_variables;
use super::draft::Draft;
use super::formats::kamal::Kamal;
use super::placement::Placement;
use super::project::Project;
use super::survey::Survey;

/// Follows the decisions on the database, Redis and storage, and precedes those on the remaining variables.
pub(super) fn declare(
    kamal: &Kamal,
    root: &Project,
    survey: &Survey,
    placement: &Placement,
    draft: &mut Draft,
) {
    gaps::report_hosts(kamal, placement, draft);
    accessories::declare(kamal, draft);
    variables::declare_addresses(kamal, survey, draft);
    let mounts = volumes::declare(kamal, draft);
    options::declare(kamal, mounts, draft);
    builder::declare(kamal, draft);
    gaps::report(kamal, root, placement, draft);
}

/// Adds a task that ends in all the `names`, unless there is none.
fn report_all(draft: &mut Draft, text: &str, names: impl IntoIterator<Item = impl AsRef<str>>) {
    let names: std::collections::BTreeSet<_> = names
        .into_iter()
        .map(|name| name.as_ref().to_owned())
        .collect();
    if !names.is_empty() {
        draft.task(format!(
            "{text}: {}",
            names.into_iter().collect::<Vec<_>>().join(", ")
        ));
    }
}
