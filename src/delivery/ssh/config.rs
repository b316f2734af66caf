//! Resolves a machine's connection parameters. The declaration takes precedence over ssh_config.

use std::path::{Path, PathBuf};
use std::time::Instant;

use nix::unistd::{Uid, User};

use super::algorithms::Algorithms;
use super::config_files::ConfigFiles;
use super::credentials;
use super::route::Route;
use super::setting::{HostSettings, Proxy, Setting};
use crate::delivery::courier::Target;
use crate::delivery::error::DeliveryError;
use crate::delivery::openssh::OpenSsh;
use crate::delivery::settings::{CourierSettings, within};
use crate::mesh::Node;

/// The machine and the proxy that the system's `ssh` would choose, which also evaluates `Match`. It has no credentials.
pub(super) fn effective_route(target: &Target, system: &OpenSsh) -> Option<Route> {
    let deadline = Instant::now() + system.settings.timeout;
    let effective = system.effective_config(&target.node, deadline)?;
    let jump = effective.get("proxyjump").and_then(Proxy::jump);
    let files = ["userknownhostsfile", "globalknownhostsfile"].map(|key| effective.get(key));
    let files = files.into_iter().flatten().flat_map(str::split_whitespace);
    Some(Route {
        name: target.node.host().to_owned(),
        host: effective.get("hostname")?.to_owned(),
        port: effective.get("port")?.parse().ok()?,
        user: effective.get("user")?.to_owned(),
        alias: effective.get("hostkeyalias").map(str::to_owned),
        proxy: jump.or_else(|| Proxy::command(effective.get("proxycommand")?)),
        known_hosts: files.map(Into::into).collect(),
        ..Route::default()
    })
}

/// The route to `target`. An invalid value is an error, because ignoring it could select a different machine.
pub(super) fn route(
    target: &Target,
    config: &ConfigFiles,
    settings: &CourierSettings,
) -> Result<Route, DeliveryError> {
    let node = &target.node;
    let host_settings = config.of(node.host());
    if let Some(feature) = config.unsupported(node.host(), &host_name(node, &host_settings)?) {
        return Err(DeliveryError::Unsupported { feature });
    }
    let family = host_settings
        .of("addressfamily")
        .map(Setting::word)
        .transpose()?;
    let home = settings.home.as_deref();
    let local_user = std::env::var("USER").or_else(|_| std::env::var("LOGNAME"));
    let local_user = local_user.or_else(|_| {
        let own = User::from_uid(Uid::current()).ok().flatten();
        own.map(|own| own.name).ok_or("root")
    });
    let local_user = local_user.unwrap_or_else(str::to_owned);
    let user = match (&node.user, host_settings.of("user")) {
        (Some(user), _) => user.clone(),
        (None, Some(user)) => user.word()?,
        (None, None) => local_user.clone(),
    };
    let port = match (node.port, host_settings.of("port")) {
        (Some(port), _) => port,
        (None, Some(port)) => port.port()?,
        (None, None) => 22,
    };
    let time = |keyword| host_settings.of(keyword).map_or(Ok(None), Setting::time);
    let mut route = Route {
        name: node.host().to_owned(),
        proxy: host_settings.proxy(),
        algorithms: Algorithms::read(&host_settings)?,
        ipv6: family
            .filter(|family| !family.eq_ignore_ascii_case("any"))
            .map(|family| family.eq_ignore_ascii_case("inet6")),
        other_methods: credentials::other_methods(&host_settings),
        keepalive: time("serveraliveinterval")?,
        max_unanswered: host_settings
            .of("serveralivecountmax")
            .map(Setting::number)
            .transpose()?,
        host: host_name(node, &host_settings)?,
        port,
        user,
        alias: host_settings
            .of("hostkeyalias")
            .map(Setting::word)
            .transpose()?,
        agent: None,
        identities: settings.identity_of(node).into_iter().collect(),
        identities_named: node.identity.is_some() || host_settings.of("identityfile").is_some(),
        identities_only: match host_settings.of("identitiesonly") {
            Some(only) => ["yes", "true"].contains(&only.word()?.to_lowercase().as_str()),
            None => false,
        },
        known_hosts: vec![settings.declaration_dir.join("known_hosts").into()],
        // For `ssh`, zero means no timeout.
        connect_timeout: time("connecttimeout")?.filter(|time| !time.is_zero()),
    };
    let environment = |variable: &str| std::env::var_os(variable).map(PathBuf::from);
    let directory = home.unwrap_or(Path::new("/"));
    let files = |names: Vec<String>| {
        let named = names.into_iter().filter(|name| name != "none");
        let files = named.map(|name| {
            within(
                home,
                directory,
                &expand_path(&name, &route, home, &local_user),
            )
        });
        files.collect::<Vec<PathBuf>>()
    };
    let mut keys = Vec::new();
    for key in host_settings.all("identityfile") {
        keys.push(key.word()?);
    }
    if let (Some(_), false) = (home, route.identities_named) {
        keys = ["id_ed25519", "id_ecdsa", "id_rsa"]
            .map(|name| format!("~/.ssh/{name}"))
            .into();
    }
    let keys = files(keys);
    let agent = match host_settings
        .of("identityagent")
        .map(Setting::word)
        .transpose()?
    {
        None => environment("SSH_AUTH_SOCK"),
        Some(agent) if agent == "SSH_AUTH_SOCK" => environment(&agent),
        Some(agent) => match agent.strip_prefix('$') {
            Some(variable) if !variable.starts_with('{') => environment(variable),
            _ => files(vec![agent]).pop(),
        },
    };
    let mut known = match host_settings.of("userknownhostsfile") {
        Some(named) => files(named.words()?),
        None if home.is_none() => vec![],
        None => files(
            ["~/.ssh/known_hosts", "~/.ssh/known_hosts2"]
                .map(str::to_owned)
                .into(),
        ),
    };
    known.extend(match host_settings.of("globalknownhostsfile") {
        Some(named) => files(named.words()?),
        None => vec![
            "/etc/ssh/ssh_known_hosts".into(),
            "/etc/ssh/ssh_known_hosts2".into(),
        ],
    });
    route.agent = agent;
    route.identities.extend(keys);
    route.known_hosts.extend(known);
    Ok(route)
}

