//! The `custom` kind: a grant list template, and load and check commands that read the list from standard input.

mod callee;
mod names;
mod template;
mod wants;

pub use names::{BindingType, EntryName, Extension, Variable};
pub use template::Inline;
pub use wants::{CustomWants, WantValue};

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Wants;
use super::kind::{
    Account, Binding, Connection, Entry, GrantList, KindError, Owner, ProviderKind, Script,
    SettingError, Templates, Value,
};
use crate::template::blocks::loop_variables;
use crate::template::error::TemplateError;
use crate::template::missing::{NameKind, UndefinedName};
use crate::types::{Command, Digest, Hasher, ReleasePath, Secret, nearest};

/// The kind's name in the declaration.
const NAME: &str = "custom";

/// The settings of a custom provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Custom {
    /// The grant list template, relative to the declaration. Variables: `mesh`, `provider`, `mark` and `accounts`
    /// (sorted). Each account has `username`, `consumer`, `generation`, `password`, `sha256` (of the password, in hex),
    /// `salt` (in hex), `salted_sha256` (of salt and password) and `wants`. An account appears twice while a change of
    /// its `wants` is in progress.
    pub template: ReleasePath,
    /// The grant list's file name is `grants.EXTENSION`. Default: `txt`.
    #[serde(default)]
    pub extension: Extension,
    /// The command that creates, updates and revokes accounts to match the grant list on standard input. Runs on the
    /// provider's machine.
    pub load: Command,
    /// A read-only command that exits 0 only if the accounts match the grant list on standard input.
    pub check: Command,
    /// The binding's `type`. Default: `custom`.
    #[serde(default, rename = "type")]
    pub binding_type: BindingType,
    /// A template for the binding's optional `uri`. Variables: `mesh`, `provider`, `consumer`, `generation`, `host`,
    /// `port`, `authority` (`host:port` for a URI), `username`, `password` and `wants`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uri: Option<Inline>,
    /// Additional binding entries. Each is a template with the variables of `uri`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub entries: BTreeMap<EntryName, Inline>,
    /// The consumer's environment variables. Each is a template with the variables of `uri`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<Variable, Inline>,
}

/// The variables of binding templates, set in [`Custom::binding`].
pub const BINDING_NAMES: [&str; 10] = [
    "authority",
    "consumer",
    "generation",
    "host",
    "mesh",
    "password",
    "port",
    "provider",
    "username",
    "wants",
];

/// The variables of the grant list template, set in [`Custom::list`].
const LIST_NAMES: [&str; 4] = ["mesh", "provider", "mark", "accounts"];

impl Custom {
    /// The undefined names in the grant list template, in source order, whether or not rendering reaches them.
    pub fn unknown_in_list(&self, source: &str) -> Vec<TemplateError> {
        let unknown = template::unknown(source, &LIST_NAMES).into_iter();
        let (mut line, mut counted) = (1_usize, 0);
        let unknown = unknown.map(|unknown| {
            let between = source.get(counted..unknown.at.start).unwrap_or("");
            line = line.saturating_add(between.matches('\n').count());
            counted = unknown.at.start;
            let missing = UndefinedName {
                sort: NameKind::Value,
                of: None,
                name: unknown.name,
                there: LIST_NAMES
                    .map(str::to_owned)
                    .into_iter()
                    .chain(loop_variables(source, unknown.at.start))
                    .collect(),
                at: unknown.at,
            };
            TemplateError {
                missing: Some(Box::new(missing.clone())),
                ..TemplateError::new(self.template.as_str(), Some(line), missing.to_string())
            }
        });
        unknown.collect()
    }

    /// The undefined names in the binding templates, as pairs of the setting's key and the name.
    pub fn unknown_names(&self) -> Vec<(String, String)> {
        let uri = self.uri.iter().map(|uri| ("uri".to_owned(), uri));
        let entries = self.entries.iter();
        let entries = entries.map(|(name, entry)| (format!("entries.{}", name.as_str()), entry));
        let env = self.env.iter();
        let env = env.map(|(name, entry)| (format!("env.{}", name.as_str()), entry));
        let all = uri.chain(entries).chain(env);
        all.flat_map(|(key, template)| {
            let unknown = template.unknown(&self.binding_names()).into_iter();
            unknown.map(move |unknown| (key.clone(), unknown.name))
        })
        .collect()
    }

