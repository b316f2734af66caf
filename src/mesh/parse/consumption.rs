//! Parses `consumes`: provider names, and the options that each provider's kind accepts.

use std::collections::BTreeMap;

use toml::de::DeValue;

use super::input::{Input, parse_name};
use super::raw;
use super::read_error::nearest_of_many;
use super::reader::{read, read_table_with};
use super::service::{Draft, Drafts};
use crate::kinds::Custom;
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::{Consumption, Provides};
use crate::types::ServiceName;

/// One entry of `consumes`.
struct Entry {
    provider: ServiceName,
    span: Span,
    consumption: Consumption,
    is_tested: bool,
}

/// Parses `consumes` for all services.
pub(crate) fn read_all(drafts: &mut Drafts<'_>, problems: &mut Vec<Problem>) {
    let mut all = Vec::with_capacity(drafts.len());
    for draft in drafts.values() {
        let mut found = Vec::new();
        if let Some(input) = draft.table.and_then(|table| table.get("consumes")) {
            read_one(draft, input, drafts, &mut found, problems);
        }
        all.push(found);
    }
    for (draft, found) in drafts.values_mut().zip(all) {
        for read in found {
            if !read.is_tested {
                draft
                    .service
                    .untested_providers
                    .insert(read.provider.clone());
            }
            draft.consumes.insert(read.provider.clone(), read.span);
            draft
                .service
                .consumes
                .insert(read.provider, read.consumption);
        }
    }
}

fn read_one(
    draft: &Draft<'_>,
    input: Input<'_>,
    drafts: &Drafts<'_>,
    found: &mut Vec<Entry>,
    problems: &mut Vec<Problem>,
) {
    let consumer = &draft.service.name;
    let mut add = |provider, span, common: raw::ConsumptionCommon, wants| {
        let wait = common.wait.unwrap_or(true);
        found.push(Entry {
            provider,
            span,
            consumption: Consumption { wait, wants },
            is_tested: common.test_login.unwrap_or(true),
        });
    };
    match input.value.get_ref() {
        DeValue::Array(_) => {
            let mut seen: BTreeMap<ServiceName, Span> = BTreeMap::new();
            let names = read::<Vec<At<ServiceName>>>(input, problems).unwrap_or_default();
            for name in names {
                if seen.insert(name.value.clone(), name.span).is_some() {
                    problems.push(Problem::new(
                        name.span,
                        format!("{} is consumed twice", name.value),
                        "list each provider once",
                    ));
                    continue;
                }
                if let Some(provides) = provider(consumer, &name.value, name.span, drafts, problems)
                {
                    let wants = provides.provider.default_wants();
                    add(name.value, name.span, Default::default(), wants);
                }
            }
        }
        DeValue::Table(_) => {
            let Ok(table) = input.table("`consumes`") else {
                return;
            };
            for (key, input) in table.entries() {
                let name = parse_name(key, input, ServiceName::new, problems);
                let wants = match input.table("an entry of `consumes`") {
                    Ok(wants) => wants,
                    Err(problem) => {
                        problems.push(Problem {
                            help: Some(format!(
                                "write `{key} = {{}}`, or the list `consumes = [\"{key}\"]`"
                            )),
                            ..problem
                        });
                        continue;
                    }
                };
                let common = read::<raw::ConsumptionCommon>(wants.only(raw::CONSUMPTION), problems);
                let Some(name) = name else { continue };
                let Some(provides) = provider(consumer, &name, input.key, drafts, problems) else {
                    continue;
                };
                let wants = read_table_with(wants.without(raw::CONSUMPTION), problems, |reader| {
                    provides.provider.read_wants(reader)
                });
                if let Some(wants) = wants {
                    add(name, input.key, common.unwrap_or_default(), wants);
                }
            }
        }
        _ => problems.push(
            Problem::new(
                input.span(),
                "`consumes` must be a list of services or a table",
                "write `consumes = [\"broker\"]`, or `consumes = { broker = { … } }`",
            )
            .corrected(super::corrections::as_list(
                "",
                "consumes",
                input.value.get_ref(),
            )),
        ),
    }
}

/// Looks up a provider. `None` if it is unknown or invalid; both cases are reported.
fn provider<'d>(
    consumer: &ServiceName,
    name: &ServiceName,
    span: Span,
    drafts: &'d Drafts<'_>,
    problems: &mut Vec<Problem>,
) -> Option<&'d Provides> {
    if name == consumer {
        problems.push(Problem::new(
            span,
            format!("{name} consumes itself"),
            "remove the service from its own `consumes`",
        ));
        return None;
    }
    let nearest_provider = |problems: usize| {
        let providers = drafts
            .values()
            .filter(|draft| draft.provides.is_some())
            .map(|draft| draft.service.name.as_str());
        nearest_of_many(name.as_str(), providers, problems)
    };
    let Some(draft) = drafts.get(name) else {
        let near = nearest_provider(problems.len());
        problems.push(Problem::new(
            span,
            format!("unknown service {name}"),
            match near {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => format!(
                    "declare `[services.{name}]`, or remove it from {consumer}'s `consumes`"
                ),
            },
        ));
        return None;
    };
    // A service that is not a table, or has an invalid `provides`, has already been reported.
    if draft.table.is_some() && draft.provides.is_none() {
        let near = nearest_provider(problems.len());
        problems.push(Problem::new(
            span,
            format!("{name} is not a provider"),
            match near {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => format!(
                    "add `provides` to {name}; a server without accounts needs only {}",
                    Custom::CALLEE_EXAMPLE
                ),
            },
        ));
    }
    draft.service.provides.as_ref()
}
