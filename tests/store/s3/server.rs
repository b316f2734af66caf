//! A real MinIO server on loopback, with an empty bucket named `grid`.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

const KEY: &str = "grid-test";
pub const SECRET: &str = "grid-test-secret";

/// The path of the server, for `require!`.
pub fn minio() -> &'static str {
    static PROGRAM: LazyLock<String> =
        LazyLock::new(|| crate::support::requirements::tool_program("minio"));
    &PROGRAM
}

pub struct Minio {
    directory: tempfile::TempDir,
    process: Child,
    pub port: u16,
    pub endpoint: String,
}

impl Minio {
    pub fn start() -> Self {
        Self::with_certificates(None)
    }

    /// Serves TLS if given a directory with `public.crt` and `private.key`.
    pub fn with_certificates(certificates: Option<&Path>) -> Self {
        // Another process may take the port before MinIO binds it.
        (0..3)
            .find_map(|_| Self::try_start(certificates))
            .expect("MinIO did not start")
    }

    fn try_start(certificates: Option<&Path>) -> Option<Self> {
        let address = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        let directory = tempfile::tempdir().unwrap();
        let process = Command::new(minio())
            .args(["server", "--quiet", "--address", &address.to_string()])
            .arg("--certs-dir")
            .arg(certificates.map_or(directory.path().join("certs"), Path::to_owned))
            .arg(directory.path().join("data"))
            .env_clear()
            .env("HOME", directory.path())
            .envs([
                ("MINIO_ROOT_USER", KEY),
                ("MINIO_ROOT_PASSWORD", SECRET),
                ("MINIO_UPDATE", "off"),
                ("MINIO_BROWSER", "off"),
                ("MINIO_CALLHOME_ENABLE", "off"),
                // Otherwise MinIO limits concurrent requests by the free memory.
                ("MINIO_API_REQUESTS_MAX", "256"),
                ("AWS_EC2_METADATA_DISABLED", "true"),
            ])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let scheme = certificates.map_or("http", |_| "https");
        let mut server = Self {
            directory,
            process,
            port: address.port(),
            endpoint: format!("{scheme}://{address}"),
        };
        let deadline = Instant::now() + Duration::from_secs(90);
        while server.curl("s3", "grid", &["-X", "PUT"]).is_none() {
            if Instant::now() > deadline || server.process.try_wait().unwrap().is_some() {
                return None;
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        Some(server)
    }

    /// The environment in which grid uses this server.
    pub fn variables(&self) -> BTreeMap<String, String> {
        let variables = [
            ("AWS_ENDPOINT_URL", self.endpoint.as_str()),
            ("AWS_ACCESS_KEY_ID", KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        variables
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    fn curl(&self, service: &str, path: &str, arguments: &[&str]) -> Option<Vec<u8>> {
        let mut curl = Command::new("curl");
        curl.args(["-fsk", "-m", "60", "--noproxy", "*", "--aws-sigv4"])
            .arg(format!("aws:amz:us-east-1:{service}"))
            .args(["-u", &format!("{KEY}:{SECRET}")])
            .arg(format!("{}/{}", self.endpoint, path.replace('@', "%40")))
            .args(arguments);
        if service == "s3" {
            curl.args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
        }
        let output = curl.output().unwrap();
        output.status.success().then_some(output.stdout)
    }

    pub fn get(&self, key: &str) -> Option<Vec<u8>> {
        self.curl("s3", &format!("grid/{key}"), &[])
    }

    pub fn put(&self, key: &str, bytes: &[u8]) {
        let file = self.directory.path().join("upload");
        std::fs::write(&file, bytes).unwrap();
        self.curl(
            "s3",
            &format!("grid/{key}"),
            &["-T", file.to_str().unwrap()],
        )
        .unwrap();
    }

    pub fn delete(&self, key: &str) {
        self.curl("s3", &format!("grid/{key}"), &["-X", "DELETE"])
            .unwrap();
    }

    pub fn enable_versioning(&self) {
        let setting = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        self.curl("s3", "grid?versioning=", &["-X", "PUT", "-d", setting])
            .unwrap();
    }

    /// The directory in which MinIO keeps an object or a prefix.
    pub fn path(&self, key: &str) -> PathBuf {
        self.directory.path().join("data/grid").join(key)
    }

    /// The keys of the packs of the store at `prefix`.
    pub fn packs(&self, prefix: &str) -> Vec<String> {
        let entries = std::fs::read_dir(self.path(&format!("{prefix}/@packs")));
        let mut keys: Vec<String> = (entries.into_iter().flatten().flatten())
            .map(|entry| format!("{prefix}/@packs/{}", entry.file_name().display()))
            .collect();
        keys.sort();
        keys
    }

    /// The first line of the root of the store at `prefix`.
    pub fn root(&self, prefix: &str) -> serde_json::Value {
        let root = self.get(&format!("{prefix}/@root")).unwrap();
        serde_json::from_slice(root.split(|byte| *byte == b'\n').next().unwrap()).unwrap()
    }

    /// A response to AssumeRoleWithWebIdentity, with real credentials that allow only `actions`, a JSON list.
    pub fn assume_role(&self, actions: &str) -> String {
        let policy = format!(
            r#"Policy={{"Version":"2012-10-17","Statement":[{{"Effect":"Allow","Action":{actions},"Resource":["arn:aws:s3:::*"]}}]}}"#
        );
        let form = [
            "-d",
            "Action=AssumeRole&Version=2011-06-15",
            "--data-urlencode",
            &policy,
        ];
        let response = String::from_utf8(self.curl("sts", "", &form).unwrap()).unwrap();
        response.replace("AssumeRoleRes", "AssumeRoleWithWebIdentityRes")
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
