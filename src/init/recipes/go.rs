//! A Go project builds the main package of its server, and those that its Procfile runs.

mod gaps;
mod port;

use crate::init::draft::{Command, Draft};
use crate::init::formats::go_module::{self, Program};
use crate::init::needs::database::{self, Engine};
use crate::init::needs::{listed, storage};
use crate::init::pattern::Search as _;
use crate::init::project::{file_name, join, parent};
use crate::init::questions::Topic;
use crate::init::recipe::PLACEHOLDER;
use crate::init::survey::Survey;
use crate::init::variables::Role;

const SCRIPT: &str = "grid_go.sh";
/// Hidden, so that no directory of the project has this name.
const OUTPUT: &str = ".bin";
/// The calls that serve HTTP in the standard library and in frameworks.
const LISTENER: &str = r"(?x) ListenAndServe | \bhttp\.(?:Serve\(|Server\{) | \b(?:gin\.(?:Default|New)|echo\.New|fiber\.New|iris\.(?:Default|New)
    |buffalo\.New|pocketbase\.New\w*|(?:beego|web)\.Run|fuego\.NewServer|rest\.MustNewServer)\(";
const SERVER_NAME: &str = r"(?:^|[-_])(?:server|web|api|app|http)$";
const SERVER_SUBCOMMAND: &str = r#"\b(?:Use|Name): *"(serve|server|web|start)[" ]"#;
const MYSQL_ADDRESS: &str = "{{ bindings.db.username }}:{{ bindings.db.password }}\
    @tcp({{ bindings.db.host }}:{{ bindings.db.port }})/{{ bindings.db.database }}";

pub(crate) fn recognises(survey: &Survey) -> bool {
    survey.project.has("go.mod") && survey.sources.iter().any(|file| file.is_go())
}

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    let programs = go_module::programs(&survey.project, &survey.sources);
    let hosting = &survey.hosting;
    let stated = hosting.web.as_ref().map(|line| translate(line, &programs));
    let stated =
        stated.filter(|(_, called)| !called.is_empty() || survey.answers.has(Topic::WebCommand));
    let server = stated
        .as_ref()
        .and_then(|(_, called)| called.last().copied());
    let server = server.or_else(|| choose(&programs, draft));
    // Without a C compiler, Go silently builds libraries like go-sqlite3 as stubs.
    draft
        .packages
        .extend(["golang-go", "gcc", "libc6-dev", "ca-certificates"]);
    draft.add_file(SCRIPT, include_str!("go/toolchain.sh"));
    draft.exclude(&[&format!("/{OUTPUT}/"), "node_modules/"]);
    let name = server.map_or("server", |program| &program.name);
    match server {
        Some(program) => {
            let package = package(program);
            draft.found(format!("a Go project with the main package {package}"));
            build(name, &package, draft);
        }
        None => {
            draft.found("a Go project");
            build(name, PLACEHOLDER, draft);
        }
    }
    let others = hosting.other_commands();
    for line in others.chain(hosting.web.iter().filter(|_| stated.is_some())) {
        let (_, called) = translate(line, &programs);
        if called.is_empty() {
            draft.task(format!(
                "`{line}` names no main package that was found: make sure that the machine has its program"
            ));
        }
        for program in called {
            build(&program.name, &package(program), draft);
        }
    }
    if let Some(line) = hosting.web.as_ref().filter(|_| stated.is_none()) {
        draft.task(format!(
            "`run.web` replaces the project's `{line}`: add any steps and options that mesh.toml lacks"
        ));
    }
    let files = match server {
        Some(program) => program.files.clone(),
        None => survey
            .sources
            .iter()
            .filter(|file| file.is_go())
            .collect::<Vec<_>>(),
    };
    let line = match stated {
        Some((line, _)) => line,
        None => {
            let argument = server.and_then(subcommand);
            if argument.is_some() {
                let doubt = "the program may have subcommands";
                draft.ask(Topic::WebCommand, server.map(run_line).as_deref(), doubt);
            }
            format!("{OUTPUT}/{name}{}", argument.unwrap_or_default())
        }
    };
    draft.web = Some(port::command(&line, &files, survey, draft));
    if files
        .iter()
        .any(|file| file.code.contains("gin-gonic/gin\""))
    {
        draft.set("GIN_MODE", "release");
    }
    declare_database(survey, draft);
    for path in survey.search("os.Mkdir", r#"\bos\.Mkdir(?:All)?\("([\w.][\w./-]*)","#) {
        if storage::can_keep(path, survey)
            && !storage::is_delivered(path, survey)
            && !path.has_match(r"\b(?:te?mp|cache|dist|build)\b")
        {
            storage::keep(path, survey, draft);
        }
    }
    gaps::report(&files, survey, draft);
}

fn package(program: &Program<'_>) -> String {
    match program.directory {
        "" => ".".to_owned(),
        directory => format!("./{directory}"),
    }
}

