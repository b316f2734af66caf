//! Generated files are current, and the commands, declarations and links in the documentation are valid.
//! `GRID_UPDATE=1 cargo test --test integration cli::docs` regenerates the files.

use std::path::{Path, PathBuf};

use grid::testing::cli::commands::man_pages;

use crate::support::{Bench, normal};

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

/// Adds `path` to `stale` if its content differs. With `GRID_UPDATE`, rewrites the file instead.
fn compare_or_update(path: &str, content: &[u8], stale: &mut Vec<String>) {
    let full = root().join(path);
    if std::fs::read(&full).unwrap_or_default() == content {
        return;
    }
    if std::env::var_os("GRID_UPDATE").is_some() {
        std::fs::create_dir_all(full.parent().unwrap()).unwrap();
        std::fs::write(&full, content).unwrap();
    } else {
        stale.push(path.to_owned());
    }
}

fn file_names(directory: &str) -> Vec<String> {
    let mut names: Vec<String> = std::fs::read_dir(root().join(directory))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[test]
fn man_pages_completions_and_schemas_are_current() {
    let mut stale = Vec::new();
    let pages = man_pages().unwrap();
    for (name, page) in &pages {
        compare_or_update(&format!("man/{name}"), page, &mut stale);
    }
    // These have tests of their own, in tests/cli/schemas.rs.
    let mut schemas: Vec<String> = [
        "gridnetworks.crd.yaml",
        "gridsites.crd.yaml",
        "inferenceproviders.crd.yaml",
        "mesh.schema.json",
        "overlay.schema.json",
    ]
    .map(str::to_owned)
    .to_vec();
    for (name, schema) in grid::testing::schemas::outputs() {
        let text = format!("{}\n", serde_json::to_string_pretty(&schema).unwrap());
        compare_or_update(
            &format!("schemas/{name}.schema.json"),
            text.as_bytes(),
            &mut stale,
        );
        schemas.push(format!("{name}.schema.json"));
    }
    assert!(
        stale.is_empty(),
        "GRID_UPDATE=1 cargo test --test integration cli::docs regenerates these: {stale:?}"
    );
    // No obsolete files remain.
    let mut expected: Vec<String> = pages.into_iter().map(|(name, _)| name).collect();
    expected.sort();
    assert_eq!(file_names("man"), expected);
    schemas.sort();
    assert_eq!(file_names("schemas"), schemas);
    let mut shells = ["grid.bash", "_grid", "grid.fish"];
    shells.sort_unstable();
    assert_eq!(file_names("completions"), shells);
}

#[test]
fn shipped_files_cite_no_design_notes() {
    let mut citing = Vec::new();
    for directory in ["man", "completions", "schemas", "packaging", "examples/try"] {
        for entry in walkdir::WalkDir::new(root().join(directory)) {
            let path = entry.unwrap().into_path();
            if path.is_file() {
                citing.push(path.display().to_string());
            }
        }
    }
    citing.extend(manual());
    citing.push("tests/cli/snapshots/help.txt".to_owned());
    citing.retain(|path| read(path).contains("DESIGN"));
    assert!(citing.is_empty(), "{citing:?}");
}

/// The help of every command, one after the other.
fn whole_help() -> String {
    let mut tree = grid::testing::cli::tree().term_width(100);
    tree.build();
    let mut text = tree.render_long_help().to_string();
    let mut append = |name: &str, command: &mut clap::Command| {
        text.push_str(&format!("\n\n==== grid {name} ====\n\n"));
        let help = command.render_long_help().to_string();
        // The global options appear once, at the top.
        let help = match help.split_once("Global options:") {
            Some((own, rest)) => {
                let after = rest.find("\nExample").map_or("", |at| &rest[at..]);
                format!("{own}{after}")
            }
            None => help,
        };
        text.push_str(help.trim_end());
    };
    for command in tree.get_subcommands_mut() {
        let name = command.get_name().to_owned();
        append(&name, command);
        for below in command.get_subcommands_mut() {
            let name = format!("{name} {}", below.get_name());
            append(&name, below);
        }
    }
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    format!("{}\n", lines.join("\n"))
}

#[test]
fn help_snapshot_is_current() {
    let mut stale = Vec::new();
    compare_or_update(
        "tests/cli/snapshots/help.txt",
        whole_help().as_bytes(),
        &mut stale,
    );
    assert!(
        stale.is_empty(),
        "GRID_UPDATE=1 cargo test --test integration cli::docs regenerates the help snapshot"
    );
}

#[test]
fn every_command_has_an_example() {
    for command in grid::testing::cli::tree().get_subcommands() {
        let after = command
            .get_after_help()
            .map(ToString::to_string)
            .unwrap_or_default();
        let name = command.get_name();
        assert!(
            after.contains(&format!("grid {name}")),
            "{name} has no example"
        );
    }
}

/// The commands in a page: in backquotes, in an `sh` block, after a prompt or on an indented line.
fn commands(text: &str) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    let mut take = |command: &str| {
        for part in command.split(" && ") {
            if let Some(words) = part.trim().strip_prefix("grid ") {
                found.push(split(words));
            }
        }
    };
    let mut in_shell_block = false;
    for line in text.lines() {
        if let Some(language) = line.strip_prefix("```") {
            in_shell_block = language == "sh";
        }
        let trimmed = line.trim_start();
        let typed = trimmed.strip_prefix("$ ").unwrap_or(trimmed);
        let is_code = in_shell_block || line.starts_with("  ") || line.starts_with("$ ");
        if is_code && typed.starts_with("grid ") && !typed.starts_with("grid failed") {
            take(typed);
        }
        for (index, quoted) in line.split('`').enumerate() {
            if index % 2 == 1 {
                take(quoted);
            }
        }
    }
    found
}

