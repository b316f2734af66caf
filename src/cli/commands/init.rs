//! `grid init`: writes starter files without overwriting existing ones.

mod questions;

use std::fs;
use std::io;

use camino::{Utf8Path, Utf8PathBuf};
use clap::Args;

use self::questions::AnswerFlags;
use super::change::name;
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::mesh_dir;
use crate::cli::mesh_dir::UNSET;
use crate::cli::output::phrases::{count, first_of};
use crate::cli::ui::Line;
use crate::cli::who;
use crate::init::inventory::{self, Converted};
use crate::init::placement::{Flags, is_login};
use crate::init::questions::{Answers, Topic};
use crate::init::recipe::{self, Proposal, RECIPE_FILES, RECIPES, RecipeOutput};
use crate::init::{mesh_toml, starter};
use crate::mesh::{is_domain, load_to_check};
use crate::store::{Identity, IdentityError, write_new};
use crate::types::MeshName;

/// Arguments of `grid init`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid init\n  \
        grid init --host 203.0.113.10 --domain shop.example\n  \
    grid init ops/mesh --name prod\n  \
        grid init --inventory hosts.ini\n  \
        ansible-inventory -i aws_ec2.yml --list | grid init --inventory -\n\n\
        With --host and --domain, recognises a Dockerfile, a static site, or a Django, Rails, Python, Node, Laravel or Go project, \
        and declares it for production. A Django project also gets a settings module that imports its own. \
        Kamal's config/deploy.yml is read too, and gives the defaults of both flags.\n\n\
        In a terminal, asks for the facts that the project's files do not give. With --yes, or without a \
        terminal, each open question becomes a `to do` that names its flag.\n\n\
        Writes mesh.toml, its JSON Schema for your editor, and a .gitignore. If you have no identity (the \
        private key that decrypts the store), creates one in ~/.config/grid/identity.txt, readable only by you: back \
        it up. Existing files are never overwritten.")]
pub struct Arguments {
    /// The mesh directory
    #[arg(default_value = ".", value_hint = clap::ValueHint::DirPath)]
    dir: Utf8PathBuf,
    /// The mesh name. Default: the directory name
    #[arg(long)]
    name: Option<String>,
    /// Convert this Ansible inventory into mesh.d/inventory.toml: INI, YAML or the output of `ansible-inventory --list`
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    inventory: Option<Utf8PathBuf>,
    /// Declare an application on this machine, given as an address or a name. With USER@ before it, grid uses sudo
    #[arg(long, conflicts_with = "inventory", value_parser = parse_host)]
    host: Option<String>,
    /// The application's domain
    #[arg(long, conflicts_with = "inventory", value_parser = parse_domain)]
    domain: Option<String>,
    /// The kind of project. Default: the first of these that the directory matches
    #[arg(long, conflicts_with = "inventory", value_parser = RECIPES)]
    recipe: Option<String>,
    #[command(flatten)]
    answers: AnswerFlags,
}

fn parse_domain(text: &str) -> Result<String, &'static str> {
    is_domain(text)
        .then(|| text.to_owned())
        .ok_or("expected a DNS name like shop.example")
}

fn parse_host(text: &str) -> Result<String, &'static str> {
    is_login(text)
        .then(|| text.to_owned())
        .ok_or("expected an IP address or a host name, like 203.0.113.10 or ubuntu@box.example")
}

