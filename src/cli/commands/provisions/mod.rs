//! `grid provisions`: lists accounts and the machines that grant and use them.

mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use jiff::civil::Date;

use self::table::table;
use super::accounts::usage_error;
use crate::cli::context::Context;
use crate::cli::exit::Exit;
use crate::cli::hints::mesh as mesh_hints;
use crate::cli::ui::Line;
use crate::cli::view::{GenerationView, ProvisionView, ProvisionsView};
use crate::mesh::Mesh;
use crate::ops::accounts::databases::closed_account_note;
use crate::ops::accounts::existing;
use crate::ops::accounts::inspect::{AccountIndex, Machines, binding, username};
use crate::ops::accounts::select::{AccountError, check_plausible, select};
use crate::provision::{ProvisionId, State as Stage};
use crate::push::still_granted;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

/// Arguments of `grid provisions`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid provisions                     all accounts\n  \
        grid provisions 'broker/*'          all on one provider\n  \
        grid provisions broker/report --show-secrets\n\n\
        --show-secrets prints the newest generation's connection details, for use outside the mesh: host, port, \
        username, password and any other binding entries. Each use is recorded in the journal.")]
pub struct Arguments {
    /// Accounts: PROVIDER/CONSUMER, or a pattern like 'broker/*'. Default: all
    #[arg(value_name = "PROVIDER/CONSUMER")]
    accounts: Vec<String>,
    /// Print secrets
    #[arg(long)]
    show_secrets: bool,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let (mut view, mesh, known) = if arguments.show_secrets {
        let mut writing = context.writing("provisions --show-secrets", Duration::ZERO)?;
        let view = view(&writing.loaded.mesh, &writing.state, true, context.today);
        // Journal the access before printing any secret.
        context.commit(&mut writing, Vec::new(), [])?;
        let known = existing(&writing.loaded.mesh, &writing.state.provisions);
        (view, writing.loaded.mesh, known)
    } else {
        let reading = context.reading()?;
        let view = view(&reading.loaded.mesh, &reading.state, false, context.today);
        let known = existing(&reading.loaded.mesh, &reading.state.provisions);
        (view, reading.loaded.mesh, known)
    };
    view.provisions
        .retain(|provision| known.contains(&account(provision)));
    if !arguments.accounts.is_empty() {
        let selected = select(&arguments.accounts, &known, |id| {
            check_plausible(&mesh, &known, id)?;
            if known.contains(id) {
                Ok(())
            } else {
                Err(AccountError::NotFound(id.clone()))
            }
        })
        .map_err(|error| usage_error(&mesh, error))?;
        view.provisions
            .retain(|provision| selected.contains(&account(provision)));
    }
    if context.ui.json {
        context.ui.json(&view, false)?;
        return Ok(Exit::Done);
    }
    if view.provisions.is_empty() {
        context.ui.chat(&Line::of("no accounts yet"));
    }
    let lines = table(&context.ui, &view);
    context.ui.results(&lines)?;
    let mut kept: BTreeMap<NodeName, BTreeSet<ProvisionId>> = BTreeMap::new();
    for provision in &view.provisions {
        for node in provision.generations.iter().flat_map(|g| &g.kept_for) {
            kept.entry(node.clone())
                .or_default()
                .insert(account(provision));
        }
    }
    if !context.ui.quiet {
        for (node, ids) in kept {
            context
                .ui
                .hint(&mesh_hints::retire_old_secrets(&node, &ids));
        }
        for note in view.provisions.iter().flat_map(|one| &one.note) {
            context.ui.note(&Line::note(note.clone()));
        }
        let pending = view.provisions.iter().filter(|one| is_grant_pending(one));
        let providers: BTreeSet<&ServiceName> = pending.map(|one| &one.provider).collect();
        if !providers.is_empty() {
            let on_hold = on_hold(&mesh, &providers, context.today);
            context.ui.hint(&deploy_hint(&on_hold));
        }
    }
    Ok(Exit::Done)
}

/// The machines of `providers` that are on hold, and so receive no new grants.
fn on_hold<'a>(
    mesh: &'a Mesh,
    providers: &BTreeSet<&ServiceName>,
    today: Date,
) -> BTreeSet<&'a NodeName> {
    let services = providers.iter().filter_map(|one| mesh.services.get(*one));
    let nodes = services.flat_map(|service| &service.nodes);
    let declared = nodes.filter_map(|node| mesh.nodes.get(node));
    declared
        .filter(|node| node.hold_in_force(today).is_some())
        .map(|node| &node.name)
        .collect()
}

fn deploy_hint(on_hold: &BTreeSet<&NodeName>) -> String {
    let ends = on_hold.iter().map(|node| format!("`grid unhold {node}`, "));
    let then = if on_hold.is_empty() { "" } else { "then " };
    let ends: String = ends.collect();
    format!("{ends}{then}`grid push --behind` deploys the newest generation")
}

