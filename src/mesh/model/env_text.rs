//! The text of values in `env`: references that a shell would expand, and the `raw` blocks that mark them as literal.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::application::{Application, is_template};

/// A `raw` block, an expression, a statement or a comment.
static TEMPLATE_PART: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let raw = r"\{%[-+]?\s*raw\s*[-+]?%\}.*?\{%[-+]?\s*endraw\s*[-+]?%\}";
    Regex::new(&format!(
        r"(?s){raw}|\{{\{{.*?\}}\}}|\{{%.*?%\}}|\{{#.*?#\}}"
    ))
    .ok()
});
/// `${name}`, also with a default, or a value that is only `$NAME`. In lower case that is often literal, like `$host`.
static REFERENCE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"\$\{([A-Za-z_]\w*)(?:[:?+-][^}]*)?\}|\A\$([A-Z_][A-Z0-9_]*)\z").ok()
});
/// A `raw` block that strips no whitespace.
static RAW_BLOCK: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?s)\{%\s*raw\s*%\}(.*?)\{%\s*endraw\s*%\}").ok());

/// The variable that the `value` of `name` evidently refers to, although it would reach the process as literal text.
pub(crate) fn unexpanded_variable(name: &str, value: &str) -> Option<String> {
    let variable = value.strip_prefix('$');
    if let Some(own) = variable.filter(|variable| variable.eq_ignore_ascii_case(name)) {
        return Some(own.to_owned());
    }
    // Most declarations never need the patterns compiled.
    value.find('$')?;
    let plain = if is_template(value) {
        TEMPLATE_PART.as_ref()?.replace_all(value, " ")
    } else {
        Cow::Borrowed(value)
    };
    let captures = REFERENCE.as_ref()?.captures(&plain)?;
    Some(captures.get(1).or(captures.get(2))?.as_str().to_owned())
}

/// `value` without the `raw` blocks that make no difference to its rendering.
fn without_raw(value: &str) -> Cow<'_, str> {
    // Whether these have an effect depends on the tags around them.
    let is_fragile = ["{#", "{%-", "{{-", "-%}", "-}}"];
    if !value.contains("endraw") || is_fragile.iter().any(|text| value.contains(text)) {
        return Cow::Borrowed(value);
    }
    let Some(block) = RAW_BLOCK.as_ref() else {
        return Cow::Borrowed(value);
    };
    block.replace_all(value, |found: &Captures<'_>| {
        let [whole, text] = [0, 1].map(|index| found.get(index).map_or("", |part| part.as_str()));
        let is_needed = is_template(text) || text.ends_with('{');
        if is_needed { whole } else { text }.to_owned()
    })
}

impl Application {
    /// This application without the `raw` blocks in `env` that make no difference, if it has any.
    pub fn without_raw_blocks(&self) -> Option<Self> {
        let of_dependencies = self.dependencies.iter().flat_map(|one| one.env.values());
        let mut values = self.env.values().chain(of_dependencies);
        values.find(|value| without_raw(value) != value.as_str())?;
        let mut plain = self.clone();
        let of_dependencies = plain.dependencies.iter_mut();
        let of_dependencies = of_dependencies.flat_map(|one| one.env.values_mut());
        for value in plain.env.values_mut().chain(of_dependencies) {
            *value = without_raw(value).into_owned();
        }
        Some(plain)
    }
}

#[cfg(test)]
mod tests {
    use super::without_raw;

    #[test]
    fn only_a_raw_block_without_effect_is_removed() {
        for (value, plain) in [
            ("{% raw %}${A}{% endraw %}", "${A}"),
            ("{{ a }}:{%raw%}$B{%endraw%}", "{{ a }}:$B"),
        ] {
            assert_eq!(without_raw(value), plain);
        }
        for value in [
            "{% raw %}{{ a }}{% endraw %}",
            "{% raw %}{{% endraw %}{ a }}",
            "{{ a -}}{% raw %} b{% endraw %}",
            "{# a #}{% raw %}b{% endraw %}",
        ] {
            assert_eq!(without_raw(value), value);
        }
    }
}
