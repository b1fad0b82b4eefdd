//! Credentials that a control plane node creates for a joining node or for a client. It stores none of them.
//!
//! A machine's output is untrusted: only values of the expected form are passed on to another machine.

use crate::api::{self, ConfigMap};
use crate::config::{JoinCredentials, ServerFile};
use crate::kubeconfig::Kubeconfig;
use crate::node::{Finished, LockMode, NodeResult, NodeRole, NodeSession};
use crate::step::{ApiRoute, ClientCertificate, KubeadmCommand};
use crate::{encryption, join, kubeadm, paths, pem};
use quorate_model::call::ErrorClass;

/// Upper bounds on the number of files that an API server reads, and on the size of each.
const MAX_FILES: usize = 16;
const MAX_FILE_BYTES: usize = 1 << 20;

/// A new certificate and its key, as a machine has printed them.
pub struct IssuedCertificate {
    /// The certificate, as PEM.
    pub certificate: String,
    /// Its key, as PEM.
    pub key: String,
}

/// Creates a node's join credentials, which are valid for half an hour. A control plane node also gets the files that
/// API servers read, including the encryption keys. `ca_cert_hash` comes from the orchestrator, so that this machine
/// cannot make the new node join a different cluster.
///
/// # Errors
/// The API server here is not ready, or kubeadm has failed.
pub async fn create_join_credentials(
    mut node: NodeSession<'_>,
    new_node: &str,
    role: NodeRole,
    ca_cert_hash: String,
) -> NodeResult<Finished<JoinCredentials>> {
    node.start_on_control_plane("create credentials for a join", LockMode::Shared)
        .await?;
    kubeadm::check_programs(&mut node).await?;
    if !api::is_ready(&mut node).await? {
        let why = "the API server on this machine is not ready";
        return node.fail(ErrorClass::Retryable, why);
    }
    let (mut certificate_key, mut files, mut missing_files) = (None, Vec::new(), Vec::new());
    if role == NodeRole::ControlPlane {
        let stored = api::stored_config(&mut node).await?;
        let bytes = encryption::random_bytes(&mut node).await?;
        let key = bytes
            .iter()
            .map(|it| format!("{it:02x}"))
            .collect::<Vec<_>>()
            .concat();
        let values = kubeadm::local_values(&node, &stored.kubernetes_version)?;
        let upload = kubeadm::command(&node, KubeadmCommand::UploadCertificates);
        let upload = upload.with_config(node.config().upload(&values, &key));
        upload.at(&node, api::LOCAL_URL)?.run(&mut node).await?;
        certificate_key = Some(key);
        files = server_files(&mut node).await?;
        let names = stored.server_file_names().into_iter();
        let missing = names.filter(|name| files.iter().all(|file| file.name != *name));
        missing_files = missing.map(str::to_owned).collect();
        if stored.uses_signer_file() {
            let signer = pem::first(node.files().trimmed_text(paths::CA));
            files.push(ServerFile::new(join::SIGNER_FILE, signer));
        }
    }
    let token = create_token(&mut node, new_node).await?;
    node.finish(JoinCredentials {
        token,
        ca_cert_hash,
        certificate_key,
        files,
        missing_files,
    })
    .await
}

/// Reads the files of the API server on a control plane node, including the encryption keys.
pub(crate) async fn read_server_files(
    mut node: NodeSession<'_>,
) -> NodeResult<Finished<Vec<ServerFile>>> {
    node.start_without_facts("read the API server's files");
    let files = server_files(&mut node).await?;
    node.finish(files).await
}

async fn server_files(node: &mut NodeSession<'_>) -> NodeResult<Vec<ServerFile>> {
    node.read_texts(vec![format!("{}/*", paths::SERVER_FILES)])
        .await?;
    let files = node.files().texts_in(paths::SERVER_FILES);
    let files = files.filter(|(name, text)| is_plain_name(name) && text.len() <= MAX_FILE_BYTES);
    let files = files.map(|(name, text)| ServerFile::new(name, text));
    Ok(files.take(MAX_FILES).collect())
}

