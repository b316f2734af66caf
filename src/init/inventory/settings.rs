//! Converts Ansible's connection variables into the keys of a machine.

use std::collections::{BTreeMap, BTreeSet};

use toml_edit::{Table, value};

use crate::mesh::strings;
use crate::types::yaml_reader::Data;

/// A host's `ansible_*` variables. Conversion removes those that it uses.
pub(super) struct Connection<'a>(pub BTreeMap<&'a str, &'a Data>);

impl Connection<'_> {
    /// Removes all spellings of a setting, and returns the last one that is set, as Ansible does.
    fn take(&mut self, names: &[&str]) -> Option<Data> {
        let values: Vec<_> = names
            .iter()
            .filter_map(|name| self.0.remove(format!("ansible_{name}").as_str()))
            .collect();
        values.last().copied().cloned()
    }

    /// Like [`Self::take`], for a value that `check` must accept.
    fn text<T>(
        &mut self,
        names: &[&str],
        check: fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, String> {
        let Some(data) = self.take(names).filter(|data| *data != Data::Null) else {
            return Ok(None);
        };
        let checked = match data.to_text() {
            Some(text) if !text.contains("{{") && !text.contains("{%") => check(&text),
            _ => Err("not a plain string".to_owned()),
        };
        checked
            .map(Some)
            .map_err(|cause| format!("ansible_{}: {cause}", names.first().unwrap_or(&"")))
    }

    /// Fails if grid would connect to another destination than Ansible does. Adds the names of unused variables to `unused`.
    pub fn convert(
        mut self,
        host: &str,
        name: &str,
        unused: &mut BTreeSet<String>,
    ) -> Result<Table, String> {
        let mut table = Table::new();
        let plain = |text: &str| Ok(text.to_owned());
        let plugin = self.text(&["connection"], plain)?;
        match plugin
            .as_deref()
            .map(|plugin| plugin.trim_start_matches("ansible.builtin."))
        {
            None | Some("ssh" | "smart" | "paramiko" | "paramiko_ssh") => {
                let declared = self.text(&["host", "ssh_host"], strings::host)?;
                let address = declared.map_or_else(|| strings::host(host), Ok)?;
                if address != name {
                    table.insert("address", value(address));
                }
            }
            Some("local") => _ = table.insert("courier", value("local")),
            Some(other) => return Err(format!("unsupported ansible_connection {other:?}")),
        }
        if let Some(port) = self.text(&["port", "ssh_port"], port)? {
            table.insert("port", value(i64::from(port)));
        }
        let user = self.text(&["user", "ssh_user"], strings::login);
        let identity = self.text(&["private_key_file", "ssh_private_key_file"], plain);
        for (key, setting) in [("user", user), ("identity", identity)] {
            match setting {
                Ok(Some(text)) if !text.is_empty() => _ = table.insert(key, value(text)),
                Ok(_) => {}
                Err(cause) => _ = unused.insert(cause),
            }
        }
        self.escalation(&mut table);
        unused.extend(
            self.0
                .keys()
                .map(|name| format!("{name}: no equivalent setting")),
        );
        Ok(table)
    }

    fn escalation(&mut self, table: &mut Table) {
        let is_default = |this: &Self, name, default: &str| {
            this.0
                .get(name)
                .is_none_or(|data| data.to_text().as_deref() == Some(default))
        };
        if !is_default(self, "ansible_become_method", "sudo")
            || !is_default(self, "ansible_become_user", "root")
        {
            return;
        }
        let is_enabled = match self.0.get("ansible_become") {
            Some(Data::Bool(flag)) => Some(*flag),
            Some(data) => match data.to_text().unwrap_or_default().to_lowercase().as_str() {
                "true" | "yes" | "on" | "y" | "t" | "1" => Some(true),
                "false" | "no" | "off" | "n" | "f" | "0" => Some(false),
                _ => return,
            },
            None => None,
        };
        self.take(&["become", "become_method", "become_user"]);
        let has_password = self
            .take(&["become_password", "become_pass", "sudo_pass"])
            .is_some();
        // Playbooks usually set `become` themselves, so a password alone shows that it is used.
        if is_enabled.unwrap_or(has_password) {
            table.insert("become", value("sudo"));
            if has_password {
                table.insert("become_password", value("prompt"));
            }
        }
    }
}

fn port(text: &str) -> Result<u16, String> {
    let port = text.parse().ok().filter(|port| *port > 0);
    port.ok_or_else(|| "a port must be from 1 to 65535".to_owned())
}
