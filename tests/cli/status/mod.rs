//! The overview, the single machine and the metrics of `grid status`, and `grid history --node`.

mod journal;
mod metrics;
mod terminal;
mod versions;

use serde_json::Value;

use crate::support::{Bench, schema};

/// `app` on `count` machines from web1. Its `apply` fails for the content "bad for NODE" of the file `build`.
pub(super) fn shop(count: usize, keys: &str) -> Bench {
    let nodes =
        (1..=count).map(|n| format!("web{n} = {{ root = 'machines/web{n}', tags = ['web'] }}\n"));
    let bench = Bench::new(&format!(
        r#"mesh.name = 'shop'
defaults.courier = 'local'
[nodes]
{}
[services.app]
nodes = ['@web']
files = [{{ path = 'build', source = 'build' }}, {{ path = 'node', template = 'node.j2' }}]
apply = ['sh', '-c', '! grep -qw "bad for.*$(cat node)" build']
{keys}
"#,
        nodes.collect::<String>()
    ));
    bench.file("node.j2", "{{ node.name }}");
    push_build(&bench, "1", 0);
    bench
}

#[track_caller]
pub(super) fn push_build(bench: &Bench, build: &str, exit: i32) -> crate::support::Seen {
    bench.file("build", build);
    bench.grid(&["push", "--behind"]).exits(exit)
}

fn json(bench: &Bench, nodes: &[&str]) -> Value {
    let seen = bench
        .grid(&[&["status", "--json"], nodes].concat())
        .exits(0);
    let document = serde_json::from_slice(seen.raw()).unwrap();
    schema::hold("status", std::slice::from_ref(&document));
    document
}

/// Removes the padding of columns and the ages, which vary.
fn squeezed(text: &str) -> String {
    let age = regex::Regex::new(r"just now|\d+ (s|min) ago").unwrap();
    let text = age.replace_all(text, "AGE");
    let lines = text
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n");
    lines.collect()
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let squeezed = squeezed(text);
    let mut rest = squeezed.as_str();
    for part in parts {
        let found = rest.split_once(part);
        rest = found
            .unwrap_or_else(|| panic!("{part:?} is missing or out of order:\n{text}"))
            .1;
    }
}
