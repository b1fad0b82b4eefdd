//! Builds a kubeconfig for use outside the cluster from certificates, a key and the manifest. No other output of a
//! machine goes into it, because `kubectl` runs the programs that a kubeconfig names.

use crate::access::Certificates;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::manifest::{LbKind, Manifest};
use quorate_model::graph::api_name;
use quorate_model::jump_nodes::is_in_private_pool;
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;

/// The port of the API server on control plane nodes.
const API_PORT: u16 = 6443;

/// Where the API can be reached from outside.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ApiEndpoint {
    host: String,
    port: u16,
    /// The name in the server's certificate, if it differs from `host`.
    tls_server_name: Option<String>,
}

/// Returns the API's DNS name if the manifest has a record for it. Otherwise returns the first load balancer or control
/// plane node with a known address.
pub(super) fn api_endpoint(
    manifest: &Manifest,
    control_planes: &[&ResourceId],
    addresses: &[(ResourceId, Ipv4Addr)],
) -> Option<ApiEndpoint> {
    let spec = &manifest.spec;
    let api_balancers: Vec<_> = spec
        .load_balancers
        .iter()
        .filter_map(|balancer| {
            let mut listeners = balancer.listeners.iter();
            let listener = listeners.find(|listener| listener.kind == LbKind::Api)?;
            Some((balancer, listener.port))
        })
        .collect();
    let name = api_name(manifest);
    // The DNS record points to one of the load balancers, so use that load balancer's port.
    let with_dns = spec.dns.iter().find_map(|dns| {
        let mut api_balancers = api_balancers.iter();
        api_balancers.find(|(balancer, _)| balancer.name == dns.load_balancer)
    });
    if let Some((_, port)) = with_dns {
        return Some(ApiEndpoint {
            host: name,
            port: *port,
            tls_server_name: None,
        });
    }
    let host = |host: String, port| ApiEndpoint {
        host,
        port,
        tls_server_name: Some(name.clone()),
    };
    if let Some((balancer, port)) = api_balancers.first() {
        let is_balancer = |id: &ResourceId| {
            let pool = id.as_str().split('/').nth(1);
            balancer.pools.iter().any(|p| Some(p.as_str()) == pool)
        };
        let machine = addresses.iter().find(|(id, _)| is_balancer(id));
        if let Some((_, address)) = machine {
            return Some(host(address.to_string(), *port));
        }
    }
    // A private address works only for users with a route into that network.
    let control_plane = addresses
        .iter()
        .filter(|(id, _)| control_planes.contains(&id))
        .min_by_key(|(id, _)| is_in_private_pool(manifest, id));
    control_plane.map(|(_, address)| host(address.to_string(), API_PORT))
}

/// The user of a kubeconfig.
pub(super) struct KubeconfigUser<'a> {
    pub(super) name: &'a str,
    pub(super) certificate: &'a Certificates,
    /// The key in PEM.
    pub(super) key: &'a str,
}