/// The name or address of `node` after applying `HostName`.
pub(super) fn host_name(
    node: &Node,
    host_settings: &HostSettings<'_>,
) -> Result<String, DeliveryError> {
    let declared = node.host();
    match host_settings.of("hostname") {
        Some(name) => Ok(name.word()?.replace("%h", declared).replace("%%", "%")),
        None => Ok(declared.to_owned()),
    }
}

/// Expands `${VARIABLE}` and `%` tokens in a path.
fn expand_path(name: &str, route: &Route, home: Option<&Path>, local_user: &str) -> String {
    let home = home.map(|home| home.to_string_lossy());
    let (mut expanded, mut rest) = (String::new(), name);
    while let Some((before, (variable, after))) = rest
        .split_once("${")
        .and_then(|(before, named)| Some((before, named.split_once('}')?)))
    {
        expanded.push_str(before);
        expanded.push_str(&std::env::var(variable).unwrap_or_default());
        rest = after;
    }
    expanded.push_str(rest);
    route.expand(&expanded, |token| match token {
        'd' => home.as_deref().map(str::to_owned),
        'u' => Some(local_user.to_owned()),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use camino::Utf8PathBuf;

    use super::super::setting::Proxy;
    use super::*;
    use crate::types::{AbsolutePath, MeshName, NodeName};

    fn target(address: Option<&str>) -> Target {
        Target {
            mesh: MeshName::new("prod").unwrap(),
            node: Arc::new(Node {
                address: address.map(str::to_owned),
                identity: Some("keys/deploy".into()),
                ..crate::testing::samples::node(
                    NodeName::new("atlas").unwrap(),
                    AbsolutePath::new("/var/lib/grid/prod").unwrap(),
                )
            }),
        }
    }

    fn routed(config: &str, address: Option<&str>) -> Result<Route, DeliveryError> {
        let home = tempfile::tempdir().unwrap();
        let shown = home.path().to_str().unwrap().to_owned();
        std::fs::create_dir(home.path().join(".ssh")).unwrap();
        std::fs::write(home.path().join(".ssh/config"), config).unwrap();
        let none = home.path().join("none");
        let config = ConfigFiles::with_system(Some(home.path()), &none).unwrap();
        let mut settings = CourierSettings::new(Utf8PathBuf::from("/mesh"));
        settings.home = Some(home.path().into());
        let mut route = route(&target(address), &config, &settings)?;
        for path in route.identities.iter_mut().chain(&mut route.known_hosts) {
            let text = path.to_str().unwrap().replace(&shown, "/home/maria");
            *path = text.into();
        }
        Ok(route)
    }

    #[test]
    fn ssh_config_supplies_undeclared_settings() {
        let route = routed(
            "Host atlas\n HostName 10.0.0.1\n User deploy\n Port 2222\n IdentityFile ~/.ssh/prod\n IdentitiesOnly yes\n\
             UserKnownHostsFile ~/.ssh/prod_hosts /etc/hosts.known\n ConnectTimeout 3\n ProxyJump none\n",
            None,
        )
        .unwrap();
        assert_eq!(route.known_as(), "[10.0.0.1]:2222");
        assert_eq!((route.user.as_str(), route.port), ("deploy", 2222));
        assert_eq!(
            route.identities,
            [
                Path::new("/mesh/keys/deploy"),
                Path::new("/home/maria/.ssh/prod")
            ]
        );
        assert!(route.identities_only);
        assert_eq!(
            route.known_hosts,
            [
                Path::new("/mesh/known_hosts"),
                Path::new("/home/maria/.ssh/prod_hosts"),
                Path::new("/etc/hosts.known"),
                Path::new("/etc/ssh/ssh_known_hosts"),
                Path::new("/etc/ssh/ssh_known_hosts2"),
            ]
        );
        assert_eq!(route.connect_timeout, Some(Duration::from_secs(3)));
    }

    #[test]
    fn match_block_ends_preceding_host_block() {
        let route = routed(
            "Host atlas\n User deploy\nMatch host borealis\n Port 99\nHost *\n Port 23\n",
            None,
        )
        .unwrap();
        assert_eq!((route.user.as_str(), route.port), ("deploy", 23));
    }

    #[test]
    fn proxy_jump_and_proxy_command_are_resolved() {
        let proxy = |config: &str| routed(config, None).map(|route| route.proxy);
        assert_eq!(
            proxy("Host atlas\n ProxyJump maria@a:2222,b\n"),
            Ok(Some(Proxy::Jump(vec!["maria@a:2222".into(), "b".into()])))
        );
        assert_eq!(
            proxy("Host atlas\n ProxyCommand=nc -X 'a  b' \"%h\" %p\n"),
            Ok(Some(Proxy::Command("nc -X 'a  b' \"%h\" %p".into())))
        );
        assert_eq!(
            proxy("Host atlas\n ProxyJump none\nHost *\n ProxyJump a\n"),
            Ok(None)
        );
        assert_eq!(proxy("Host atlas\n ProxyCommand none\n"), Ok(None));
        assert_eq!(
            proxy("Host atlas\n ProxyJump a # the door\nHost *\n ProxyCommand b\n"),
            Ok(Some(Proxy::Jump(vec!["a".into()])))
        );
        assert_eq!(
            proxy("Host atlas\n ProxyCommand none\nHost *\n ProxyJump a\n"),
            Ok(None)
        );
    }

    #[test]
    fn paths_support_ssh_quoting_and_tokens() {
        let route = routed(
            "HostName '10.0.0.%h'\nUser deploy\nIdentityFile \"~/.ssh/my %h.key\" # mine\nIdentityFile none\nIdentityFile %d/%n-%r\n\
             UserKnownHostsFile \"/a b\" /%p%%\nGlobalKnownHostsFile /var/lib/sss/known_hosts\nConnectTimeout 1m\n\
             IdentityAgent ~/.1password/agent.sock\nHostKeyAlias Seven\n",
            Some("7"),
        )
        .unwrap();
        assert_eq!(route.host, "10.0.0.7");
        assert_eq!(
            route.identities,
            [
                "/mesh/keys/deploy",
                "/home/maria/.ssh/my 10.0.0.7.key",
                "/home/maria/7-deploy"
            ]
            .map(Path::new)
        );
        assert_eq!(
            route.known_hosts,
            [
                "/mesh/known_hosts",
                "/a b",
                "/22%",
                "/var/lib/sss/known_hosts"
            ]
            .map(Path::new)
        );
        assert_eq!(route.connect_timeout, Some(Duration::from_secs(60)));
        assert!(route.agent.unwrap().ends_with(".1password/agent.sock"));
        assert_eq!(route.alias.as_deref(), Some("Seven"));
        let route = routed("ConnectTimeout 0\nIdentityAgent none\n", None).unwrap();
        assert_eq!((route.connect_timeout, route.agent), (None, None));
    }

    #[test]
    fn an_ipv6_address_has_brackets_only_where_a_port_follows() {
        let route = routed("", Some("2001:DB8::1")).unwrap();
        assert_eq!(route.known_as(), "2001:db8::1");
        assert_eq!(route.shown(), "[2001:DB8::1]:22");
    }
}
