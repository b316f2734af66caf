//! Edits of each TOML syntax in which a key can be written.

use super::*;

fn nodes(text: &str, names: &[&str]) -> String {
    let new = match names {
        [] => None,
        [one] => Some(("node", Value::from(*one))),
        more => Some(("nodes", Value::Array(more.iter().copied().collect()))),
    };
    let target = Target {
        section: "services",
        names: &["billing"],
        old: &["node", "nodes"],
    };
    set(text, target, new).unwrap()
}

const FULL: &str = "\
# Who sends the invoices.
[services.billing]    # maria's

# It has to be near the customers.
node   =   \"atlas\"   # since May
apply = [\"true\"]

[services.other]
node = \"atlas\"
";

#[test]
fn key_is_replaced_in_place() {
    insta::assert_snapshot!(nodes(FULL, &["borealis"]), @r#"
    # Who sends the invoices.
    [services.billing]    # maria's

    # It has to be near the customers.
    node   =   "borealis"   # since May
    apply = ["true"]

    [services.other]
    node = "atlas"
    "#);
    insta::assert_snapshot!(nodes(FULL, &["borealis", "@eu"]), @r#"
    # Who sends the invoices.
    [services.billing]    # maria's

    # It has to be near the customers.
    nodes   =   ["borealis", "@eu"]   # since May
    apply = ["true"]

    [services.other]
    node = "atlas"
    "#);
}

#[test]
fn removing_key_keeps_comments() {
    insta::assert_snapshot!(nodes(FULL, &[]), @r#"
    # Who sends the invoices.
    [services.billing]    # maria's

    # It has to be near the customers.
    # since May
    apply = ["true"]

    [services.other]
    node = "atlas"
    "#);
    let bare = "[services.billing]\nnode = \"atlas\"\napply = [\"true\"]\n";
    assert_eq!(nodes(bare, &[]), "[services.billing]\napply = [\"true\"]\n");
    let last = "[services.billing]\nnode = \"atlas\"";
    assert_eq!(nodes(last, &[]), "[services.billing]\n");
}

#[test]
fn a_key_is_added_below_its_header() {
    let text = "[services.billing] # maria's\n  apply = [\"true\"]\n[services.billing.limits]\n";
    insta::assert_snapshot!(nodes(text, &["atlas"]), @r#"
    [services.billing] # maria's
      node = "atlas"
      apply = ["true"]
    [services.billing.limits]
    "#);
    assert_eq!(
        nodes("[services.billing]", &["atlas"]),
        "[services.billing]\nnode = \"atlas\"\n"
    );
}

#[test]
fn line_endings_are_preserved() {
    let text = "[services.billing]\r\napply = [\"true\"]\r\n";
    let with = nodes(text, &["atlas"]);
    assert_eq!(
        with,
        "[services.billing]\r\nnode = \"atlas\"\r\napply = [\"true\"]\r\n"
    );
    assert_eq!(nodes(&with, &[]), text);
    for text in [
        "[services]\nbilling = { apply = [\"true\"] } # x\n[nodes.atlas]\n",
        "[services.billing]\nnodes = [\n  \"atlas\", # first\n  \"cygnus\",\n]\n",
        "[mesh]\n[[services.billing.files]] # x\npath = \"a\"\n",
    ] {
        let changed = nodes(text, &["atlas", "borealis"]);
        assert_ne!(changed, text);
        let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
        assert_eq!(
            nodes(&windows(text), &["atlas", "borealis"]),
            windows(&changed)
        );
    }
}

#[test]
fn multiline_array_keeps_layout_and_comments() {
    let text = "\
[services.billing]
nodes = [
  \"atlas\",     # the first
  \"borealis\",  # the second
  \"eridanus\",  # the third
]
";
    insta::assert_snapshot!(nodes(text, &["atlas", "eridanus", "@eu"]), @r#"
    [services.billing]
    nodes = [
      "atlas",     # the first
      "eridanus",  # the third
      "@eu",
    ]
    "#);
    let text = "[services.billing]\nnodes = [\n  \"atlas\",\n  \"borealis\"\n]\n";
    insta::assert_snapshot!(nodes(text, &["atlas", "borealis", "eridanus"]), @r#"
    [services.billing]
    nodes = [
      "atlas",
      "borealis",
      "eridanus"
    ]
    "#);
    insta::assert_snapshot!(nodes(text, &["eridanus"]), @r#"
    [services.billing]
    node = "eridanus"
    "#);
}

#[test]
fn inline_dotted_and_implicit_tables_are_edited() {
    let inline = "services.billing = { apply = [\"true\"], node = \"atlas\" } # x\n";
    insta::assert_snapshot!(nodes(inline, &["borealis"]), @r#"services.billing = { apply = ["true"], node = "borealis" } # x"#);
    insta::assert_snapshot!(nodes(inline, &[]), @r#"services.billing = { apply = ["true"] } # x"#);
    let inline = "[services]\nbilling = { apply = [\"true\"] } # x\n";
    insta::assert_snapshot!(nodes(inline, &["borealis"]), @r#"
    [services]
    billing = { apply = ["true"], node = "borealis" } # x
    "#);
    let dotted = "services.billing.node = \"atlas\" # x\nservices.billing.apply = [\"true\"]\n";
    insta::assert_snapshot!(nodes(dotted, &["borealis"]), @r#"
    services.billing.node = "borealis" # x
    services.billing.apply = ["true"]
    "#);
    insta::assert_snapshot!(nodes(dotted, &[]), @r#"
    # x
    services.billing.apply = ["true"]
    "#);
    let implied = "[[services.billing.files]] # x\npath = \"a\"\ncontent = \"b\"\n";
    insta::assert_snapshot!(nodes(implied, &["atlas"]), @r#"
    [services.billing]
    node = "atlas"
    [[services.billing.files]] # x
    path = "a"
    content = "b"
    "#);
}

#[test]
fn subtable_is_replaced_by_key() {
    let text = "[nodes.atlas]\nuser = \"x\"\n[nodes.atlas.hold] # y\nreason = \"z\"\n[nodes.b]\n";
    let target = Target {
        section: "nodes",
        names: &["atlas"],
        old: &["hold"],
    };
    insta::assert_snapshot!(set(text, target, Some(("hold", "now".into()))).unwrap(), @r#"
    [nodes.atlas]
    hold = "now"
    user = "x"
    # y
    [nodes.b]
    "#);
    insta::assert_snapshot!(set(text, target, None).unwrap(), @r#"
    [nodes.atlas]
    user = "x"
    # y
    [nodes.b]
    "#);
}

#[test]
fn missing_table_is_not_created() {
    let target = Target {
        section: "nodes",
        names: &["atlas"],
        old: &["hold"],
    };
    assert_eq!(set("[nodes.b]\n", target, None), None);
}

#[test]
fn comments_on_dotted_keys_are_preserved() {
    let text = "\
[services]
# on a
billing.apply = [\"true\"] # x
# on b
billing.node = \"b\" # y
";
    insta::assert_snapshot!(nodes(text, &[]), @r#"
    [services]
    # on a
    billing.apply = ["true"] # x
    # on b
    # y
    "#);
    insta::assert_snapshot!(nodes("[services]\nbilling.node = \"b\" # y\n", &[]), @"
    [services]
    billing = {} # y
    ");
    let text =
        "[nodes.atlas]\n# why\nhold.reason = \"x\" # y\n# when\nhold.until = 2026-12-01 # z\n";
    let target = Target {
        section: "nodes",
        names: &["atlas"],
        old: &["hold"],
    };
    insta::assert_snapshot!(set(text, target, Some(("hold", "now".into()))).unwrap(), @r#"
    [nodes.atlas]
    # why
    hold = "now" # y
    # when
    # z
    "#);
    insta::assert_snapshot!(set(text, target, None).unwrap(), @"
    [nodes.atlas]
    # why
    # y
    # when
    # z
    ");
}

#[test]
fn several_tables_in_one_inline_table_are_edited_together() {
    let without_hold = |text: &str| {
        let target = Target {
            section: "nodes",
            names: &["a", "b", "c"],
            old: &["hold"],
        };
        set(text, target, None).unwrap()
    };
    let text = "nodes = { a.user = \"x\", a.hold = \"y\", b.user = \"x\", b.hold = \"y\" }\n";
    insta::assert_snapshot!(without_hold(text), @r#"nodes = { a.user = "x", b.user = "x" }"#);
    let text = "nodes = { a.user = \"x\", b.user = \"x\", a.hold = \"y\", b.hold = \"y\" }\n";
    let left: toml::Table = without_hold(text).parse().unwrap();
    let meant = "nodes = { a.user = \"x\", b.user = \"x\" }".parse();
    assert_eq!(Ok(left), meant);
}
