//! The endpoint, credentials and timeouts for S3, from environment variables.

use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use object_store::RetryConfig;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::signer::Url;

use super::container::{Authorization, ContainerCredentials};
use super::transport::Transport;
use crate::store::error::root_cause;
use crate::store::variables;
use crate::types::is_loopback;

/// Looks up an environment variable.
pub(in crate::store) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Options that `object_store` interprets.
const OPTIONS: [&str; 6] = [
    "AWS_VIRTUAL_HOSTED_STYLE_REQUEST",
    "AWS_SERVER_SIDE_ENCRYPTION",
    "AWS_SSE_KMS_KEY_ID",
    "AWS_REQUEST_PAYER",
    "AWS_CHECKSUM_ALGORITHM",
    "AWS_DISABLE_BULK_DELETE",
];
/// Outside EC2, the metadata address usually drops packets.
const METADATA_TIMEOUT: Duration = Duration::from_secs(3);
/// The credential agents of ECS and EKS.
const AGENT_HOSTS: [&str; 3] = ["169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"];
const PROFILE_ADVICE: &str =
    "; grid does not read ~/.aws: run `eval \"$(aws configure export-credentials --format env)\"`";

pub(super) struct Settings {
    pub store: AmazonS3,
    pub transport: Transport,
    /// Where the credentials come from, for messages.
    pub credential_origin: &'static str,
    /// Follows the cause in an error about the credentials.
    pub credential_advice: &'static str,
    pub credential_timeout: Duration,
    /// The deadline of one request, including retries.
    pub timeout: Duration,
    pub lease_seconds: u32,
    /// How long an unreferenced pack is kept for readers of an older root.
    pub retention_seconds: u32,
}

impl Settings {
    pub fn read(bucket: &str, variables: Variables<'_>) -> Result<Self, String> {
        let environment = Environment(variables);
        let timeout =
            Duration::from_secs(environment.seconds("GRID_S3_TIMEOUT", 20, 2..=3600)?.into());
        let transport = Transport::new(environment.get("AWS_CA_BUNDLE"));
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_http_connector(transport.clone())
            // `Bucket` retries, because a conditional write needs its own rules.
            .with_retry(RetryConfig {
                max_retries: 0,
                ..RetryConfig::default()
            });
        if let Some(region) = environment.region()? {
            builder = builder.with_region(region);
        }
        if let Some(url) = environment.url(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"])? {
            builder = builder.with_endpoint(url.as_str().trim_end_matches('/'));
        }
        for name in OPTIONS {
            if let (Some(value), Ok(key)) =
                (environment.token(name)?, name.to_lowercase().parse::<Key>())
            {
                builder = builder.with_config(key, value);
            }
        }
        let credentials = environment.credentials(transport.clone())?;
        if let Some(provider) = credentials.provider {
            builder = builder.with_credentials(Arc::new(provider));
        }
        for (key, value) in credentials.settings {
            if let Some(value) = value {
                builder = builder.with_config(key, value);
            }
        }
        Ok(Self {
            store: builder
                .build()
                .map_err(|error| format!("invalid AWS_* variable: {}", root_cause(&error)))?,
            transport,
            credential_origin: credentials.origin,
            credential_advice: credentials.advice,
            credential_timeout: credentials.timeout.unwrap_or(timeout),
            timeout,
            lease_seconds: environment.seconds("GRID_S3_LEASE", 30, 2..=3600)?,
            retention_seconds: environment.seconds("GRID_S3_RETENTION", 900, 0..=86_400)?,
        })
    }
}

#[derive(Default)]
struct CredentialSource {
    origin: &'static str,
    advice: &'static str,
    provider: Option<ContainerCredentials>,
    settings: Vec<(Key, Option<String>)>,
    timeout: Option<Duration>,
}

/// Validates values first, because `object_store` panics on one that is invalid in a URL or a header.
struct Environment<'a>(Variables<'a>);

