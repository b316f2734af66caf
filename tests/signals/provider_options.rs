//! Scrape and routing options, from the declaration to a site's files.
