//! Loads `providers.toml` and the CAs and credentials that it names.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use hyper::header::HeaderValue;
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, RootCertStore};
use zeroize::Zeroizing;

use super::config::{ConfigError, invalid_identity};
use super::tls::identity::{Identity, IdentityError, authorities};
use crate::signals::providers::{FILE, ProvidersFile, ScrapeOptions, authorization};
use crate::signals::site::{Site, SiteError};
use crate::types::crypto::tls_provider;
use crate::types::{LabelName, ProviderName, ScrapeUrl};

type ReadFile<'a> = dyn FnMut(&Path) -> Result<Zeroizing<Vec<u8>>, ConfigError> + 'a;

#[derive(Debug, Clone, Default)]
pub struct ProviderConfig {
    pub(super) file: ProvidersFile,
    /// The providers that this site scrapes.
    pub(super) targets: BTreeMap<ProviderName, Arc<ScrapeTarget>>,
}

/// A metrics endpoint with its credentials.
#[derive(Debug)]
pub struct ScrapeTarget {
    pub url: ScrapeUrl,
    /// Set for an `https` URL.
    pub tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
    /// Marked as sensitive, so `Debug` hides it.
    pub authorization: Option<HeaderValue>,
    pub labels: BTreeMap<LabelName, String>,
}

impl ProviderConfig {
    /// `dir` contains `site.toml`. Without `providers.toml`, every setting has its default.
    pub fn load(site: &Site, dir: &Path, read: &mut ReadFile<'_>) -> Result<Self, ConfigError> {
        let path = dir.join(FILE);
        let file = match read(&path) {
            Ok(bytes) => {
                ProvidersFile::read(&bytes).map_err(|source| ConfigError::File { path, source })?
            }
            Err(ConfigError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {
                ProvidersFile::default()
            }
            Err(error) => return Err(error),
        };
        let mut loader = TargetLoader {
            dir,
            read,
            system_roots: LazyCell::new(system_roots),
        };
        let mut targets = BTreeMap::new();
        for scrape in &site.scrapes {
            let options = file
                .scrapes
                .get(&scrape.provider)
                .cloned()
                .unwrap_or_default();
            let target = loader.target(&scrape.url, options)?;
            targets.insert(scrape.provider.clone(), Arc::new(target));
        }
        Ok(Self { file, targets })
    }
}

struct TargetLoader<'a, 'r> {
    dir: &'a Path,
    read: &'a mut ReadFile<'r>,
    system_roots: LazyCell<Arc<RootCertStore>>,
}

impl TargetLoader<'_, '_> {
    fn target(
        &mut self,
        url: &ScrapeUrl,
        options: ScrapeOptions,
    ) -> Result<ScrapeTarget, ConfigError> {
        let mut tls = None;
        if url.is_https() {
            let name = options.server_name.as_ref();
            let name = name.map_or_else(|| url.host().to_owned(), ToString::to_string);
            let name = ServerName::try_from(name).map_err(invalid(&self.dir.join(FILE)))?;
            tls = Some((Arc::new(self.tls(&options)?), name));
        }
        Ok(ScrapeTarget {
            url: url.clone(),
            tls,
            authorization: self.authorization(&options)?,
            labels: options.labels,
        })
    }

    fn authorization(
        &mut self,
        options: &ScrapeOptions,
    ) -> Result<Option<HeaderValue>, ConfigError> {
        let Some(secret) = &options.secret else {
            return Ok(None);
        };
        let path = self.dir.join(secret.as_str());
        let value = authorization(options.username.as_deref(), &(self.read)(&path)?)
            .map_err(invalid(&path))?;
        let mut header = HeaderValue::from_str(value.expose()).map_err(invalid(&path))?;
        header.set_sensitive(true);
        Ok(Some(header))
    }

    fn roots(&mut self, options: &ScrapeOptions) -> Result<Arc<RootCertStore>, ConfigError> {
        let Some(ca) = &options.ca else {
            return Ok(Arc::clone(&self.system_roots));
        };
        let path = self.dir.join(ca.as_str());
        let roots = authorities(&(self.read)(&path)?).map_err(invalid_identity(&path))?;
        if roots.is_empty() {
            return Err(invalid_identity(&path)(IdentityError::NoCertificate));
        }
        Ok(Arc::new(RootCertStore { roots }))
    }

    fn tls(&mut self, options: &ScrapeOptions) -> Result<ClientConfig, ConfigError> {
        let provider = Arc::new(tls_provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(invalid(&self.dir.join(FILE)))?
            .with_root_certificates(self.roots(options)?);
        let Some(certificate) = &options.certificate else {
            return Ok(builder.with_no_client_auth());
        };
        let path = self.dir.join(certificate.as_str());
        let key = self
            .dir
            .join(options.key.as_ref().unwrap_or(certificate).as_str());
        let identity = Identity::read(&(self.read)(&path)?, &(self.read)(&key)?)
            .map_err(invalid_identity(&path))?;
        Ok(builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.certified))))
    }
}

fn system_roots() -> Arc<RootCertStore> {
    let found = rustls_native_certs::load_native_certs();
    for error in &found.errors {
        tracing::warn!(%error, "failed to load a system CA certificate");
    }
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    Arc::new(roots)
}

fn invalid<E: std::error::Error>(path: &Path) -> impl FnOnce(E) -> ConfigError {
    |error| ConfigError::File {
        path: path.to_owned(),
        source: SiteError::Syntax(error.to_string()),
    }
}
