//! Parses the `endpoint` of a libvirt provider: a libvirt URI with additional parameters for Quorate.

use quorate_adapter_contract::SshAddress;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HypervisorDriver {
    /// Containers on the libvirt host itself.
    Lxc,
    /// QEMU, with KVM if the host has it.
    Qemu,
    /// libvirt's mock driver: only definitions and states.
    Test,
}

/// Where libvirt runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum LibvirtHost {
    /// On this host.
    Local,
    /// On another host, reached over ssh.
    Ssh {
        /// `user@host` or `host`.
        host: String,
        /// The ssh port, if it is not the default.
        port: Option<u16>,
    },
}

/// A parsed endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LibvirtUri {
    pub(super) driver: HypervisorDriver,
    pub(super) host: LibvirtHost,
    /// The URI to pass to libvirt, without the transport, the host and Quorate's parameters.
    pub(super) uri: String,
    /// The socket, if the URI names one.
    pub(super) socket: Option<String>,
    /// Whether to use the user's session daemon instead of the system daemon.
    pub(super) session: bool,
    /// The storage pool for volumes.
    pub(super) pool: String,
    /// The directory for the root file systems of containers.
    pub(super) roots_dir: String,
    /// The `mode` of `<forward>` in networks.
    pub(super) forward_mode: String,
    /// Whether to use packet filters if the driver supports them.
    pub(super) use_filters: bool,
    /// Whether to emulate virtual machines even if the host reports KVM. Inside some virtual machines KVM exists, but
    /// its guests never start.
    pub(super) emulated: bool,
}

/// An endpoint that is not a supported libvirt URI.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{endpoint}`: {cause}: write it like {FORMS}")]
pub(super) struct LibvirtUriError {
    endpoint: String,
    cause: UriErrorKind,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum UriErrorKind {
    #[error("it has a character that libvirt URIs do not use")]
    Character,
    #[error("it is not a libvirt URI")]
    NoScheme,
    #[error("Quorate does not support the driver `{0}`")]
    Driver(String),
    #[error("`{0}` is not a host")]
    Host(String),
    #[error("the host is missing")]
    NoHost,
    #[error("a remote host needs `+ssh` after the driver")]
    HostWithoutSsh,
    #[error("the transport `{0}` is not one of `unix`, `ssh`")]
    Transport(String),
    #[error("`{value}` is not a value of `{name}`")]
    Parameter { name: String, value: String },
}

const FORMS: &str = "`lxc:///system`, `qemu:///system`, `qemu+ssh://user@host/system`";

impl LibvirtUri {
    pub(super) fn parse(endpoint: &str) -> Result<Self, LibvirtUriError> {
        Self::from_parts(endpoint).map_err(|cause| LibvirtUriError {
            endpoint: endpoint.to_owned(),
            cause,
        })
    }

    fn from_parts(endpoint: &str) -> Result<Self, UriErrorKind> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "+:/?&=._-@[]%,~".contains(c);
        if !endpoint.chars().all(is_allowed) {
            return Err(UriErrorKind::Character);
        }
        let (base, query) = endpoint.split_once('?').unwrap_or((endpoint, ""));
        let (scheme, rest) = base.split_once("://").ok_or(UriErrorKind::NoScheme)?;
        let (driver, transport) = match scheme.split_once('+') {
            Some((driver, transport)) => (driver, Some(transport)),
            None => (scheme, None),
        };
        let kind = match driver {
            "lxc" => HypervisorDriver::Lxc,
            "qemu" => HypervisorDriver::Qemu,
            "test" => HypervisorDriver::Test,
            other => return Err(UriErrorKind::Driver(other.to_owned())),
        };
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let location = match (transport, host) {
            (None | Some("unix"), "") => LibvirtHost::Local,
            (Some("ssh"), host) if !host.is_empty() => match SshAddress::parse(host) {
                Some(SshAddress { host, port }) => LibvirtHost::Ssh { host, port },
                None => return Err(UriErrorKind::Host(host.to_owned())),
            },
            (Some("ssh"), _) => return Err(UriErrorKind::NoHost),
            (None | Some("unix"), _) => return Err(UriErrorKind::HostWithoutSsh),
            (Some(other), _) => return Err(UriErrorKind::Transport(other.to_owned())),
        };
        let path = if path.is_empty() { "/" } else { path };
        let mut target = Self {
            driver: kind,
            host: location,
            uri: String::new(),
            socket: None,
            session: path == "/session",
            pool: "default".to_owned(),
            roots_dir: "/var/lib/quorate/roots".to_owned(),
            forward_mode: "nat".to_owned(),
            use_filters: true,
            emulated: false,
        };
        let libvirt_query = target.apply_parameters(query)?;
        target.uri = format!("{driver}://{path}{libvirt_query}");
        Ok(target)
    }

