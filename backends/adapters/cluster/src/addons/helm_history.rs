//! The revisions of a Helm release, which Helm stores in Secrets as JSON, compressed and then encoded in base64.

use super::apply::REQUEST_TIMEOUT;
use crate::api::{Pages, ResourceClient, with_timeout};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use quorate_manifest::manifest::Addon;
use quorate_model::call::{ApiError, ErrorClass, ReleaseView};
use serde_json::{Value, json};
use std::io::{BufReader, Read as _};

/// The label with the number of the last revision that Quorate has started. Later revisions inherit it.
pub(super) const REVISION_LABEL: &str = "quorate.dev/revision";
/// The default of `helm upgrade --history-max`.
const HISTORY_MAX: usize = 10;

/// One revision of a release.
pub(super) struct Revision {
    pub(super) number: u64,
    /// Helm's record, which contains the values and the rendered objects.
    pub(super) release: Value,
    secret: Secret,
}

impl Revision {
    fn from_secret(secret: Secret) -> Option<Self> {
        let compressed = STANDARD
            .decode(&secret.data.as_ref()?.get("release")?.0)
            .ok()?;
        let release: Value =
            serde_json::from_reader(BufReader::new(GzDecoder::new(&compressed[..]))).ok()?;
        Some(Self {
            number: release["version"].as_u64()?,
            release,
            secret,
        })
    }

    fn status(&self) -> &str {
        self.release["info"]["status"].as_str().unwrap_or_default()
    }

    /// Whether the revision's operation is still running, or was interrupted.
    pub(super) fn is_pending(&self) -> bool {
        self.status().starts_with("pending") || self.status() == "uninstalling"
    }

    /// Checks the deletion time, because the next installation changes the status of an uninstalled revision.
    fn was_uninstalled(&self) -> bool {
        let deleted = self.release["info"]["deleted"].as_str().unwrap_or_default();
        !self.is_pending() && !deleted.is_empty() && !deleted.starts_with("0001-")
    }

    fn is_by_quorate(&self) -> bool {
        self.status() != "uninstalling"
            && self.secret.labels().get(REVISION_LABEL) == Some(&self.number.to_string())
    }

    /// Whether Quorate created this revision or an earlier one.
    pub(super) fn is_managed(&self) -> bool {
        self.secret.labels().contains_key(REVISION_LABEL)
    }

    /// Marks a pending revision of Quorate's as failed, because it was interrupted and Helm refuses to upgrade a
    /// release whose last operation has not finished. No object of the release changes.
    pub(super) async fn close_interrupted(
        &self,
        client: &Client,
        addon: &Addon,
    ) -> Result<(), ApiError> {
        if !self.is_pending() {
            return Ok(());
        }
        if !self.is_by_quorate() {
            let message = format!(
                "another program has not finished its change of this release; see `helm history {} --namespace {}`",
                addon.name,
                addon.namespace()
            );
            return Err(ApiError::new(ErrorClass::Busy, message));
        }
        let mut release = self.release.clone();
        release["info"]["status"] = json!("failed");
        release["info"]["description"] = json!("Interrupted");
        let patch = json!({
            "metadata": {"resourceVersion": self.secret.resource_version(), "labels": {"status": "failed"}},
            "data": {"release": encode_release(&release)},
        });
        let secrets =
            ResourceClient::<Secret>::namespaced(client, addon.namespace(), REQUEST_TIMEOUT);
        secrets.merge(&self.secret.name_any(), &patch).await
    }
}

/// Encodes a release as the data of a Secret, which adds a second layer of base64.
pub(super) fn encode_release(release: &Value) -> String {
    let (text, mut compressed) = (release.to_string(), Vec::new());
    let mut encoder = GzEncoder::new(text.as_bytes(), Compression::best());
    encoder
        .read_to_end(&mut compressed)
        .expect("it is in memory");
    STANDARD.encode(STANDARD.encode(compressed))
}

/// The history of a release, as far as it matters for the next revision.
pub(super) struct ReleaseHistory {
    /// The revisions whose objects may be in the cluster, oldest first: the last deployed one, and all later ones.
    pub(super) live: Vec<Revision>,
    /// Whether no installation has succeeded, so that the next revision is an installation.
    pub(super) needs_install: bool,
    pub(super) next_number: u64,
}

impl ReleaseHistory {
    pub(super) async fn read(client: &Client, addon: &Addon) -> Result<Self, ApiError> {
        let mut all = revisions(client, addon).await?;
        let next_number = all.last().map_or(1, |it| it.number + 1);
        if let Some(at) = all.iter().rposition(Revision::was_uninstalled) {
            all.drain(..=at);
        }
        // An upgrade supersedes the old revision just before it records the new one as deployed.
        let last = |status| all.iter().rposition(|it| it.status() == status);
        let deployed = last("deployed").or_else(|| last("superseded"));
        Ok(Self {
            live: all.split_off(deployed.unwrap_or(0)),
            needs_install: deployed.is_none(),
            next_number,
        })
    }

    /// Deletes the records of Quorate's oldest failed installations, because only `helm upgrade` limits the history.
    pub(super) async fn limit_attempts(
        &self,
        client: &Client,
        addon: &Addon,
    ) -> Result<(), ApiError> {
        let secrets =
            ResourceClient::<Secret>::namespaced(client, addon.namespace(), REQUEST_TIMEOUT);
        for revision in self.live.iter().rev().skip(HISTORY_MAX - 1) {
            if revision.is_by_quorate() && revision.status() == "failed" {
                secrets.delete(&revision.secret.name_any()).await?;
            }
        }
        Ok(())
    }
}

/// The last revision of a release. Every observation needs it, so this reads only labels.
pub(super) async fn last_revision(
    client: &Client,
    addon: &Addon,
) -> Result<Option<ReleaseView>, ApiError> {
    let api: Api<Secret> = Api::namespaced(client.clone(), addon.namespace());
    let params = ListParams::default().labels(&format!("owner=helm,name={}", addon.name));
    let secrets = with_timeout(REQUEST_TIMEOUT, false, api.list_metadata(&params)).await?;
    let revisions = secrets.iter().filter_map(|secret| {
        let labels = secret.labels();
        Some(ReleaseView {
            namespace: addon.namespace().to_owned(),
            revision: labels.get("version")?.parse().ok()?,
            status: labels.get("status")?.clone(),
            is_own: labels.get(REVISION_LABEL) == labels.get("version"),
        })
    });
    Ok(revisions.max_by_key(|it| it.revision))
}

/// All revisions, oldest first.
async fn revisions(client: &Client, addon: &Addon) -> Result<Vec<Revision>, ApiError> {
    let path = format!("/api/v1/namespaces/{}/secrets", addon.namespace());
    let params = ListParams::default().labels(&format!("name={}", addon.name));
    let mut secrets = Pages::new(client, &path, params)
        .all(|_: &mut Secret| ())
        .await?;
    secrets.retain(|it| {
        it.labels()
            .get("owner")
            .is_some_and(|owner| owner == "helm")
    });
    let all: Option<Vec<Revision>> = secrets.into_iter().map(Revision::from_secret).collect();
    let message = "Helm has stored this release in a format that Quorate cannot read";
    let mut all = all.ok_or_else(|| ApiError::new(ErrorClass::Invalid, message))?;
    all.sort_by_key(|it| it.number);
    Ok(all)
}