    fn binding_names(&self) -> Vec<&'static str> {
        BINDING_NAMES
            .into_iter()
            .filter(|name| self.binds(name))
            .collect()
    }
}

fn wants<'a>(account: &Account<'a>) -> Result<&'a CustomWants, KindError> {
    match account.wants {
        Wants::Custom(wants) => Ok(wants),
        _ => Err(KindError::Wants {
            consumer: account.consumer.clone(),
            kind: NAME,
        }),
    }
}

fn wants_value(wants: &CustomWants) -> minijinja::Value {
    let pairs = wants
        .0
        .iter()
        .map(|(name, value)| (name.as_str(), value.to_template()));
    minijinja::Value::from_pairs(pairs)
}

/// An account as a template value.
fn account_value(account: &Account<'_>) -> Result<minijinja::Value, KindError> {
    let password = account.secret.expose();
    let mut salted = Hasher::default();
    salted.update(&account.salt.0);
    salted.update(password.as_bytes());
    let salt = hex::encode(account.salt.0);
    Ok(minijinja::context! {
        username => account.username(),
        consumer => account.consumer.as_str(),
        generation => account.generation.number,
        password => password,
        sha256 => Digest::of(password.as_bytes()).to_string(),
        salt => salt,
        salted_sha256 => salted.finish().to_string(),
        wants => wants_value(wants(account)?),
    })
}

impl ProviderKind for Custom {
    fn default_port(&self, _: bool) -> Option<u16> {
        None
    }

    fn sources(&self) -> Vec<&ReleasePath> {
        (!self.is_callee())
            .then_some(&self.template)
            .into_iter()
            .collect()
    }

    fn declared_commands(&self) -> Vec<(&'static str, &Command)> {
        vec![("load", &self.load), ("check", &self.check)]
    }