    /// Stores Quorate's parameters, and returns the rest of the query string for libvirt.
    fn apply_parameters(&mut self, query: &str) -> Result<String, UriErrorKind> {
        let mut libvirt_query = String::new();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            match (name, value) {
                ("pool", value) if !value.is_empty() => value.clone_into(&mut self.pool),
                ("roots", value) if value.starts_with('/') => value.clone_into(&mut self.roots_dir),
                ("forward", "nat" | "open" | "route" | "isolated") => {
                    value.clone_into(&mut self.forward_mode);
                }
                ("firewall", "nwfilter") => self.use_filters = true,
                ("firewall", "none") => self.use_filters = false,
                // These are QEMU's names.
                ("accel", "kvm") => self.emulated = false,
                ("accel", "tcg") => self.emulated = true,
                ("pool" | "roots" | "forward" | "firewall" | "accel", _) => {
                    let (name, value) = (name.to_owned(), value.to_owned());
                    return Err(UriErrorKind::Parameter { name, value });
                }
                ("socket", value) => self.socket = Some(value.to_owned()),
                _ => {
                    libvirt_query.push(if libvirt_query.is_empty() { '?' } else { '&' });
                    libvirt_query.push_str(pair);
                }
            }
        }
        Ok(libvirt_query)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_removes_only_our_parameters() {
        let target = LibvirtUri::parse(
            "lxc:///system?pool=fast&roots=/srv/q&no_verify=1&forward=open&firewall=none",
        )
        .unwrap();
        assert_eq!(target.uri, "lxc:///system?no_verify=1");
        assert_eq!(target.driver, HypervisorDriver::Lxc);
        assert_eq!(target.host, LibvirtHost::Local);
        let ours = [&*target.pool, &target.roots_dir, &target.forward_mode];
        assert_eq!(ours, ["fast", "/srv/q", "open"]);
        assert!(!target.use_filters);
        let plain = LibvirtUri::parse("test:///default").unwrap();
        let ours = [&*plain.pool, &plain.roots_dir, &plain.forward_mode];
        assert_eq!(ours, ["default", "/var/lib/quorate/roots", "nat"]);
        assert_eq!(plain.uri, "test:///default");
        assert!(plain.use_filters && !plain.session);
        assert!(LibvirtUri::parse("qemu:///session").unwrap().session);
    }

    #[test]
    fn parse_reads_the_host_of_an_ssh_uri() {
        let cases = [
            ("qemu+ssh://root@kvm1:2222/system", "root@kvm1", Some(2222)),
            ("qemu+ssh://kvm1/system", "kvm1", None),
            (
                "qemu+ssh://root@[2001:db8::1]/system",
                "root@2001:db8::1",
                None,
            ),
        ];
        for (endpoint, host, port) in cases {
            let target = LibvirtUri::parse(endpoint).unwrap();
            let host = host.to_owned();
            assert_eq!(target.host, LibvirtHost::Ssh { host, port }, "{endpoint}");
            assert_eq!(target.uri, "qemu:///system");
        }
    }

    #[test]
    fn parse_describes_each_error() {
        let cases = [
            ("system", "not a libvirt URI"),
            ("xen:///system", "`xen`"),
            ("qemu://host/system", "`+ssh`"),
            ("qemu+tls://host/system", "`tls`"),
            ("qemu+ssh:///system", "host is missing"),
            ("qemu+ssh://-oProxyCommand=x/system", "is not a host"),
            ("qemu+ssh://host;id/system", "character"),
            (
                "lxc:///system?roots=here",
                "`here` is not a value of `roots`",
            ),
            ("lxc:///system?forward=sideways", "`sideways`"),
        ];
        for (endpoint, message) in cases {
            let error = LibvirtUri::parse(endpoint).unwrap_err().to_string();
            assert!(error.contains(message), "{endpoint}: {error}");
            assert!(error.contains("qemu:///system"), "{error}");
        }
    }
}