/// Splits arguments like a shell, up to a comment, a pipe, a redirection, or the explanation that follows two spaces.
fn split(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty()
        && !rest.starts_with(['#', '|', '>', '&', ';'])
        && !rest.starts_with("< ")
    {
        let (word, after) = match rest.chars().next() {
            Some(quote @ ('\'' | '"')) => rest[1..].split_once(quote).unwrap_or((&rest[1..], "")),
            _ => rest.split_at(rest.find(' ').unwrap_or(rest.len())),
        };
        words.push(word.to_owned());
        if after.starts_with("  ") {
            break;
        }
        rest = after.trim_start();
    }
    words
}

/// The paths of the pages in `docs/` and its directories.
fn docs() -> Vec<String> {
    let entries = walkdir::WalkDir::new(root().join("docs")).sort_by_file_name();
    let paths = entries.into_iter().map(|entry| entry.unwrap().into_path());
    paths
        .filter(|path| path.is_file())
        .map(|path| path.strip_prefix(root()).unwrap().display().to_string())
        .collect()
}

/// The paths of the README, the changelog and the pages in `docs/`.
fn manual() -> Vec<String> {
    let mut paths = vec!["README.md".to_owned(), "CHANGELOG.md".to_owned()];
    paths.extend(docs());
    paths
}

fn example_readmes() -> [String; 2] {
    ["cross-node", "sites"].map(|name| format!("examples/{name}/README.md"))
}

/// The name and text of every page that cites commands.
fn pages() -> Vec<(String, String)> {
    let mut paths = manual();
    paths.extend(file_names("man").iter().map(|name| format!("man/{name}")));
    paths.extend(example_readmes());
    let mut pages = vec![("the help".to_owned(), whole_help())];
    for path in paths {
        // Undo roff's escapes.
        let text = read(&path)
            .replace("\\-", "-")
            .replace("\\&", "")
            .replace("\\*(Aq", "'");
        pages.push((path, text));
    }
    pages
}

#[test]
fn documented_commands_parse() {
    let mut seen = 0;
    for (page, text) in pages() {
        for command in commands(&text) {
            // Replace placeholders with valid arguments.
            let words = command.iter().filter(|word| *word != "[OPTIONS]");
            let words = words.map(|word| {
                word.trim_end_matches(['…', ',', '.', ':'])
                    .replace("NODE", "atlas")
                    .replace("PROVIDER/CONSUMER", "broker/billing")
                    .replace("P/C", "broker/billing")
                    .replace("<AGE>", "30d")
            });
            // `grid help` is rewritten before parsing.
            let words = words.map(|word| {
                if word == "help" {
                    "--help".to_owned()
                } else {
                    word
                }
            });
            let arguments: Vec<String> = std::iter::once("grid".to_owned()).chain(words).collect();
            seen += 1;
            if let Err(error) = grid::testing::cli::tree().try_get_matches_from(&arguments) {
                let shown = !error.use_stderr()
                    || error.kind() == clap::error::ErrorKind::MissingRequiredArgument;
                // In running text a command may be named without its arguments.
                assert!(shown, "{page}: {arguments:?}: {error}");
            }
        }
    }
    assert!(seen > 100, "only {seen} commands were found");
}

