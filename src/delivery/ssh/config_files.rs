//! Reads ssh_config(5) files in OpenSSH's order: the user's, then the system's, with includes expanded in place.
//!
//! Conditional `Match` blocks are not evaluated. They are recorded with the other lines that need the system's `ssh`.

use std::io;
use std::path::{Path, PathBuf};

use glob::{MatchOptions, Pattern, glob_with};

use super::keywords::{Support, classify, needs_expansion};
use super::patterns::{any_match, names_match};
use super::setting::{self, HostSettings, Setting};
use crate::delivery::error::DeliveryError;
use crate::delivery::openssh::SYSTEM_CONFIG;
use crate::delivery::ssh_files::read_limited;

/// The same limit as in OpenSSH.
const MAX_INCLUDE_DEPTH: usize = 16;
const MAX_TOTAL_BYTES: usize = 16 * 1024 * 1024;

/// The parsed contents of all configuration files.
#[derive(Debug, Default)]
pub(super) struct ConfigFiles {
    home: PathBuf,
    sections: Vec<Section>,
    unsupported: Vec<UnsupportedLine>,
}

/// A line that the built-in client cannot honour.
#[derive(Debug)]
struct UnsupportedLine {
    feature: String,
    /// The enclosing `Host` lines.
    hosts: Vec<Vec<String>>,
    /// The host patterns of the enclosing `Match` line, if it has any.
    match_hosts: Option<String>,
}

/// Lines under the same conditions.
#[derive(Debug)]
struct Section {
    file: String,
    /// The enclosing `Host` lines, which must all match.
    hosts: Vec<Vec<String>>,
    /// Supported keywords, with their values as written.
    lines: Vec<(&'static str, String)>,
}

impl Section {
    fn settings(&self) -> impl Iterator<Item = Setting<'_>> {
        self.lines.iter().map(|(keyword, value)| Setting {
            keyword,
            value,
            file: &self.file,
        })
    }
}

/// A `Match` block, which is not evaluated.
#[derive(Debug, Clone)]
struct MatchBlock {
    /// Its file and line.
    place: String,
    /// The block's host patterns; `None` if it may apply to any host.
    hosts: Option<String>,
}

/// The conditions that enclose a line.
#[derive(Debug, Clone, Default)]
struct Scope {
    hosts: Vec<Vec<String>>,
    /// The outermost enclosing `Match` block.
    block: Option<MatchBlock>,
}

impl ConfigFiles {
    /// Reads the user's and the system's files, skipping missing ones. Fails on an unreadable file or an include loop.
    pub(super) fn read(home: Option<&Path>) -> Result<Self, DeliveryError> {
        Self::with_system(home, Path::new(SYSTEM_CONFIG))
    }

    pub(super) fn with_system(home: Option<&Path>, system: &Path) -> Result<Self, DeliveryError> {
        let mut files = Self {
            home: home.map(Path::to_owned).unwrap_or_default(),
            ..Self::default()
        };
        let mut left = MAX_TOTAL_BYTES;
        if let Some(users) = home.map(|home| home.join(".ssh/config")) {
            files.file(&users, &users, &Scope::default(), 0, &mut left)?;
        }
        // Like `ssh`, skip an unreadable system file.
        if std::fs::File::open(system).is_ok() {
            files.file(system, system, &Scope::default(), 0, &mut left)?;
        }
        Ok(files)
    }

