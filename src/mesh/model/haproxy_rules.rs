//! Reads the request rules in `web.haproxy`, as far as they decide who has access.

use super::web::{Route, Under, tests_path};

/// Every browser sends these, so they identify no visitor.
const USUAL_HEADERS: [&str; 7] = [
    "accept",
    "accept-encoding",
    "accept-language",
    "content-length",
    "content-type",
    "host",
    "user-agent",
];

/// A line of the form `ACTION [if|unless CONDITION]`.
#[derive(PartialEq, Eq)]
pub(crate) struct Rule<'a> {
    action: Vec<&'a str>,
    is_unless: bool,
    /// The condition holds if all terms of one alternative do. Without a condition, the only alternative is empty.
    alternatives: Vec<Vec<Term<'a>>>,
}

#[derive(PartialEq, Eq)]
struct Term<'a> {
    is_negated: bool,
    /// The words between braces, those of each `acl` line with the term's name, or else the name of a predefined ACL.
    tests: Vec<Vec<&'a str>>,
}

impl Term<'_> {
    /// Whether the term holds for a GET over HTTPS that has none of the addresses, paths or headers that it tests.
    fn holds_by_default(&self) -> bool {
        let is_ordinary =
            |word: &&str| ["TRUE", "HTTP", "METH_GET", "GET", "ssl_fc"].contains(word);
        self.tests.iter().flatten().any(is_ordinary) != self.is_negated
    }

    /// Whether the term tests only the endpoint or a usual header, which any visitor can choose.
    fn is_open_to_all(&self) -> bool {
        let is_method = |fetch: &str| fetch == "method" || fetch.starts_with("METH_");
        // A parameter of the query may be a token.
        let is_path = |fetch: &str| tests_path(fetch) && !fetch.starts_with("url_param");
        let mut fetches = self.tests.iter().filter_map(|test| test.first().copied());
        fetches.all(|fetch| is_method(fetch) || is_path(fetch) || reads_usual_header(fetch))
    }

    /// Whether the term holds only for requests that any visitor can avoid, such as too many or too large ones.
    fn marks_abuse(&self) -> bool {
        let is_sign = |test: &Vec<&str>| match test.as_slice() {
            ["METH_TRACE" | "METH_CONNECT" | "HTTP_1.0"] => true,
            ["method", methods @ ..] => methods
                .iter()
                .all(|method| ["TRACE", "TRACK", "CONNECT"].contains(method)),
            [fetch, ..] => {
                let is_host = fetch.to_ascii_lowercase().contains("(host");
                measures_traffic(fetch) || (reads_usual_header(fetch) && !is_host)
            }
            [] => false,
        };
        !self.is_negated && self.tests.iter().all(is_sign)
    }

    /// Whether the term's tests match only literal paths that are not below `prefixes`.
    fn tests_other_paths(&self, prefixes: &[String]) -> bool {
        self.tests.iter().all(|test| match test.as_slice() {
            ["path" | "path_beg", words @ ..] => words
                .iter()
                .all(|word| *word == "-i" || is_other_path(word, prefixes)),
            _ => false,
        })
    }
}

fn is_other_path(word: &str, prefixes: &[String]) -> bool {
    let path = word.to_ascii_lowercase();
    let overlaps = |prefix: &String| {
        let prefix = prefix.to_ascii_lowercase();
        prefix.starts_with(path.as_str()) || path.starts_with(prefix.as_str())
    };
    path.starts_with('/') && !path.contains(['"', '\'', '\\']) && !prefixes.iter().any(overlaps)
}

fn measures_traffic(fetch: &str) -> bool {
    let name = fetch.split(['(', ',']).next().unwrap_or_default();
    ["_rate", "_conn_cur", ".body_size", ".body_len"]
        .iter()
        .any(|end| name.ends_with(end))
}

fn reads_usual_header(fetch: &str) -> bool {
    let Some((name, arguments)) = fetch.split_once('(') else {
        return false;
    };
    let header = arguments.split([',', ')']).next().unwrap_or_default();
    name.contains("hdr")
        && USUAL_HEADERS
            .iter()
            .any(|usual| usual.eq_ignore_ascii_case(header))
}

pub(crate) fn rules(route: &Route) -> impl Iterator<Item = Rule<'_>> {
    route.directives.iter().map(|line| Rule::parse(route, line))
}

impl Route {
    /// Whether the access rules of the parent keep out visitors whom this route admits, without a rule that says so.
    pub fn is_left_open(&self) -> bool {
        let own: Vec<_> = rules(self).collect();
        let decides_access = |rule: &Rule<'_>| {
            if rule.allows() {
                rule.is_unconditional()
            } else {
                rule.refuses() && rule.applies_to_strangers()
            }
        };
        let inherited = self.under.iter().flat_map(|under| {
            rules(&under.parent).filter(move |rule| !rule.spares(&under.prefixes))
        });
        let mut expected =
            inherited.filter(|rule| rule.allows() || (rule.refuses() && !rule.only_limits_abuse()));
        !own.iter().any(decides_access) && expected.any(|rule| !own.contains(&rule))
    }

    /// Whether a rule refuses some visitors, and none of the parent's is missing.
    pub fn is_guarded(&self) -> bool {
        let is_guard = |rule: Rule<'_>| rule.refuses() && rule.applies_to_strangers();
        let repeats = |under: &Under| {
            rules(&under.parent).any(|rule| rule.refuses() && rules(self).any(|own| own == rule))
        };
        !self.is_left_open() && (rules(self).any(is_guard) || self.under.iter().any(repeats))
    }
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split_whitespace();
    words.take_while(|word| !word.starts_with('#'))
}

