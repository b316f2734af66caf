//! The command and the password with which `grid connect` opens a provider's client.

use std::time::Duration;

use crate::delivery::invocation::{Invocation, ScriptError};
use crate::delivery::{Couriers, Secrets, Target};
use crate::kinds::{Account, Endpoint, Owner, Session, Wants};
use crate::mesh::{Mesh, Node, Service};
use crate::provision::ProvisionId;
use crate::store::State;
use crate::types::shell::ShellScript;
use crate::types::{NodeName, Secret, ServiceName};

const TIMEOUT: Duration = Duration::from_secs(30);
/// Prints the first line of the loaded grant list of the provider `$1`. One that outlasted a rollback comes first.
const PRINT_ADMIN_PASSWORD: &str = r#"release=$(readlink "$GRID_RELEASE")
list=${GRID_RELEASE%/current}/lists/${release##*/}/$1/list
[ -f "$list" ] || list=$GRID_RELEASE/services/$1/grants.txt
head -n 1 "$list""#;

/// The newest open generation of an account that `node` has loaded. A rotation may not have been pushed yet.
pub(crate) fn loaded_account<'a>(
    mesh: &'a Mesh,
    state: &'a State,
    id: &'a ProvisionId,
    node: &NodeName,
) -> Option<Account<'a>> {
    let provision = state.provisions.get(&id.provider, &id.consumer)?;
    let grants = state.fleet.get(node)?.admits(&id.provider)?.iter();
    let grant = grants
        .filter(|grant| grant.consumer == id.consumer && provision.is_live(grant.generation))
        .max_by_key(|grant| grant.generation)?;
    let credential = provision.get(grant.generation)?;
    Some(Account {
        owner: Owner {
            mesh: &mesh.name,
            provider: &id.provider,
        },
        consumer: &id.consumer,
        generation: grant.generation,
        secret: &credential.secret,
        salt: credential.salt,
        wants: &grant.wants,
    })
}

/// The name or number of the database of `consumer`.
pub(crate) fn database(consumer: &ServiceName, wants: &Wants) -> Option<String> {
    match wants {
        Wants::Redis(wants) => Some(wants.database().to_string()),
        _ => Some(wants.sql()?.database_of(consumer).to_owned()),
    }
}

/// The command that opens the client of `service` on `node`, for `account` or else the admin. `None` without a client.
pub(crate) fn command(
    mesh: &Mesh,
    (service, node): (&Service, &Node),
    account: Option<Account<'_>>,
    database: Option<String>,
    has_terminal: bool,
) -> Option<Vec<String>> {
    let provides = service.provides.as_ref()?;
    let endpoint = provides.declared_endpoint().unwrap_or_else(|| Endpoint {
        host: node.host().to_owned(),
        port: provides.port,
    });
    let session = Session {
        owner: Owner {
            mesh: &mesh.name,
            provider: &service.name,
        },
        to: &provides.connection(service.admin_endpoint(endpoint)),
        account,
        database: database.unwrap_or_default(),
        has_terminal,
    };
    let client = provides.provider.session_script(&session, &provides.runs)?;
    let script = ShellScript::default()
        .line(format!("GRID_RELEASE=$GRID_RELEASE/services/{}", service.name))
        .line(r#"cd "$GRID_RELEASE" 2>/dev/null || fail "the provider is not deployed: cannot enter $GRID_RELEASE""#)
        .text(&service.machine_login())
        .text(&client.0)
        .with_prelude();
    Some(["sh", "-c", &script, "grid"].map(str::to_owned).into())
}

/// The admin's password, or `-` if it has none. The machine has the deployed one, also when no secret can be read here.
pub(crate) fn admin_password(
    couriers: &Couriers,
    target: &Target,
    service: &Service,
) -> Result<Secret, ScriptError> {
    let provides = service.provides.as_ref();
    if provides.is_none_or(|provides| provides.provider.kind().admin_secret().is_none()) {
        return Ok(Secret::new("-".to_owned()));
    }
    let invocation = Invocation::new(PRINT_ADMIN_PASSWORD, &[service.name.as_str()], TIMEOUT);
    let exit = invocation.run(couriers, target, None)?;
    let mut line = exit.into_text(&Secrets::default())?;
    line.pop();
    Ok(Secret::new(line))
}
