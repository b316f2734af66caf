//! A push that changes machines: takes the lock, refuses a stale declaration, pushes and journals the result.

use std::collections::BTreeSet;
use std::sync::Arc;

use camino::Utf8Path;

use super::journal::PushLog;
use super::journaling_store::JournalingStore;
use super::large_change::store_large_change;
use super::new_hosts::NewHosts;
use super::refusal::{checkout_refusals, refuse_superseded, refuse_widened_account};
use super::{Declaration, Frontend, Notice, Presentation, Purpose, PushRequest, refuse_renamed};
use crate::compose::sources::Sources;
use crate::compose::with_recorded;
use crate::delivery::StepKind;
use crate::mesh::persist_directories::directories_without_slash;
use crate::mesh::{Loaded, Mesh};
use crate::ops::accounts::reused::{self, ReusedAccount};
use crate::ops::lint::{push_warnings, servers_left_open};
use crate::ops::persist::{data_left_behind, keys_left};
use crate::ops::private_sources;
use crate::ops::store::{
    Writing, drop_undelivered_secrets, record_checkout, record_replaced_secrets, update_records,
    would_revert_secret,
};
use crate::ops::swim_keys;
use crate::ops::unfetched::Unfetched;
use crate::push::rejected_hosts::RejectedHosts;
use crate::push::{Event, Hooks, Named, Ports, PushResult, Scope, Verdict, push_with_hooks};
use crate::state::sent::Fleet;
use crate::store::{Entry, State, Store, SystemRandom};
use crate::types::{Finding, FindingKind, NodeName};

/// A change to the store that precedes a push, under the same lock.
pub(crate) type Preparation<'a, E> =
    &'a dyn Fn(&Mesh, &mut dyn Store, &Arc<dyn Sources>) -> Result<(), E>;

pub(crate) fn no_preparation<E>(
    _: &Mesh,
    _: &mut dyn Store,
    _: &Arc<dyn Sources>,
) -> Result<(), E> {
    Ok(())
}