    /// Reads `file`. Relative includes resolve against the directory of `top`.
    fn file(
        &mut self,
        file: &Path,
        top: &Path,
        enclosing: &Scope,
        depth: usize,
        left: &mut usize,
    ) -> Result<(), DeliveryError> {
        let shown = self.shown(file);
        let invalid = |why: String| DeliveryError::Config {
            file: shown.clone(),
            why,
        };
        let text = match read_limited(file) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(error) if is_skippable(&error) => return Ok(()),
            Err(error) => return Err(invalid(error.to_string())),
        };
        *left = left.checked_sub(text.len()).ok_or_else(|| {
            invalid(format!(
                "the configuration and its includes are larger than {MAX_TOTAL_BYTES} bytes"
            ))
        })?;
        let mut scope = enclosing.clone();
        self.begin(&shown, &scope);
        for (index, line) in text.lines().enumerate() {
            let (keyword, value) = split(line);
            let number = index.saturating_add(1);
            let words = || {
                setting::words(value)
                    .ok_or_else(|| invalid(format!("line {number}: a quote is not closed")))
            };
            match keyword.as_str() {
                "host" => {
                    scope = enclosing.clone();
                    scope.hosts.push(words()?);
                    self.begin(&shown, &scope);
                }
                "match" if value.eq_ignore_ascii_case("all") => {
                    scope = enclosing.clone();
                    self.begin(&shown, &scope);
                }
                "match" => {
                    scope = enclosing.clone();
                    scope.block.get_or_insert(MatchBlock {
                        place: format!("{shown}:{number}"),
                        hosts: hosts_of(&words()?),
                    });
                }
                "include" if depth == MAX_INCLUDE_DEPTH => {
                    return Err(invalid(format!(
                        "line {number}: includes are nested more than {MAX_INCLUDE_DEPTH} deep"
                    )));
                }
                "include" if needs_expansion("include", value) => {
                    self.record_unsupported(
                        format!("expansions in `Include` ({shown}:{number})"),
                        &scope,
                    );
                }
                "include" => {
                    for name in words()? {
                        let files = self
                            .named(&name, top)
                            .map_err(|why| invalid(format!("line {number}: {name}: {why}")))?;
                        for file in files {
                            self.file(&file, top, &scope, depth.saturating_add(1), left)?;
                        }
                    }
                    self.begin(&shown, &scope);
                }
                _ => match classify(&keyword, value) {
                    Support::Irrelevant => {}
                    Support::Read(keyword) if scope.block.is_none() => {
                        if let Some(section) = self.sections.last_mut() {
                            section.lines.push((keyword, value.to_owned()));
                        }
                    }
                    _ => {
                        let written = line.trim().get(..keyword.len()).unwrap_or(&keyword);
                        self.record_unsupported(
                            format!("the `{written}` setting ({shown}:{number})"),
                            &scope,
                        );
                    }
                },
            }
        }
        Ok(())
    }

    fn begin(&mut self, file: &str, scope: &Scope) {
        self.sections.push(Section {
            file: file.to_owned(),
            hosts: scope.hosts.clone(),
            lines: Vec::new(),
        });
    }

    fn record_unsupported(&mut self, feature: String, scope: &Scope) {
        let mut line = UnsupportedLine {
            feature,
            hosts: scope.hosts.clone(),
            match_hosts: None,
        };
        if let Some(block) = &scope.block {
            line.feature = format!("`Match` blocks ({})", block.place);
            line.match_hosts.clone_from(&block.hosts);
        }
        self.unsupported.push(line);
    }

    /// The first unsupported feature that may apply to `host`, whose `HostName` is `host_name`.
    pub(super) fn unsupported(&self, host: &str, host_name: &str) -> Option<String> {
        let names = [host, host_name].map(str::to_lowercase);
        let is_matched = |patterns: &str| names.iter().any(|name| names_match(patterns, name));
        let line = self.unsupported.iter().find(|line| {
            all_match(&line.hosts, host) && line.match_hosts.as_deref().is_none_or(is_matched)
        })?;
        Some(line.feature.clone())
    }

    /// The files that an `Include` pattern matches, sorted by name.
    fn named(&self, name: &str, top: &Path) -> Result<Vec<PathBuf>, glob::PatternError> {
        let within = |directory: &Path, rest: &str| {
            let directory = Pattern::escape(&directory.to_string_lossy());
            format!("{directory}/{rest}")
        };
        // `ssh` treats `**` as `*`.
        let mut name = name.to_owned();
        while name.contains("**") {
            name = name.replace("**", "*");
        }
        let pattern = match name.strip_prefix("~/") {
            Some(rest) => within(&self.home, rest),
            None if name.starts_with('/') => name,
            None => within(top.parent().unwrap_or(top), &name),
        };
        let options = MatchOptions {
            case_sensitive: true,
            require_literal_separator: true,
            require_literal_leading_dot: true,
        };
        let files = glob_with(&pattern, options)?;
        Ok(files.flatten().collect())
    }

    /// The path with the home directory abbreviated to `~`.
    fn shown(&self, file: &Path) -> String {
        match file.strip_prefix(&self.home) {
            Ok(rest) if !self.home.as_os_str().is_empty() => format!("~/{}", rest.display()),
            _ => file.display().to_string(),
        }
    }

    /// The settings for `host`, the name in the declaration.
    pub(super) fn of(&self, host: &str) -> HostSettings<'_> {
        HostSettings(
            self.sections
                .iter()
                .filter(|section| all_match(&section.hosts, host))
                .flat_map(Section::settings)
                .collect(),
        )
    }
}

/// Whether each of the nested `Host` lines matches `host`.
fn all_match(lines: &[Vec<String>], host: &str) -> bool {
    lines
        .iter()
        .all(|patterns| any_match(patterns.iter().map(String::as_str), host))
}

/// Like `ssh`, skip an included path that is missing or is a directory.
fn is_skippable(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::IsADirectory
    )
}

