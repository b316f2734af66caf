//! `grid man`: generates man pages from the command definitions.

use std::io;

use camino::Utf8PathBuf;
use clap::Args;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::count;
use crate::cli::ui::Line;
use crate::site::families;

/// Arguments of `grid man`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid man | man -l -              read grid(1)\n  \
        grid man /usr/share/man/man1     write all pages")]
pub struct Arguments {
    /// Write all pages to this directory. Default: print grid(1)
    #[arg(value_hint = clap::ValueHint::DirPath)]
    dir: Option<Utf8PathBuf>,
}

/// Returns the file name and content of every man page.
pub fn pages() -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut tree = crate::cli::tree();
    tree.build();
    let mut pages = vec![("grid.1".to_owned(), page(&tree)?)];
    for command in tree.get_subcommands() {
        let name = format!("grid-{}", command.get_name());
        let command = command
            .clone()
            .display_name(&name)
            .bin_name(format!("grid {}", command.get_name()));
        for subcommand in command.get_subcommands().filter(|c| c.get_name() != "help") {
            let page_name = format!("{name}-{}", subcommand.get_name());
            let typed = format!("grid {} {}", command.get_name(), subcommand.get_name());
            let subcommand = subcommand.clone().display_name(&page_name).bin_name(typed);
            let mut written = page(&subcommand)?;
            if page_name == "grid-site-run" {
                written.extend_from_slice(metrics().as_bytes());
            }
            pages.push((format!("{page_name}.1"), written));
        }
        pages.push((format!("{name}.1"), page(&command)?));
    }
    Ok(pages)
}

fn page(command: &clap::Command) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let is_root = command.get_name() == "grid";
    clap_mangen::Man::new(command.clone()).render(&mut bytes)?;
    if is_root {
        bytes.extend_from_slice(exit_status().as_bytes());
    }
    Ok(bytes)
}

/// The EXIT STATUS section.
fn exit_status() -> String {
    let mut text = ".SH \"EXIT STATUS\"\n".to_owned();
    for exit in Exit::ALL {
        text.push_str(&format!(
            ".TP\n\\fB{}\\fR\n{}\n",
            exit.code(),
            exit.meaning().replace('-', "\\-")
        ));
    }
    text
}

/// The METRICS section, generated from the daemon's metric definitions.
fn metrics() -> String {
    let mut text = ".SH METRICS\nThe daemon serves its own metrics on loopback only, at http://127.0.0.1:9092/metrics. \
        To change this, set `metrics` in site.toml or `metrics_port` in the declaration's `[signals]`.\n"
        .to_owned();
    for (family, kind) in families() {
        let labels = match family.labels {
            [] => String::new(),
            labels => format!("{{{}}}", labels.join(",")),
        };
        let line = format!(
            ".TP\n\\fB{}\\fR{labels} ({})\n{}\n",
            family.name,
            kind.as_str(),
            family.help
        );
        text.push_str(&line.replace('-', "\\-").replace('\'', "\\*(Aq"));
    }
    text
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let pages =
        pages().map_err(|e| CommandError::failed(format!("failed to render man pages: {e}")))?;
    let Some(dir) = &arguments.dir else {
        if let Some((_, page)) = pages.first() {
            context.ui.own_bytes(page)?;
        }
        return Ok(Exit::Done);
    };
    let number = pages.len();
    std::fs::create_dir_all(dir)
        .map_err(|e| CommandError::failed(format!("failed to create {dir}: {e}")))?;
    for (name, page) in pages {
        let path = dir.join(name);
        std::fs::write(&path, page)
            .map_err(|e| CommandError::failed(format!("failed to write {path}: {e}")))?;
    }
    let line = Line::of(format!("{} written to {dir}", count(number, "page")));
    context.ui.chat(&line);
    Ok(Exit::Done)
}
