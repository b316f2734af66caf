//! Keys and certificates for sites and for the mesh's certificate authority (CA).
//!
//! Keys come from the caller's random source and signatures are deterministic (RFC 6979). A private key is exported
//! only for storage, or as PEM for the machine that owns it.

use jiff::civil::Date;
use p256::SecretKey;
use p256::ecdsa::{Signature, SigningKey as P256, signature::Signer as _};
use p256::pkcs8::{EncodePrivateKey as _, LineEnding};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyIdMethod, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, SanType,
    SerialNumber, SignatureAlgorithm,
};
use zeroize::Zeroizing;

use crate::types::{Digest, MeshName, NodeName, RandomSource, Secret};

/// The organisation (`O`) in every certificate's subject.
const ORGANISATION: &str = "ai-grid";
/// The domain of sites' DNS names and SPIFFE IDs.
pub const DOMAIN: &str = "grid.internal";

/// The SPIFFE id of a site.
pub fn spiffe_id(site: &NodeName) -> String {
    format!("spiffe://{DOMAIN}/site/{site}")
}

/// An error encoding a certificate or key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("failed to create the certificate for {subject}: {cause}")]
pub struct CertificateError {
    subject: String,
    cause: String,
}

/// A P-256 private key.
#[derive(Clone, PartialEq, Eq)]
pub struct Key(Zeroizing<[u8; 32]>);

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Key(…)")
    }
}

impl Key {
    pub fn draw(rng: &mut dyn RandomSource) -> Self {
        loop {
            let mut bytes = Zeroizing::new([0; 32]);
            rng.fill(&mut *bytes);
            // About one in 2^32 candidates is not a valid scalar.
            if let Some(key) = Self::from_bytes(bytes) {
                return key;
            }
        }
    }

    /// Restores a stored key. `None` if the bytes are not a valid scalar.
    pub fn from_bytes(bytes: Zeroizing<[u8; 32]>) -> Option<Self> {
        SecretKey::from_slice(&*bytes)
            .is_ok()
            .then_some(Self(bytes))
    }

    /// The raw key bytes, for storage.
    pub fn expose(&self) -> &[u8; 32] {
        &self.0
    }

    /// Encodes the key as PKCS #8 PEM.
    pub fn pem(&self) -> Result<Secret, CertificateError> {
        let encoded = SecretKey::from_slice(&*self.0)
            .map_err(|e| e.to_string())
            .and_then(|key| key.to_pkcs8_pem(LineEnding::LF).map_err(|e| e.to_string()));
        let pem = encoded.map_err(|cause| failed("a key", cause))?;
        Ok(Secret::new(String::clone(&pem)))
    }
}

/// A signing key and its public point.
struct KeyPair {
    key: P256,
    public: Vec<u8>,
}

impl KeyPair {
    fn new(key: &Key, subject: &str) -> Result<Self, CertificateError> {
        let key = P256::from_slice(&*key.0).map_err(|e| failed(subject, e))?;
        let public = key.verifying_key().to_sec1_point(false).as_bytes().to_vec();
        Ok(Self { key, public })
    }

    /// The key's identifier (RFC 7093, method 1): 160 bits of the SHA-256 of the public point.
    fn id(&self) -> KeyIdMethod {
        let digest = Digest::of(&self.public);
        KeyIdMethod::PreSpecified(digest.as_bytes().iter().copied().take(20).collect())
    }
}

impl PublicKeyData for KeyPair {
    fn der_bytes(&self) -> &[u8] {
        &self.public
    }
    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

impl rcgen::SigningKey for KeyPair {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        let signature: Signature = self
            .key
            .try_sign(message)
            .map_err(|_| rcgen::Error::RemoteKeyError)?;
        Ok(signature.to_der().as_bytes().to_vec())
    }
}

/// A certificate's validity period. Both dates mean 00:00 UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    /// The first day.
    pub from: Date,
    /// The expiry date.
    pub until: Date,
}

