//! The syntax of durations in flags and in the declaration.

use std::time::Duration;

use jiff::SpanRelativeTo;
use jiff::fmt::friendly::SpanParser;

/// Parses whole seconds with units up to weeks, such as `90s`, `1h30m` or `4w`.
pub(crate) fn parse(text: &str) -> Option<Duration> {
    let span = SpanParser::new().parse_span(text).ok()?;
    let signed = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    let duration = Duration::try_from(signed).ok()?;
    (duration.subsec_nanos() == 0).then_some(duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_from_seconds_to_weeks_are_accepted() {
        for (text, seconds) in [
            ("0s", 0),
            ("090s", 90),
            ("10m", 600),
            ("1h30m", 5400),
            ("30d", 2_592_000),
            ("4w", 2_419_200),
        ] {
            assert_eq!(parse(text), Some(Duration::from_secs(seconds)), "{text}");
        }
        for invalid in [
            "", "7", "m", "-1s", "1h ago", "1.5s", "1ms", "1M", "1mo", "1y", "ß",
        ] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
    }
}