    fn validate(&self) -> Vec<SettingError> {
        let error = |(key, name): (String, String)| SettingError {
            key,
            message: format!("unknown variable {{{{ {name} }}}}"),
            hint: match nearest(&name, self.binding_names().into_iter()) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => format!("available variables: {}", self.binding_names().join(", ")),
            },
        };
        self.unknown_names().into_iter().map(error).collect()
    }

    fn lint_templates(&self, templates: Templates<'_>) -> Vec<TemplateError> {
        let source = templates(self.template.as_str());
        source.map_or_else(|_| Vec::new(), |source| self.unknown_in_list(&source))
    }

    fn list(
        &self,
        owner: Owner<'_>,
        accounts: &[Account<'_>],
        templates: Templates<'_>,
    ) -> Result<GrantList, KindError> {
        if self.is_callee() {
            return Ok(GrantList {
                extension: self.extension.as_str().to_owned(),
                content: Secret::new(String::new()),
            });
        }
        let mut sorted: Vec<&Account<'_>> = accounts.iter().collect();
        sorted.sort_by_key(|a| (a.consumer, a.generation, a.wants));
        sorted.dedup_by_key(|a| (a.consumer, a.generation, a.wants));
        let source = templates(self.template.as_str())?;
        let accounts = sorted
            .into_iter()
            .map(account_value)
            .collect::<Result<Vec<_>, _>>()?;
        let list = minijinja::context! {
            mesh => owner.mesh.as_str(),
            provider => owner.provider.as_str(),
            mark => owner.mark(),
            accounts => accounts,
        };
        Ok(GrantList {
            extension: self.extension.as_str().to_owned(),
            content: template::render(self.template.as_str(), &source, list)
                .map_err(|errors| KindError::Template(Box::new(errors)))?,
        })
    }

    fn scripts(&self, _: Owner<'_>, _: &Connection) -> [Script; 2] {
        [&self.load, &self.check].map(|command| Script(format!("{}\n", command.to_shell())))
    }

    fn binding(&self, to: &Connection, account: &Account<'_>) -> Result<Binding, KindError> {
        let endpoint = &to.endpoint;
        let username = account.username();
        let values = minijinja::context! {
            mesh => account.owner.mesh.as_str(),
            provider => account.owner.provider.as_str(),
            consumer => account.consumer.as_str(),
            generation => account.generation.number,
            host => endpoint.host.as_str(),
            port => endpoint.port,
            authority => endpoint.authority(),
            username => username.as_str(),
            password => account.secret.expose(),
            wants => wants_value(wants(account)?),
        };
        let provider = account.owner.provider;
        let setting = |key: &str| format!("`{key}` of `[services.{provider}.provides]`");
        let mut entries = vec![
            Entry::plain("type", self.binding_type.as_str()),
            Entry::plain("provider", NAME),
            Entry::plain("host", endpoint.host.as_str()),
            Entry::plain("port", endpoint.port.to_string()),
            Entry::plain("username", username.as_str()),
            Entry::secret("password", account.secret.expose()),
        ];
        entries.retain(|entry| self.binds(&entry.name));
        let mut errors = Vec::new();
        // Any template may include the password, so every rendered entry is secret.
        let mut entry = |name: &str, key: String, inline: &Inline| {
            let rendered = inline.render(&setting(&key), values.clone());
            let value = rendered.map_err(|error| errors.push(error)).ok()?;
            Some(Entry {
                name: name.to_owned(),
                value: Value::Secret(value),
            })
        };
        if let Some(uri) = &self.uri {
            entries.extend(entry("uri", "uri".to_owned(), uri));
        }
        for (name, inline) in &self.entries {
            let name = name.as_str();
            entries.extend(entry(name, format!("entries.{name}"), inline));
        }
        let env = self.env.iter().filter_map(|(name, inline)| {
            let name = name.as_str();
            entry(name, format!("env.{name}"), inline)
        });
        let env = env.collect();
        match TemplateError::together(errors) {
            None => Ok(Binding { entries, env }),
            Some(errors) => Err(KindError::Template(Box::new(errors))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::Endpoint;
    use crate::types::{Era, Generation, MeshName, Salt, ServiceName};

    #[test]
    fn unknown_names_in_binding_templates_are_detected() {
        let all: Vec<String> = BINDING_NAMES
            .iter()
            .map(|name| format!("{{{{ {name} }}}}"))
            .collect();
        let custom = |uri: &str| -> Custom {
            let text = format!(
                "template = \"t\"\nload = [\"l\"]\ncheck = [\"c\"]\nuri = {uri:?}\nentries = {{ a = \"{{{{ hots }}}}\", b = \"{{% if host %}}{{% set x = 1 %}}{{% endif %}}{{{{ x }}}}{{{{ y|default(host) }}}}\" }}\n\
                 env = {{ A = \"{{% for i in range(3) %}}{{{{ i }}}}{{% endfor %}}{{{{ usernme|upper }}}}\" }}\n"
            );
            toml::from_str(&text).unwrap()
        };
        let unknown = custom(&all.concat()).unknown_names();
        let unknown: Vec<String> = unknown
            .iter()
            .map(|(key, name)| format!("{key} {name}"))
            .collect();
        assert_eq!(unknown, ["entries.a hots", "env.A usernme"]);
    }

    #[test]
    fn list_and_binding_render_from_declared_templates() {
        let mesh = MeshName::new("prod").unwrap();
        let provider = ServiceName::new("keys").unwrap();
        let consumer = ServiceName::new("billing").unwrap();
        let custom: Custom = toml::from_str(
            r#"
            template = "templates/keys.j2"
            extension = "acl"
            load = ["keys", "load"]
            check = ["keys", "check"]
            type = "keys"
            uri = "https://{{ username|urlencode }}:{{ password }}@{{ authority }}/{{ wants.scope }}"
            entries = { scope = "{{ wants.scope }}" }
            env = { KEYS_TOKEN = "{{ password }}" }
            "#,
        )
        .unwrap();
        let wants = Wants::Custom(toml::from_str("scope = \"read\"\nrate = 5").unwrap());
        let owner = Owner {
            mesh: &mesh,
            provider: &provider,
        };
        let account = Account {
            owner,
            consumer: &consumer,
            generation: Generation {
                number: 2,
                era: Era(1),
            },
            secret: &Secret::new("hunter2".into()),
            salt: Salt([0xab; 16]),
            wants: &wants,
        };
        let template = |path: &str| {
            assert_eq!(path, "templates/keys.j2");
            Ok("# {{ mesh }} {{ provider }} {{ mark }}\n{% for a in accounts %}\
                {{ a.username }} {{ a.consumer }} {{ a.generation }} {{ a.password }} {{ a.wants.rate + 1 }}\n\
                {{ a.sha256 }}\n{{ a.salt }} {{ a.salted_sha256 }}\n{% endfor %}"
                .to_owned())
        };
        let list = custom
            .list(owner, std::slice::from_ref(&account), &template)
            .unwrap();
        assert_eq!(list.extension, "acl");
        // The hashes are those of python3's hashlib.
        insta::assert_snapshot!(list.content.expose(), @"
# prod keys grid.prod.keys
prod.billing.2 billing 2 hunter2 6
f52fbd32b2b3b86ff88ef6c490628285f482af15ddcb29541f94bcf526a3f6c7
abababababababababababababababab 2f12179e753204041bc04bdae31639d55307176406ed291806edfd2e441b30e2
");

        let to = Connection::new(Endpoint {
            host: "::1".into(),
            port: 443,
        });
        let binding = custom.binding(&to, &account).unwrap();
        let lines: Vec<String> = binding
            .entries
            .iter()
            .chain(&binding.env)
            .map(|entry| format!("{}={}", entry.name, entry.value.expose()))
            .collect();
        insta::assert_snapshot!(lines.join("\n"), @"
type=keys
provider=custom
host=::1
port=443
username=prod.billing.2
password=hunter2
uri=https://prod.billing.2:hunter2@[::1]:443/read
scope=read
KEYS_TOKEN=hunter2
");

        let wants = Wants::Custom(CustomWants::default());
        let error = custom.binding(
            &to,
            &Account {
                wants: &wants,
                ..account
            },
        );
        insta::assert_snapshot!(error.unwrap_err(), @"`uri` of `[services.keys.provides]`: undefined value: `wants` has no `scope`; it is empty; and `entries.scope` of `[services.keys.provides]`: undefined value: `wants` has no `scope`; it is empty");
    }

    #[test]
    fn invalid_settings_are_rejected_with_location() {
        let errors: Vec<String> = [
            "uri = \"{{ host }\"",
            "extension = \"../x\"",
            "env = { api = \"x\" }",
            "entries = { password = \"x\" }",
            "template = \"/etc/x\"",
            "load = []",
        ]
        .into_iter()
        .map(|text| toml::from_str::<Custom>(text).unwrap_err().to_string())
        .collect();
        insta::assert_snapshot!(errors.join("\n"), @r#"
        TOML parse error at line 1, column 7
          |
        1 | uri = "{{ host }"
          |       ^^^^^^^^^^^
        unexpected `}`, expected end of variable block

        TOML parse error at line 1, column 13
          |
        1 | extension = "../x"
          |             ^^^^^^
        an extension must be 1 to 16 lowercase letters and digits

        TOML parse error at line 1, column 9
          |
        1 | env = { api = "x" }
          |         ^^^
        a variable name must be 1 to 63 uppercase letters, digits and underscores, with no leading digit

        TOML parse error at line 1, column 13
          |
        1 | entries = { password = "x" }
          |             ^^^^^^^^
        a binding entry name must be 1 to 253 lowercase letters, digits, dots and hyphens, with no leading dot; type, provider, host, port, username, password and uri are reserved

        TOML parse error at line 1, column 12
          |
        1 | template = "/etc/x"
          |            ^^^^^^^^
        a path in a release must be relative

        TOML parse error at line 1, column 8
          |
        1 | load = []
          |        ^^
        a command must start with a program name
        "#);
    }
}