/// The returned store still holds the lock.
pub(crate) fn run_push<F: Frontend>(
    frontend: &mut F,
    declaration: Declaration,
    request: &PushRequest,
    prepare: Preparation<'_, F::Error>,
) -> Result<(Writing, PushResult), F::Error> {
    let mut writing = frontend.lock(declaration, request)?;
    check_declaration(frontend, &mut writing, request)?;
    let (directory, loaded, fleet) = (&writing.folder, &writing.loaded, &writing.state.fleet);
    let gate = frontend.gate()?.while_allowed(writing.store.watch_lock()?);
    if request.purpose == Purpose::Fallback {
        gate.defer_interruption();
    }
    let sender = frontend.sender(writing.git.as_ref());
    let options = request.resolve_options(&loaded.mesh, fleet, sender)?;
    let mut couriers = frontend
        .couriers(request.courier_settings(directory, gate.clone()), loaded)
        .fully_verifying(fully_verified(&options.named, &request.deploy.scope, fleet));
    let files = frontend.sources(directory, loaded, &writing.sealed_for);
    if request.names_all() {
        files.bypass_digest_cache();
    }
    let new_hosts = NewHosts::find(loaded, &options, &couriers);
    let delivers_versions = !request.deploy.works_from_record();
    let (store, state) = (&mut writing.store, &writing.state);
    if delivers_versions && !request.allows_older {
        let checkout = (directory.as_path(), loaded, writing.git.as_ref());
        let reverted = would_revert_secret(checkout, &frontend.author(), (state, store), &*files)?;
        refuse_superseded(reverted)?;
    }
    let mut rejected_hosts = RejectedHosts::default();
    if delivers_versions {
        let declaration = (loaded, fleet);
        rejected_hosts = store_large_change(store, declaration, &files, &couriers, options.today)?;
    }
    let unfetched = delivers_versions.then(|| Unfetched::find(directory, loaded, &files));
    let refusals = match &unfetched {
        Some(unfetched) => [
            unfetched.refusals(store, state, options.today)?,
            private_sources::refusals(
                (directory, loaded),
                &*files,
                &state.world(&loaded.mesh),
                options.take_over,
            ),
        ]
        .concat(),
        None => checkout_refusals((directory, loaded), &files, (state, store), request)?,
    };
    let git = writing.git.as_ref();
    let working_copy = request.working_copy((directory, loaded), git, frontend, state)?;
    let sources: Arc<dyn Sources> = files.clone();
    for warning in warnings(
        directory,
        loaded,
        state,
        request,
        &sources,
        unfetched.as_ref(),
    ) {
        frontend.notify(Notice::Finding(warning));
    }
    drop(unfetched);
    let recorded = with_recorded(&loaded.mesh, Arc::clone(&sources));
    prepare(&loaded.mesh, &mut writing.store, &recorded)?;
    if let Some(new_hosts) = new_hosts {
        new_hosts.ask(request, &mut writing.store, &sources, &couriers);
    }
    if request.records_checkout() {
        record_checkout(&mut writing)?;
    }

    let (mesh, mut log) = (&writing.loaded.mesh, PushLog::default());
    let has_small_store = writing.store.has_small_quota();
    let store_path = writing.store.path().to_owned();
    let test_key = |key: &str| super::backup_key::test(&store_path, key);
    let marked = |entry| Entry {
        keeps_versions: !request.records_checkout(),
        ..entry
    };
    let start_entry = marked(frontend.entry(&writing, None));
    let presentation = Presentation {
        loaded: &writing.loaded,
        git: writing.git.as_ref(),
        is_dry_run: false,
    };
    let stop_prompt = frontend.stop_prompt(gate.clone());
    let question_prompt = frontend.question_prompt(gate.clone());
    let shows_findings_inline = frontend.shows_findings_inline();
    let pushed = frontend.present(presentation, |observer| {
        let ports = Ports {
            store: &mut JournalingStore::new(&mut writing.store, start_entry),
            couriers: &mut couriers,
            sources,
            chance: &mut SystemRandom,
            gate,
            hear: &mut |event| {
                if is_source_failure::<F>(&event) {
                    files.evict_cached_digests();
                }
                log.record(&event, F::describe);
                (observer.event)(&event);
            },
        };
        let hooks = Hooks {
            note: Some(observer.note),
            remark: Some(observer.remark),
            confirm_stopped: Some(&*stop_prompt),
            ask: Some(&*question_prompt),
            progress: Some(observer.progress),
            shows_findings_inline,
            test_key: Some(&test_key),
            rejected_hosts,
            has_small_store,
            ..Hooks::default()
        };
        let mut deploy = request.deploy_options(&writing.loaded, refusals, working_copy);
        deploy.data.without_slash = directories_without_slash(&writing.folder, &writing.loaded);
        let result = push_with_hooks(writing.loaded.declared(), &options, deploy, ports, hooks)?;
        if mesh.signals.is_some()
            && let Some(note) = swim_keys::note(mesh, &writing.store.load()?)
        {
            (observer.note)(FindingKind::Site.note(note));
        }
        Ok(result)
    });
    for note in couriers.fallback_notes() {
        frontend.notify(Notice::Remark(note));
    }
    // The last commit can be the peak of a push's memory use, and this cache has an entry for every file.
    drop(files);

    let awaits_restore = request.purpose == Purpose::Installation
        && pushed.as_ref().is_ok_and(PushResult::allows_restore);
    let entry = frontend.entry(&writing, (!awaits_restore).then_some(&pushed));
    let journaled = log.commit(&mut writing.store, marked(entry));
    let replaced = (!request.records_checkout()).then(|| record_replaced_secrets(&mut writing));
    let result = pushed?;
    journaled?;
    replaced.transpose()?;
    if result.verdict() != Verdict::Done {
        drop_undelivered_secrets(&mut writing)?;
    }
    // The store has caught up with the checkout, so a later recovery must start the deployed versions.
    if writing.state.deployments.data.is_outdated_import
        && request.purpose == Purpose::Deploy
        && (delivers_versions || request.deploy.recovers)
        && result.verdict() == Verdict::Done
    {
        update_records(&mut writing.store, |data| data.is_outdated_import = false)?;
    }
    Ok((writing, result))
}

