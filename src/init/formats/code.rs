//! Removes the comments from source code.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    Python,
    Ruby,
    JavaScript,
    Php,
    /// Any other language with the comments of C.
    CFamily,
    /// Any other language whose comments start with `#`.
    Shell,
}

pub(crate) struct SourceFile {
    pub path: String,
    pub language: Language,
    /// Without comments.
    pub code: String,
}

impl SourceFile {
    pub fn is_go(&self) -> bool {
        self.path.ends_with(".go")
    }

    pub fn is_elixir(&self) -> bool {
        self.path.ends_with(".ex") || self.path.ends_with(".exs")
    }
}

impl Language {
    pub fn of(path: &str) -> Option<Self> {
        Some(match path.rsplit_once('.')?.1 {
            "py" => Self::Python,
            "rb" | "ru" => Self::Ruby,
            // Rails evaluates the Ruby in these files.
            "yml" if path.starts_with("config/") && !path.contains("locales/") => Self::Ruby,
            "js" | "cjs" | "mjs" | "jsx" | "ts" | "mts" | "tsx" => Self::JavaScript,
            "php" => Self::Php,
            "go" | "rs" | "java" | "kt" | "cs" | "prisma" => Self::CFamily,
            "ex" | "exs" | "properties" => Self::Shell,
            _ => return None,
        })
    }

    /// Python's strings in triple quotes count as comments.
    pub fn strip_comments(self, text: &str) -> String {
        let (mut code, mut rest) = (String::with_capacity(text.len()), text);
        let is_special = |byte| matches!(byte, b'#' | b'/' | b'=' | b'"' | b'\'' | b'`' | b'\\');
        while let Some(start) = rest.bytes().position(is_special) {
            let (plain, tail) = rest.split_at(start);
            code.push_str(plain);
            rest = self.skip_comment(&code, tail).unwrap_or_else(|| {
                let (token, tail) = tail.split_at(token_length(tail));
                code.push_str(token);
                tail
            });
        }
        code + rest
    }

    /// The rest of `text`, if it starts with a comment.
    fn skip_comment<'a>(self, before: &str, text: &'a str) -> Option<&'a str> {
        let line = |start| {
            let rest = text.strip_prefix(start)?;
            rest.get(rest.find('\n').unwrap_or(rest.len())..)
        };
        let block = |start, end| {
            Some(
                text.strip_prefix(start)?
                    .split_once(end)
                    .map_or("", |(_, rest)| rest),
            )
        };
        let slashes = || line("//").or_else(|| block("/*", "*/"));
        match self {
            Self::Python => line("#")
                .or_else(|| block("\"\"\"", "\"\"\""))
                .or_else(|| block("'''", "'''")),
            Self::Ruby if before.is_empty() || before.ends_with('\n') => {
                line("#").or_else(|| block("=begin", "\n=end"))
            }
            Self::Ruby | Self::Shell => line("#"),
            Self::JavaScript | Self::CFamily => slashes(),
            Self::Php => slashes().or_else(|| line("#")),
        }
    }
}

/// The length of the string, escaped character or ASCII character at the start of `text`.
/// A quote without a partner, as in a regular expression, reaches only to the end of its line.
fn token_length(text: &str) -> usize {
    let mut characters = text.char_indices();
    let quote = match characters.next() {
        Some((_, quote @ ('"' | '\'' | '`'))) => quote,
        Some((_, '\\')) => return characters.nth(1).map_or(text.len(), |(end, _)| end),
        _ => return 1,
    };
    while let Some((position, character)) = characters.next() {
        if character == '\\' {
            characters.next();
        } else if character == quote || (character == '\n' && quote != '`') {
            return position + 1;
        }
    }
    text.len()
}