/// Whether the newest generation of a declared account has not reached any provider machine.
fn is_grant_pending(provision: &ProvisionView) -> bool {
    let newest = provision.generations.last();
    provision.declared
        && newest.is_some_and(|newest| {
            let is_nowhere = newest.admitted_on.is_empty() && newest.perhaps_admitted_on.is_empty();
            is_nowhere && newest.state == Stage::Live
        })
}

fn view(mesh: &Mesh, state: &State, show_secrets: bool, today: Date) -> ProvisionsView {
    let world = state.world(mesh);
    let kept = still_granted(&world, today);
    let index = AccountIndex::of(&state.fleet);
    let provisions = state
        .provisions
        .iter()
        .map(|(id, provision)| {
            let of = |map: &Machines<'_>, generation| {
                let found = map.get(&(&id.provider, &id.consumer, generation));
                found.cloned().unwrap_or_default()
            };
            let newest = provision.newest().generation;
            let keeps = |node: &&NodeName| kept.get(*node).is_some_and(|ids| ids.contains(&id));
            let generations = provision.generations().map(|credential| GenerationView {
                number: credential.generation.number,
                era: credential.generation.era,
                state: credential.state,
                username: username(mesh, &id, provision, credential),
                kept_for: match (credential.state, credential.generation == newest) {
                    (Stage::Live, false) => of(&index.used, credential.generation)
                        .iter()
                        .filter(keeps)
                        .cloned()
                        .collect(),
                    _ => BTreeSet::new(),
                },
                used_on: of(&index.used, credential.generation),
                // A machine can have a certain grant and an uncertain one with different settings.
                perhaps_admitted_on: &of(&index.possibly_granted, credential.generation)
                    - &of(&index.granted, credential.generation),
                admitted_on: of(&index.granted, credential.generation),
                secret: (show_secrets && credential.generation == newest)
                    .then(|| credential.secret.expose().to_owned()),
                binding: (show_secrets && credential.generation == newest)
                    .then(|| binding(&world, &id, provision, credential))
                    .flatten(),
            });
            let declared = mesh.consumption(&id.provider, &id.consumer).is_some();
            let shared = provision.shared_database.as_ref().filter(|_| !declared);
            ProvisionView {
                provider: id.provider.clone(),
                consumer: id.consumer.clone(),
                by_hand: provision.by_hand,
                declared,
                generations: generations.collect(),
                shared_database: shared.cloned(),
                note: shared.and_then(|_| closed_account_note(mesh, &state.provisions, &id)),
            }
        })
        .collect();
    ProvisionsView { provisions }
}

fn account(view: &ProvisionView) -> ProvisionId {
    ProvisionId {
        provider: view.provider.clone(),
        consumer: view.consumer.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::ui::{Color, Ui};
    use crate::compose::sample::{Sample, wants, with};
    use crate::types::{Era, StoreId};

    #[test]
    fn issued_account_shows_default_vhost_while_consumer_is_unassigned() {
        let vhost = |text: &str| {
            let sample = Sample::of(&["broker@m0"]).hosted("broker", "mq");
            let mut sample = sample.issued("broker", "billing");
            sample.declare(text);
            let billing = sample.mesh.services.get_mut("billing").unwrap();
            billing.consumes.get_mut("broker").unwrap().wants = wants("orders");
            let mut state = State::new(StoreId([1; 8]), Era(1));
            state.provisions = sample.provisions.clone();
            let shown = view(&sample.mesh, &state, true, sample_day());
            let generation = shown.provisions[0].generations[0].binding.clone();
            generation.unwrap()["virtual-host"].clone()
        };
        assert_eq!(vhost("billing@m1<broker"), "orders");
        assert_eq!(vhost("billing<broker"), "billing");
    }

    fn sample_day() -> Date {
        Date::constant(2026, 11, 30)
    }

    #[test]
    fn grants_on_an_uncertain_machine_are_shown_as_possible() {
        let sample = Sample::of(&["broker@m0+m1"])
            .issued("broker", "a")
            .issued("broker", "b")
            .issued("broker", "c")
            .issued("broker", "d")
            .sent("m0", vec![("broker", with("a:1 b:1"))])
            .attempted("m0", vec![("broker", with("b:1 c:1"))])
            .sent("m1", vec![("broker", with("c:1"))]);
        let mut state = State::new(StoreId([1; 8]), Era(1));
        (state.provisions, state.fleet) = (sample.provisions.clone(), sample.fleet.clone());
        let view = view(&sample.mesh, &state, false, sample_day());
        let lines = table(&Ui::new(Color::Never), &view);
        let text: String = lines.iter().map(|line| line.styled(None)).collect();
        let text = anstream::adapter::strip_str(&text).to_string();
        insta::assert_snapshot!(text, @"
        ACCOUNT   GENERATION  STATE  GRANTED ON       USED ON
        broker/a  1           live   possibly m0      - (issued manually)
        broker/b  1           live   m0               - (issued manually)
        broker/c  1           live   m1, possibly m0  - (issued manually)
        broker/d  1           live   -                - (issued manually)
        ");
    }
}
