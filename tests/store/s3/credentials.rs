//! URLs, variables, credentials, permissions and TLS.

use super::proxy::{self, Proxy, Request};
use super::server::{Minio, SECRET, minio};
use crate::store::contract::{Fixture, PASSWORD, says};
use crate::support::requirements::exhaustive;

const NO_KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", ""), ("AWS_SECRET_ACCESS_KEY", "")];
const EXPORT: &str = r#"eval "$(aws configure export-credentials --format env)""#;

#[test]
fn invalid_settings_fail_before_any_request() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let proxy = Proxy::new(&server, Request::forward);
    let status = |variables: &[(&str, &str)]| {
        f.with(&[&[proxy.variable()][..], variables].concat(), "status")
    };
    for (url, text) in [
        ("s3://", "expected a bucket name"),
        ("s3://127.0.0.1:9000/grid", "belongs in $AWS_ENDPOINT_URL"),
        (
            "s3://key:hunter2/x@grid/mesh",
            "must not contain credentials",
        ),
        ("s3:/grid/mesh", "or s3://BUCKET/PREFIX"),
        ("s3://grid/a/../b", "the prefix must be"),
        ("s3://grid/a//b", "the prefix must be"),
        ("s3://grid/mesh/@packs", "the prefix must be"),
        ("s3://grid/mesh?region=x", "the prefix must be"),
    ] {
        let seen = status(&[("GRID_STORE", url)]);
        assert!(!seen.all().contains("hunter2"));
        says(seen, 2, text);
    }
    for (variable, text) in [
        (("AWS_SECRET_ACCESS_KEY", ""), "must be set together"),
        (("AWS_SESSION_TOKEN", "a\nb"), "contains whitespace"),
        (("AWS_REGION", "eu west"), "must be a region"),
        (("AWS_ENDPOINT_URL", "127.0.0.1:9000"), "must be a URL"),
        (
            ("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:99999"),
            "must be a URL",
        ),
        (("GRID_S3_LEASE", "1"), "from 2 to 3600"),
    ] {
        says(status(&[variable]), 1, text);
    }
    let home = f.bench.path("operator");
    std::fs::create_dir_all(home.join(".aws")).unwrap();
    let metadata = ("AWS_EC2_METADATA_SERVICE_ENDPOINT", proxy.endpoint.as_str());
    for (variable, text) in [
        (("AWS_REGION", ""), "no AWS credentials found"),
        (("AWS_PROFILE", "prod"), "does not read ~/.aws"),
        (("HOME", home.to_str().unwrap()), EXPORT),
        (("AWS_SHARED_CREDENTIALS_FILE", "keys"), EXPORT),
        (
            ("AWS_WEB_IDENTITY_TOKEN_FILE", "token"),
            "needs $AWS_ROLE_ARN",
        ),
    ] {
        says(
            status(&[NO_KEYS[0], NO_KEYS[1], metadata, variable]),
            1,
            text,
        );
    }
    assert_eq!(proxy.take_requests(), Vec::<String>::new());
    assert!(!f.bench.path(".grid").exists() && !f.bench.path("s3:").exists());

    // The metadata service is a mock without a role.
    let roleless = Proxy::new(&server, |_| proxy::response(404, ""));
    for (home, has_advice) in [(home, true), (f.bench.path("nobody"), false)] {
        let seen = status(&[
            NO_KEYS[0],
            NO_KEYS[1],
            ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &roleless.endpoint),
            ("AWS_EC2_METADATA_DISABLED", "false"),
            ("HOME", home.to_str().unwrap()),
        ]);
        assert_eq!(seen.all().contains(EXPORT), has_advice, "{}", seen.all());
        says(seen, 1, "EC2 metadata service");
    }
}

#[test]
fn bad_credentials_and_a_missing_bucket_are_never_an_empty_store() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let moved = Proxy::new(&server, |_| {
        let body =
            "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>";
        proxy::response(400, body)
    });
    for (variable, text) in [
        (("AWS_ACCESS_KEY_ID", "nobody"), "S3 authentication failed"),
        (
            ("AWS_SECRET_ACCESS_KEY", "hunter2"),
            "S3 authentication failed",
        ),
        (("AWS_SESSION_TOKEN", "hunter2"), "S3 authentication failed"),
        (
            ("GRID_STORE", "s3://absent/mesh"),
            "the bucket does not exist",
        ),
        (moved.variable(), "is in the region eu-west-1"),
    ] {
        for line in ["status", "push --all --wait", "unlock"] {
            let seen = f.with(&[variable], line);
            assert!(!seen.all().contains("hunter2") && !seen.all().contains(SECRET));
            says(seen, 1, text);
        }
    }
    assert!(!f.bench.path("machines").exists() && !f.bench.path(".grid").exists());
}