const INVENTORY_FILE: &str = "mesh.d/inventory.toml";
const MAX_LISTED_RENAMES: usize = 10;

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    let mesh = mesh_name(&arguments)?;
    let failed = |path: &Utf8Path| {
        let path = path.to_owned();
        move |e: io::Error| write_error(&path, &e)
    };
    if let Some(file) = arguments
        .dir
        .ancestors()
        .find(|path| path.exists() && !path.is_dir())
    {
        return Err(CommandError::usage(format!(
            "cannot create a mesh in {file}: not a directory"
        )));
    }
    let mut lines = Vec::new();
    let dir = match arguments.dir.as_str() {
        "." => Utf8PathBuf::new(),
        _ => arguments.dir.clone(),
    };
    let converted = arguments
        .inventory
        .as_deref()
        .map(|file| convert(file, &dir, &mesh));
    let converted = converted.transpose()?;
    let proposal = propose(context, &arguments, &mesh)?;
    let mut files: Vec<(&str, String)> = starter(&mesh);
    if let Some((_, text)) = files.first_mut() {
        *text = mesh_toml(&mesh, &proposal);
    }
    let (mut assumptions, mut tasks) = (Vec::new(), Vec::new());
    for finding in &proposal.findings {
        match finding {
            RecipeOutput::Fact(text) => lines.push(Line::of(format!("found  {text}"))),
            RecipeOutput::Assumption(text) => assumptions.push(Line::of(format!("assume {text}"))),
            RecipeOutput::Task(text) => tasks.push(Line::of(format!("to do  {text}"))),
            // Before mesh.toml, whose presence keeps a repeated command from adding them.
            RecipeOutput::File { path, content } => files.insert(0, (path, content.clone())),
        }
    }
    lines.extend(assumptions);
    files.extend(
        converted
            .iter()
            .map(|converted| (INVENTORY_FILE, converted.toml.clone())),
    );
    for (path, content) in files {
        let path = dir.join(path);
        if let Some(directory) = path
            .parent()
            .filter(|directory| !directory.as_str().is_empty())
        {
            fs::create_dir_all(directory).map_err(failed(directory))?;
        }
        match write_new(path.as_std_path(), content.as_bytes(), 0o666) {
            Ok(()) => lines.push(Line::of(format!("wrote  {path}"))),
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {
                mesh_dir::is_a_file(&path)?;
                lines.push(Line::of(format!("kept   {path} (already exists)")));
            }
            Err(e) => return Err(failed(&path)(e)),
        }
    }
    let place = context.place(&dir);
    let (line, new_key) = identity(context)?;
    lines.push(line);
    lines.extend(tasks);
    context.ui.results(&lines)?;
    if let Some(converted) = &converted {
        report(context, converted)?;
    }
    if mesh_dir::identity().is_some_and(|path| mesh_dir::is_temporary(&path)) {
        context.ui.note(&Line::note(
            "this identity is in a temporary directory: if it is deleted, the store cannot be decrypted",
        ));
        context.ui.hint(&format!(
            "run `{UNSET}`, then `grid init` again to use or create your default identity"
        ));
        return Ok(Exit::Done);
    }
    if let Some(key) = new_key.filter(|_| place.path().exists()) {
        let store = place.path().display();
        context.ui.note(&Line::note(format!(
            "the new identity cannot decrypt the existing store {store}"
        )));
        context.ui.hint(&format!(
            "to get access: ask an operator of this mesh to add `{{ name = \"{}\", key = \"{key}\" }}` to \
             `recipients` in mesh.toml and push; operators who share a store run grid as its owner, each with their \
             own $GRID_IDENTITY",
            who::user()
        ));
        context.ui.hint(
            "if you have a backup of the original identity: restore it, or set $GRID_IDENTITY to its path",
        );
        context.ui.hint(&format!(
            "if all identities are lost: move {store} aside, then run `grid push --all --take-over` to recreate all \
             accounts"
        ));
        return Ok(Exit::Done);
    }
    let task = if arguments.host.is_some() || proposal.tables.is_some() {
        "review"
    } else if converted.is_some() {
        "add your services to"
    } else if load_to_check(&arguments.dir, None).is_ok_and(|loaded| !loaded.mesh.nodes.is_empty())
    {
        "review"
    } else {
        "add your machines to"
    };
    context.ui.hint(&format!(
        "{task} {}, then validate it with `grid check`",
        dir.join("mesh.toml")
    ));
    context.ui.hint(
        "`grid status --probe` tests the connection to each machine; `grid push --all` deploys to all of them",
    );
    Ok(Exit::Done)
}

/// Inspects the project, unless it has a declaration already.
fn propose(
    context: &mut Context,
    arguments: &Arguments,
    mesh: &MeshName,
) -> Result<Proposal, CommandError> {
    let answers = arguments.answers.answers()?;
    if arguments.inventory.is_some() {
        return Ok(Proposal::default());
    }
    if arguments.dir.join("mesh.toml").exists() {
        let recipe = arguments.recipe.as_ref().map(|_| "--recipe NAME");
        return match answers.topics().map(Topic::flag).chain(recipe).next() {
            Some(flag) => Err(already_declared(&arguments.dir, flag)),
            None => Ok(Proposal::default()),
        };
    }
    let flags = Flags {
        login: arguments.host.as_deref(),
        domain: arguments.domain.as_deref(),
        recipe: arguments.recipe.as_deref(),
    };
    let propose = |answers: &Answers| recipe::propose(&arguments.dir, mesh, flags, answers);
    let proposal = if context.ui.is_interactive() && !context.yes {
        questions::ask(&mut context.ui, answers, propose)
    } else {
        propose(&answers)
    };
    proposal.map_err(CommandError::usage)
}

