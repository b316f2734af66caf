//! Parses `user`, `env`, `build`, `run` and the table form of `check`.

use std::collections::BTreeMap;

use super::raw::{self, application::OneOrMany, application::OrTable};
use super::read_error::quoted;
use super::service::Draft;
use super::service_settings::span_of;
use super::{calendar, corrections, strings};
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::application::{
    Application, HttpCheck, Process, Schedule, SocketAddress, Steps, UnitSection, is_template,
};
use crate::types::{Command, nearest};

/// The limit on the processes of a service. Each costs several calls of systemctl per check.
const MAX_PROCESSES: usize = 64;
/// The limit on the text of a list of commands, which reaches the shell as one argument.
const MAX_COMMAND_BYTES: usize = 16 * 1024;
/// The lower-case words of a calendar event, except for abbreviated weekdays.
const CALENDAR_WORDS: [&str; 18] = [
    "minutely",
    "hourly",
    "daily",
    "weekly",
    "monthly",
    "quarterly",
    "semiannually",
    "yearly",
    "annually",
    "utc",
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
    "semi-annually",
];

pub(super) fn read(raw: &raw::Service, problems: &mut Vec<Problem>) -> Application {
    let timeout = raw.limits.as_ref().and_then(|limits| limits.build.as_ref());
    let build = commands("build", raw.build.as_ref(), problems);
    let run = raw.run.iter();
    Application {
        user: raw.user.as_ref().map(|user| user.0.as_str().to_owned()),
        env: variables(&raw.env, problems),
        dependencies: (raw.dependencies.as_ref()).and_then(|table| {
            super::dependencies::read(table, timeout.map(|limit| limit.0.as_secs()), problems)
        }),
        docker_env: raw.docker_env,
        web: None,
        image: None,
        runtime: super::runtime::read(raw, problems),
        units: super::service_settings::limited("units", &raw.units, problems)
            .iter()
            .filter_map(|name| unit(name, problems))
            .collect(),
        build: (!build.is_empty()).then(|| Steps {
            commands: build,
            timeout_seconds: timeout.map(|limit| limit.0.as_secs()),
        }),
        run: run
            .map(|(name, entry)| (name.clone(), process(entry, problems)))
            .collect(),
        http_check: match &raw.check {
            Some(OrTable::Table(check)) => Some(http_check(check, raw.web.is_some(), problems)),
            _ => None,
        },
    }
}

pub(super) fn variables(
    raw: &BTreeMap<String, At<raw::application::Scalar>>,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, String> {
    for (name, value) in raw {
        if let Err(cause) = strings::variable(name) {
            let mut problem = Problem::bare(value.span, format!("`env`: {cause}"));
            problem.hidden = true;
            problems.push(problem);
        }
    }
    raw.iter()
        .map(|(name, value)| (name.clone(), value.value.0.clone()))
        .collect()
}

pub(crate) fn apply(raw: &raw::Service) -> Option<Command> {
    match raw.apply.as_ref()? {
        raw::application::Sequence::One(command) => Some(command.clone()),
        raw::application::Sequence::Many(commands) => chain(commands),
    }
}

pub(crate) fn migrate(raw: &raw::Service, problems: &mut Vec<Problem>) -> Option<Command> {
    let At { span, value } = raw.migrate.as_ref()?;
    match value {
        raw::application::Sequence::One(command) => Some(command.clone()),
        raw::application::Sequence::Many(commands) => {
            check_commands("migrate", commands, *span, problems);
            chain(commands)
        }
    }
}

/// One command that runs `commands`, and stops at the first failure.
fn chain(commands: &[Command]) -> Option<Command> {
    let line = commands
        .iter()
        .map(Command::to_shell)
        .collect::<Vec<_>>()
        .join(" && ");
    Command::new(vec!["sh".to_owned(), "-c".to_owned(), line]).ok()
}

fn unit(name: &At<String>, problems: &mut Vec<Problem>) -> Option<String> {
    let text = name.value.as_str();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || ":_.@-".contains(c);
    if text.len() > 200
        || !text.starts_with(|c: char| c.is_ascii_alphanumeric())
        || !text.chars().all(is_plain)
    {
        let hint = "write one unit per string, without a pattern, like \"nginx\"";
        problems.push(Problem::new(
            name.span,
            format!("invalid unit name {}", quoted(text)),
            hint,
        ));
        return None;
    }
    let has_suffix = [
        ".service", ".socket", ".timer", ".target", ".path", ".mount",
    ]
    .iter()
    .any(|end| text.ends_with(end));
    Some(if has_suffix {
        text.to_owned()
    } else {
        format!("{text}.service")
    })
}

/// The checks that need the rest of the service.
pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let application = &draft.service.application;
    let user = application.user.as_deref();
    if user.is_some_and(|user| !user.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')) {
        let message = "`user` must start with a letter or an underscore";
        problems.push(Problem::bare(span_of(draft, "user"), message));
    }
    // The owner could make root run any command, through the files or the environment.
    if application.has_context() && user.is_none() && draft.service.owner.is_some() {
        problems.push(Problem::new(
            span_of(draft, "owner"),
            "`owner` without `user` would run the owner's files with the login's privileges",
            "set `user`, which is also the default `owner`",
        ));
    }
    super::dependencies::validate(draft, problems);
    super::image::validate(draft, problems);
    if application.run.len() > MAX_PROCESSES {
        let message = format!("`run` may have at most {MAX_PROCESSES} processes");
        problems.push(Problem::bare(span_of(draft, "run"), message));
    }
}