/// Creates a self-signed CA certificate as DER. `number` distinguishes the CAs of one mesh.
pub fn of_authority(
    mesh: &MeshName,
    number: u32,
    key: &Key,
    validity: Validity,
) -> Result<Vec<u8>, CertificateError> {
    let subject = "the CA";
    let pair = KeyPair::new(key, subject)?;
    let mut params = ca_params(mesh, number, &pair);
    set_common_params(&mut params, &pair, validity)?;
    let certificate = params.self_signed(&pair).map_err(|e| failed(subject, e))?;
    Ok(certificate.der().to_vec())
}

fn ca_params(mesh: &MeshName, number: u32, pair: &KeyPair) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = distinguished_name(&format!("{mesh} grid authority {number}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.key_identifier_method = pair.id();
    params
}

/// Creates a site's leaf certificate as DER, signed by the CA with the given number and key. It carries the site's DNS
/// name and SPIFFE ID, is valid for server and client authentication, and allows only `digitalSignature`.
pub fn of_site(
    mesh: &MeshName,
    ca: (u32, &Key),
    site: &NodeName,
    key: &Key,
    validity: Validity,
) -> Result<Vec<u8>, CertificateError> {
    let subject = site.as_str();
    let issuing = KeyPair::new(ca.1, "the CA")?;
    let issuer_params = ca_params(mesh, ca.0, &issuing);
    let issuer = Issuer::from_params(&issuer_params, issuing);
    let pair = KeyPair::new(key, subject)?;
    let mut params = CertificateParams::default();
    params.distinguished_name = distinguished_name(subject);
    let dns = format!("{site}.{DOMAIN}");
    params.subject_alt_names = vec![
        SanType::DnsName(dns.try_into().map_err(|e| failed(subject, e))?),
        SanType::URI(spiffe_id(site).try_into().map_err(|e| failed(subject, e))?),
    ];
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    params.use_authority_key_identifier_extension = true;
    set_common_params(&mut params, &pair, validity)?;
    let certificate = params
        .signed_by(&pair, &issuer)
        .map_err(|e| failed(subject, e))?;
    Ok(certificate.der().to_vec())
}

/// Sets the validity, key identifier and serial number. The serial is derived from the key, which makes it unique.
fn set_common_params(
    params: &mut CertificateParams,
    pair: &KeyPair,
    validity: Validity,
) -> Result<(), CertificateError> {
    params.key_identifier_method = pair.id();
    let digest = Digest::of(&pair.public);
    let mut number: Vec<u8> = digest
        .as_bytes()
        .iter()
        .copied()
        .skip(12)
        .take(20)
        .collect();
    if let Some(first) = number.first_mut() {
        *first &= 0x7f; // positive in 20 bytes (RFC 5280, 4.1.2.2)
    }
    params.serial_number = Some(SerialNumber::from(number));
    let at = |date: Date| {
        let month = u8::try_from(date.month()).ok()?;
        let day = u8::try_from(date.day()).ok()?;
        Some(rcgen::date_time_ymd(i32::from(date.year()), month, day))
    };
    let (Some(from), Some(until)) = (at(validity.from), at(validity.until)) else {
        return Err(failed("the validity period", "date out of range"));
    };
    params.not_before = from;
    params.not_after = until;
    Ok(())
}

fn distinguished_name(common: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::OrganizationName, ORGANISATION);
    name.push(DnType::CommonName, common);
    name
}

fn failed(subject: &str, cause: impl std::fmt::Display) -> CertificateError {
    CertificateError {
        subject: subject.to_owned(),
        cause: cause.to_string(),
    }
}

/// Encodes a DER certificate as PEM.
pub fn pem(der: &[u8]) -> String {
    let lines = ::pem::EncodeConfig::new().set_line_ending(::pem::LineEnding::LF);
    ::pem::encode_config(&::pem::Pem::new("CERTIFICATE", der), lines)
}