/// With `-trimpath`, the cache also serves the directories of later versions.
fn build(name: &str, package: &str, draft: &mut Draft) {
    let output = format!("{OUTPUT}/{name}");
    let command = Command::new(["sh", SCRIPT, "build", "-trimpath", "-o", &output, package]);
    if !draft.build.contains(&command) {
        draft.build.push(command);
    }
}

/// The program that a simple command runs, and the rest of the command.
fn called<'a, 'p>(
    line: &'a str,
    programs: &'a [Program<'p>],
) -> Option<(&'a Program<'p>, &'a str)> {
    let (start, program) = match line.capture(r"\Ago run \S+") {
        Some(start) => {
            let path = join("", start.trim_start_matches("go run "))?;
            let directory = path.strip_suffix(".go").map_or(path.as_str(), parent);
            (
                start,
                programs
                    .iter()
                    .find(|program| program.directory == directory)?,
            )
        }
        None => {
            let start = line.capture(r"\A[\w./-]+")?;
            (
                start,
                programs
                    .iter()
                    .find(|program| program.name == file_name(start))?,
            )
        }
    };
    Some((program, line.strip_prefix(start)?))
}

/// A line for another host with the paths of the built programs, and those programs.
fn translate<'a, 'p>(line: &'a str, programs: &'a [Program<'p>]) -> (String, Vec<&'a Program<'p>>) {
    let (mut text, mut all) = (String::new(), Vec::new());
    for part in line.split_inclusive(['&', ';']) {
        match called(part.trim_start(), programs) {
            Some((program, rest)) => {
                text += &format!(" {OUTPUT}/{}{rest}", program.name);
                all.push(program);
            }
            None => text += part,
        }
    }
    (text.trim_start().to_owned(), all)
}

pub(crate) fn command(line: &str, survey: &Survey) -> Command {
    let programs = go_module::programs(&survey.project, &survey.sources);
    Command::line(&translate(line, &programs).0)
}

fn choose<'a, 'p>(programs: &'a [Program<'p>], draft: &mut Draft) -> Option<&'a Program<'p>> {
    let listens = |program: &&Program<'_>| {
        program
            .files
            .iter()
            .any(|file| file.code.has_match(LISTENER))
    };
    let servers: Vec<_> = programs.iter().filter(listens).collect();
    let candidates = if servers.is_empty() {
        programs.iter().collect::<Vec<_>>()
    } else {
        servers.clone()
    };
    let usual: Vec<_> = candidates
        .iter()
        .copied()
        .filter(|program| program.directory.is_empty() || program.name.has_match(SERVER_NAME))
        .collect();
    let names = listed(candidates.iter().map(|program| package(program)));
    let several = format!("several main packages may be the server ({names})");
    let (likely, doubt) = match (servers.as_slice(), candidates.as_slice(), usual.as_slice()) {
        ([only], ..) => return Some(only),
        (_, [], _) => (None, "no main package was found".to_owned()),
        (_, [only], _) => (Some(*only), format!("no HTTP server was found in {names}")),
        (.., [likely]) => (Some(*likely), several),
        _ => (None, several),
    };
    let built = likely.map_or(PLACEHOLDER.to_owned(), package);
    let doubt = format!("{doubt}, and `build` has {built}");
    draft.ask(Topic::WebCommand, likely.map(run_line).as_deref(), doubt);
    likely
}

/// The answer that selects `program`.
fn run_line(program: &Program<'_>) -> String {
    let argument = subcommand(program).unwrap_or_default();
    format!("go run {}{argument}", package(program))
}

/// The argument that seems to start the server. `None` if the program has no subcommands.
fn subcommand(program: &Program<'_>) -> Option<String> {
    let mut parsers = program
        .files
        .iter()
        .filter(|file| {
            file.code
                .has_match(r"\.AddCommand\(|&cobra\.Command\{|cli\.Command\{|pocketbase\.New")
        })
        .peekable();
    parsers.peek()?;
    let name = parsers.find_map(|file| file.code.capture(SERVER_SUBCOMMAND));
    Some(name.map(|name| format!(" {name}")).unwrap_or_default())
}

fn declare_database(survey: &Survey, draft: &mut Draft) {
    let is_mysql = database::choose(survey, &mut Draft::default()) == Some(Engine::Mysql);
    for (name, variable) in survey.with_role(Role::Database("uri")) {
        // Go's driver takes no URL, unless the project converts one.
        if is_mysql && !variable.values().any(|value| value.contains("://")) {
            let options = variable
                .values()
                .find_map(|value| value.capture(r"\?([\w=&%/.-]+)$"));
            let options = options.unwrap_or("parseTime=true");
            draft.set_template(name, &format!("{MYSQL_ADDRESS}?{options}"));
            draft.assume(format!("{name} has the format of go-sql-driver/mysql"));
        }
    }
    database::declare(survey, draft);
}
