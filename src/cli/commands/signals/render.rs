//! `grid signals render` and `crd`: YAML for kubectl, or JSON. Nothing is minted.

use std::time::Duration;

use clap::{Args, ValueEnum};
use serde_json::Value;

use super::ApiOverrides;
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Line;
use crate::compose::resources::extended::{for_layout, full};
use crate::compose::resources::notes::{missing_gateways, required_flags};
use crate::compose::resources::{ResourceError, all_have_identities, secrets};
use crate::kube::client::{Cluster, block_on};
use crate::kube::definitions::all_definitions;
use crate::kube::installed::InstalledDefinitions;
use crate::kube::ownership::{InstalledResources, Owner, OwnershipError};
use crate::kube::secret::Notation;
use crate::mesh::{Mesh, Node, Resources};
use crate::store::State;
use crate::types::{ApiGeneration, ObjectName, ResourceLayout, Secret, yaml};

/// Arguments of `grid signals render`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid signals render | kubectl apply -f -\n  \
        grid signals render --site atlas --secrets --context atlas | kubectl --context atlas apply -f -\n  \
        grid signals render --json                      the same objects as one List\n\n\
        Each cluster gets the GridNetwork and a GridSite for every machine. With --site, the GridNetwork includes \
        that site's location. --secrets adds the mesh's CA certificates, the SWIM key and the site's certificate \
        and key, never a CA key, and is recorded in the journal. This command mints nothing; identities are minted by `grid push`.\n\n\
        `mode` under `[signals]` becomes spec.signalTransport.mode of the GridNetwork. Without that field, sites gossip.")]
pub struct RenderArguments {
    /// Render for the cluster of this machine's site
    #[arg(long, value_name = "NODE")]
    site: Option<String>,
    /// Include the site's Secrets; refused if standard output is a terminal
    #[arg(long, requires = "site")]
    secrets: bool,
    /// The namespace of the Secrets. Default: from `[signals.resources]`, or grid-system
    #[arg(long, value_name = "NAMESPACE")]
    namespace: Option<ObjectName>,
    /// Take the group, version and fields from the definitions in this kubeconfig context's cluster
    #[arg(long, value_name = "NAME", conflicts_with_all = ["version", "field_names", "layout"])]
    context: Option<String>,
    /// The resource layout. Default: from `[signals.resources]`, or flat
    #[arg(long, value_name = "LAYOUT", value_enum)]
    layout: Option<Layout>,
    #[command(flatten)]
    generation: ApiOverrides,
}

/// Arguments of `grid signals crd`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid signals crd | kubectl apply -f -\n  \
        grid signals crd --group grid.praxis.fast --version v1beta1\n\n\
        The definitions cover the output of `grid signals render` and the status fields for ingest feedback. No mesh \
        is required; inside a mesh, its `[signals.resources]` settings apply. Do not apply them over the \
        definitions of another operator, which relies on its own defaults and validation.")]
pub struct CrdArguments {
    /// The resource layout. Default: from `[signals.resources]`, or flat
    #[arg(long, value_name = "LAYOUT", value_enum)]
    layout: Option<Layout>,
    #[command(flatten)]
    generation: ApiOverrides,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Layout {
    /// Seeds in spec.seeds
    Flat,
    /// Seeds in spec.membership, with site addresses, policies and providers
    #[value(name = "0.3")]
    Membership,
}

fn layout(flag: Option<Layout>, mesh: Option<&Mesh>) -> ResourceLayout {
    let signals = mesh.and_then(|mesh| mesh.signals.as_ref());
    match flag {
        Some(Layout::Flat) => ResourceLayout::Flat,
        Some(Layout::Membership) => ResourceLayout::Membership,
        None => signals.map(|signals| signals.layout).unwrap_or_default(),
    }
}

impl From<ResourceError> for CommandError {
    fn from(error: ResourceError) -> Self {
        let hint = match &error {
            ResourceError::NoIdentity(_) => {
                "run `grid push --behind`: any push mints identities for all sites"
            }
            ResourceError::Pins { .. } => "run `grid push --behind` to update the pins",
            ResourceError::Key { .. } => return Self::failed(error.to_string()),
        };
        Self::failed(error.to_string()).hint(hint)
    }
}

impl From<OwnershipError> for CommandError {
    fn from(error: OwnershipError) -> Self {
        let object = match &error {
            OwnershipError::Network(name) | OwnershipError::Store { name, .. } => {
                format!("GridNetwork {name}")
            }
            OwnershipError::Member { kind, name, .. } => format!("{kind} {name}"),
        };
        Self::failed(error).hint(format!(
            "check --context and --env; to take the cluster over, first delete its {object}"
        ))
    }
}

/// The declared `[signals.resources]`, or the defaults.
fn declared(mesh: &Mesh) -> Resources {
    let signals = mesh.signals.as_ref();
    signals
        .map(|signals| signals.resources.clone())
        .unwrap_or_default()
}

pub(super) fn render(context: &mut Context, arguments: &RenderArguments) -> crate::cli::Result {
    if !arguments.secrets {
        let reading = context.reading()?;
        let mesh = &reading.loaded.mesh;
        let at = site(context, &reading.folder, mesh, arguments)?;
        return print(context, mesh, &reading.state, at, arguments);
    }
    if context.ui.result_is_on_a_terminal() {
        return Err(
            CommandError::usage("secrets are not written to a terminal").hint(
                "pipe them to `kubectl apply -f -`, or redirect them to a file that only you can read",
            ),
        );
    }
    let mut writing = context.writing("signals render --secrets", Duration::ZERO)?;
    let (directory, mesh) = (writing.folder.clone(), writing.loaded.mesh.clone());
    let at = site(context, &directory, &mesh, arguments)?;
    // Record the access in the journal before revealing any secret.
    context.commit(&mut writing, Vec::new(), [])?;
    let state = writing.state.clone();
    drop(writing); // Release the lock, so that a slow reader does not block other commands.
    print(context, &mesh, &state, at, arguments)
}

/// The machine selected by `--site`, if any.
fn site<'a>(
    context: &Context,
    directory: &camino::Utf8Path,
    mesh: &'a Mesh,
    arguments: &RenderArguments,
) -> Result<Option<&'a Node>, CommandError> {
    let Some(named) = &arguments.site else {
        return Ok(None);
    };
    let chosen = context.choose(directory, mesh, std::slice::from_ref(named))?;
    let mut chosen = chosen.iter();
    match (chosen.next(), chosen.next()) {
        (Some(one), None) => Ok(mesh.nodes.get(one)),
        _ => Err(CommandError::usage(format!(
            "--site {named} matches several machines: specify one"
        ))),
    }
}

