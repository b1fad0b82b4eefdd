//! Joins machines to the cluster: with which credentials, and through which control plane.

use super::keys::new_key_file;
use super::{CHANGE_TIMEOUT, ClusterStep, JOIN_TIMEOUT, NodeCall, SHORT_TIMEOUT};
use crate::config::{JoinCredentials, KEY_FILE, KubeadmConfig, NodeRegistration, ServerFile};
use crate::credentials::{create_join_credentials, read_server_files};
use crate::join::{JoinState, join, join_state};
use crate::node::{NodeResult, NodeRole, NodeSession, node_name};
use quorate_manifest::manifest::Role;
use quorate_manifest::redaction::redact;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, CallResult, ErrorClass, MemberView, Reply};
use std::net::Ipv4Addr;

impl NodeCall<'_> {
    /// Runs `kubeadm join --control-plane`, which adds and starts a member of etcd and an API server.
    pub(super) async fn join_control_plane(&self, address: Ipv4Addr) -> CallResult {
        let role = NodeRole::ControlPlane;
        let (mut credentials, mut another_join_follows) = (None, false);
        if self.join_state(role).await?.needs_credentials() {
            let members = self.cluster.members().await?;
            self.remove_old_member(&members).await?;
            another_join_follows = members.len() as u64 + 1 < self.desired_members();
            self.cluster.step(ClusterStep::SnapshotBeforeJoin).await?;
            let mut issued = self.join_credentials(role).await?;
            let missing_files = self.find_files(&issued.missing_files, &members).await?;
            issued.files.extend(missing_files);
            credentials = Some(issued);
        }
        let metadata = self.initial_metadata();
        let (registration, fingerprint) =
            (self.registration(address, &metadata), self.fingerprint());
        let node = self.joining_node(JOIN_TIMEOUT)?;
        let node = node.before_another_join(another_join_follows);
        self.run_kubeadm_join(node, &registration, credentials, Some(fingerprint))
            .await?;
        Ok(Reply::Done)
    }

    /// Returns the named files, without which the new API server would never start. They come from the manifest, or
    /// from a control plane node that already has the settings in kubeadm's configuration.
    async fn find_files(
        &self,
        names: &[String],
        members: &[MemberView],
    ) -> NodeResult<Vec<ServerFile>> {
        let mut known = KubeadmConfig::of(self.manifest)?.server_files();
        let mut others = (members.iter()).filter(|it| it.started && it.machine != self.machine);
        let mut found = Vec::new();
        for name in names {
            while known.iter().all(|file| file.name != *name)
                && let Some(other) = others.next()
            {
                let node = self.cluster.node(&other.machine, SHORT_TIMEOUT)?;
                known.extend(Box::pin(read_server_files(node)).await?.value);
            }
            let file = known.iter().find(|file| file.name == *name).cloned();
            // No Secret is encrypted yet, because the issuing node has no keys.
            let file = file.or_else(|| (name == KEY_FILE).then(new_key_file));
            found.push(file.ok_or_else(|| {
                let message = format!(
                    "{}: kubeadm's configuration refers to the file {name}, which no control plane \
                     node has: apply the previous `apiServer` settings again",
                    self.machine
                );
                ApiError::new(ErrorClass::Invalid, message)
            })?);
        }
        Ok(found)
    }

    fn desired_members(&self) -> u64 {
        let pools = self.manifest.spec.node_pools.iter();
        let pools = pools.filter(|pool| pool.roles.contains(&Role::ControlPlane));
        pools.map(|pool| pool.node_range().0).sum()
    }

    /// Opens the session for a join. `SHORT_TIMEOUT` is deducted from `timeout` for the preceding steps.
    fn joining_node(&self, timeout: Span) -> NodeResult<NodeSession<'_>> {
        self.node(Span(timeout.0 - SHORT_TIMEOUT.0))
    }

    pub(super) async fn join_worker(&self, registration: &NodeRegistration<'_>) -> NodeResult {
        let role = NodeRole::Worker;
        let credentials = match self.join_state(role).await? {
            JoinState::NotStarted | JoinState::Interrupted => {
                Some(self.join_credentials(role).await?)
            }
            JoinState::Running => None,
            JoinState::Joined => return Ok(()),
        };
        let node = self.joining_node(CHANGE_TIMEOUT)?;
        self.run_kubeadm_join(node, registration, credentials, None)
            .await
    }

    async fn join_state(&self, role: NodeRole) -> NodeResult<JoinState> {
        let state = join_state(self.node(SHORT_TIMEOUT)?, role);
        Ok(Box::pin(state).await?.value)
    }

    /// Runs the join, and deletes its bootstrap token on success. After a failure the token is kept, because kubeadm
    /// may still be running on the machine.
    async fn run_kubeadm_join(
        &self,
        node: NodeSession<'_>,
        registration: &NodeRegistration<'_>,
        credentials: Option<JoinCredentials>,
        fingerprint: Option<u64>,
    ) -> NodeResult {
        let done = Box::pin(join(node, registration, credentials.as_ref(), fingerprint)).await;
        done.map_err(|error| without_secrets(error, credentials.as_ref()))?;
        match credentials {
            Some(it) => self.cluster.step(ClusterStep::DeleteToken(it.token)).await,
            None => Ok(()),
        }
    }

    /// Removes a machine's old etcd member before the machine joins. Fails if that member is a voter, which a second
    /// join would break.
    async fn remove_old_member(&self, members: &[MemberView]) -> NodeResult {
        let machine = &self.machine;
        let is_own_voter = |it: &MemberView| it.machine == *machine && it.started && !it.learner;
        if members.iter().any(is_own_voter) {
            let message = format!(
                "{machine}: its etcd member is a voter, but its API server does not respond: \
                 wait until it recovers, or replace the machine"
            );
            return Err(ApiError::new(ErrorClass::Retryable, message));
        }
        self.cluster.step(ClusterStep::RemoveNonVoter).await
    }

    /// Creates the credentials for a join, using another control plane node.
    async fn join_credentials(&self, role: NodeRole) -> NodeResult<JoinCredentials> {
        let other = self.cluster.other_control_plane().await?;
        let node = self.cluster.node(&other.machine, SHORT_TIMEOUT)?;
        let name = node_name(&self.machine);
        let creation = create_join_credentials(node, &name, role, other.ca_cert_hash);
        Ok(Box::pin(creation).await?.value)
    }
}

/// Redacts the join credentials from an error, whatever the machine has printed.
fn without_secrets(mut error: ApiError, credentials: Option<&JoinCredentials>) -> ApiError {
    if let Some(credentials) = credentials {
        let secrets = std::iter::once(&credentials.token).chain(&credentials.certificate_key);
        error.detail = redact(&error.detail, secrets.map(|it| it.as_str()), "(secret)");
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_secrets_removes_join_credentials() {
        let credentials = JoinCredentials {
            token: "abcdef.0123456789abcdef".to_owned(),
            ca_cert_hash: String::new(),
            certificate_key: Some("00ff".to_owned()),
            files: Vec::new(),
            missing_files: Vec::new(),
        };
        let output = "kubeadm join --token abcdef.0123456789abcdef --certificate-key 00ff failed";
        let error = ApiError::new(ErrorClass::Retryable, output);
        let error = without_secrets(error, Some(&credentials));
        assert_eq!(
            error.detail,
            "kubeadm join --token (secret) --certificate-key (secret) failed"
        );
    }
}
