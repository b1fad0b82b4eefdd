//! Checksums of upstream manifests, recorded when their releases were chosen. They are verified because these manifests
//! are applied with full privileges, and a Git tag can be moved.

use quorate_model::call::{ApiError, ErrorClass};
use sha2::{Digest, Sha256};

/// The URL path at `raw.githubusercontent.com` and the SHA-256 of each file.
const CHECKSUMS: [(&str, &str); 18] = [
    (
        "/cloudnativelabs/kube-router/v2.10.0/daemonset/kubeadm-kuberouter.yaml",
        "847b9b7a47c31d8e10149f5b4d94c78ea214d1c1d70df1640744ae21b0b9121a",
    ),
    (
        "/rancher/local-path-provisioner/v0.0.37/deploy/local-path-storage.yaml",
        "9781b39c24f3f651bd6d6e41b561e04e4904bbdb6d4f8c7a6009df3a702dcd65",
    ),
    (
        "/kubernetes-sigs/metrics-server/v0.9.0/manifests/base/apiservice.yaml",
        "03266df7891b56dfffebb855a031b524ed20c6736846417ccd491dd91c6c0ec3",
    ),
    (
        "/kubernetes-sigs/metrics-server/v0.9.0/manifests/base/deployment.yaml",
        "18970227f17d0c6cb8e7a4a1cdde847117703afd3b0777badf8a006cfea252c2",
    ),
    (
        "/kubernetes-sigs/metrics-server/v0.9.0/manifests/base/rbac.yaml",
        "510be174d47ae7d05ae6908ccb7ca7111008f18b5d1a920ebc6de6582c23b854",
    ),
    (
        "/kubernetes-sigs/metrics-server/v0.9.0/manifests/base/service.yaml",
        "1ce19a57f4769906255c3410a38a01fb0f803e21976ce160f506a90638cbb5c7",
    ),
    (
        "/flannel-io/flannel/v0.28.9/Documentation/kustomization/kube-flannel/kube-flannel.yml",
        "3d581f290b1be41301511374d66feaac86ba60747f6bb907de982520ba040096",
    ),
    (
        "/projectcalico/calico/v3.31.7/manifests/calico.yaml",
        "d6d8a489a4ed8e5b8efd8b339047b496ca657b55ee2e3618e791507b0a853e8d",
    ),
    (
        "/longhorn/longhorn/v1.7.2/deploy/longhorn.yaml",
        "4fe30e43f0557d3242f3ac6011fc7badf1ec6107fc9ca1299f488ca7c9a57b00",
    ),
    (
        "/longhorn/longhorn/v1.11.2/deploy/longhorn.yaml",
        "52a0cd0bee76755ea931a9467dd865454b46d9261f2623b946306662bc2beb2f",
    ),
    (
        "/longhorn/longhorn/v1.11.3/deploy/longhorn.yaml",
        "67ae1baa5f7121dc0aa55f0be9463c96dd65fefc5b1e5f5474de77b5ff2d9435",
    ),
    (
        "/rook/rook/v1.15.6/deploy/examples/crds.yaml",
        "97b0f2899ee1d0ea794c1e94bb12fe214333ecfc9f569b02cc7a7142e52c5301",
    ),
    (
        "/rook/rook/v1.15.6/deploy/examples/common.yaml",
        "fcf19e5372877c7a7084b14f4ea91dc4652f4831b4b6b700c11bd78fa4dce985",
    ),
    (
        "/rook/rook/v1.15.6/deploy/examples/operator.yaml",
        "7ee8b3fbf65dc6892d37fb09097ec2887910d4ae4c706ff2561ad56d1fdfbbe8",
    ),
    (
        "/rook/rook/v1.20.6/deploy/examples/crds.yaml",
        "7fa7462d44b35d636703a03a88120030692a06a05ac91ec253200cb4ae8c37cf",
    ),
    (
        "/rook/rook/v1.20.6/deploy/examples/common.yaml",
        "2d59b3093446dcf7dd69c73ebaef2d41e8cdfd14af564c2e885d49ab8d190457",
    ),
    (
        "/rook/rook/v1.20.6/deploy/examples/csi-operator.yaml",
        "de0bf9160c8370220353d7140a4b60ee6d4b8eda5e260f395fd00cbdc1059ffb",
    ),
    (
        "/rook/rook/v1.20.6/deploy/examples/operator.yaml",
        "c69bb7309b6dfc34a1eeab658a1f9c825c7d156fb26dc1a6a824f6a9735761a4",
    ),
];

/// Returns the known SHA-256 of the file at `url`.
pub(super) fn checksum(url: &str) -> Option<&'static str> {
    let path = url.strip_prefix("https://raw.githubusercontent.com")?;
    let found = CHECKSUMS.iter().find(|(known, _)| *known == path);
    found.map(|(_, sum)| *sum)
}

/// Rejects a file that differs from its known checksum. `override_field` is the manifest field for a user's own file.
pub(super) fn verify(url: &str, bytes: &[u8], override_field: &str) -> Result<(), ApiError> {
    let found = format!("{:x}", Sha256::digest(bytes));
    match checksum(url) {
        Some(known) if known != found => {
            let message = format!(
                "{url} has changed since this version of Quorate was released: its SHA-256 is \
                 {found}, not {known}. If you trust the new content, save it to a file and \
                 specify that file in {override_field}"
            );
            Err(ApiError::new(ErrorClass::Invalid, message))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::addons::{builtin, cni, longhorn, rook};
    use quorate_manifest::manifest::{Builtin, CniName, StorageEngine};
    use quorate_model::storage::release;

    #[test]
    fn each_default_release_has_checksums() {
        let plugins = [CniName::Flannel, CniName::Calico];
        let mut urls = Vec::from(plugins.map(|name| cni::release_url(name).unwrap().to_owned()));
        urls.extend(Builtin::ALL.into_iter().flat_map(builtin::release_urls));
        for minor in 20..50 {
            urls.extend(longhorn::release_urls(
                release(StorageEngine::Longhorn, minor).0,
            ));
            urls.extend(rook::release_urls(
                release(StorageEngine::RookCeph, minor).0,
            ));
        }
        for url in &urls {
            assert!(checksum(url).is_some(), "{url}");
        }
        for (path, sum) in CHECKSUMS {
            assert!(urls.iter().any(|url| url.ends_with(path)), "{path} is used");
            assert_eq!(sum.len(), 64);
        }
    }

    #[test]
    fn changed_release_is_refused() {
        let url = cni::release_url(CniName::Calico).unwrap();
        let error = verify(url, b"kind: Pod", "spec.kubernetes.cni.manifest").unwrap_err();
        assert_eq!(error.class, ErrorClass::Invalid);
        assert!(error.detail.contains("cni.manifest"), "{error}");
        assert_eq!(
            verify("https://example.com/x.yaml", b"kind: Pod", ""),
            Ok(())
        );
    }
}