#[test]
fn no_page_tells_an_operator_to_push_a_provider_too() {
    for (page, text) in pages() {
        for line in text.lines().map(str::to_lowercase) {
            let wrong = line.contains("push the provider")
                || line.contains("push the broker")
                || line.contains("push atlas") && !line.contains("grid push atlas --take-over");
            assert!(!wrong, "{page}: {line}");
        }
    }
}

/// The info string and body of each fenced code block.
fn code_blocks(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split("```")
        .skip(1)
        .step_by(2)
        .map(|block| block.split_once('\n').unwrap())
}

/// Every `toml` block is a complete declaration. Blocks marked `file=NAME` on the same page supply its files.
#[test]
fn documented_declarations_pass_check() {
    let mut checked = 0;
    for page in manual() {
        let text = read(&page);
        for (_, declaration) in code_blocks(&text).filter(|(info, _)| *info == "toml") {
            let bench = Bench::bare();
            bench.file("mesh.toml", declaration);
            bench.file("server.js", "");
            for (info, body) in code_blocks(&text) {
                if let Some((_, name)) = info.split_once(" file=") {
                    bench.file(name, body);
                }
            }
            let result = bench.grid(&["check"]);
            assert_eq!(result.code(), 0, "{page}: {}", result.all());
            checked += 1;
        }
    }
    assert!(checked >= 7, "only {checked} declarations were found");
}

/// A Markdown page without its code blocks.
fn prose(path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap();
    text.split("```").step_by(2).collect()
}

/// The link anchor of a line, or `None` if the line is not a heading.
fn anchor(line: &str) -> Option<String> {
    let title = line.strip_prefix('#')?.trim_start_matches('#').trim();
    let mut anchor = title.to_lowercase().replace(' ', "-");
    anchor.retain(|c| c.is_alphanumeric() || matches!(c, '-' | '_'));
    Some(anchor)
}

#[test]
fn relative_links_resolve() {
    let mut checked = 0;
    for page in manual().into_iter().chain(example_readmes()) {
        let path = root().join(&page);
        for rest in prose(&path).split("](").skip(1) {
            let (link, _) = rest.split_once(')').unwrap();
            if link.contains("://") {
                continue;
            }
            let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() {
                path.clone()
            } else {
                path.parent().unwrap().join(file)
            };
            assert!(target.exists(), "{page}: {link}: file not found");
            if !fragment.is_empty() {
                let found = prose(&target)
                    .lines()
                    .filter_map(anchor)
                    .any(|name| name == fragment);
                assert!(found, "{page}: {link}: heading not found");
            }
            checked += 1;
        }
    }
    assert!(checked > 50, "only {checked} links were found");
}

#[test]
fn index_links_to_every_page() {
    assert!(read("README.md").contains("](docs/README.md)"));
    let index = read("docs/README.md");
    for path in docs().iter().filter(|path| *path != "docs/README.md") {
        let relative = path.strip_prefix("docs/").unwrap();
        assert!(index.contains(&format!("]({relative})")), "{path}");
    }
}

/// Checks or regenerates the text between two markers, ignoring timings and the order of machines within a round.
fn check_section(path: &str, begin: &str, end: &str, expected: &str) {
    let page = read(path);
    let (before, rest) = page.split_once(begin).unwrap();
    let (actual, after) = rest.split_once(end).unwrap();
    let comparable = |text: &str| normal(&format!("{text}\n"), "/nowhere");
    if comparable(actual) == comparable(expected) {
        return;
    }
    assert!(
        std::env::var_os("GRID_UPDATE").is_some(),
        "GRID_UPDATE=1 cargo test --test integration cli::docs regenerates this part of {path}:\n{expected}"
    );
    let updated = format!("{before}{begin}{expected}{end}{after}");
    std::fs::write(root().join(path), updated).unwrap();
}

