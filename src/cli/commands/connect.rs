//! `grid connect`: opens the client of a database provider.

use clap::Args;

use super::accounts::usage_error;
use super::exec::{Caller, Execution, LONG_TIMEOUT, Mode, is_on_terminal};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::short_list;
use crate::delivery::Target;
use crate::kinds::{DatabaseName, Provider};
use crate::mesh::{Mesh, Service};
use crate::ops::accounts::select::{AccountError, check_plausible};
use crate::ops::layout::with_running_instances;
use crate::ops::store::Basis;
use crate::ops::{accounts, connect, exec};
use crate::provision::{ProvisionError, ProvisionId};
use crate::store::State;
use crate::types::{Command, NodeName, ServiceName};

/// Arguments of `grid connect`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid connect db/app                 with app's account\n  \
        grid connect db/app < report.sql    with input\n  \
        grid connect db/app --admin         as the admin, in app's database\n  \
        grid connect cache --admin          as the admin\n\n\
        Runs psql, mariadb or redis-cli on the provider's machine, for up to 24 hours. SQL from a file or a pipe stops at \
        its first error. Redis gets every command, and the exit status is 1 if it rejects one. Secrets are not redacted, \
        and the history records the session. The exit status is otherwise the client's, or 4 if the machine fails.")]
pub struct Arguments {
    /// The account. With --admin, the provider is enough
    #[arg(value_name = "PROVIDER/CONSUMER")]
    account: String,
    /// Log in as the server's administrator
    #[arg(long)]
    admin: bool,
    /// With --admin: open this PostgreSQL or MySQL database
    #[arg(long, value_name = "NAME", requires = "admin", value_parser = DatabaseName::new)]
    database: Option<DatabaseName>,
    /// Use this machine of the provider
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let names = arguments.account.split('/').take(1).map(str::to_owned);
    let names: Vec<_> = names.chain(arguments.node.clone()).collect();
    context.work_from(Basis::deployed(&names));
    let reading = context.reading()?;
    let (mesh, state) = (&reading.loaded.mesh, &reading.state);
    let (provider, consumer) = match arguments.account.split_once('/') {
        Some((provider, consumer)) => (provider, Some(consumer)),
        None => (arguments.account.as_str(), None),
    };
    let running = with_running_instances(mesh, state, false);
    let named = arguments.node.as_slice();
    let (service, nodes) = context.choose_service(&reading.folder, &running, provider, named)?;
    let node = exec::best_machine(mesh, state, &service.name, &nodes);
    let no_client = || {
        CommandError::usage(format!(
            "{provider} is not a PostgreSQL, MySQL or Redis provider"
        ))
    };
    let node = node.and_then(|node| mesh.nodes.get(node));
    let node = node
        .filter(|_| service.traits().has_client)
        .ok_or_else(no_client)?;

    let id = consumer
        .map(|consumer| account_id(mesh, state, service, consumer))
        .transpose()?;
    let loaded = id
        .as_ref()
        .and_then(|id| connect::loaded_account(mesh, state, id, &node.name));
    let database = id.as_ref().and_then(|id| {
        let declared = || Some(&mesh.consumption(&id.provider, &id.consumer)?.wants);
        let wants = loaded
            .as_ref()
            .map(|account| account.wants)
            .or_else(declared)?;
        connect::database(&id.consumer, wants)
    });
    if arguments.database.is_some() && !service.traits().has_schemas {
        return Err(CommandError::usage(format!(
            "--database needs a PostgreSQL or MySQL provider, which {provider} is not"
        )));
    }
    let database = arguments.database.clone().map(String::from).or(database);
    let account = match (&id, loaded) {
        _ if arguments.admin => None,
        (_, Some(account)) => Some(account),
        (Some(id), None) => return Err(not_loaded(mesh, state, id, &node.name)),
        (None, None) => return Err(no_account(state, &service.name)),
    };
    let password = account.as_ref().map(|account| account.secret.clone());
    let has_terminal = is_on_terminal();
    let words = connect::command(mesh, (service, node), account, database, has_terminal);
    let command = Command::new(words.ok_or_else(no_client)?).map_err(CommandError::usage)?;
    let option = if arguments.admin { " --admin" } else { "" };
    let mut provides = service.provides.iter();
    let is_redis = provides.any(|one| matches!(one.provider, Provider::Redis(_)));
    let mut execution = Execution {
        mode: if has_terminal {
            Mode::Terminal
        } else {
            Mode::Raw
        },
        has_input: true,
        has_redis_replies: is_redis && !has_terminal,
        journal_entry: Some(format!("connect {}{option}", arguments.account)),
        ..Execution::new(
            Caller::Transparent,
            [node.name.clone()].into(),
            command,
            LONG_TIMEOUT,
        )
    };
    let couriers = execution.couriers(context, &reading);
    let read_password = || connect::admin_password(&couriers, &Target::new(mesh, node), service);
    execution.password = Some(password.map_or_else(read_password, Ok).map_err(|error| {
        let cause = anyhow::anyhow!(
            "failed to read the admin password on {}: {}",
            node.name,
            error.cause
        );
        CommandError::new(Exit::Incomplete, cause)
    })?);
    execution.run_with(context, &reading, &couriers)
}

fn account_id(
    mesh: &Mesh,
    state: &State,
    provider: &Service,
    consumer: &str,
) -> Result<ProvisionId, CommandError> {
    let invalid = |error| usage_error(mesh, AccountError::Name(consumer.to_owned(), error));
    let id = ProvisionId {
        provider: provider.name.clone(),
        consumer: ServiceName::new(consumer).map_err(invalid)?,
    };
    let known = accounts::existing(mesh, &state.provisions);
    check_plausible(mesh, &known, &id).map_err(|error| usage_error(mesh, error))?;
    Ok(id)
}

fn no_account(state: &State, provider: &ServiceName) -> CommandError {
    let consumers = state.provisions.of(provider);
    let accounts: Vec<_> = consumers
        .map(|(consumer, _)| format!("{provider}/{consumer}"))
        .collect();
    let error = CommandError::usage(format!(
        "{provider} needs a consumer, as in {provider}/CONSUMER, or --admin"
    ));
    match accounts.as_slice() {
        [] => error,
        _ => error.hint(format!("its accounts: {}", short_list(accounts))),
    }
}

fn not_loaded(mesh: &Mesh, state: &State, id: &ProvisionId, node: &NodeName) -> CommandError {
    let error = match state.provisions.get(&id.provider, &id.consumer) {
        None => ProvisionError::Absent(id.clone()),
        Some(provision) if provision.is_revoked() => ProvisionError::Revoked(id.clone()),
        Some(_) => {
            return CommandError::failed(format!("{node} has not loaded the account {id}"))
                .hint(format!("run `grid push {node}`, or add --admin"));
        }
    };
    usage_error(mesh, error.into())
}
