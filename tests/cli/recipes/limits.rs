//! Large inputs are read whole, or their limit is named.

use super::init;

#[test]
fn a_large_manifest_is_never_cut() {
    for (mebibytes, expected) in [
        (2, r#"["npm", "run", "start"]"#),
        (16, "package.json: the limit is 16 MiB"),
    ] {
        let package = format!(
            r#"{{"a": "{}", "scripts": {{"start": "node ."}}}}"#,
            "x".repeat(mebibytes << 20)
        );
        init(&[("package.json", &package)], &[expected]);
    }
}

#[test]
fn the_expansion_of_variables_is_limited() {
    let text = format!(
        "FROM a\nENV A={}\nENV B={}",
        "x".repeat(40_000),
        "$A".repeat(50_000)
    );
    init(&[("Dockerfile", &text)], &["expand to more than 1 MiB"]);
}

#[test]
fn many_stages_and_volumes_are_read() {
    let stages = (0..20_000).map(|n| format!("FROM s{n} AS s{}\nVOLUME /v{n}\n", n + 1));
    let text = format!("FROM a AS s0\nEXPOSE 81\n{}", stages.collect::<String>());
    init(
        &[("Dockerfile", &text)],
        &["port = 81", "only 64 of 20000 volumes"],
    );
}