/// Reads one command or a list of commands.
pub(super) fn commands(
    key: &str,
    raw: Option<&raw::application::Commands>,
    problems: &mut Vec<Problem>,
) -> Vec<Command> {
    let Some(At { span, value: items }) = raw else {
        return Vec::new();
    };
    let is_word = |item: &OneOrMany<String>| matches!(item, OneOrMany::One(_));
    let mut lists: Vec<Vec<String>> = items.iter().map(|item| item.as_slice().to_vec()).collect();
    if items.iter().any(is_word) {
        if !items.iter().all(is_word) {
            let hint = format!("write `{key} = [[\"make\"], [\"make\", \"install\"]]`");
            let message = format!("`{key}` mixes strings and lists");
            problems.push(Problem::new(*span, message, hint));
            return Vec::new();
        }
        lists = vec![lists.concat()];
    }
    let commands: Result<Vec<_>, _> = lists.into_iter().map(Command::new).collect();
    let commands = commands.unwrap_or_else(|error| {
        problems.push(Problem::bare(*span, format!("`{key}`: {error}")));
        Vec::new()
    });
    check_commands(key, &commands, *span, problems);
    commands
}

fn check_commands(key: &str, commands: &[Command], span: Span, problems: &mut Vec<Problem>) {
    let mut programs = commands
        .iter()
        .filter_map(|command| Some((command.words().first()?, command.words())));
    if let Some((program, words)) =
        programs.find(|(program, _)| program.contains(char::is_whitespace))
    {
        problems.push(Problem::new(
            span,
            format!("`{key}`: the program name {} contains whitespace", quoted(program)),
            "commands run without a shell: write one string per argument, or use [\"sh\", \"-c\", \"…\"]",
).corrected(corrections::command_lines(key, words)));
    }
    let words = commands.iter().flat_map(Command::words);
    if words.map(|word| word.len() + 1).sum::<usize>() > MAX_COMMAND_BYTES {
        let message = format!("`{key}` is longer than {} KiB", MAX_COMMAND_BYTES >> 10);
        problems.push(Problem::new(span, message, "deliver a script with `files`"));
    }
}

fn process(
    entry: &At<OrTable<Command, raw::application::Process>>,
    problems: &mut Vec<Problem>,
) -> Process {
    let (OrTable::Short(command) | OrTable::Table(raw::application::Process { command, .. })) =
        &entry.value;
    check_commands("run", std::slice::from_ref(command), entry.span, problems);
    let mut process = Process {
        is_single: false,
        command: command.clone(),
        socket: None,
        schedule: None,
        directives: BTreeMap::new(),
    };
    let OrTable::Table(raw) = &entry.value else {
        return process;
    };
    if let Some(socket) = &raw.socket {
        let text = &socket.value.0;
        problems.extend(invalid("socket", text, socket.span, SocketAddress::parse));
        if raw.schedule.is_some() {
            let message = "`socket` and `schedule` cannot both be set";
            problems.push(Problem::bare(socket.span, message));
        }
        process.socket = Some(text.clone());
    }
    if let Some(calendar) = &raw.schedule {
        problems.extend(invalid_calendar(calendar));
        process.schedule = Some(Schedule {
            calendar: calendar.value.clone(),
            timeout_seconds: raw.timeout.as_ref().map(|limit| limit.value.0.as_secs()),
            is_everywhere: raw.everywhere.as_ref().is_some_and(|flag| flag.value),
        });
    } else if let Some(everywhere) = &raw.everywhere {
        process.is_single = !everywhere.value;
    }
    if let (Some(timeout), None) = (&raw.timeout, &raw.schedule) {
        problems.push(Problem::bare(timeout.span, "`timeout` requires `schedule`"));
    }
    let Some(extra) = &raw.systemd else {
        return process;
    };
    for (section, table, missing_key) in [
        (UnitSection::Unit, &extra.unit, None),
        (UnitSection::Service, &extra.service, None),
        (
            UnitSection::Socket,
            &extra.socket,
            raw.socket.is_none().then_some("socket"),
        ),
        (
            UnitSection::Timer,
            &extra.timer,
            raw.schedule.is_none().then_some("schedule"),
        ),
    ] {
        let Some(table) = table else { continue };
        if let Some(key) = missing_key {
            let message = format!("`systemd.{section:?}` requires `{key}`");
            problems.push(Problem::bare(table.span, message));
        }
        process
            .directives
            .insert(section, directives(table, problems));
    }
    process
}

