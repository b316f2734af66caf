//! Merges the declaration's files, reporting duplicate names and unknown top-level keys.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use toml::Spanned;
use toml::de::DeTable;

use super::input::{Input, Table};
use super::misplaced_keys::top_level_hint;
use super::raw::TOP;
use super::source::Sources;
use super::syntax::duplicate;
use crate::mesh::diagnostics::span::{Problem, Span};

/// The tables of all files, by name.
#[derive(Default)]
pub(crate) struct Items<'a> {
    /// `[mesh]`.
    pub mesh: Option<Input<'a>>,
    /// `[defaults]`.
    pub defaults: Option<Input<'a>>,
    /// `[secrets.*]`.
    pub secrets: BTreeMap<&'a str, Input<'a>>,
    /// `[nodes.*]`.
    pub nodes: BTreeMap<&'a str, Input<'a>>,
    /// `[services.*]`.
    pub services: BTreeMap<&'a str, Input<'a>>,
    /// `[tags.*]`.
    pub tags: BTreeMap<&'a str, Input<'a>>,
    /// The entries of `[vars]`.
    pub vars: BTreeMap<&'a str, Input<'a>>,
    /// `[backup]`.
    pub backup: Option<Input<'a>>,
    /// `[notify]`.
    pub notify: Option<Input<'a>>,
    /// `[signals]`.
    pub signals: Option<Input<'a>>,
}

impl<'a> Items<'a> {
    pub fn merge(
        sources: &Sources,
        files: &'a [Spanned<DeTable<'a>>],
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut items = Self::default();
        for (file, table) in files.iter().enumerate() {
            for (name, input) in Table::top(file, table.get_ref()).entries() {
                match name {
                    "mesh" => merge_single(&mut items.mesh, input, sources, problems),
                    "defaults" => merge_single(&mut items.defaults, input, sources, problems),
                    "backup" => merge_single(&mut items.backup, input, sources, problems),
                    "notify" => merge_single(&mut items.notify, input, sources, problems),
                    "signals" => merge_single(&mut items.signals, input, sources, problems),
                    "secrets" => {
                        merge_named(&mut items.secrets, input, "a secret", sources, problems)
                    }
                    "nodes" => merge_named(&mut items.nodes, input, "a machine", sources, problems),
                    "tags" => merge_named(&mut items.tags, input, "a tag", sources, problems),
                    "vars" => match input.table("`vars`") {
                        Ok(_) => {
                            merge_named(&mut items.vars, input, "a variable", sources, problems)
                        }
                        Err(problem) => problems.push(problem),
                    },
                    "services" => {
                        merge_named(&mut items.services, input, "a service", sources, problems)
                    }
                    _ => {
                        let message = format!("unknown top-level key `{name}`");
                        problems.push(Problem {
                            help: top_level_hint(input, problems.len()),
                            ..Problem::bare(input.key, message).with_known_keys(name, [TOP, &[]])
                        });
                    }
                }
            }
        }
        items
    }
}

fn merge_single<'a>(
    known: &mut Option<Input<'a>>,
    input: Input<'a>,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    match known {
        None => *known = Some(input),
        Some(first) => problems.push(duplicate_across_files(sources, input.key, first.key)),
    }
}

fn merge_named<'a>(
    known: &mut BTreeMap<&'a str, Input<'a>>,
    input: Input<'a>,
    subject: &str,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let key = input.name;
    let table = match input.table(&format!("`{key}`")) {
        Ok(table) => table,
        Err(problem) => {
            problems.push(Problem {
                help: Some(format!("write {subject} as `[{key}.NAME]`")),
                ..problem
            });
            return;
        }
    };
    for (name, input) in table.entries() {
        match known.entry(name) {
            Entry::Vacant(free) => {
                free.insert(input);
            }
            Entry::Occupied(first) => {
                problems.push(duplicate_across_files(sources, input.key, first.get().key));
            }
        }
    }
}

fn duplicate_across_files(sources: &Sources, second: Span, first: Span) -> Problem {
    let text = sources
        .files
        .get(second.file)
        .map_or("", |source| source.text.as_str());
    duplicate(sources, text, second, Some(first))
}
