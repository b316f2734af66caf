//! The scripts of `units`.

use crate::types::shell::ShellScript;

pub(in crate::compose) struct PackagedUnits<'a> {
    /// Names the service on its machine.
    pub prefix: String,
    pub units: &'a [String],
}

impl PackagedUnits<'_> {
    pub(super) fn call(&self, line: &str, script: &mut ShellScript) {
        script
            .set("prefix", &self.prefix)
            .set("units", &self.units.join(" "));
        script
            .include(super::UNIT_STATE)
            .include(include_str!("packaged.sh"))
            .line(line);
    }

    /// The script that runs once the service's files, or some of its units, have left.
    pub fn release(&self) -> String {
        let mut script = ShellScript::default();
        self.call("release_all", &mut script);
        script.with_prelude()
    }
}