/// A new draft would keep the files of the old one, so all of them must go.
fn already_declared(dir: &Utf8Path, flag: &str) -> CommandError {
    let dir = dir.strip_prefix(".").unwrap_or(dir);
    let declaration = dir.join("mesh.toml");
    let added = RECIPE_FILES.map(|file| dir.join(file));
    let files = std::iter::once(&declaration).chain(added.iter().filter(|path| path.exists()));
    let files: Vec<_> = files.map(|path| path.as_str()).collect();
    CommandError::usage(format!(
        "cannot apply `{flag}`: {declaration} already exists"
    ))
    .hint(format!(
        "edit {declaration}; or, for a new draft, delete {} and repeat the command",
        files.join(", ")
    ))
}

/// Converts the inventory before anything is written.
fn convert(file: &Utf8Path, dir: &Utf8Path, mesh: &MeshName) -> Result<Converted, CommandError> {
    let converted =
        inventory::convert(file, mesh).map_err(|error| CommandError::usage(error.to_string()))?;
    let target = dir.join(INVENTORY_FILE);
    if target.exists() {
        return Err(CommandError::usage(format!("{target} already exists"))
            .hint("move it aside to convert the inventory again"));
    }
    Ok(converted)
}

fn report(context: &mut Context, converted: &Converted) -> Result<(), CommandError> {
    let (machines, tags) = (
        count(converted.machines, "machine"),
        count(converted.tags, "tag"),
    );
    context.ui.result(&Line::of(format!(
        "converted the inventory: {machines}, {tags}"
    )))?;
    let renamed = &converted.renamed;
    if !renamed.is_empty() {
        let names = first_of(renamed.iter().take(MAX_LISTED_RENAMES), renamed.len());
        context.ui.note(&Line::note(format!("renamed {names}")));
    }
    for item in &converted.skipped {
        context.ui.note(&Line::note(format!("skipped {item}")));
    }
    Ok(())
}

fn write_error(path: &Utf8Path, error: &io::Error) -> CommandError {
    let failure = CommandError::failed(format!("failed to write {path}: {error}"));
    match error.kind() {
        io::ErrorKind::AlreadyExists | io::ErrorKind::NotADirectory => {
            failure.hint("a file is in the way of a directory: move it aside, then run `grid init` again")
        }
        io::ErrorKind::PermissionDenied => failure.hint(
            "run grid as the owner of that file's directory; operators who share a mesh each set their own $GRID_IDENTITY",
        ),
        _ => failure,
    }
}

fn mesh_name(arguments: &Arguments) -> Result<MeshName, CommandError> {
    if let Some(given) = &arguments.name {
        return name(given, MeshName::new);
    }
    let absolute = std::path::absolute(&arguments.dir).ok();
    let directory = absolute
        .as_deref()
        .and_then(|path| path.file_name())
        .map(|name| name.to_string_lossy().to_lowercase())
        .unwrap_or_default();
    let label: String = directory
        .chars()
        .map(|c| if c.is_ascii_alphanumeric() { c } else { '-' })
        .take(63)
        .collect();
    MeshName::new(label.trim_matches('-')).map_err(|_| {
        CommandError::usage("the directory name is not a valid mesh name")
            .hint("`grid init --name NAME`")
    })
}

/// Creates an identity if none exists. Returns the line to print and, for a new identity, its public key.
fn identity(context: &Context) -> Result<(Line, Option<String>), CommandError> {
    let path = match context.identity() {
        Ok(identity) => {
            let named = mesh_dir::identity().map(|path| {
                let path = path.display();
                format!(
                    ", in {path} (from $GRID_IDENTITY): only this identity can decrypt the store"
                )
            });
            let (public, named) = (identity.public(), named.unwrap_or_default());
            let line = format!("kept   your identity, {public}{named}");
            return Ok((Line::of(line), None));
        }
        // This path respects $GRID_IDENTITY.
        Err(error) => match error.cause.downcast_ref::<IdentityError>() {
            Some(IdentityError::Missing { path }) => path.clone(),
            _ => return Err(error),
        },
    };
    let identity = Identity::generate();
    identity.write_new(&path, context.started)?;
    let public = identity.public();
    let line = format!(
        "wrote  {}, your identity, {public}: it decrypts the store, so back it up",
        path.display()
    );
    Ok((Line::of(line), Some(public)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permission_denied_explains_how_to_share_a_mesh() {
        let denied = io::ErrorKind::PermissionDenied.into();
        let failure = write_error(Utf8Path::new(".gitignore"), &denied);
        insta::assert_snapshot!(failure.hints.join("\n"), @"run grid as the owner of that file's directory; operators who share a mesh each set their own $GRID_IDENTITY");
    }
}