impl Environment<'_> {
    /// An empty value counts as unset, because CI systems often export empty variables.
    fn get(&self, name: &str) -> Option<String> {
        Some((self.0)(name)?.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn token(&self, name: &str) -> Result<Option<String>, String> {
        match self.get(name) {
            Some(value) if !value.bytes().all(|byte| byte.is_ascii_graphic()) => Err(format!(
                "${name} contains whitespace or a character outside ASCII"
            )),
            value => Ok(value),
        }
    }

    fn first(&self, names: &[&'static str]) -> Option<(&'static str, String)> {
        names.iter().find_map(|name| Some((*name, self.get(name)?)))
    }

    fn region(&self) -> Result<Option<String>, String> {
        let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        match self.first(&["AWS_REGION", "AWS_DEFAULT_REGION"]) {
            Some((name, value)) if !value.bytes().all(is_valid) => {
                Err(format!("${name} must be a region such as eu-west-1"))
            }
            found => Ok(found.map(|(_, value)| value)),
        }
    }

    fn url(&self, names: &[&'static str]) -> Result<Option<Url>, String> {
        let Some((name, value)) = self.first(names) else {
            return Ok(None);
        };
        let url = Url::parse(&value).ok().filter(|url| {
            matches!(url.scheme(), "http" | "https")
                && !url.authority().contains('@')
                && url.query().or(url.fragment()).is_none()
                && url.as_str().parse::<hyper::Uri>().is_ok()
        });
        url.map(Some).ok_or_else(|| {
            format!(
                "${name} must be a URL such as https://HOST:PORT, without credentials or a query"
            )
        })
    }

    fn seconds(&self, name: &str, default: u32, range: RangeInclusive<u32>) -> Result<u32, String> {
        self.get(name)
            .map_or(Ok(default), |text| variables::seconds(name, &text, range))
    }

    /// Selects one source, in the order of the AWS SDKs. `object_store` uses the metadata service if it is given no other.
    fn credentials(&self, transport: Transport) -> Result<CredentialSource, String> {
        let source = |origin, settings| CredentialSource {
            origin,
            settings,
            ..CredentialSource::default()
        };
        let id = self.token("AWS_ACCESS_KEY_ID")?;
        let secret = self.get("AWS_SECRET_ACCESS_KEY");
        if id.is_some() != secret.is_some() {
            return Err(
                "$AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY must be set together".to_owned(),
            );
        }
        if id.is_some() {
            let settings = vec![
                (Key::AccessKeyId, id),
                (Key::SecretAccessKey, secret),
                (Key::Token, self.token("AWS_SESSION_TOKEN")?),
            ];
            return Ok(source("the environment", settings));
        }
        if let Some(file) = self.get("AWS_WEB_IDENTITY_TOKEN_FILE") {
            return Ok(source(
                "STS with the web identity",
                self.web_identity(file)?,
            ));
        }
        if self.get("AWS_PROFILE").is_some() {
            return Err(format!("$AWS_PROFILE is set{PROFILE_ADVICE}"));
        }
        if let Some(path) = self.token("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")? {
            let settings = vec![(Key::ContainerCredentialsRelativeUri, Some(path))];
            return Ok(source("the ECS task role", settings));
        }
        if let Some(url) = self.url(&["AWS_CONTAINER_CREDENTIALS_FULL_URI"])? {
            return Ok(CredentialSource {
                provider: Some(self.container(&url, transport)?),
                ..source("the container's credential endpoint", Vec::new())
            });
        }
        let advice = self.has_profile_files().then_some(PROFILE_ADVICE);
        let disabled = self.get("AWS_EC2_METADATA_DISABLED");
        if disabled.is_some_and(|value| !value.eq_ignore_ascii_case("false")) {
            let advice = advice.unwrap_or(
                ": set $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY, or $AWS_WEB_IDENTITY_TOKEN_FILE and $AWS_ROLE_ARN",
            );
            return Err(format!("no AWS credentials found{advice}"));
        }
        let endpoint = self.url(&["AWS_EC2_METADATA_SERVICE_ENDPOINT"])?;
        let endpoint = endpoint.map(|url| url.as_str().trim_end_matches('/').to_owned());
        Ok(CredentialSource {
            origin: "the EC2 metadata service, because $AWS_ACCESS_KEY_ID is not set",
            settings: vec![(Key::MetadataEndpoint, endpoint)],
            timeout: Some(METADATA_TIMEOUT),
            advice: advice.unwrap_or_default(),
            provider: None,
        })
    }

    fn has_profile_files(&self) -> bool {
        let named = self.first(&["AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"]);
        let home = self.get("HOME");
        named.is_some() || home.is_some_and(|home| Path::new(&home).join(".aws").is_dir())
    }

    fn container(&self, url: &Url, transport: Transport) -> Result<ContainerCredentials, String> {
        let is_private = url.scheme() == "https"
            || url.host_str().is_some_and(is_loopback)
            || AGENT_HOSTS.contains(&url.host_str().unwrap_or_default());
        let token = self.get("AWS_CONTAINER_AUTHORIZATION_TOKEN");
        let authorization = match self.get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
            // Released versions accept any host with a token file.
            Some(path) => Authorization::File(path),
            None if is_private => token.map_or(Authorization::None, Authorization::Token),
            None => {
                return Err(
                    "$AWS_CONTAINER_CREDENTIALS_FULL_URI must use https://, unless it is on loopback or the agent of ECS or EKS"
                        .to_owned(),
                );
            }
        };
        let url = url.as_str().parse().map_err(|error| root_cause(&error))?;
        Ok(ContainerCredentials::new(url, authorization, transport))
    }

    fn web_identity(&self, file: String) -> Result<Vec<(Key, Option<String>)>, String> {
        let role = self
            .get("AWS_ROLE_ARN")
            .ok_or("$AWS_WEB_IDENTITY_TOKEN_FILE needs $AWS_ROLE_ARN")?;
        let endpoint = self.url(&["AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"])?;
        if endpoint
            .as_ref()
            .is_some_and(|url| url.scheme() == "http" && !url.host_str().is_some_and(is_loopback))
        {
            return Err(
                "an http:// endpoint would receive the web identity token unencrypted; set $AWS_ENDPOINT_URL_STS to \
                 an https:// URL"
                    .to_owned(),
            );
        }
        Ok(vec![
            (Key::WebIdentityTokenFile, Some(file)),
            (Key::RoleArn, Some(role)),
            (Key::RoleSessionName, self.get("AWS_ROLE_SESSION_NAME")),
            (Key::StsEndpoint, endpoint.map(String::from)),
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn container_credentials_cross_no_network_without_tls() {
        for (url, is_accepted) in [
            ("https://agent.example.net/", true),
            ("http://localhost:1338/", true),
            ("http://agent.example.net/", false),
        ] {
            let variables =
                |name: &str| (name == "AWS_CONTAINER_CREDENTIALS_FULL_URI").then(|| url.to_owned());
            assert_eq!(
                Settings::read("grid", &variables).is_ok(),
                is_accepted,
                "{url}"
            );
        }
    }
}
