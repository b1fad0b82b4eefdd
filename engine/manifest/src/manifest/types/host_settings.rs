//! The user's operating system settings for machines: image registries, files and sysctls.

use super::Credentials;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The mirrors and credentials that containerd uses for one image registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ImageRegistry {
    /// The registry as it appears in image names, such as `docker.io` or `registry.example.com:5000`.
    #[schemars(extend("examples" = ["docker.io"]))]
    pub name: String,
    /// The mirrors, which are tried in order before the registry itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mirrors: Vec<RegistryMirror>,
    /// A reference to `USERNAME:PASSWORD` for the registry itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// The path of a PEM file with the CA certificates of the registry itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
}

impl ImageRegistry {
    /// The directory in which containerd looks for the registry's mirrors and CAs.
    #[must_use]
    pub fn directory(&self) -> String {
        format!("/etc/containerd/certs.d/{}", self.name)
    }

    /// The credentials of the registry and of its mirrors, each with the host that receives them.
    pub fn logins(&self) -> impl Iterator<Item = (&str, &Credentials)> {
        let host = match self.name.as_str() {
            "docker.io" => "registry-1.docker.io",
            name => name,
        };
        let mirrors = self.mirrors.iter();
        let mirrors = mirrors.filter_map(|it| Some((it.host()?, it.credentials.as_ref()?)));
        mirrors.chain(self.credentials.as_ref().map(|it| (host, it)))
    }
}

/// A server that provides the images of a registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RegistryMirror {
    /// The URL, such as `https://mirror.example.com`. If the mirror keeps the images in a project,
    /// write `https://mirror.example.com/v2/PROJECT`.
    #[schemars(extend("examples" = ["https://mirror.example.com"]))]
    pub url: String,
    /// A reference to `USERNAME:PASSWORD` for the mirror.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// The path of a PEM file with the CA certificates of the mirror.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
}

impl RegistryMirror {
    /// The host and port of the mirror's URL, if it is an HTTP or HTTPS URL.
    #[must_use]
    pub fn host(&self) -> Option<&str> {
        let rest = self.url.strip_prefix("https://");
        let rest = rest.or_else(|| self.url.strip_prefix("http://"))?;
        rest.split('/').next()
    }
}

/// A file on each machine of a node pool. It is owned by root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HostFile {
    /// The absolute path on the machines.
    #[schemars(extend("examples" = ["/etc/motd"]))]
    pub path: String,
    /// The text of the file, which is stored in the state. Set exactly one of `content` and `from`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
    /// The path of a local file of at most 1 MiB to copy. Its content is not stored in the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The permissions in octal notation and in quotes. Defaults to `"0644"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
}

impl HostFile {
    /// The file's permissions, in the format of `chmod`.
    #[must_use]
    pub fn permissions(&self) -> &str {
        self.mode.as_deref().unwrap_or("0644")
    }
}

/// The value of a kernel parameter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum SysctlValue {
    /// A whole number.
    Number(i64),
    /// A word, or several numbers that are separated by spaces.
    Text(String),
}

/// The value on one line. `sysctl` prints tabs between numbers, which become spaces.
impl fmt::Display for SysctlValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(f, "{number}"),
            Self::Text(text) => f.write_str(&text.split_whitespace().collect::<Vec<_>>().join(" ")),
        }
    }
}
