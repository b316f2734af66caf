//! `grid issue`, `grid revoke` and `grid rotate`. Each is one store transaction, which the next push deploys.

use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};

use super::change::commit;
use crate::cli::context::Context;
use crate::cli::duration::parse_age;
use crate::cli::exit::CommandError;
use crate::cli::hints::mesh::issue_command;
use crate::cli::output::phrases::short_list;
use crate::cli::ui::Line;
use crate::cli::view::{Changed, ConsumerRelation};
use crate::kinds::Access;
use crate::mesh::CheckoutState;
use crate::mesh::Mesh;
use crate::ops::accounts::databases::{IssueOptions, own_database_warning};
use crate::ops::accounts::{self, select::AccountError};
use crate::provision::{Issued, ProvisionError, ProvisionId};

/// Arguments of `grid issue`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid issue broker/billing              an account before the first push, or a new one after a revocation\n  \
        grid issue broker/report --outside     for a consumer outside the mesh\n  \
        grid issue db/analyst --outside --database app --access read\n\n\
        A push mints the accounts it needs automatically. This command saves the account in the store, and the next push \
        creates it on the provider. An account that no declared service needs stays active until `grid revoke`.")]
pub struct IssueArguments {
    /// Accounts: PROVIDER/CONSUMER, or a pattern like 'broker/*'
    #[arg(required = true, value_name = "PROVIDER/CONSUMER")]
    accounts: Vec<String>,
    /// Issue the account for a consumer that is not in the declaration
    #[arg(long)]
    outside: bool,
    /// Give the account this SQL database of a service, instead of an empty one
    #[arg(long, value_name = "NAME", requires = "access", requires = "outside")]
    database: Option<String>,
    /// The access to that database
    #[arg(long, requires = "outside", value_parser = access_parser())]
    access: Option<Access>,
}

fn access_parser() -> impl TypedValueParser<Value = Access> {
    PossibleValuesParser::new(Access::ALL.map(Access::name)).try_map(|name| {
        let mut all = Access::ALL.into_iter();
        all.find(|access| access.name() == name)
            .ok_or("unknown access")
    })
}

/// Arguments of `grid revoke`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid revoke broker/billing\n  \
        grid revoke '*/billing'                all accounts of one consumer\n\n\
        The next push closes the account on the provider. The consumer is not started again until `grid issue` gives it \
        a new account. Data is never deleted.")]
pub struct RevokeArguments {
    /// Accounts: PROVIDER/CONSUMER, or a pattern like 'broker/*'
    #[arg(required = true, value_name = "PROVIDER/CONSUMER")]
    accounts: Vec<String>,
}

/// Arguments of `grid rotate`.
#[derive(Debug, Args)]
#[command(
    override_usage = "grid rotate [OPTIONS] <PROVIDER/CONSUMER>...\n       grid rotate [OPTIONS] --all\n       grid rotate [OPTIONS] --older-than <AGE> [PROVIDER/CONSUMER]...\n       grid rotate [OPTIONS] --secret <NAME>\n       grid rotate [OPTIONS] --site <NODE>\n       grid rotate [OPTIONS] --ca\n       grid rotate [OPTIONS] --swim"
)]
#[command(after_help = "Examples:\n  \
        grid rotate broker/billing             a new secret, with no failed logins\n  \
        grid rotate 'broker/*' '*/report'      all accounts on one provider, and all of one consumer\n  \
        grid rotate broker/billing --cut       invalidate the old secret first\n  \
        grid rotate --older-than 30d           for a scheduled job: only accounts of that age\n  \
        grid rotate --site atlas               a site's identity; its peers are updated first\n\n\
        Mints a new generation. The next push adds it on the provider, switches the consumer to it, and then removes the \
        old one. With --cut the old one is removed first. A consumer outside the mesh cannot acknowledge the switch, so \
        the next push always removes its old secret.")]