/// Whether a send found a source unreadable, or different from its digest.
fn is_source_failure<F: Frontend>(event: &Event) -> bool {
    let Event::Failed { problem, .. } = event else {
        return false;
    };
    let (_, failure) = F::describe(problem);
    failure.is_some_and(|failure| failure.step.kind == StepKind::Source)
}

fn check_declaration<F: Frontend>(
    frontend: &mut F,
    writing: &mut Writing,
    request: &PushRequest,
) -> Result<(), F::Error> {
    let mesh = &writing.loaded.mesh;
    refuse_renamed(mesh, &writing.state.fleet)?;
    refuse_superseded(
        writing
            .superseded
            .take_if(|found| !request.tolerates(found, &writing.state)),
    )?;
    if writing.superseded.is_some() {
        // This push keeps the recipients, but the next one from the same declaration will not.
        let access = writing.store.access_changes(&mesh.recipients)?;
        frontend.notify(Notice::PendingAccess(access));
    }
    if request.deploy.scope.restarted().is_some() {
        return Ok(());
    }
    let widened = reused::refusal(mesh, &writing.state, &mut writing.store)?;
    Ok(refuse_widened_account(widened)?)
}

/// The findings that precede any change.
pub(super) fn warnings(
    directory: &Utf8Path,
    loaded: &Loaded,
    state: &State,
    request: &PushRequest,
    sources: &Arc<dyn Sources>,
    unfetched: Option<&Unfetched<'_>>,
) -> Vec<Finding> {
    let (mesh, fleet) = (&loaded.mesh, &state.fleet);
    let shared_accounts = reused::find(mesh, state);
    let shared_accounts = shared_accounts.iter().map(ReusedAccount::finding);
    // The other warnings concern the changes of the checkout.
    let Some(unfetched) = unfetched else {
        return if request.deploy.recovers {
            shared_accounts.collect()
        } else {
            Vec::new()
        };
    };
    let mut warnings = Vec::new();
    let mut add = |kind: FindingKind, texts: Vec<String>| {
        warnings.extend(texts.iter().map(|text| kind.warning(text)));
    };
    add(FindingKind::Declaration, unfetched.warnings());
    add(
        FindingKind::Declaration,
        push_warnings(directory, loaded, sources),
    );
    warnings.extend(shared_accounts);
    warnings.extend(servers_left_open(loaded, fleet));
    warnings.extend(keys_left(loaded, state));
    let records = state.deployments.data.services.values();
    let is_moving = records
        .flat_map(|data| &data.transfer)
        .any(|transfer| transfer.committed.is_some());
    if request.deploy.data.moves.is_empty() && !is_moving && request.purpose != Purpose::Fallback {
        warnings.extend(data_left_behind(loaded, fleet));
    }
    warnings
}

/// The machines on which a push also verifies the files of unchanged services: those named, and those whose last
/// verification failed. `grid maintenance`, a restart and a rollback concern no other service's files.
fn fully_verified(named: &Named, scope: &Scope, fleet: &Fleet) -> BTreeSet<NodeName> {
    if scope.maintained_route().is_some() {
        return BTreeSet::new();
    }
    let failed = fleet.iter().filter(|(_, machine)| !machine.unwell.is_no());
    let mut nodes: BTreeSet<NodeName> = failed.map(|(node, _)| node.clone()).collect();
    if let Named::Nodes(named) = named
        && !scope.has_subjects()
    {
        nodes.extend(named.iter().cloned());
    }
    nodes
}
