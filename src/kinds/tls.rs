//! The file that `ca` names in `provides`.

/// Why a file is not a CA bundle. No message quotes the file, which may contain a key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CaError {
    #[error("contains a private key, which would be sent to every consumer")]
    PrivateKey,
    #[error("contains no PEM certificate")]
    NoCertificate,
    #[error("contains a malformed or truncated PEM block")]
    Malformed,
    #[error("contains a PEM block (number {0}) that is not an X.509 certificate")]
    NotCertificate(usize),
}

/// The PEM text of one or more X.509 certificates, and nothing else: some clients reject comments that are not ASCII.
pub(crate) fn ca_bundle(bytes: &[u8]) -> Result<String, CaError> {
    let count = |text: &str| memchr::memmem::find_iter(bytes, text).count();
    if count("PRIVATE KEY-----") > 0 {
        return Err(CaError::PrivateKey);
    }
    let blocks = pem::parse_many(bytes).map_err(|_| CaError::Malformed)?;
    // The parser skips a block that has no end.
    if blocks.len() != count("-----BEGIN ") {
        return Err(CaError::Malformed);
    }
    if blocks.is_empty() {
        return Err(CaError::NoCertificate);
    }
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    let mut text = String::new();
    for (number, block) in (1..).zip(&blocks) {
        let parsed = x509_parser::parse_x509_certificate(block.contents());
        if block.tag() != "CERTIFICATE" || parsed.is_err() {
            return Err(CaError::NotCertificate(number));
        }
        text.push_str(&pem::encode_config(block, config));
    }
    Ok(text.trim_end().to_owned())
}