pub struct RotateArguments {
    /// Accounts: PROVIDER/CONSUMER, or a pattern like 'broker/*'
    #[arg(
        required_unless_present_any = ["all", "older_than", "swim", "secret", "site", "ca"],
        conflicts_with_all = ["all", "swim", "applied", "secret", "site", "ca"],
        value_name = "PROVIDER/CONSUMER"
    )]
    accounts: Vec<String>,
    /// Rotate all accounts that are not revoked
    #[arg(long)]
    all: bool,
    /// Rotate only accounts of at least this age, such as 30d; skips outside consumers unless they are named
    #[arg(long, value_name = "AGE", value_parser = parse_age, conflicts_with_all = ["secret", "site", "ca", "swim", "applied"])]
    older_than: Option<Duration>,
    /// Close older generations before the consumer has the new one
    #[arg(long)]
    cut: bool,
    /// Replace a secret that is declared with `generate`
    #[arg(long, value_name = "NAME", conflicts_with_all = ["all", "cut", "site", "ca"])]
    secret: Vec<String>,
    /// Rotate a site's identity: a machine name or @TAG
    #[arg(long, value_name = "NODE", conflicts_with_all = ["all", "cut", "ca"])]
    site: Vec<String>,
    /// Rotate the mesh's certificate authority
    #[arg(long, conflicts_with_all = ["all", "cut"])]
    ca: bool,
    /// Rotate the key that encrypts SWIM membership and gossip
    #[arg(long, conflicts_with_all = ["all", "cut", "site", "ca", "secret"])]
    swim: bool,
    /// Continue a SWIM key rotation after applying the files of all sites with the manifests courier
    #[arg(long, requires = "swim", conflicts_with_all = ["all", "cut", "site", "ca", "secret"])]
    applied: bool,
}

pub(super) fn issue(context: &mut Context, arguments: &IssueArguments) -> crate::cli::Result {
    let mut writing = context.writing("issue", Duration::ZERO)?;
    // An outside consumer may take the name of a service whose removal is not pushed yet.
    if arguments.outside && writing.loaded.checkout_state == CheckoutState::Current {
        writing.loaded.use_declared();
    }
    let (mesh, state) = (&writing.loaded.mesh, &mut writing.state);
    let options = IssueOptions {
        outside: arguments.outside,
        database: arguments.database.as_deref(),
        access: arguments.access,
    };
    let before = state.provisions.clone();
    let outcomes = accounts::issue(mesh, state, &arguments.accounts, &options)
        .map_err(|error| issue_error(mesh, error))?;
    let changes = accounts::changes(state, outcomes.iter().map(|(id, _)| id));
    let mut changed = Vec::new();
    for (id, issued) in outcomes {
        if let Some(warning) = own_database_warning(&before, &state.provisions, &id) {
            context.ui.note(&Line::finding(&warning));
        }
        let generation = accounts::generation(state, &id);
        let ProvisionId { provider, consumer } = id;
        changed.push(match issued {
            Issued::Minted => Changed::Minted {
                by_hand: !mesh.declares(&provider, &consumer),
                provider,
                consumer,
                generation,
            },
            Issued::ByHand => Changed::ByHand {
                provider,
                consumer,
                generation,
            },
            Issued::Already => Changed::AlreadyIssued {
                provider,
                consumer,
                generation,
            },
        });
    }
    commit(context, writing, changes, changed)
}

pub(super) fn revoke(context: &mut Context, arguments: &RevokeArguments) -> crate::cli::Result {
    let mut writing = context.writing("revoke", Duration::ZERO)?;
    let (mesh, state) = (&writing.loaded.mesh, &mut writing.state);
    let outcomes = accounts::revoke(mesh, state, &arguments.accounts)
        .map_err(|error| usage_error(mesh, error))?;
    let changes = accounts::changes(state, outcomes.iter().map(|(id, _)| id));
    let mut changed = Vec::new();
    for (id, was_revoked) in outcomes {
        if was_revoked {
            changed.push(Changed::AlreadyRevoked {
                provider: id.provider.clone(),
                consumer: id.consumer.clone(),
                again: issue_command(mesh, &id),
            });
            continue;
        }
        let consumer_is = match mesh.services.get(&id.consumer) {
            None => ConsumerRelation::Outside,
            Some(service) if service.consumes.contains_key(&id.provider) => {
                ConsumerRelation::Declared
            }
            Some(_) => ConsumerRelation::Other,
        };
        changed.push(Changed::Revoked {
            provider: id.provider.clone(),
            consumer: id.consumer.clone(),
            consumer_is,
        });
    }
    commit(context, writing, changes, changed)
}

