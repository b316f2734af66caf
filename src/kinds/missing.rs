//! Released paths.

#[doc(hidden)]
pub use crate::template::missing::{
    LocatedName as Found, NameKind as Sort, UndefinedName as Missing, innermost, missing,
};
