//! Finds a cluster in kubectl's order: the flag, `KUBECONFIG`, `~/.kube/config`, this pod's service account.

use super::error::ListingError;
use kube::Config;
use kube::config::{Kubeconfig, KubeconfigError};
use std::path::{Path, PathBuf};
use std::{env, fmt};

/// Where to look for a cluster. `Display` prints the names of the files.
#[derive(Debug)]
pub struct KubeconfigSearch {
    files: Vec<PathBuf>,
    /// The files were given by a flag, so they must exist, and there is no fallback to another cluster.
    is_explicit: bool,
}

pub(super) struct FoundCluster {
    pub(super) context: String,
    pub(super) config: Config,
    /// The `proxy-url` of the kubeconfig.
    pub(super) proxy_url: Option<String>,
}

impl KubeconfigSearch {
    /// `flag` is the value of `--kubeconfig`: a file, or a list of files as in `KUBECONFIG`.
    #[must_use]
    pub fn new(flag: Option<&Path>) -> Self {
        let from_env = env::var_os("KUBECONFIG").filter(|it| !it.is_empty());
        let mut files: Vec<PathBuf> = match (flag, from_env) {
            (Some(file), _) if file.exists() => vec![file.to_owned()],
            (Some(list), _) => env::split_paths(list).collect(),
            (None, Some(list)) => env::split_paths(&list).collect(),
            (None, None) => vec![
                env::home_dir()
                    .unwrap_or_else(|| "/".into())
                    .join(".kube/config"),
            ],
        };
        files.retain(|it| !it.as_os_str().is_empty());
        Self {
            files,
            is_explicit: flag.is_some(),
        }
    }

    fn files_to_read(&self) -> impl Iterator<Item = &PathBuf> {
        self.files
            .iter()
            .filter(|it| self.is_explicit || it.exists())
    }

    fn may_be_in_cluster(&self) -> bool {
        !self.is_explicit && env::var_os("KUBERNETES_SERVICE_HOST").is_some_and(|it| !it.is_empty())
    }

    pub(super) fn find(&self, context: Option<&str>) -> Result<FoundCluster, ListingError> {
        let merged = self.merged()?;
        let context = context
            .map(str::to_owned)
            .or_else(|| merged.current_context.clone());
        let why = match context {
            None if self.may_be_in_cluster() => return in_cluster(),
            _ if self.files_to_read().next().is_none() => {
                "there is no kubeconfig; set KUBECONFIG or use `--kubeconfig`"
            }
            None => "it has no current context; choose one with `--context`",
            Some(context) => return in_context(merged, context),
        };
        Err(ListingError::Failed(why.to_owned()))
    }

    /// Merges the kubeconfig files. The first file that sets a value wins.
    fn merged(&self) -> Result<Kubeconfig, ListingError> {
        self.files_to_read()
            .try_fold(Kubeconfig::default(), |merged, file| {
                let mut next =
                    Kubeconfig::read_from(file).map_err(|error| match self.files.len() {
                        1 => load_error(error),
                        _ => ListingError::Failed(format!(
                            "{}: {}",
                            file.display(),
                            load_error(error)
                        )),
                    })?;
                // kubectl writes an empty string if no context is current.
                next.current_context = next.current_context.filter(|it| !it.is_empty());
                merged.merge(next).map_err(load_error)
            })
    }
}

impl fmt::Display for KubeconfigSearch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.may_be_in_cluster() && self.files_to_read().next().is_none() {
            return formatter.write_str("the service account of this pod");
        }
        let names: Vec<_> = self.files.iter().map(|it| it.to_string_lossy()).collect();
        formatter.write_str(&names.join(":"))
    }
}

fn in_cluster() -> Result<FoundCluster, ListingError> {
    let config = Config::incluster().map_err(|error| {
        ListingError::Failed(format!(
            "{error}; the pod needs `automountServiceAccountToken: true`"
        ))
    })?;
    Ok(FoundCluster {
        context: "in-cluster".to_owned(),
        config,
        proxy_url: None,
    })
}

fn in_context(mut kubeconfig: Kubeconfig, context: String) -> Result<FoundCluster, ListingError> {
    let entry = kubeconfig.contexts.iter().find(|it| it.name == context);
    let cluster_name = entry.and_then(|it| Some(&it.context.as_ref()?.cluster));
    let cluster = kubeconfig
        .clusters
        .iter()
        .find(|it| Some(&it.name) == cluster_name);
    let proxy_url = cluster.and_then(|it| it.cluster.as_ref()?.proxy_url.clone());
    kubeconfig.current_context = Some(context.clone());
    let config = Config::try_from(kubeconfig).map_err(load_error)?;
    Ok(FoundCluster {
        context,
        config,
        proxy_url,
    })
}

fn load_error(error: KubeconfigError) -> ListingError {
    ListingError::Failed(match error {
        // The parser's message would quote lines, which may contain keys.
        KubeconfigError::Parse(_) => "it is not a kubeconfig".to_owned(),
        KubeconfigError::ReadConfig(error, _) => format!("it cannot be read: {error}"),
        KubeconfigError::LoadContext(name) => format!("it has no context `{name}`"),
        other => other.to_string(),
    })
}
