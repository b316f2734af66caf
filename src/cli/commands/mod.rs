//! Subcommands and their dispatch.

mod accounts;
mod assign;
mod backup;
mod backup_list;
mod change;
mod check;
mod completions;
mod compose;
mod connect;
mod data;
mod diff;
mod evidence;
mod exec;
mod forget;
mod graph;
mod history;
mod hold;
mod identities;
mod init;
mod kept;
mod library;
mod logs;
mod maintenance;
mod man;
mod move_data;
mod plan;
mod provisions;
mod ps;
mod push;
mod restart;
mod restore;
mod rollback;
mod run;
mod secrets;
mod set_aside;
mod signals;
mod site;
mod status;
mod store;
mod stored_secrets;
mod trial;
pub(in crate::cli) mod trust;
mod unlock;

use clap::Subcommand;

use super::Result;
use super::context::Context;
use super::exit::CommandError;
use crate::ops::store::Basis;

pub use completions::Shell;
pub use library::Push;
pub use man::pages as man_pages;
pub(super) use trust::fingerprint_hint;

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Create a mesh declaration, and an identity if you have none
    Init(init::Arguments),
    /// Run a local demo
    Try(trial::Arguments),
    /// Validate the declaration and report all errors
    Check(check::Arguments),
    /// Show how the next push changes files, with secrets masked
    Diff(diff::Arguments),
    /// Deploy to machines, then to every machine that is behind
    Push(push::Arguments),
    /// Show the rounds, files, grants and restarts of a push
    Plan(plan::Arguments),
    /// Deliver an earlier version of a service
    Rollback(rollback::Arguments),
    /// Show the state of each machine, as recorded in the store
    Status(status::Arguments),
    /// Assign a service to machines in the declaration
    Assign(assign::AssignArguments),
    /// Remove a service from its machines in the declaration
    Unassign(assign::UnassignArguments),
    /// Give consumers an account on a provider
    Issue(accounts::IssueArguments),
    /// Close accounts
    Revoke(accounts::RevokeArguments),
    /// Rotate accounts, generated secrets, site identities, the CA or the SWIM key
    Rotate(accounts::RotateArguments),
    /// Set or list the secrets that are kept in the store
    Secret(stored_secrets::Arguments),
    /// Put a machine on hold, so that pushes skip it
    Hold(hold::HoldArguments),
    /// End a machine's hold
    Unhold(hold::UnholdArguments),
    /// Trust one SSH host key for a machine
    Trust(trust::Arguments),
    /// Remove a lost machine, or a service on it, from the store
    Forget(forget::Arguments),
    /// List accounts and where they are granted and used
    Provisions(provisions::Arguments),
    /// Show a machine's next release
    Compose(compose::Arguments),
    /// Draw the machines, services and dependencies, as Mermaid or DOT
    Graph(graph::Arguments),
    /// Run a command on machines
    Exec(exec::Arguments),
    /// Run a service's job now, or a command in its environment
    Run(run::Arguments),
    /// Open psql, mariadb or redis-cli with an account
    Connect(connect::Arguments),
    /// List past commands with their users and results
    History(history::Arguments),
    /// Remove a stale mesh lock
    Unlock(unlock::Arguments),
    /// Back up, restore, verify, compact or move the store
    Store(store::Arguments),
    /// Show the completed ingests reported by a site's gateways
    Evidence(evidence::Arguments),
    /// Inspect provider load signals and render their Kubernetes resources
    Signals(signals::Arguments),
    /// Run a machine's site daemon, which serves and pulls provider load
    Site(site::Arguments),
    /// Print a shell completion script
    Completions(completions::Arguments),
    /// Write the man pages
    Man(man::Arguments),
    /// List or delete the files that pushes set aside
    SetAside(set_aside::Arguments),
    /// Show the journal of a service's processes
    Logs(logs::Arguments),
    /// Restart a service, in its waves
    Restart(restart::Arguments),
    /// Write the data of a service, or of the whole mesh, to encrypted archives
    Backup(backup::Arguments),
    /// Replace a service's data with a backup, or recover the whole mesh
    Restore(restore::Arguments),
    /// Move a service to another machine, with its data
    Move(move_data::Arguments),
    /// List processes and jobs, with their state and resource use
    Ps(ps::Arguments),
    /// Turn a service's visitors away with a page, or let them in again
    Maintenance(maintenance::Arguments),
}

/// The command's name, if it has no JSON output.
const fn without_json(command: &Command) -> Option<&'static str> {
    Some(match command {
        Command::Init(_) => "init",
        Command::Try(_) => "try",
        Command::Connect(_) => "connect",
        Command::Site(_) => "site",
        Command::Completions(_) => "completions",
        Command::Man(_) => "man",
        _ => return None,
    })
}

