//! Routing metadata of a site: region, zone and network ID.
//!
//! Values appear in Kubernetes resources and terminal output. Printable ASCII covers cloud providers' names while
//! excluding escape sequences and look-alike characters.

use super::name::name;

/// The limit in the custom resource definitions.
const MAX_BYTES: usize = 253;

/// An invalid region, zone or network ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LocationError {
    /// Empty, or longer than 253 characters.
    #[error("the value must be 1 to {MAX_BYTES} characters long, got {0}")]
    Length(usize),
    #[error("the value may contain only printable ASCII without spaces, not {0:?}")]
    Character(char),
}

fn check(text: &str) -> Result<(), LocationError> {
    if let Some(c) = text.chars().find(|c| !c.is_ascii_graphic()) {
        return Err(LocationError::Character(c));
    }
    if (1..=MAX_BYTES).contains(&text.len()) {
        Ok(())
    } else {
        Err(LocationError::Length(text.len()))
    }
}

name!(
    /// A region: `eu-north-1`.
    Region,
    check,
    LocationError,
    "^[!-~]+$",
    MAX_BYTES
);
name!(
    /// A zone within a region: `eu-north-1a`.
    Zone,
    check,
    LocationError,
    "^[!-~]+$",
    MAX_BYTES
);
name!(
    /// The ID of the grid network.
    GridId,
    check,
    LocationError,
    "^[!-~]+$",
    MAX_BYTES
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn location_must_be_one_word_of_printable_ascii() {
        for good in ["eu", "eu-north-1a", "Oslo/Hall_3", &"a".repeat(253)] {
            assert_eq!(Region::new(good).unwrap().as_str(), good);
        }
        assert_eq!(Zone::new(""), Err(LocationError::Length(0)));
        assert_eq!(Zone::new(&"a".repeat(254)), Err(LocationError::Length(254)));
        for (invalid, c) in [
            ("a b", ' '),
            ("a\n", '\n'),
            ("\u{202e}eu", '\u{202e}'),
            ("ö", 'ö'),
        ] {
            assert_eq!(GridId::new(invalid), Err(LocationError::Character(c)));
        }
    }
}
