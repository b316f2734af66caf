//! Credentials from the endpoint in `$AWS_CONTAINER_CREDENTIALS_FULL_URI`. `object_store` supports it only with a token file.

use std::io::Read as _;
use std::sync::Arc;
use std::{fmt, fs, io};

use hyper::Uri;
use hyper::header::{AUTHORIZATION, HeaderValue};
use jiff::{SignedDuration, Timestamp};
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use object_store::client::{HttpRequest, HttpRequestBody};
use serde::Deserialize;
use tokio::sync::Mutex;

use super::error::Failure;
use super::transport::Transport;
use crate::store::error::root_cause;

const MAX_TOKEN_BYTES: u64 = 64 * 1024;
const EXPIRY_MARGIN: SignedDuration = SignedDuration::from_mins(5);

pub(super) enum Authorization {
    None,
    Token(String),
    /// Read for each request, because the platform rotates it.
    File(String),
}

pub(super) struct ContainerCredentials {
    url: Uri,
    authorization: Authorization,
    transport: Transport,
    /// With the time of expiry.
    cached: Mutex<Option<(Arc<AwsCredential>, Timestamp)>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Response {
    access_key_id: String,
    secret_access_key: String,
    token: Option<String>,
    expiration: Option<Timestamp>,
}

impl fmt::Debug for ContainerCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ContainerCredentials")
    }
}

impl ContainerCredentials {
    pub fn new(url: Uri, authorization: Authorization, transport: Transport) -> Self {
        Self {
            url,
            authorization,
            transport,
            cached: Mutex::default(),
        }
    }

    async fn fetch(&self) -> Result<(Arc<AwsCredential>, Timestamp), Failure> {
        let mut request = HttpRequest::new(HttpRequestBody::empty());
        *request.uri_mut() = self.url.clone();
        if let Some(header) = self.authorization.header().map_err(Failure::Other)? {
            request.headers_mut().insert(AUTHORIZATION, header);
        }
        let body = self
            .transport
            .send(request)
            .await?
            .into_body()
            .bytes()
            .await;
        let body = body.map_err(|error| Failure::Other(root_cause(&error)))?;
        // serde's error would quote a value, and `object_store` panics on one that is invalid in a header.
        let response = serde_json::from_slice(&body)
            .ok()
            .filter(|issued: &Response| {
                let mut headers = issued.token.iter().chain([&issued.access_key_id]);
                headers.all(|text| HeaderValue::from_str(text).is_ok())
            });
        let response = response
            .ok_or_else(|| Failure::Other("the response has no valid credentials".to_owned()))?;
        let credential = AwsCredential {
            key_id: response.access_key_id,
            secret_key: response.secret_access_key,
            token: response.token.filter(|token| !token.is_empty()),
        };
        let expiry = response.expiration.unwrap_or(Timestamp::MAX);
        Ok((Arc::new(credential), expiry))
    }
}

impl Authorization {
    fn header(&self) -> Result<Option<HeaderValue>, String> {
        let token = match self {
            Self::None => return Ok(None),
            Self::Token(token) => token.clone(),
            Self::File(path) => fs::File::open(path)
                .and_then(|file| io::read_to_string(file.take(MAX_TOKEN_BYTES)))
                .map_err(|error| format!("failed to read the token file {path}: {error}"))?,
        };
        HeaderValue::from_str(token.trim())
            .map(Some)
            .map_err(|_| "the token contains a line break or a control character".to_owned())
    }
}

#[async_trait::async_trait]
impl CredentialProvider for ContainerCredentials {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let mut cached = self.cached.lock().await;
        if let Some((credential, expiry)) = &*cached
            && Timestamp::now().duration_until(*expiry) > EXPIRY_MARGIN
        {
            return Ok(Arc::clone(credential));
        }
        let fetched = self.fetch().await?;
        Ok(Arc::clone(&cached.insert(fetched).0))
    }
}
