//! The ssh_config(5) settings of one host, and the syntax of their values.

use std::str::FromStr;
use std::time::Duration;

use crate::delivery::error::DeliveryError;

/// The settings that apply to one host, in file order.
pub(super) struct HostSettings<'a>(pub Vec<Setting<'a>>);

/// One line.
#[derive(Debug, Clone, Copy)]
pub(super) struct Setting<'a> {
    /// In lower case.
    pub keyword: &'static str,
    /// As written.
    pub value: &'a str,
    /// The source file, for messages.
    pub file: &'a str,
}

impl<'a> HostSettings<'a> {
    /// The effective setting: the first one with this keyword.
    pub(super) fn of(&self, keyword: &str) -> Option<Setting<'a>> {
        self.all(keyword).next()
    }

    pub(super) fn all(&self, keyword: &str) -> impl Iterator<Item = Setting<'a>> {
        let lines = self.0.iter().copied();
        lines.filter(move |line| line.keyword == keyword)
    }

    /// The first `ProxyCommand` or `ProxyJump` wins.
    pub(super) fn proxy(&self) -> Option<Proxy> {
        let mut lines = self.0.iter();
        let proxy = lines.find_map(|line| match line.keyword {
            "proxycommand" => Some(Proxy::command(line.value)),
            "proxyjump" => Some(Proxy::jump(line.value)),
            _ => None,
        });
        proxy.flatten()
    }
}

impl Setting<'_> {
    /// The arguments, without quotes or a trailing comment.
    pub(super) fn words(self) -> Result<Vec<String>, DeliveryError> {
        words(self.value).ok_or_else(|| self.invalid("a quote is not closed"))
    }

    pub(super) fn word(self) -> Result<String, DeliveryError> {
        let first = self.words()?.into_iter().next();
        first.ok_or_else(|| self.invalid("missing value"))
    }

    pub(super) fn number<N: FromStr>(self) -> Result<N, DeliveryError> {
        let word = self.word()?;
        word.parse()
            .map_err(|_| self.invalid(&format!("{word} is not a valid number")))
    }

    /// A port number, or the service name `ssh`.
    pub(super) fn port(self) -> Result<u16, DeliveryError> {
        match self.word()?.as_str() {
            "ssh" => Ok(22),
            _ => self.number(),
        }
    }

    /// A duration such as `90`, `10s` or `1h30m`; `None` for `none`.
    pub(super) fn time(self) -> Result<Option<Duration>, DeliveryError> {
        let word = self.word()?;
        if word.eq_ignore_ascii_case("none") {
            return Ok(None);
        }
        let mut seconds = Some(0_u64);
        for part in word.split_inclusive(|c: char| !c.is_ascii_digit()) {
            let digits = part.trim_end_matches(|c: char| !c.is_ascii_digit());
            let unit: Option<u64> = match part.get(digits.len()..).unwrap_or_default() {
                "" | "s" | "S" => Some(1),
                "m" | "M" => Some(60),
                "h" | "H" => Some(3_600),
                "d" | "D" => Some(86_400),
                "w" | "W" => Some(604_800),
                _ => None,
            };
            let more = digits.parse::<u64>().ok().zip(unit);
            let more = more.and_then(|(count, unit)| count.checked_mul(unit));
            seconds = seconds
                .zip(more)
                .and_then(|(sum, more)| sum.checked_add(more));
        }
        let seconds =
            seconds.ok_or_else(|| self.invalid(&format!("{word} is not a valid duration")))?;
        Ok(Some(Duration::from_secs(seconds)))
    }

    fn invalid(self, why: &str) -> DeliveryError {
        DeliveryError::Config {
            file: self.file.to_owned(),
            why: format!("{} {}: {why}", self.keyword, self.value.trim_end()),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Proxy {
    /// ProxyCommand, as written.
    Command(String),
    /// The ProxyJump hosts, in order.
    Jump(Vec<String>),
}

impl Proxy {
    /// Parses a `ProxyCommand` value; `None` for `none`.
    pub(super) fn command(value: &str) -> Option<Self> {
        let command = value.trim();
        (!command.eq_ignore_ascii_case("none")).then(|| Self::Command(command.to_owned()))
    }

    /// Parses a `ProxyJump` value; `None` for `none`.
    pub(super) fn jump(value: &str) -> Option<Self> {
        let hosts = value.split('#').next().unwrap_or_default();
        let hosts = hosts.trim().trim_matches('"');
        let list = || hosts.split(',').map(|host| host.trim().to_owned());
        (!hosts.eq_ignore_ascii_case("none")).then(|| Self::Jump(list().collect()))
    }

    /// For error messages. A command is not shown, since it may hold a password.
    pub(super) fn shown(&self) -> String {
        match self {
            Self::Command(_) => "ProxyCommand".to_owned(),
            Self::Jump(hosts) => format!("ProxyJump {}", hosts.join(",")),
        }
    }
}

/// Splits a line as `ssh` does, with quotes, backslash escapes and comments; `None` if a quote is not closed.
pub(super) fn words(line: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut rest = line.trim_start().chars().peekable();
    while rest.peek().is_some_and(|first| *first != '#') {
        let (mut word, mut quote) = (String::new(), None);
        while let Some(c) = rest.next() {
            let escaped = rest.next_if(|next| {
                c == '\\' && (['\'', '"', '\\'].contains(next) || (quote.is_none() && *next == ' '))
            });
            match (escaped, quote) {
                (Some(escaped), _) => word.push(escaped),
                (None, None) if c.is_whitespace() => break,
                (None, None) if c == '\'' || c == '"' => quote = Some(c),
                (None, Some(open)) if c == open => quote = None,
                _ => word.push(c),
            }
        }
        if quote.is_some() {
            return None;
        }
        words.push(word);
        while rest.next_if(|c| c.is_whitespace()).is_some() {}
    }
    Some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_split_as_ssh_does() {
        let split = |line| words(line).map(|words| words.join("|"));
        assert_eq!(
            split(r#" a "b c"d 'it"s'  e\ f CORP\jdoe "\"" \\ x#y # "z"#).as_deref(),
            Some(r#"a|b cd|it"s|e f|CORP\jdoe|"|\|x#y"#)
        );
        assert_eq!(split("").as_deref(), Some(""));
        assert_eq!(split("\"\" x").as_deref(), Some("|x"));
        assert_eq!(split("it's"), None);
    }

    fn setting(value: &str) -> Setting<'_> {
        Setting {
            keyword: "connecttimeout",
            value,
            file: "~/.ssh/config",
        }
    }

    #[test]
    fn time_value_parses_units_and_defaults_to_seconds() {
        let time = |text| {
            setting(text)
                .time()
                .map(|time| time.map(|time| time.as_secs()))
        };
        assert_eq!(time("90 # a comment"), Ok(Some(90)));
        assert_eq!(time("1h30m"), Ok(Some(5_400)));
        assert_eq!(time("\"10S\""), Ok(Some(10)));
        assert_eq!(time("none"), Ok(None));
        for invalid in ["", "s", "10x", "99999999999999999w", "1\u{fc}"] {
            assert!(time(invalid).is_err(), "{invalid}");
        }
        assert_eq!(
            time("10x").unwrap_err().to_string(),
            "~/.ssh/config: connecttimeout 10x: 10x is not a valid duration"
        );
    }

    #[test]
    fn port_accepts_service_name() {
        assert_eq!(setting("ssh").port(), Ok(22));
        assert_eq!(setting("2222").port(), Ok(2222));
        assert!(setting("70000").port().is_err());
    }
}