#[test]
fn a_read_only_web_identity_can_plan_but_not_push() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let credentials = server.assume_role(r#"["s3:GetObject","s3:ListBucket"]"#);
    let sts = Proxy::new(&server, move |request| {
        if request.line.contains("WebIdentityToken=valid-jwt") {
            proxy::response(200, &credentials)
        } else {
            proxy::error(400, "InvalidIdentityToken")
        }
    });
    let with_token = |file: &str, line: &str| {
        let variables = [
            NO_KEYS[0],
            NO_KEYS[1],
            ("AWS_WEB_IDENTITY_TOKEN_FILE", file),
            ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/plan"),
            ("AWS_ENDPOINT_URL_STS", sts.endpoint.as_str()),
        ];
        f.with(&variables, line)
    };
    f.bench.file("valid", "valid-jwt");
    says(with_token("valid", "plan"), 0, "no store found");
    assert_eq!(sts.take_requests().len(), 1);
    says(with_token("valid", "push --all"), 1, "S3 denied access");

    f.grid("push --all").exits(0);
    f.bench.file("notice.txt", "changed");
    for line in ["plan", "diff", "status", "history", "store export backup"] {
        with_token("valid", line).exits(0);
    }
    says(with_token("valid", "push --all"), 1, "s3:PutObject");

    f.bench.file("expired", "expired-jwt");
    let seen = with_token("expired", "plan");
    assert!(!seen.all().contains("expired-jwt"));
    says(seen, 1, "web identity: HTTP 400 InvalidIdentityToken");
    says(with_token("absent", "plan"), 1, "token file 'absent'");
}

#[test]
fn a_container_endpoint_takes_a_token_a_token_file_or_neither() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let role = server.assume_role(r#"["s3:*"]"#);
    let element = |name: &str| {
        let (_, rest) = role.split_once(&format!("<{name}>")).unwrap();
        rest.split_once('<').unwrap().0.to_owned()
    };
    let lasting = serde_json::json!({
        "AccessKeyId": element("AccessKeyId"),
        "SecretAccessKey": element("SecretAccessKey"),
        "Token": element("SessionToken"),
        "Expiration": element("Expiration"),
    });
    let agent = Proxy::new(&server, move |request| {
        let mut issued = lasting.clone();
        match (request.line.as_str(), request.header("authorization")) {
            ("GET /open", None) | ("GET /guarded", Some("Bearer valid")) => {}
            ("GET /expiring", _) => issued["Expiration"] = "2020-01-01T00:00:00Z".into(),
            ("GET /broken", _) => issued["Token"] = "hunter2\n".into(),
            _ => return proxy::response(401, ""),
        }
        proxy::response(200, &issued.to_string())
    });
    let status = |path: &str, variables: &[(&str, &str)]| {
        let url = format!("{}/{path}", agent.endpoint);
        let url = [("AWS_CONTAINER_CREDENTIALS_FULL_URI", url.as_str())];
        let seen = f.with(&[&NO_KEYS[..], &url, variables].concat(), "status");
        assert!(!seen.all().contains("hunter2"));
        (seen, agent.take_requests().len())
    };
    let token = |text| ("AWS_CONTAINER_AUTHORIZATION_TOKEN", text);
    let file = |path| ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", path);
    f.bench.file("token", "Bearer valid\n");
    for (path, variables) in [
        ("open", &[][..]),
        ("guarded", &[token("Bearer valid")]),
        ("guarded", &[token("hunter2"), file("token")]),
    ] {
        let (seen, requests) = status(path, variables);
        says(seen, 0, "no store found");
        assert_eq!(requests, 1);
    }
    assert!(status("expiring", &[]).1 > 1);
    for (path, variable, text) in [
        ("guarded", token("hunter2"), "endpoint: HTTP 401"),
        ("guarded", token("hunter2\nx"), "contains a line break"),
        ("guarded", file("absent"), "token file absent"),
        ("broken", token(""), "no valid credentials"),
    ] {
        says(status(path, &[variable]).0, 1, text);
    }
}

#[test]
fn tls_uses_the_ca_bundle_and_the_https_proxy() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let directory = tempfile::tempdir().unwrap();
    let [ours, other] =
        [(); 2].map(|()| rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap());
    let write = |name: &str, text: String| {
        let path = directory.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    write("private.key", ours.signing_key.serialize_pem());
    let trusted = write("public.crt", ours.cert.pem());
    let untrusted = write("other.pem", other.cert.pem());
    let server = Minio::with_certificates(Some(directory.path()));
    let f = Fixture::on_s3(&server, "mesh");
    for (bundle, text) in [
        (untrusted.as_str(), "invalid peer certificate"),
        ("absent", "failed to read $AWS_CA_BUNDLE"),
    ] {
        let seen = f.with(&[("AWS_CA_BUNDLE", bundle)], "status");
        assert!(seen.all().contains("TLS handshake"), "{}", seen.all());
        says(seen, 1, text);
    }
    let bundle = ("AWS_CA_BUNDLE", trusted.as_str());
    f.with(&[bundle], "push --all").exits(0);
    assert!(f.bench.path(PASSWORD).exists());
    let proxy = Proxy::new(&server, Request::forward);
    let variables = [bundle, ("HTTPS_PROXY", proxy.endpoint.as_str())];
    f.with(&variables, "status --exit-code").exits(0);
    assert!(proxy.take_requests()[0].starts_with("CONNECT 127.0.0.1"));
}
