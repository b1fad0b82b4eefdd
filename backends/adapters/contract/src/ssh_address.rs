//! The address for ssh in a URI: `user@host:port`.
//!
//! The address is split here because OpenSSH's client (9.2) expects IPv6 addresses without a URI's brackets, and
//! rejects brackets in both of its own address forms.

/// Arguments for ssh.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshAddress {
    /// `host` or `user@host`.
    pub host: String,
    /// The port, if it is not the default.
    pub port: Option<u16>,
}

impl SshAddress {
    /// Reads the part of a URI between its scheme and its path; `None` if it is malformed.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (user, host) = match text.split_once('@') {
            Some((user, host)) => (Some(user), host),
            None => (None, text),
        };
        let (host, port) = match host.strip_prefix('[') {
            Some(rest) => {
                let (host, port) = rest.split_once(']')?;
                let port = match port {
                    "" => None,
                    port => Some(port.strip_prefix(':')?),
                };
                (host, port)
            }
            None => match host.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (host, None),
            },
        };
        let port = port.map(str::parse).transpose().ok()?;
        // ssh would read a name that starts with a hyphen as an option.
        let is_safe = |part: &str, extra_chars: &str| {
            let plain =
                |c: char| c.is_ascii_alphanumeric() || "._-".contains(c) || extra_chars.contains(c);
            !part.is_empty() && !part.starts_with('-') && part.chars().all(plain)
        };
        let is_valid = is_safe(host, ":%") && user.is_none_or(|user| is_safe(user, ""));
        let host = user.map_or_else(|| host.to_owned(), |user| format!("{user}@{host}"));
        is_valid.then_some(Self { host, port })
    }
}

#[cfg(test)]
mod tests {
    use super::SshAddress;

    #[test]
    fn parse_accepts_what_ssh_takes_and_refuses_the_rest() {
        for (text, host, port) in [
            ("kvm1", "kvm1", None),
            (
                "root@kvm1.example.com:2222",
                "root@kvm1.example.com",
                Some(2222),
            ),
            ("[2001:db8::1]", "2001:db8::1", None),
            ("root@[fe80::1%eth0]:2222", "root@fe80::1%eth0", Some(2222)),
        ] {
            let host = host.to_owned();
            assert_eq!(
                SshAddress::parse(text),
                Some(SshAddress { host, port }),
                "{text}"
            );
        }
        for bad in [
            "",
            "@kvm1",
            "root@",
            "a@b@c",
            "-oProxyCommand=x",
            "root@-x",
            "kvm1:",
            "kvm1:x",
            "[::1",
            "[::1]22",
            "::1",
            "kvm1;id",
        ] {
            assert_eq!(SshAddress::parse(bad), None, "{bad}");
        }
    }
}