/// Splits a line into its lower-case keyword and raw value.
fn split(line: &str) -> (String, &str) {
    let line = line.trim();
    let is_between = |c: char| c.is_whitespace() || c == '=';
    let (keyword, value) = line.split_once(is_between).unwrap_or((line, ""));
    (keyword.to_lowercase(), value.trim_start_matches(is_between))
}

/// The host patterns of a `Match` line.
fn hosts_of(words: &[String]) -> Option<String> {
    let words: Vec<&str> = words.iter().flat_map(|word| word.split('=')).collect();
    let named = words.windows(2).rev().find_map(|pair| match pair {
        [word, hosts] if ["host", "originalhost"].contains(&word.to_lowercase().as_str()) => {
            Some(hosts)
        }
        _ => None,
    });
    named.map(|hosts| hosts.to_lowercase())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// A home with these files below `.ssh`.
    fn home(files: &[(&str, &str)]) -> tempfile::TempDir {
        let home = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = home.path().join(".ssh").join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        home
    }

    fn read(home: &tempfile::TempDir) -> Result<ConfigFiles, DeliveryError> {
        let system = home.path().join(".ssh/system/ssh_config");
        ConfigFiles::with_system(Some(home.path()), &system)
    }

    fn settings(files: &ConfigFiles, host: &str, keyword: &str) -> Option<String> {
        let settings = files.of(host).of(keyword)?;
        Some(settings.word().unwrap())
    }

    #[test]
    fn include_expands_in_place_under_enclosing_host() {
        let home = home(&[
            (
                "config",
                "Host atlas\n Include \"hosts/of us\" hosts/**.conf\n User late\nHost *\n Port 7\n",
            ),
            (
                "hosts/of us",
                "Host borealis\n User never\nHost at*\n Port 22\n",
            ),
            ("hosts/b.conf", "User second\n"),
            ("hosts/a.conf", "User first # of the two\nUser other\n"),
            ("hosts/.c.conf", "Port 1\n"),
        ]);
        let files = read(&home).unwrap();
        assert_eq!(settings(&files, "atlas", "user").as_deref(), Some("first"));
        assert_eq!(settings(&files, "atlas", "port").as_deref(), Some("22"));
        assert_eq!(settings(&files, "borealis", "user"), None);
        assert_eq!(settings(&files, "borealis", "port").as_deref(), Some("7"));
    }

    #[test]
    fn system_config_is_read_last_with_relative_includes() {
        let home = home(&[
            ("config", "Host atlas\n User maria\n"),
            ("system/ssh_config", "Include more/*\nUser all\nPort 9\n"),
            ("system/more/b", "Match final all\nPort 1\n"),
            ("system/more/a", "ProxyCommand nc \"%h\" '%p' # x\n"),
        ]);
        let files = read(&home).unwrap();
        assert_eq!(settings(&files, "atlas", "user").as_deref(), Some("maria"));
        assert_eq!(settings(&files, "borealis", "user").as_deref(), Some("all"));
        assert_eq!(
            files.of("borealis").proxy(),
            Some(super::super::setting::Proxy::Command(
                "nc \"%h\" '%p' # x".to_owned()
            ))
        );
    }

    #[test]
    fn match_block_is_skipped_and_reported_if_it_affects_route() {
        let home = home(&[
            (
                "config",
                "Include at-home\nMatch final all\n ForwardX11 yes\nMatch originalhost=\"C\" exec \"host x\"\n Include port\nHost *\n Port 3\n",
            ),
            ("at-home", "Match user root host *.example.org,b\n Port 1\n"),
            ("port", "Host *\n Port 2\n"),
        ]);
        let files = read(&home).unwrap();
        assert_eq!(settings(&files, "c", "port").as_deref(), Some("3"));
        let reported = |host| files.unsupported(host, host);
        for (host, place) in [
            ("a.example.org", "at-home:1"),
            ("b", "at-home:1"),
            ("c", "config:4"),
        ] {
            assert_eq!(
                reported(host),
                Some(format!("`Match` blocks (~/.ssh/{place})"))
            );
        }
        assert_eq!(reported("d"), None);
    }

    #[test]
    fn include_cycle_is_rejected_and_missing_files_are_ignored() {
        let home = home(&[("config", "# \u{fc}\nInclude none ~/.ssh\nInclude con*\n")]);
        let refused = read(&home).unwrap_err().to_string();
        assert!(refused.contains("more than 16 deep"), "{refused}");
        let empty = ConfigFiles::with_system(None, Path::new("/nowhere")).unwrap();
        assert_eq!(settings(&empty, "atlas", "user"), None);
    }
}