pub(super) fn rotate(context: &mut Context, arguments: &RotateArguments) -> crate::cli::Result {
    if !arguments.secret.is_empty() {
        return super::secrets::rotate(context, &arguments.secret);
    }
    if arguments.swim {
        return super::identities::rotate_swim_key(context, arguments.applied);
    }
    if arguments.ca {
        return super::identities::rotate_authority(context);
    }
    if !arguments.site.is_empty() {
        return super::identities::rotate_sites(context, &arguments.site);
    }
    let mut writing = context.writing("rotate", Duration::ZERO)?;
    let (mesh, state) = (&writing.loaded.mesh, &mut writing.state);
    // clap allows an empty account list here only with --all or --older-than.
    let outcomes = accounts::rotate(
        mesh,
        state,
        &arguments.accounts,
        arguments.cut,
        arguments.older_than,
    )
    .map_err(|error| usage_error(mesh, error))?;
    if outcomes.is_empty() && arguments.older_than.is_some() {
        context
            .ui
            .note(&Line::note("no account is due for rotation"));
    }
    let changes = accounts::changes(state, outcomes.iter().map(|(id, _)| id));
    let rotated = |(id, unused): (ProvisionId, bool)| Changed::Rotated {
        generation: accounts::generation(state, &id),
        provider: id.provider,
        consumer: id.consumer,
        cut: arguments.cut,
        unused,
    };
    let changed = outcomes.into_iter().map(rotated).collect();
    commit(context, writing, changes, changed)
}

fn issue_error(mesh: &Mesh, error: AccountError) -> CommandError {
    CommandError::usage(&error).hint(match error {
        AccountError::UnknownConsumer(id, _) => format!(
            "`grid issue {id} --outside` issues an account for a consumer outside the mesh"
        ),
        AccountError::NotConsumed(id) => format!(
            "add {} to `consumes` of {}, or run `grid issue {id} --outside` and deliver the secret yourself",
            id.provider, id.consumer
        ),
        AccountError::NotOutside(id) => format!(
            "`grid assign {} NODE` mints its account; for an outside consumer, choose an unused name",
            id.consumer
        ),
        AccountError::UnusedDatabase(_, _, used) if !used.is_empty() => {
            format!("the databases in use: {}", short_list(used))
        }
        AccountError::NotSql(_) | AccountError::NoDatabase(_) | AccountError::UnusedDatabase(..) => {
            return CommandError::usage(&error);
        }
        _ => return usage_error(mesh, error),
    })
}

pub(super) fn usage_error(mesh: &Mesh, error: AccountError) -> CommandError {
    const LIST_HINT: &str = "`grid provisions` lists the existing accounts";
    let usage = CommandError::usage(&error);
    let hint = match error {
        AccountError::Syntax(name, known) => {
            let on = known.iter().filter(|id| id.provider.as_str() == name);
            let of = known.iter().filter(|id| id.consumer.as_str() == name);
            let hint = |pattern, ids: Vec<_>| {
                (!ids.is_empty()).then(|| format!("`'{pattern}'` matches {}", short_list(ids)))
            };
            let on = hint(format!("{name}/*"), on.collect());
            let of = hint(format!("*/{name}"), of.collect());
            if on.is_some() || of.is_some() {
                return on.into_iter().chain(of).fold(usage, CommandError::hint);
            }
            LIST_HINT.to_owned()
        }
        AccountError::UnknownProvider(_, None, all) if !all.is_empty() => {
            format!("the providers of this mesh: {}", short_list(all))
        }
        AccountError::UnknownProvider(..) => return usage,
        AccountError::Provision(ProvisionError::Absent(id)) => {
            if mesh.declares(&id.provider, &id.consumer) {
                format!("`grid issue {id}` or the next push creates the account")
            } else {
                format!("`{}` creates the account", issue_command(mesh, &id))
            }
        }
        AccountError::Provision(ProvisionError::Revoked(id)) => {
            format!("`{}` gives it a new generation", issue_command(mesh, &id))
        }
        _ => LIST_HINT.to_owned(),
    };
    usage.hint(hint)
}
