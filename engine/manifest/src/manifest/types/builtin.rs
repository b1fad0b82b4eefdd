//! The built-in add-ons, each of which is enabled by one field.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings of a built-in add-on. `{}` turns it on with the defaults.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(extend("x-enabled-if-set" = true))]
pub struct BuiltinSettings {
    /// The path of the add-on's installation manifest. Defaults to the upstream manifest of a
    /// release that is known to work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifest: Option<String>,
    /// The digest of that file. It is set when the file is read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub digest: Option<String>,
    /// Whether reading that file has failed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub unreadable: bool,
}

/// A built-in add-on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Builtin {
    /// The firewall of kube-router.
    NetworkPolicy,
    /// local-path-provisioner.
    LocalStorage,
    /// metrics-server.
    MetricsServer,
}

impl Builtin {
    /// All built-in add-ons, in the order of installation.
    pub const ALL: [Self; 3] = [Self::NetworkPolicy, Self::LocalStorage, Self::MetricsServer];

    /// The add-on's name, such as `network-policy`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NetworkPolicy => "network-policy",
            Self::LocalStorage => "local-storage",
            Self::MetricsServer => "metrics-server",
        }
    }

    /// The field of `spec.kubernetes` that turns the add-on on.
    #[must_use]
    pub fn field(self) -> &'static str {
        match self {
            Self::NetworkPolicy => "networkPolicy",
            Self::LocalStorage => "localStorage",
            Self::MetricsServer => "metricsServer",
        }
    }

    /// The built-in add-on with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }
}
