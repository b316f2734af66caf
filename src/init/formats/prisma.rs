//! The data source of a Prisma schema.

use super::code::SourceFile;
use crate::init::pattern::Search as _;
use crate::init::project::parent;

pub(crate) struct Schema {
    pub directory: String,
    pub provider: String,
    /// A relative SQLite path then starts at the schema's directory.
    pub has_url: bool,
}

impl Schema {
    pub fn find(sources: &[SourceFile]) -> Option<Self> {
        sources
            .iter()
            .filter(|file| file.path.ends_with(".prisma"))
            .find_map(|file| {
                let block = file.code.capture(r"datasource\s+\w+\s*\{([^}]*)")?;
                Some(Self {
                    directory: parent(&file.path).to_owned(),
                    provider: block.capture(r#"provider\s*=\s*"(\w+)""#)?.to_owned(),
                    has_url: block.has_match(r"\burl\s*="),
                })
            })
    }
}