fn directives(table: &raw::application::Section, problems: &mut Vec<Problem>) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, values) in &table.value {
        let is_name = name.starts_with(|c: char| c.is_ascii_uppercase())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        if !is_name {
            let message = format!("{} is not the name of a systemd directive", quoted(name));
            problems.push(Problem::bare(table.span, message));
            continue;
        }
        for value in values.as_slice() {
            if value.0.contains(char::is_control) || value.0.trim_end().ends_with('\\') {
                let message =
                    format!("`{name}` must be one line that does not end with a backslash");
                problems.push(Problem::bare(table.span, message));
            }
            lines.push(format!("{name}={}", value.0));
        }
    }
    lines
}

/// Finds the common mistakes. The machine's systemd checks the rest before the version is activated.
pub(super) fn invalid_calendar(calendar: &At<String>) -> Option<Problem> {
    let text = calendar.value.as_str();
    let fields: Vec<&str> = text.split(' ').filter(|field| !field.is_empty()).collect();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || " *,./:~+_-".contains(c);
    let is_known = |word: &&str| {
        let word = word.to_ascii_lowercase();
        let is_weekday = |known: &&str| known.ends_with("day") && known.get(..3) == Some(&word);
        !word.starts_with(|c: char| c.is_ascii_alphabetic())
            || CALENDAR_WORDS.contains(&word.as_str())
            || CALENDAR_WORDS.iter().any(is_weekday)
    };
    // Later fields may name a time zone.
    let first = fields.first().copied().unwrap_or_default();
    let unknown = if is_known(&first) {
        None
    } else {
        first.split([',', '.', '-']).find(|word| !is_known(word))
    };
    let is_cron = fields.len() >= 5 || text.starts_with('@');
    let hint = if is_cron {
        calendar::HINT.to_owned()
    } else if let Some(near) = unknown.and_then(|word| nearest(word, CALENDAR_WORDS.into_iter())) {
        format!("did you mean \"{near}\"?")
    } else if unknown.is_some() || fields.is_empty() || !text.chars().all(is_plain) {
        calendar::HINT.to_owned()
    } else {
        return None;
    };
    let cause = if is_cron {
        ": cron syntax is not supported"
    } else {
        ""
    };
    let message = format!("invalid `schedule` {}{cause}", quoted(text));
    let correction = calendar::translate(text).map(|event| format!("schedule = \"{event}\""));
    Some(Problem::new(calendar.span, message, hint).corrected(correction))
}

/// With `has_web`, the URL may be a path, which `web` completes.
fn http_check(
    raw: &raw::application::HttpCheck,
    has_web: bool,
    problems: &mut Vec<Problem>,
) -> HttpCheck {
    let origin = if has_web && raw.http.value.starts_with('/') {
        "http://127.0.0.1"
    } else {
        ""
    };
    problems.extend(invalid(
        "http",
        &format!("{origin}{}", raw.http.value),
        raw.http.span,
        HttpCheck::parse_url,
    ));
    let mut headers = BTreeMap::new();
    let declared = raw
        .headers
        .iter()
        .map(|(name, value)| (name.as_str(), value));
    for (name, value) in declared.chain(raw.host.as_ref().map(|host| ("host", host))) {
        if name.is_empty()
            || !name
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
        {
            let message = format!("invalid header name {}", quoted(name));
            problems.push(Problem::bare(value.span, message));
            continue;
        }
        problems.extend(invalid(
            name,
            &value.value,
            value.span,
            HttpCheck::parse_header,
        ));
        headers.insert(name.to_ascii_lowercase(), value.value.clone());
    }
    let statuses = raw.status.as_ref().map(|status| {
        let codes = status.value.as_slice();
        if codes.is_empty() || !codes.iter().all(|code| (200..600).contains(code)) {
            let message = "`status` must have one or more codes from 200 to 599";
            problems.push(Problem::bare(status.span, message));
        }
        codes.to_vec()
    });
    let contains = raw.contains.as_ref().map(|text| {
        if let Err(cause) = HttpCheck::parse_header(&text.value) {
            problems.push(Problem::bare(text.span, format!("`contains`: {cause}")));
        }
        text.value.clone()
    });
    HttpCheck {
        url: raw.http.value.clone(),
        headers,
        statuses: statuses.unwrap_or_default(),
        contains,
    }
}

/// A template is checked once it is rendered.
fn invalid<T>(
    key: &str,
    text: &str,
    span: Span,
    parse: fn(&str) -> Result<T, &'static str>,
) -> Option<Problem> {
    let cause = parse(text).err().filter(|_| !is_template(text))?;
    Some(Problem::bare(span, format!("`{key}`: {cause}")))
}
