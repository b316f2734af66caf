//! `grid graph`. Names are DNS labels, so they need no escaping inside quotes.

use clap::{Args, ValueEnum};

use crate::cli::context::Context;
use crate::cli::exit::Exit;
use crate::cli::view::graph::{GraphMachine, GraphView};
use crate::compose::Composer;
use crate::ops::status::{MachineState, evaluate};

/// Arguments of `grid graph`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid graph                 Mermaid, for a Markdown page or a pull request\n  \
        grid graph --format dot    for Graphviz\n\n\
        An arrow leads from a consumer to its provider, and a dotted line from a service to each of its machines. States \
        are those of `grid status`; no machine is contacted.")]
pub struct Arguments {
    /// The diagram language
    #[arg(long, value_enum, default_value_t = Format::Mermaid)]
    format: Format,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Mermaid,
    Dot,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
    let statuses = evaluate(
        &Composer::new(mesh, sources),
        mesh,
        &reading.state,
        context.today,
    )
    .nodes;
    let graph = GraphView::new(mesh, statuses);
    if context.ui.json {
        context.ui.json(&graph, false)?
    } else {
        context
            .ui
            .own_bytes(draw(&graph, arguments.format).as_bytes())?
    }
    Ok(Exit::Done)
}

/// The prefix keeps machines, services and keywords such as `end` apart. Mermaid reads `--` as a link.
fn id(prefix: &str, name: &str) -> String {
    format!("{prefix}_{}", name.replace('-', "_"))
}

fn label_and_colour(machine: &GraphMachine) -> (&'static str, &'static str) {
    const RED: &str = "#f8d7da";
    let colour = match machine.state {
        _ if machine.unhealthy => return ("check failed", RED),
        MachineState::Current => "#d4edda",
        MachineState::Uncertain | MachineState::RolledBack => RED,
        MachineState::Undeclared | MachineState::OnHold => "#e2e3e5",
        _ => "#fff3cd",
    };
    (machine.state.word(), colour)
}

fn draw(graph: &GraphView, format: Format) -> String {
    let pick = |mermaid: String, dot: String| match format {
        Format::Mermaid => mermaid,
        Format::Dot => dot,
    };
    let mut lines = Vec::new();
    for machine in &graph.machines {
        let (node, (state, colour)) = (&machine.node, label_and_colour(machine));
        let id = id("m", node.as_str());
        lines.push(pick(
            format!("{id}[\"{node}<br>{state}\"]\n  style {id} fill:{colour},color:#000"),
            format!(
                "{id} [label=\"{node}\\n{state}\", shape=box, style=filled, fillcolor=\"{colour}\"]"
            ),
        ));
    }
    for service in &graph.services {
        let (name, from) = (&service.service, id("s", service.service.as_str()));
        lines.push(match service.provides {
            Some(kind) => pick(
                format!("{from}[(\"{name}<br>{kind}\")]"),
                format!("{from} [label=\"{name}\\n{kind}\", shape=cylinder]"),
            ),
            None => pick(
                format!("{from}([\"{name}\"])"),
                format!("{from} [label=\"{name}\"]"),
            ),
        });
        for to in service
            .consumes
            .iter()
            .map(|provider| id("s", provider.as_str()))
        {
            lines.push(pick(format!("{from} --> {to}"), format!("{from} -> {to}")));
        }
        for to in service.nodes.iter().map(|node| id("m", node.as_str())) {
            lines.push(pick(
                format!("{from} -.- {to}"),
                format!("{from} -> {to} [style=dotted, arrowhead=none]"),
            ));
        }
    }
    let body = lines.join("\n  ");
    pick(
        format!("flowchart LR\n  {body}\n"),
        format!(
            "digraph \"{}\" {{\n  rankdir=LR\n  {body}\n}}\n",
            graph.mesh
        ),
    )
}
