//! Translates schedules from cron and from everyday language into systemd's calendar events, for hints.
//!
//! A valid calendar event has no translation, and neither has a schedule that no single event expresses.

use crate::types::duration;

/// The hint for a schedule without a translation.
pub(crate) const HINT: &str =
    "write a calendar event as in systemd.time(7), like \"daily\", \"*:0/5\" or \"Mon 03:00\"";

const WEEKDAYS: [&str; 8] = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

pub(crate) fn translate(schedule: &str) -> Option<String> {
    let text = schedule.to_ascii_lowercase();
    let words: Vec<_> = text
        .split_whitespace()
        .filter(|word| *word != "at")
        .collect();
    match words.as_slice() {
        [minute, hour, day, month, weekday] => cron([minute, hour, day, month, weekday]),
        ["@midnight" | "midnight" | "nightly"] | ["every", "day"] => Some("daily".to_owned()),
        [word @ ("@hourly" | "@daily" | "@weekly" | "@monthly" | "@yearly" | "@annually")] => {
            Some(word.replace('@', ""))
        }
        [
            "every",
            unit @ ("minute" | "hour" | "week" | "month" | "year"),
        ] => Some(format!("{unit}ly")),
        ["daily", time] | ["every", "day", time] => time_of_day(time),
        ["weekly", time] => Some(format!("Mon {}", time_of_day(time)?)),
        ["monthly", time] => Some(format!("*-*-01 {}", time_of_day(time)?)),
        [time] if time.ends_with("am") || time.ends_with("pm") => time_of_day(time),
        ["every" | "@every", rest @ ..] | rest => interval(&rest.join(" ")),
    }
}

fn time_of_day(text: &str) -> Option<String> {
    let formats = ["%H:%M", "%I:%M%P", "%I%P"];
    let time = formats
        .iter()
        .find_map(|format| jiff::civil::Time::strptime(format, text).ok())?;
    Some(format!("{:02}:{:02}", time.hour(), time.minute()))
}

/// An event repeats evenly only if its step divides the next larger unit.
fn interval(text: &str) -> Option<String> {
    // "03:00:00" is both a duration and a valid event.
    let seconds = duration::parse(text)
        .filter(|_| !text.contains(':'))?
        .as_secs();
    let step = |unit: u64, cycle: u64| {
        let is_even =
            seconds < cycle && seconds.is_multiple_of(unit) && cycle.is_multiple_of(seconds);
        is_even.then_some(seconds / unit)
    };
    match seconds {
        0..60 => Some(format!("*:*:0/{}", step(1, 60)?)),
        60..3600 => Some(format!("*:0/{}", step(60, 3600)?)),
        3600 => Some("hourly".to_owned()),
        86_400 => Some("daily".to_owned()),
        604_800 => Some("weekly".to_owned()),
        _ => Some(format!("0/{}:00", step(3600, 86_400)?)),
    }
}

fn cron([minute, hour, day, month, weekday]: [&str; 5]) -> Option<String> {
    let time = format!(
        "{}:{}",
        cron_field(hour, 0, 23)?,
        cron_field(minute, 0, 59)?
    );
    let date = match (month, day) {
        ("*", "*") => String::new(),
        _ => format!(
            "*-{}-{} ",
            cron_field(month, 1, 12)?,
            cron_field(day, 1, 31)?
        ),
    };
    match (weekday, day) {
        ("*", _) => Some(format!("{date}{time}")),
        (_, "*") => Some(format!("{} {date}{time}", cron_weekdays(weekday)?)),
        // cron runs when either day matches, and systemd when both do.
        _ => None,
    }
}

fn cron_field(field: &str, first: u8, last: u8) -> Option<String> {
    if field == "*" {
        return Some(field.to_owned());
    }
    let number = |text: &str| {
        text.parse::<u8>()
            .ok()
            .filter(|value| (first..=last).contains(value))
    };
    let item = |item: &str| {
        let (range, step) = match item.split_once('/') {
            Some((range, step)) => (
                range,
                format!("/{}", number(step).filter(|step| *step > 0)?),
            ),
            None => (item, String::new()),
        };
        Some(match range.split_once('-') {
            Some((start, end)) => format!("{:02}..{:02}{step}", number(start)?, number(end)?),
            None if range == "*" && !step.is_empty() => format!("{first}{step}"),
            None => format!("{:02}{step}", number(range)?),
        })
    };
    Some(
        field
            .split(',')
            .map(item)
            .collect::<Option<Vec<_>>>()?
            .join(","),
    )
}

/// Ranges are spelled out, because systemd's week starts on Monday.
fn cron_weekdays(field: &str) -> Option<String> {
    let index = |day: &str| {
        let named = WEEKDAYS
            .iter()
            .position(|name| name.eq_ignore_ascii_case(day));
        named.or_else(|| day.parse().ok())
    };
    let mut days = Vec::new();
    for range in field.split(',') {
        let (start, end) = range.split_once('-').unwrap_or((range, range));
        days.extend_from_slice(WEEKDAYS.get(index(start)?..=index(end)?)?);
    }
    (!days.is_empty()).then(|| days.join(","))
}