async fn create_token(node: &mut NodeSession<'_>, new_node: &str) -> NodeResult<String> {
    let create = kubeadm::command(node, KubeadmCommand::CreateToken(new_node.to_owned()));
    let line = create.at(node, api::LOCAL_URL)?.run(node).await?;
    let token = line
        .split_whitespace()
        .skip_while(|it| *it != "--token")
        .nth(1);
    let Some(token) = token.filter(|it| is_bootstrap_token(it)) else {
        let why = "kubeadm printed no valid credentials for a join";
        return node.fail(ErrorClass::Retryable, why);
    };
    // A controller signs cluster-info for each token. Wait for the signature, because a joining kubeadm that misses it
    // retries only after 5 s.
    let (signature, deadline) = (format!("jws-kubeconfig-{}", &token[..6]), node.deadline(10));
    loop {
        let info = api::get::<ConfigMap>(node, ApiRoute::Local, api::cluster_info()).await?;
        if info
            .found()
            .is_some_and(|it| it.data.contains_key(&signature))
        {
            break;
        }
        if !node.try_pause(deadline).await? {
            node.note(format!(
                "the cluster has not signed cluster-info for the token of {new_node} yet"
            ));
            break;
        }
    }
    Ok(token.to_owned())
}

/// Issues a certificate for a client.
///
/// # Errors
/// The machine is not a control plane node, or kubeadm fails.
pub async fn issue_certificate(
    mut node: NodeSession<'_>,
    client: ClientCertificate,
) -> NodeResult<Finished<IssuedCertificate>> {
    node.start_on_control_plane("issue a certificate", LockMode::Shared)
        .await?;
    let issued = issue(&mut node, client).await?;
    node.finish(issued).await
}

pub(crate) async fn issue(
    node: &mut NodeSession<'_>,
    client: ClientCertificate,
) -> NodeResult<IssuedCertificate> {
    let values = kubeadm::current_values(node).await?;
    let issue = kubeadm::running_command(node, KubeadmCommand::Issue(client))?;
    let printed = issue
        .with_config(node.config().phase(&values))
        .run(node)
        .await?;
    match Kubeconfig::parse(&printed).and_then(|it| it.client()) {
        Some((certificate, key)) => Ok(IssuedCertificate { certificate, key }),
        None => node.fail(ErrorClass::Retryable, "kubeadm printed no certificate"),
    }
}

fn is_lower_alphanumeric(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

/// Whether a file name is simple enough that it cannot escape its directory.
fn is_plain_name(name: &str) -> bool {
    let mut bytes = name.bytes();
    bytes.next().is_some_and(is_lower_alphanumeric)
        && bytes.all(|byte| is_lower_alphanumeric(byte) || matches!(byte, b'-' | b'.'))
        && name.len() <= 64
}

/// Whether a text has the form `abcdef.0123456789abcdef`.
fn is_bootstrap_token(text: &str) -> bool {
    text.split_once('.').is_some_and(|(id, secret)| {
        (id.len(), secret.len()) == (6, 16)
            && id.bytes().chain(secret.bytes()).all(is_lower_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_names_and_tokens_get_to_another_machine() {
        assert!(is_plain_name("audit-policy-00ff.yaml"));
        for name in ["", ".", "..", ".hidden", "../admin.conf", "a/b", "A", "a b"] {
            assert!(!is_plain_name(name), "{name}");
        }
        assert!(is_bootstrap_token("abcdef.0123456789abcdef"));
        for token in [
            "",
            "abcdef.0123456789abcdeF",
            "abcdef0.123456789abcdef",
            "abcdef.0123456789abcdef\",\"x\":\"",
        ] {
            assert!(!is_bootstrap_token(token), "{token}");
        }
    }
}
