//! Classifies ssh_config lines by whether the built-in client can honour them.
//!
//! A keyword that is not listed is unsupported, so a restriction added by a later OpenSSH is never ignored.

use super::setting::words;

/// Keywords that the built-in client reads.
const READ: [&str; 22] = [
    "addressfamily",
    "certificatefile",
    "ciphers",
    "connecttimeout",
    "globalknownhostsfile",
    "gssapiauthentication",
    "hostbasedauthentication",
    "hostkeyalias",
    "hostname",
    "identitiesonly",
    "identityagent",
    "identityfile",
    "kexalgorithms",
    "macs",
    "pkcs11provider",
    "port",
    "proxycommand",
    "proxyjump",
    "serveralivecountmax",
    "serveraliveinterval",
    "user",
    "userknownhostsfile",
];

/// Keywords without effect on whether a non-interactive connection succeeds.
const IRRELEVANT: [&str; 6] = [
    // Terminals, prompts and logging.
    "addkeystoagent batchmode challengeresponseauthentication enableescapecommandline escapechar fingerprinthash \
     kbdinteractiveauthentication kbdinteractivedevices localcommand loglevel logverbose numberofpasswordprompts \
     obscurekeystroketiming passwordauthentication permitlocalcommand requesttty sendenv setenv syslogfacility usekeychain \
     visualhostkey warnweakcrypto",
    // Forwarding.
    "clearallforwardings dynamicforward exitonforwardfailure forwardagent forwardx11 forwardx11timeout forwardx11trusted \
     gatewayports localforward permitremoteopen remoteforward streamlocalbindmask streamlocalbindunlink tunnel tunneldevice \
     xauthlocation",
    // Tuning.
    "channeltimeout compression connectionattempts ipqos rekeylimit tcpkeepalive versionaddendum",
    // grid runs its own command on its own connection, and never adds a host key.
    "controlmaster controlpath controlpersist forkafterauthentication hashknownhosts remotecommand sessiontype stdinnull \
     stricthostkeychecking updatehostkeys",
    // Details of features that are detected separately.
    "canonicaldomains canonicalizefallbacklocal canonicalizemaxdots canonicalizepermittedcnames casignaturealgorithms \
     enablesshkeysign gssapidelegatecredentials gssapikexalgorithms gssapitrustdns hostbasedacceptedalgorithms ignoreunknown \
     securitykeyprovider tag",
    // Obsolete; `ssh` ignores them too.
    "cipher compressionlevel protocol rhostsrsaauthentication rsaauthentication useprivilegedport useroaming",
];

/// How the built-in client treats a line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Support {
    Read(&'static str),
    Irrelevant,
    Unsupported,
}

/// `keyword` is in lower case.
pub(super) fn classify(keyword: &str, value: &str) -> Support {
    if let Some(keyword) = READ.into_iter().find(|read| *read == keyword) {
        return if needs_expansion(keyword, value) {
            Support::Unsupported
        } else {
            Support::Read(keyword)
        };
    }
    let mut irrelevant = IRRELEVANT.iter().flat_map(|group| group.split(' '));
    let is_comment = keyword.is_empty() || keyword.starts_with('#');
    if is_comment || irrelevant.any(|known| known == keyword) || is_neutral(keyword, value) {
        Support::Irrelevant
    } else {
        Support::Unsupported
    }
}

/// Whether the value turns a feature off, or permits everything that the built-in client does.
fn is_neutral(keyword: &str, value: &str) -> bool {
    let first = words(value).and_then(|words| words.into_iter().next());
    let value = first.unwrap_or_default().to_lowercase();
    match keyword {
        "canonicalizehostname"
        | "checkhostip"
        | "gssapikeyexchange"
        | "nohostauthenticationforlocalhost"
        | "proxyusefdpass" => {
            matches!(value.as_str(), "no" | "false")
        }
        "verifyhostkeydns" => matches!(value.as_str(), "no" | "false" | "ask"),
        "knownhostscommand" | "revokedhostkeys" => value == "none",
        "pubkeyauthentication" => matches!(value.as_str(), "yes" | "true" | "unbound"),
        "preferredauthentications" => value.split(',').any(|method| method == "publickey"),
        "hostkeyalgorithms" | "pubkeyacceptedalgorithms" | "pubkeyacceptedkeytypes" => {
            value.starts_with(['+', '^'])
        }
        _ => false,
    }
}

/// Whether the value has a token, a variable or a `~user` that only `ssh` expands.
pub(super) fn needs_expansion(keyword: &str, value: &str) -> bool {
    let (tokens, variables) = match keyword {
        "include" | "user" => ("", false),
        "proxycommand" | "proxyjump" => ("%hnpr", true),
        "identityagent" | "identityfile" | "userknownhostsfile" => ("%dhnpru", true),
        _ => return false,
    };
    words(value).unwrap_or_default().iter().any(|word| {
        let mut rest = word.chars();
        while rest.any(|c| c == '%') {
            if !rest.next().is_some_and(|token| tokens.contains(token)) {
                return true;
            }
        }
        (!variables && word.contains("${")) || (word.starts_with('~') && !word.starts_with("~/"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn support_depends_on_the_value() {
        for (keyword, supported, unsupported) in [
            ("revokedhostkeys", "none", "/etc/ssh/revoked"),
            ("pubkeyauthentication", "Yes # default", "no"),
            ("preferredauthentications", "password,publickey", "password"),
            ("hostkeyalgorithms", "+ssh-rsa", "-ssh-ed25519"),
            ("identityfile", "~/%h%%k # 5%", "~/%C"),
            ("identityfile", "${KEY}", "~deploy/key"),
            ("user", "deploy", "${LOGIN}"),
        ] {
            assert_ne!(
                classify(keyword, supported),
                Support::Unsupported,
                "{supported}"
            );
            assert_eq!(
                classify(keyword, unsupported),
                Support::Unsupported,
                "{unsupported}"
            );
        }
    }
}