/// Renders a user's kubeconfig for an endpoint, with the same names as kubeadm uses.
pub(super) fn render(
    cluster: &str,
    endpoint: &ApiEndpoint,
    ca: &Certificates,
    user: &KubeconfigUser<'_>,
) -> String {
    let ApiEndpoint {
        host,
        port,
        tls_server_name,
    } = endpoint;
    let tls_server_name = tls_server_name.as_ref();
    let tls_server_name = tls_server_name.map_or_else(String::new, |tls_server_name| {
        format!("    tls-server-name: {tls_server_name}\n")
    });
    let (ca, certificate, key) = (
        STANDARD.encode(ca.pem()),
        STANDARD.encode(user.certificate.pem()),
        STANDARD.encode(user.key.as_bytes()),
    );
    let user = user.name;
    format!(
        "apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: {ca}
    server: https://{host}:{port}
{tls_server_name}  name: \"{cluster}\"
contexts:
- context:
    cluster: \"{cluster}\"
    user: \"{user}\"
  name: \"{user}@{cluster}\"
current-context: \"{user}@{cluster}\"
kind: Config
preferences: {{}}
users:
- name: \"{user}\"
  user:
    client-certificate-data: {certificate}
    client-key-data: {key}
"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::{ClusterCredentials, test_credentials};
    use quorate_manifest::manifest::load;

    fn manifest(entry: &str) -> Manifest {
        let text = format!(
            "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {{name: shop}}
spec:
  kubernetes: {{version: 1.35.0}}
  providers: [{{name: lab, type: static}}, {{name: names, type: builtin}}]
  nodePools:
    - name: cp
      provider: lab
      roles: [control-plane]
      hosts: [{{address: 192.0.2.1}}]
    - name: w
      provider: lab
      roles: [worker, load-balancer]
      hosts: [{{address: 192.0.2.2}}]
{entry}"
        );
        let loaded = load(text.as_bytes(), None);
        assert!(!loaded.has_errors(), "{:?}", loaded.diagnostics);
        loaded.manifest.expect("it is one")
    }

    fn admin(cluster: &str, endpoint: &ApiEndpoint, credentials: &ClusterCredentials) -> String {
        let user = KubeconfigUser {
            name: "kubernetes-admin",
            certificate: &credentials.certificate,
            key: &credentials.key,
        };
        render(cluster, endpoint, &credentials.ca, &user)
    }

    const BALANCER: &str = "
  loadBalancers:
    - {name: api, pools: [w], roles: [{name: api, kind: api, port: 8443}]}
";
    const NAME: &str = "
  dns: [{provider: names, zone: example.com, hostname: k8s, loadBalancer: api}]
";

    #[test]
    fn kubeconfig_uses_dns_then_load_balancer_then_control_plane() {
        let (control_plane, worker) = (ResourceId::new("shop/cp/1"), ResourceId::new("shop/w/1"));
        let addresses = [
            (control_plane.clone(), Ipv4Addr::new(192, 0, 2, 1)),
            (worker, Ipv4Addr::new(192, 0, 2, 2)),
        ];
        let own = "    tls-server-name: api.shop.internal\n";
        // The DNS record points to the second load balancer, so its port is used.
        let two = BALANCER
            .replace("api, pools", "old, pools")
            .replace("8443", "7443")
            + BALANCER.trim_start_matches("\n  loadBalancers:\n");
        for (entry, address, name) in [
            (String::new(), "192.0.2.1:6443", own),
            (BALANCER.to_owned(), "192.0.2.2:8443", own),
            (format!("{BALANCER}{NAME}"), "k8s.example.com:8443", ""),
            (format!("{two}{NAME}"), "k8s.example.com:8443", ""),
        ] {
            let endpoint = api_endpoint(&manifest(&entry), &[&control_plane], &addresses).unwrap();
            let text = admin("shop", &endpoint, &test_credentials());
            let expected = format!("    server: https://{address}\n{name}  name: \"shop\"\n");
            assert!(text.contains(&expected), "{text}");
        }
        assert_eq!(api_endpoint(&manifest(""), &[&control_plane], &[]), None);
    }

    #[test]
    fn kubeconfig_is_read_by_clients() {
        let endpoint = ApiEndpoint {
            host: "192.0.2.1".to_owned(),
            port: 6443,
            tls_server_name: Some("api.shop.internal".to_owned()),
        };
        let credentials = test_credentials();
        let text = admin("7", &endpoint, &credentials);
        let read = kube::config::Kubeconfig::from_yaml(&text).unwrap();
        assert_eq!(read.current_context.as_deref(), Some("kubernetes-admin@7"));
        let cluster = read.clusters[0].cluster.as_ref().unwrap();
        assert_eq!(cluster.server.as_deref(), Some("https://192.0.2.1:6443"));
        let name = cluster.tls_server_name.as_deref();
        assert_eq!(name, Some("api.shop.internal"));
        assert_eq!(read.clusters[0].name, "7");
        let user = read.auth_infos[0].auth_info.as_ref().unwrap();
        let certificate = STANDARD.encode(credentials.certificate.pem());
        assert_eq!(user.client_certificate_data.as_ref(), Some(&certificate));
    }
}
