//! A parsed kubeconfig. Fields that Quorate does not know are preserved.

use crate::yaml;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::fmt;

/// A kubeconfig. Its `Display` form is YAML, and includes the private keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kubeconfig {
    clusters: Vec<NamedCluster>,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct NamedCluster {
    cluster: ClusterEntry,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct ClusterEntry {
    server: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    certificate_authority_data: Option<String>,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

impl Kubeconfig {
    /// Parses a kubeconfig. Returns `None` if the text is not one.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        yaml::parse(text).filter(|config: &Self| !config.clusters.is_empty())
    }

    /// The URL of its API server.
    #[must_use]
    pub fn server(&self) -> &str {
        &self.clusters[0].cluster.server
    }

    /// Replaces the URL of the API server.
    #[must_use]
    pub fn with_server(mut self, url: &str) -> Self {
        for named in &mut self.clusters {
            url.clone_into(&mut named.cluster.server);
        }
        self
    }

    /// Returns the embedded CA certificates, as PEM.
    #[must_use]
    pub fn cas(&self) -> Option<String> {
        decoded(
            self.clusters[0]
                .cluster
                .certificate_authority_data
                .as_ref()?,
        )
    }

    /// Replaces the embedded CA certificates. An entry that refers to a CA file is unchanged.
    #[must_use]
    pub fn with_cas(mut self, pem: &str) -> Self {
        let clusters = self.clusters.iter_mut();
        for data in clusters.filter_map(|it| it.cluster.certificate_authority_data.as_mut()) {
            *data = STANDARD.encode(pem);
        }
        self
    }

    /// Returns the first user's certificate and key, as PEM.
    #[must_use]
    pub fn client(&self) -> Option<(String, String)> {
        let user = self.rest.get("users")?.get(0)?.get("user")?;
        let pem = |name: &str| decoded(user.get(name)?.as_str()?);
        pem("client-certificate-data").zip(pem("client-key-data"))
    }
}

fn decoded(data: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(data).ok()?).ok()
}

impl fmt::Display for Kubeconfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&yaml::render(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Scripts on machines read the data as the second word of a line.
    #[test]
    fn a_change_leaves_all_other_lines_as_they_are() {
        let data = STANDARD.encode("-----BEGIN ?~>".repeat(80));
        let text = format!(
            "apiVersion: v1\nclusters:\n- cluster:\n    certificate-authority-data: T0xE\n    \
             server: https://api.shop.internal:6443\n  name: \"\"\ncontexts: null\nkind: Config\n\
             preferences: {{}}\nusers:\n- name: system:node:shop-w-1\n  user:\n    \
             client-certificate-data: {data}\n    client-key-data: a2V5\n"
        );
        let config = Kubeconfig::parse(&text).unwrap();
        assert_eq!(config.client().unwrap().1, "key");
        let config = config.with_server("https://127.0.0.1:7443");
        let expected = text.replace("api.shop.internal:6443", "127.0.0.1:7443");
        let expected = expected.replace("T0xE", "TkVX");
        assert_eq!(config.with_cas("NEW").to_string(), expected);
    }
}