/// Whether the command composes or sends releases, and so needs the declaration's sources.
fn needs_sources(command: &Command) -> bool {
    match command {
        Command::Init(_)
        | Command::Try(_)
        | Command::Check(_)
        | Command::Diff(_)
        | Command::Plan(_)
        | Command::Status(_)
        | Command::Compose(_)
        | Command::Graph(_)
        | Command::Move(_) => true,
        Command::Push(arguments) => !arguments.keep_versions,
        Command::Rollback(arguments) => arguments.flush,
        Command::Restart(arguments) => arguments.flush,
        Command::Restore(_)
        | Command::Assign(_)
        | Command::Unassign(_)
        | Command::Issue(_)
        | Command::Revoke(_)
        | Command::Rotate(_)
        | Command::Secret(_)
        | Command::Hold(_)
        | Command::Unhold(_)
        | Command::Trust(_)
        | Command::Forget(_)
        | Command::Provisions(_)
        | Command::Exec(_)
        | Command::Run(_)
        | Command::Connect(_)
        | Command::History(_)
        | Command::Unlock(_)
        | Command::Store(_)
        | Command::Evidence(_)
        | Command::Signals(_)
        | Command::Site(_)
        | Command::Completions(_)
        | Command::Man(_)
        | Command::SetAside(_)
        | Command::Logs(_)
        | Command::Ps(_)
        | Command::Maintenance(_)
        | Command::Backup(_) => false,
    }
}

pub(super) fn run(context: &mut Context, command: Command) -> Result {
    if !needs_sources(&command) {
        context.tolerate_missing_sources();
    }
    if let Command::Issue(_)
    | Command::Revoke(_)
    | Command::Rotate(_)
    | Command::Secret(_)
    | Command::Provisions(_)
    | Command::Trust(_)
    | Command::Exec(_) = command
    {
        context.work_from(Basis::Either);
    }
    match without_json(&command) {
        Some(name) if context.ui.json => {
            return Err(CommandError::usage(format!(
                "`grid {name}` does not support --json"
            )));
        }
        // These commands read no declaration either.
        Some(_) => {}
        None => context.warn_of_mesh_override(),
    }
    match command {
        Command::Init(arguments) => init::run(context, arguments),
        Command::Try(arguments) => trial::run(context, arguments),
        Command::Check(arguments) => check::run(context, arguments),
        Command::Diff(arguments) => diff::run(context, &arguments),
        Command::Push(arguments) => push::run(context, &arguments),
        Command::Plan(arguments) => plan::run(context, arguments),
        Command::Rollback(arguments) => rollback::run(context, &arguments),
        Command::Status(arguments) => status::run(context, &arguments),
        Command::Assign(arguments) => assign::assign(context, &arguments),
        Command::Unassign(arguments) => assign::unassign(context, &arguments),
        Command::Issue(arguments) => accounts::issue(context, &arguments),
        Command::Revoke(arguments) => accounts::revoke(context, &arguments),
        Command::Rotate(arguments) => accounts::rotate(context, &arguments),
        Command::Secret(arguments) => stored_secrets::run(context, arguments),
        Command::Hold(arguments) => hold::hold(context, arguments),
        Command::Unhold(arguments) => hold::unhold(context, arguments),
        Command::Trust(arguments) => trust::run(context, &arguments),
        Command::Forget(arguments) => forget::run(context, &arguments),
        Command::Provisions(arguments) => provisions::run(context, &arguments),
        Command::Compose(arguments) => compose::run(context, &arguments),
        Command::Graph(arguments) => graph::run(context, &arguments),
        Command::Exec(arguments) => exec::run(context, arguments),
        Command::Run(arguments) => run::run(context, arguments),
        Command::Connect(arguments) => connect::run(context, &arguments),
        Command::History(arguments) => history::run(context, &arguments),
        Command::Store(arguments) => store::run(context, &arguments),
        Command::Unlock(arguments) => unlock::run(context, arguments),
        Command::Evidence(arguments) => evidence::run(context, arguments),
        Command::Signals(arguments) => signals::run(context, &arguments),
        Command::Site(arguments) => site::run(context, arguments),
        Command::Completions(arguments) => completions::run(context, &arguments),
        Command::Man(arguments) => man::run(context, &arguments),
        Command::SetAside(arguments) => set_aside::run(context, &arguments),
        Command::Logs(arguments) => logs::run(context, arguments),
        Command::Restart(arguments) => restart::run(context, &arguments),
        Command::Backup(arguments) => backup::run(context, &arguments),
        Command::Restore(arguments) => restore::run(context, &arguments),
        Command::Move(arguments) => move_data::run(context, &arguments),
        Command::Ps(arguments) => ps::run(context, &arguments),
        Command::Maintenance(arguments) => maintenance::run(context, &arguments),
    }
}