#[test]
fn exit_code_table_is_current() {
    let rows: Vec<String> = grid::testing::cli::exit::Exit::ALL
        .iter()
        .map(|exit| format!("| {} | {} |", exit.code(), exit.meaning()))
        .collect();
    let header = "| Code | Meaning |\n|---|---|\n";
    let page = "docs/tasks/troubleshooting.md";
    check_section(page, header, "\n\n", &rows.join("\n"));
}

#[test]
fn readme_transcript_is_an_excerpt_of_grid_try() {
    let bench = Bench::bare();
    let output = bench
        .around("sh")
        .args(["-c", "\"$0\" try 2>&1", env!("CARGO_BIN_EXE_grid")])
        .output()
        .unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{printed}");
    let prompt = "$ grid push borealis\n";
    let (_, rest) = printed.split_once(prompt).unwrap();
    let (excerpt, _) = rest.split_once("\n\n").unwrap();
    assert!(
        excerpt.contains("flushed") && excerpt.contains("done:"),
        "{printed}"
    );
    let system = rustix::system::uname();
    let host = system.nodename().to_string_lossy();
    let excerpt = excerpt.replace(&format!("maria@{host}"), "maria@lap3");
    check_section("README.md", prompt, "\n```", &excerpt);

    let (_, rest) = printed
        .split_once("$ grid status --format overview\n")
        .unwrap();
    let (status, _) = rest.split_once("\n\nFor a demo").unwrap();
    // A long host name is left out.
    let operator = regex::Regex::new(r"maria\S*").unwrap();
    check_section(
        "README.md",
        "$ grid status\n",
        "\n```",
        &operator.replace_all(status, "maria@lap3"),
    );
}

/// Replaces the parts of the signals demo that differ between runs: ages, epochs, times and column widths.
fn without_variable_parts(transcript: &str) -> String {
    let variable = regex::Regex::new(r"\b\d+ s\b|\b[0-9a-f]{32}\b|\b\d{4}-\S+Z").unwrap();
    let text = variable.replace_all(transcript, "_");
    let padding = regex::Regex::new(" +").unwrap();
    padding.replace_all(&text, " ").into_owned()
}

/// The README's transcript that contains `text`.
fn readme_transcript(text: &str) -> String {
    let readme = read("README.md");
    let (_, transcript) = code_blocks(&readme)
        .find(|(info, body)| *info == "console" && body.contains(text))
        .unwrap();
    transcript.to_owned()
}

/// Checks that `source` has the parts of `transcript` in order, and returns the text after them.
/// A blank line separates commands, and a line of `...` stands for omitted output.
fn after_excerpts<'a>(transcript: &str, source: &'a str) -> &'a str {
    let mut rest = source;
    for excerpt in transcript
        .split("\n\n")
        .flat_map(|command| command.split("..."))
    {
        let Some((_, after)) = rest.split_once(excerpt.trim()) else {
            panic!("the README has:\n{excerpt}\n\nIts source has:\n{source}");
        };
        rest = after;
    }
    rest
}

/// The bed `guide@one-machine` compares the guide's transcripts with grid's output.
#[test]
fn readme_first_deploy_is_an_excerpt_of_the_guide() {
    let transcript = readme_transcript("$ grid init");
    after_excerpts(&transcript, &read("docs/guide/getting-started.md"));
    assert!(transcript.contains("app is at https://"), "{transcript}");
}

#[test]
fn readme_signals_transcript_is_an_excerpt_of_the_demo() {
    let bench = Bench::bare();
    let demo = bench
        .grid(&["try", "--signals", "a 'quoted' \"name\""])
        .exits(0);
    let printed = without_variable_parts(&String::from_utf8_lossy(demo.raw()));
    let transcript = without_variable_parts(&readme_transcript("signalTransport"));
    let rest = after_excerpts(&transcript, &printed);
    assert!(transcript.contains("GatewayIngest False Rejected"));
    assert!(rest.contains("GatewayIngest True Clean"), "{printed}");
}
