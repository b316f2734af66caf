//! One host of a `ProxyJump` list.

use std::ffi::OsString;

use percent_encoding::percent_decode_str;

/// `[user@]host[:port]`, or the same as an `ssh://` URI. The host may be in brackets.
pub(in crate::delivery) struct JumpHost<'a> {
    user: Option<String>,
    pub host: &'a str,
    port: Option<&'a str>,
}

impl<'a> JumpHost<'a> {
    pub(in crate::delivery) fn parse(text: &'a str) -> Self {
        let uri = text.strip_prefix("ssh://");
        let text = uri.map_or(text, |uri| uri.trim_end_matches('/'));
        let (user, address) = match text.rsplit_once('@') {
            Some((user, address)) if uri.is_some() => {
                let user = percent_decode_str(user).decode_utf8_lossy();
                (Some(user.into_owned()), address)
            }
            Some((user, address)) => (Some(user.to_owned()), address),
            None => (None, text),
        };
        let bracketed = address
            .strip_prefix('[')
            .and_then(|rest| rest.split_once(']'));
        let (host, port) = bracketed
            .or_else(|| address.split_once(':'))
            .unwrap_or((address, ""));
        let port = Some(port.trim_start_matches(':')).filter(|port| !port.is_empty());
        Self { user, host, port }
    }

    /// The arguments for `ssh`, ending with `--` and the host. Its URI form takes no IPv6 address and few aliases.
    pub(in crate::delivery) fn destination(&self) -> Vec<OsString> {
        let user = self.user.iter().flat_map(|user| ["-l", user]);
        let port = self.port.iter().flat_map(|port| ["-p", port]);
        let arguments = user.chain(port).chain(["--", self.host]);
        arguments.map(OsString::from).collect()
    }
}
