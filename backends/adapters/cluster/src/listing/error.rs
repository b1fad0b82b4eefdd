//! Errors from listing a cluster. Their messages contain no credentials.

use crate::root_cause::root_cause;

/// Why a cluster cannot be listed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ListingError {
    /// The user is not allowed to list this kind of resource (403).
    #[error("{0}")]
    Denied(String),
    /// The server does not have this kind of resource (404).
    #[error("{0}")]
    NotFound(String),
    /// Any other error.
    #[error("{0}")]
    Failed(String),
}

pub(super) fn listing_error(error: kube::Error) -> ListingError {
    match error {
        kube::Error::Api(status) => {
            let why = format!("the server returned {}: {}", status.code, status.message);
            match status.code {
                403 => ListingError::Denied(why),
                404 => ListingError::NotFound(why),
                _ => ListingError::Failed(why),
            }
        }
        // The original error contains an auth provider's output, which may be a token.
        kube::Error::Auth(_) => {
            let why = "it provides no credentials; run `kubectl get nodes` with it to see why";
            ListingError::Failed(why.to_owned())
        }
        other => ListingError::Failed(root_cause(&other)),
    }
}
