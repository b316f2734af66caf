//! The names of backups in a bucket, and the listings through which they are found.

use super::buckets::{in_bucket, intercept};
use super::locations::Backups;
use super::mesh::lose;
use super::{assert_data, json, with_data, write};
use crate::store::s3::proxy::{self, Request};
use crate::store::s3::server::minio;

const STAGING: &str = "nodes.m.root = 's'\nnodes.n.root = 't'\n";

#[test]
fn backups_that_start_together_get_names_of_their_own() {
    require!(minio(), "curl", "faketime");
    let mut bench = in_bucket();
    bench.file("env/staging.toml", STAGING);
    bench.grid(&["--env", "staging", "push", "--all"]).exits(0);
    write(&bench, "s", "staging");
    // Both see the same time, and neither sees the other before it writes.
    let now = jiff::Timestamp::now().strftime("%F %T").to_string();
    intercept(&mut bench, |request| {
        if request.line.contains("prefix=safe%2Fshop-2") && request.line.ends_with('Z') {
            proxy::response(200, "<ListBucketResult></ListBucketResult>")
        } else {
            request.forward()
        }
    });
    for environment in [&[][..], &["--env", "staging"]] {
        let arguments = [environment, &["backup", "--all", bench.parent]].concat();
        let mut command = bench.command(&arguments);
        command.envs(crate::support::clock::off_by(&now));
        command.envs([("TZ", "UTC"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]);
        bench.seen(command.output().unwrap(), &arguments).exits(0);
    }
    let names = bench.names_in(bench.parent);
    let seconds: Vec<_> = names.iter().map(|name| name.split('Z').next()).collect();
    assert!(
        matches!(seconds[..], [one, other] if one == other),
        "{names:?}"
    );
    lose(&bench, &["m"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn a_recovery_refuses_the_archive_of_another_environment_or_mesh() {
    let bench = with_data("");
    let own = super::mesh::save(&bench, 0);
    let archive = format!("{own}/app.age");
    bench.file("env/staging.toml", STAGING);
    bench.file(
        "env/other.toml",
        "mesh.name = 'other'\nnodes.m.root = 'o'\nnodes.n.root = 'p'\n",
    );
    lose(&bench, &["m"]);
    for (environment, origin) in [
        ("staging", "shop with --env staging"),
        ("other", "the mesh other"),
    ] {
        bench
            .grid(&["--env", environment, "push", "--all"])
            .exits(0);
        bench
            .grid(&["--env", environment, "backup", "app", &archive, "--yes"])
            .exits(0);
        for source in ["safe", &own] {
            bench
                .grid(&["restore", "--all", source, "--yes"])
                .exits(1)
                .prints(origin);
        }
    }
    assert!(!bench.path("m").exists());
    bench.grid(&["push", "--all"]).exits(4);
    bench.grid(&["restore", "app", &archive, "--yes"]).exits(0);
}

#[test]
fn a_backup_refuses_an_endpoint_that_leads_to_another_bucket() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let endpoint = format!("{}/grid", intercept(&mut bench, Request::forward).endpoint);
    bench.variables.insert("AWS_ENDPOINT_URL".into(), endpoint);
    bench
        .variables
        .insert("AWS_VIRTUAL_HOSTED_STYLE_REQUEST".into(), "true".into());
    for subject in ["--all", "app"] {
        let seen = bench.grid(&["backup", subject, "s3://other/safe"]);
        seen.exits(1)
            .prints("the endpoint leads to the bucket grid");
    }
    assert!(!bench.has(bench.parent));
    bench.save(0);
    lose(&bench, &["m"]);
    bench
        .grid(&["restore", "--all", "s3://other/safe", "--yes"])
        .exits(0);
    assert_data(&bench, "m", "first");
}

/// Cuts each listing after its first entry that follows `start-after`, and gives no token.
fn cut_listings(bench: &mut Backups, continues: bool) {
    let entry = regex::Regex::new(
        "<Contents><Key>(.*?)<.*?</Contents>|<CommonPrefixes><Prefix>(.*?)<.*?</CommonPrefixes>",
    )
    .unwrap();
    intercept(bench, move |request| {
        let is_listing = request.line.contains("list-type=2");
        if !is_listing {
            return request.forward();
        }
        if !continues && request.line.contains("start-after") {
            return page("", true);
        }
        let text = String::from_utf8(request.forward()).unwrap();
        let mut entries: Vec<_> = entry
            .captures_iter(&text)
            .map(|found| found.extract())
            .collect();
        entries.sort_by_key(|(_, [name])| *name);
        page(
            entries.first().map_or("", |(entry, _)| *entry),
            entries.len() > 1,
        )
    });
}

fn page(entry: &str, is_truncated: bool) -> Vec<u8> {
    let body = format!(
        "<ListBucketResult><Name>grid</Name><IsTruncated>{is_truncated}</IsTruncated>{entry}</ListBucketResult>"
    );
    proxy::response(200, &body)
}

#[test]
fn a_listing_without_a_token_is_continued_or_else_not_trusted() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let old = [bench.save(0), bench.save(0)];
    write(&bench, "m", "second");
    cut_listings(&mut bench, false);
    let seen = bench.back_up(&["--keep", "1", "--json"]).exits(0);
    let saved = json("backup", seen.prints("lists only some of the backups"));
    assert_eq!(bench.count(), 3);
    lose(&bench, &["m"]);
    bench
        .recover()
        .exits(1)
        .prints("name the backup to restore");
    let newest = saved["directory"].as_str().unwrap();
    bench.grid(&["restore", "--all", newest, "--yes"]).exits(0);
    assert_data(&bench, "m", "second");

    cut_listings(&mut bench, true);
    lose(&bench, &["m"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "second");
    bench.save(0);
    assert!(bench.has(newest) && !old.iter().any(|one| bench.has(one)));
}

/// Fails each read of the index of `backup`.
fn break_index(bench: &mut Backups, backup: &str) {
    let index = format!("{}/index.json", backup.trim_start_matches("s3://"));
    intercept(bench, move |request| {
        if request.line.ends_with(&index) {
            proxy::error(403, "KMS.DisabledException")
        } else {
            request.forward()
        }
    });
}

#[test]
fn an_unreadable_backup_stops_a_recovery_only_if_it_may_have_newer_data() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let old = bench.save(0);
    break_index(&mut bench, &old);
    write(&bench, "m", "second");
    let newer = bench.save(0);
    bench
        .back_up(&["--keep", "2"])
        .exits(0)
        .prints(&format!("{old} is skipped"));
    assert!(bench.has(&old));
    lose(&bench, &["m"]);
    bench
        .recover()
        .exits(0)
        .prints(&format!("{old} is skipped"));
    assert_data(&bench, "m", "second");

    let newest = format!(
        "{}/{}",
        bench.parent,
        bench.names_in(bench.parent).pop().unwrap()
    );
    break_index(&mut bench, &newest);
    bench
        .recover()
        .exits(1)
        .prints(&format!("failed to read {newest}"));
    for path in ["media/a'b", "var/my db"] {
        let link = bench.path(&format!("m/current/services/app/{path}"));
        std::fs::remove_file(link.canonicalize().unwrap()).unwrap();
    }
    bench
        .back_up(&[])
        .exits(0)
        .prints(&format!("unlike in {newer}"));
    bench
        .recover()
        .exits(1)
        .prints("may have the last data of app");
}

#[test]
fn objects_with_odd_names_block_nothing() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let old = bench.save(0);
    for name in [
        format!("{old}/Icon%0D"),
        format!("{}/shop-%09/a", bench.parent),
    ] {
        bench.put(&name, b"text");
    }
    intercept(&mut bench, Request::forward);
    lose(&bench, &["m"]);
    bench.recover().exits(0);
    write(&bench, "m", "second");
    bench
        .back_up(&["--keep", "1"])
        .exits(0)
        .prints(&format!("removed {old}"));
    lose(&bench, &["m"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "second");
}