fn named_tests<'a>(route: &'a Route, name: &'a str) -> Vec<Vec<&'a str>> {
    let lines = route.directives.iter();
    let definitions = lines.filter(|line| words(line).take(2).eq(["acl", name]));
    let tests: Vec<_> = definitions
        .map(|line| words(line).skip(2).collect::<Vec<_>>())
        .collect();
    if tests.is_empty() {
        vec![vec![name]]
    } else {
        tests
    }
}

fn parse_terms<'a>(route: &'a Route, words: &[&'a str]) -> Vec<Term<'a>> {
    let (mut terms, mut is_negated) = (Vec::new(), false);
    let mut words = words.iter().copied();
    while let Some(word) = words.next() {
        let name = word.trim_start_matches('!');
        is_negated ^= (word.len() - name.len()) % 2 == 1;
        let tests = match name {
            "" => continue,
            "{" => vec![words.by_ref().take_while(|word| *word != "}").collect()],
            _ => named_tests(route, name),
        };
        terms.push(Term { is_negated, tests });
        is_negated = false;
    }
    terms
}

impl<'a> Rule<'a> {
    fn parse(route: &'a Route, line: &'a str) -> Self {
        let words: Vec<_> = words(line).collect();
        let keyword = words
            .iter()
            .rposition(|word| matches!(*word, "if" | "unless"));
        let (action, condition) = words.split_at(keyword.unwrap_or(words.len()));
        let terms = condition.get(1..).unwrap_or_default();
        let alternatives = terms.split(|word| matches!(*word, "||" | "or" | "OR"));
        Self {
            action: action.to_vec(),
            is_unless: condition.first() == Some(&"unless"),
            alternatives: alternatives
                .map(|words| parse_terms(route, words))
                .collect(),
        }
    }

    fn allows(&self) -> bool {
        matches!(self.action.as_slice(), ["http-request", "allow", ..])
    }

    /// A body limit, a rate limit or a maintenance answer has another status.
    fn refuses(&self) -> bool {
        let words = self.action.iter();
        let mut options = words.skip_while(|word| !matches!(**word, "status" | "deny_status"));
        let forbids = options
            .nth(1)
            .map(|status| matches!(*status, "401" | "403" | "404"));
        match self.action.as_slice() {
            ["http-request", "auth" | "reject" | "silent-drop", ..]
            | ["tcp-request", "content", "reject" | "silent-drop", ..] => true,
            ["http-request", "deny" | "tarpit", ..] => forbids != Some(false),
            ["http-request", "return", ..] => forbids == Some(true),
            _ => false,
        }
    }

    /// Whether the condition limits the rule to paths that are not below `prefixes`.
    fn spares(&self, prefixes: &[String]) -> bool {
        let excludes =
            |term: &Term<'_>| term.is_negated == self.is_unless && term.tests_other_paths(prefixes);
        let mut alternatives = self.alternatives.iter();
        if self.is_unless {
            alternatives.any(|terms| !terms.is_empty() && terms.iter().all(excludes))
        } else {
            alternatives.all(|terms| terms.iter().any(excludes))
        }
    }

    /// Whether the rule hides no page from anyone. A rule that exempts some visitors may do so.
    fn only_limits_abuse(&self) -> bool {
        let is_limit = |terms: &Vec<Term<'_>>| {
            let concerns_all = |term: &Term<'_>| term.marks_abuse() || term.is_open_to_all();
            terms.iter().any(Term::marks_abuse) && terms.iter().all(concerns_all)
        };
        let asks_password = self.action.contains(&"auth");
        !self.is_unless && !asks_password && self.alternatives.iter().all(is_limit)
    }

    fn is_unconditional(&self) -> bool {
        self.alternatives.iter().all(Vec::is_empty)
    }

    /// Whether the rule applies to a request for lack of something that only some visitors have.
    fn applies_to_strangers(&self) -> bool {
        let mut holding = self
            .alternatives
            .iter()
            .filter(|terms| terms.iter().all(Term::holds_by_default));
        if self.is_unless {
            let mut terms = self.alternatives.iter().flatten();
            holding.next().is_none()
                && terms.any(|term| !term.holds_by_default() && !term.is_open_to_all())
        } else {
            holding.any(|terms| terms.is_empty() || !terms.iter().all(Term::is_open_to_all))
        }
    }

    /// The tests whose match helps a request to reach the application.
    pub fn admitting_tests(&self) -> Vec<&[&'a str]> {
        let stops = match self.action.as_slice() {
            ["http-request", "allow", ..] | ["tcp-request", "content", "accept", ..] => false,
            [
                "http-request",
                "deny" | "tarpit" | "return" | "redirect",
                ..,
            ]
            | ["redirect", ..] => true,
            _ if self.refuses() => true,
            _ => return Vec::new(),
        };
        let terms = self.alternatives.iter().flatten();
        let admitting = terms.filter(|term| (term.is_negated != self.is_unless) == stops);
        admitting
            .flat_map(|term| &term.tests)
            .map(Vec::as_slice)
            .collect()
    }
}
