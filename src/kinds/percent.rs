//! Percent-encoding for the components of a URI.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Everything except the unreserved characters of RFC 3986, so that no component can contain a delimiter.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'-');

pub(super) fn encode(text: &str) -> String {
    std::borrow::Cow::from(utf8_percent_encode(text, ENCODED)).into_owned()
}

/// Encodes the value of a query parameter. Slashes stay, so that paths remain readable.
pub(super) fn encode_parameter(text: &str) -> String {
    const IN_QUERY: &AsciiSet = &ENCODED.remove(b'/');
    std::borrow::Cow::from(utf8_percent_encode(text, IN_QUERY)).into_owned()
}

#[cfg(test)]
mod tests {
    use super::encode;

    #[test]
    fn only_unreserved_characters_are_left_unencoded() {
        assert_eq!(encode("aZ0-._~"), "aZ0-._~");
        assert_eq!(encode("/"), "%2F");
        assert_eq!(encode("a b@c:é%"), "a%20b%40c%3A%C3%A9%25");
    }
}
