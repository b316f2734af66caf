//! Canonical decimal strings for sequences and counters, in both headers and JSON.
//!
//! Each number has one representation, so string and numeric equality agree. JSON uses strings because many readers,
//! including Kubernetes, cannot represent integers above 2^63 or even 2^53.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum DecimalError {
    /// Empty, or with a sign, a leading zero, a space, or anything else that is not a digit.
    #[error("not a plain decimal number, written without sign, space or leading zero")]
    Malformed,
    #[error("greater than {}", u64::MAX)]
    Overflow,
}

pub(super) fn parse(text: &[u8]) -> Result<u64, DecimalError> {
    let canonical = match text {
        [] | [b'0', _, ..] => false,
        digits => digits.iter().all(u8::is_ascii_digit),
    };
    if !canonical {
        return Err(DecimalError::Malformed);
    }
    text.iter()
        .try_fold(0_u64, |sum, digit| {
            let digit = u64::from(digit.wrapping_sub(b'0'));
            sum.checked_mul(10)?.checked_add(digit)
        })
        .ok_or(DecimalError::Overflow)
}

/// A number serialized as a string.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct Decimal(pub u64);

impl TryFrom<String> for Decimal {
    type Error = DecimalError;
    fn try_from(text: String) -> Result<Self, DecimalError> {
        parse(text.as_bytes()).map(Self)
    }
}

impl From<Decimal> for String {
    fn from(decimal: Decimal) -> String {
        decimal.0.to_string()
    }
}

crate::types::inline_schema!(Decimal, {
    "type": "string",
    "pattern": "^(0|[1-9][0-9]{0,19})$"
});

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn only_canonical_decimals_parse() {
        assert_eq!(parse(b"0"), Ok(0));
        assert_eq!(parse(b"18446744073709551615"), Ok(u64::MAX));
        assert_eq!(parse(b"18446744073709551616"), Err(DecimalError::Overflow));
        assert_eq!(parse(&[b'9'; 128]), Err(DecimalError::Overflow));
        for invalid in [
            "", "00", "01", "+1", "-1", " 1", "1 ", "1\t", "0x1", "1f", "1e3", "1.0", "1_0", "1,2",
            "١",
        ] {
            assert_eq!(
                parse(invalid.as_bytes()),
                Err(DecimalError::Malformed),
                "{invalid:?}"
            );
        }
        assert_eq!(parse(b"\xff"), Err(DecimalError::Malformed));
    }

    proptest! {
        #[test]
        fn decimal_round_trips(number: u64, text in "[-+ 0-9a-f]{0,22}") {
            prop_assert_eq!(parse(number.to_string().as_bytes()), Ok(number));
            if let Ok(read) = parse(text.as_bytes()) {
                prop_assert_eq!(read.to_string(), text);
            }
        }
    }
}
