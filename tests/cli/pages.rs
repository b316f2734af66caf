//! The check of `web.pages`, against a local server. The bed `web-pages` covers the rollback and the balancer.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;

fn respond(head: &[String]) -> String {
    let has = |line: &str| head.iter().any(|other| other == line);
    let path = head[0].split(' ').nth(1).unwrap();
    if let Some(target) = path.strip_prefix("/go?") {
        return format!("302 Found\r\nLocation: {target}");
    }
    let response = match path {
        "/?v2" if has("X-Forwarded-Prefix: /v2") => "200 OK",
        "/prefixed" if has("X-Forwarded-Prefix: /api") => "200 OK",
        "/ok" if has("Host: shop.example") && has("X-Forwarded-Proto: https") => "200 OK",
        "/missing" | "/api/broken" => "404 Not Found",
        "/hints" => "103 Early Hints\r\n\r\nHTTP/1.1 502 Bad Gateway",
        "/absolute" => "302 Found\r\nlocation: https://WWW.shop.example:443/error?token=secret#top",
        "/a/b/relative" => "303 See Other\r\nLocation: .././../ok",
        "/a/sibling" => "307\r\nLocation: error",
        "/away" => "302 Found\r\nLocation: https://shop.example.invalid/error",
        "/loop" => "301 Moved\r\nLocation: /loop",
        "/session" if has("Cookie: id=1") => "200 OK",
        "/session" => "302 Found\r\nSet-Cookie: id=1; Path=/\r\nLocation: /session",
        "/silent" => "",
        _ => "500 Internal Server Error",
    };
    response.to_owned()
}

/// Each case has a page and its problem, which is empty if the page passes.
fn assert_pages(variables: &[(&str, &str)], cases: &[(&str, &str)]) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let response = respond(
                &lines
                    .take_while(|line| !line.is_empty())
                    .collect::<Vec<_>>(),
            );
            if !response.is_empty() {
                drop(write!(client, "HTTP/1.1 {response}\r\n\r\nbody"));
            }
        }
    });
    let script = concat!(
        include_str!("../../src/shell_library/prelude.sh"),
        include_str!("../../src/shell_library/page.sh"),
        include_str!("../../src/shell_library/verdicts.sh"),
        include_str!("../../src/compose/web/pages.sh"),
        "check_pages '' /ok \"$0\" 2>&1"
    );
    for (path, problem) in cases.iter().copied() {
        let output = Command::new("sh")
            .args(["-c", script, path])
            .env("port", port.to_string())
            .env("domains", "shop.example www.shop.example")
            .env("scheme", "https")
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        assert_eq!(
            output.status.success(),
            problem.is_empty(),
            "{path}: {output:?}"
        );
        assert!(
            String::from_utf8_lossy(&output.stdout).contains(problem),
            "{path}: {output:?}"
        );
    }
}

#[test]
fn a_page_passes_if_its_redirects_end_below_status_500() {
    let cases = [
        ("/missing", ""),
        ("/away", ""),
        ("/session", ""),
        ("/a/b/relative", ""),
        ("/", "https://shop.example/ answered with status 500"),
        ("/hints", "status 502"),
        (
            "/absolute",
            "to https://www.shop.example/error, which answered with status 500",
        ),
        ("/a/sibling", "to https://shop.example/a/error, which"),
        ("/loop", "still redirects after 10 requests"),
        ("/silent", "gave no HTTP response"),
    ];
    assert_pages(&[], &cases);
}

#[test]
fn a_redirect_to_the_path_of_another_service_passes() {
    let of_parent = [
        ("/go?/api/error", ""),
        ("/go?https://www.shop.example/api?a", ""),
        ("/go?/apiary", "status 500"),
        ("/go?/api/../error", "status 500"),
        ("/api/error", "status 500"),
    ];
    assert_pages(&[("other_prefixes", "/blog /api")], &of_parent);
    let of_path = [
        ("/go?/error", ""),
        ("/go?/api/staff/error", ""),
        ("/go?/api/broken", ""),
        ("/go?/api/ok", "status 500"),
        ("/go?/api/staff/own", "status 500"),
    ];
    let prefixes = [
        ("own_prefixes", "/api/staff/own /api"),
        ("other_prefixes", "/api/staff"),
    ];
    assert_pages(&prefixes, &of_path);
}

#[test]
fn a_redirect_loses_the_prefix_that_the_balancer_strips() {
    let cases = [
        ("/prefixed", ""),
        ("/go?/api/ok", ""),
        ("/go?/v2?v2", ""),
        ("/go?/error", ""),
        ("/go?../error", ""),
        (
            "/go?/api/broken",
            "/api/broken, which answered with status 500",
        ),
        ("/go?broken", "/api/broken, which answered with status 500"),
    ];
    assert_pages(&[("own_prefixes", "/api /v2"), ("strips", "1")], &cases);
}