fn print(
    context: &mut Context,
    mesh: &Mesh,
    state: &State,
    at: Option<&Node>,
    arguments: &RenderArguments,
) -> crate::cli::Result {
    let mut settings = arguments.generation.apply(declared(mesh));
    if let Some(namespace) = &arguments.namespace {
        settings.namespace = namespace.clone();
    }
    let world = state.world(mesh);
    all_have_identities(&world)?;
    let rendering = match &arguments.context {
        None => {
            let layout = layout(arguments.layout, Some(mesh));
            let mut rendering = for_layout(&world, &settings, layout, at)?;
            rendering
                .notes
                .extend(required_flags(&settings.generation, layout));
            rendering
        }
        Some(name) => {
            let (installed, resources) =
                installed(name, &settings.generation, &arguments.generation)?;
            settings.generation = installed.generation.clone();
            let mut rendering = full(&world, &settings, installed.layout, at)?;
            let omitted = installed.fit(&mut rendering.objects).map_err(|error| {
                CommandError::failed(error).hint("upgrade the cluster's operator and definitions")
            })?;
            let owner = Owner {
                mesh: &mesh.name,
                environment: context.environment(),
                store: (state.push > 0).then_some(state.id),
            };
            resources.claim(&owner, &mut rendering.objects)?;
            for field in omitted {
                rendering.notes.push(format!(
                    "{field} is omitted: the cluster does not define it"
                ));
            }
            rendering
        }
    };
    // The notes are about applying the resources to a cluster, and the demo has none.
    if !context.is_demo {
        for note in rendering.notes.into_iter().chain(missing_gateways(mesh)) {
            context.ui.note(&Line::of(note));
        }
    }
    let notation = if context.ui.json {
        Notation::Json
    } else {
        Notation::Yaml
    };
    let secrets = match at.filter(|_| arguments.secrets) {
        Some(node) => {
            if node.has_own_identity() {
                let text = format!(
                    "{} has an externally managed identity (`pins`): create its Secret yourself, because grid does \
                     not have the key",
                    node.name
                );
                context.ui.note(&Line::of(text));
            }
            secrets(&world, &settings, node, notation)?
        }
        None => Vec::new(),
    };
    write(context, &secrets, &rendering.objects)
}

fn installed(
    context: &str,
    wanted: &ApiGeneration,
    flags: &ApiOverrides,
) -> Result<(InstalledDefinitions, InstalledResources), CommandError> {
    let is_chosen = flags.group.is_some() || wanted.group != ApiGeneration::default().group;
    let group = is_chosen.then_some(&wanted.group);
    Ok(block_on(async {
        let cluster = Cluster::connect(Some(context), group).await?;
        let definitions = InstalledDefinitions::read(&cluster, wanted.field_names).await?;
        Ok((definitions, InstalledResources::read(&cluster).await?))
    })?)
}

/// Writes input for kubectl: YAML documents or, with `--json`, a single `List`.
fn write(context: &mut Context, secrets: &[Secret], objects: &[Value]) -> crate::cli::Result {
    if !context.ui.json {
        for secret in secrets {
            context.ui.own_bytes(secret.expose().as_bytes())?;
            context.ui.own_bytes(b"---\n")?;
        }
        context.ui.own_bytes(yaml::documents(objects).as_bytes())?;
        return Ok(Exit::Done);
    }
    let mut before = r#"{"apiVersion":"v1","kind":"List","items":["#;
    let texts: Vec<String> = objects.iter().map(Value::to_string).collect();
    let secrets = secrets.iter().map(Secret::expose);
    for item in secrets.chain(texts.iter().map(String::as_str)) {
        context.ui.own_bytes(before.as_bytes())?;
        context.ui.own_bytes(item.as_bytes())?;
        before = ",";
    }
    context.ui.own_bytes(b"]}\n")?;
    Ok(Exit::Done)
}

pub(super) fn crd(context: &mut Context, arguments: &CrdArguments) -> crate::cli::Result {
    let mesh = match context.folder() {
        Ok(_) => Some(context.load()?.1.mesh),
        Err(_) if !context.names_a_mesh() => None,
        Err(error) => return Err(error),
    };
    let declared = mesh.as_ref().map(declared).unwrap_or_default();
    let settings = arguments.generation.apply(declared);
    let layout = layout(arguments.layout, mesh.as_ref());
    write(context, &[], &all_definitions(&settings.generation, layout))
}
