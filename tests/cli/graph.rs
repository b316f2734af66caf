//! `grid graph`.

use crate::support::{all_current, schema};

#[test]
fn every_format_shows_machines_services_dependencies_and_state() {
    let bench = all_current();
    bench.file("notice.txt", "changed");
    let graph = |arguments: &[&str]| {
        String::from_utf8(bench.grid(arguments).exits(0).raw().to_vec()).unwrap()
    };
    let mermaid = graph(&["graph"]);
    for line in [
        "m_atlas[\"atlas<br>current\"]",
        "m_cygnus[\"cygnus<br>behind\"]",
        "s_accounts[(\"accounts<br>custom\")]",
        "s_billing --> s_accounts",
        "s_notice -.- m_cygnus",
    ] {
        assert!(mermaid.contains(line), "{line}\n{mermaid}");
    }
    let dot = graph(&["graph", "--format", "dot"]);
    for line in [
        "digraph \"try\" {",
        "label=\"cygnus\\nbehind\"",
        "s_billing -> s_accounts\n",
        "s_notice -> m_cygnus [style=dotted",
    ] {
        assert!(dot.contains(line), "{line}\n{dot}");
    }
    let json: serde_json::Value = serde_json::from_str(&graph(&["graph", "--json"])).unwrap();
    assert_eq!(json["machines"][2]["state"], "behind");
    assert_eq!(json["services"][1]["consumes"][0], "accounts");
    schema::hold("graph", &[json]);
}
