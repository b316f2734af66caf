//! Parses duration arguments.

use std::time::Duration;

use crate::types::duration;

const MAX_DURATION: Duration = Duration::from_secs(24 * 60 * 60);

/// Parses `90s`, `10m`, `2h` or a number of seconds.
pub(super) fn parse_wait(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().map(Duration::from_secs);
    let wait = seconds
        .or_else(|| duration::parse(text))
        .ok_or("expected a duration such as 90s, 10m or 2h")?;
    if wait > MAX_DURATION {
        return Err("must be at most 24h".to_owned());
    }
    Ok(wait)
}

/// Parses an age such as `30d`, `4w` or `12h`. A bare number is refused, because it could mean days or seconds.
pub(super) fn parse_age(text: &str) -> Result<Duration, String> {
    duration::parse(text).ok_or_else(|| {
        "expected a number with the unit s, m (minutes), h, d or w, such as 30d".to_owned()
    })
}

/// The hint for `--wait 10m`, where the duration is parsed as a machine name.
pub(super) fn wait_syntax_hint<'a>(mut words: impl Iterator<Item = &'a str>) -> Option<String> {
    words.find(|word| *word == "--wait")?;
    let time = words.next().filter(|time| parse_wait(time).is_ok())?;
    Some(format!("write `--wait={time}`: this option requires `=`"))
}

/// Parses a non-zero duration.
pub(super) fn parse_limit(text: &str) -> Result<Duration, String> {
    match parse_wait(text)? {
        Duration::ZERO => Err("must be greater than zero".to_owned()),
        limit => Ok(limit),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wait_duration_parses_number_and_unit() {
        let seconds = |text| parse_wait(text).map(|wait| wait.as_secs());
        assert_eq!(seconds("10m"), Ok(600));
        assert_eq!(seconds("90s"), Ok(90));
        assert_eq!(seconds("2h"), Ok(7200));
        assert_eq!(seconds("7"), Ok(7));
        for invalid in ["", "m", "2d", "-1s", "ß", "25h", "99999999999999999999h"] {
            assert!(parse_wait(invalid).is_err(), "{invalid}");
        }
    }
}
