//! An emergency works from what is deployed, whatever the checkout has, and whatever waits.

mod checkouts;
mod secrets;
mod table;
mod waits;
