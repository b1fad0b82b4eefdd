//! Chooses the proxy for an API server as kubectl does, and connects through it.
//!
//! The client library's proxy support is not used: it matches `NO_PROXY` against the proxy instead of the server.

use super::error::{ListingError, listing_error};
use http::Uri;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connect, HttpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioExecutor;
use kube::client::retry::RetryPolicy;
use kube::client::{Body, ConfigExt as _};
use kube::{Client, Config};
use tower::{BoxError, ServiceBuilder, ServiceExt as _};

/// Selects the proxy. The kubeconfig's `proxy_url` always applies; environment variables never apply to loopback.
pub(super) fn choose(
    server: &Uri,
    proxy_url: Option<String>,
    environment: &dyn Fn(&str) -> Option<String>,
) -> Result<Option<Intercept>, ListingError> {
    let variable = |name: &str| {
        let values = [environment(name), environment(&name.to_lowercase())];
        values.into_iter().flatten().find(|it| !it.is_empty())
    };
    let env_proxy = variable(if is_https(server) {
        "HTTPS_PROXY"
    } else {
        "HTTP_PROXY"
    });
    let env_proxy =
        env_proxy.filter(|_| !is_exempt(server, &variable("NO_PROXY").unwrap_or_default()));
    let Some(url) = proxy_url.filter(|it| !it.is_empty()).or(env_proxy) else {
        return Ok(None);
    };
    match Matcher::builder().all(&url).build().intercept(server) {
        Some(proxy) if !url.starts_with("socks4") => Ok(Some(proxy)),
        // Do not quote the URL, which may contain a password.
        _ => Err(ListingError::Failed(
            "the proxy must be an http://, https:// or socks5:// URL".to_owned(),
        )),
    }
}

fn is_https(server: &Uri) -> bool {
    server.scheme_str() == Some("https")
}

/// Whether `NO_PROXY` exempts the server. `Matcher` supports domains, addresses and ranges. This adds the rules of
/// kubectl (Go): ports and wildcards are allowed, and `.example.com` does not match `example.com`.
fn is_exempt(server: &Uri, no_proxy: &str) -> bool {
    let port = server
        .port_u16()
        .unwrap_or(if is_https(server) { 443 } else { 80 });
    let port = format!(":{port}");
    let entries = no_proxy.split(',').map(|entry| match entry.trim() {
        "*" => "*,0.0.0.0/0,::/0",
        entry => entry
            .strip_suffix(&port)
            .unwrap_or(entry)
            .trim_matches(['*', '[', ']']),
    });
    let entries = entries.filter(|it| it.strip_prefix('.') != server.host());
    let entries: Vec<&str> = entries.chain(["localhost", "127.0.0.0/8", "::1"]).collect();
    let matcher = Matcher::builder().all("http://proxy").no(entries.join(","));
    matcher.build().intercept(server).is_none()
}

pub(super) fn client(
    mut config: Config,
    proxy: Option<&Intercept>,
) -> Result<Client, ListingError> {
    config.proxy_url = None;
    let Some(proxy) = proxy else {
        return Client::try_from(config).map_err(listing_error);
    };
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(config.connect_timeout);
    let url = proxy.uri().clone();
    if matches!(url.scheme_str(), Some("socks5" | "socks5h")) {
        let mut socks = SocksV5::new(url, tcp);
        if let Some((user, password)) = proxy.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        return client_over(
            &config,
            config
                .rustls_https_connector_with_connector(socks)
                .map_err(listing_error)?,
        );
    }
    // As in kubectl, the cluster's TLS settings also apply to an https:// proxy.
    let mut tunnel = Tunnel::new(
        url,
        config
            .rustls_https_connector_with_connector(tcp)
            .map_err(listing_error)?,
    );
    if let Some(header) = proxy.basic_auth() {
        tunnel = tunnel.with_auth(header.clone());
    }
    client_over(
        &config,
        config
            .rustls_https_connector_with_connector(tunnel)
            .map_err(listing_error)?,
    )
}

fn client_over(
    config: &Config,
    connector: impl Connect + Clone + Send + Sync + 'static,
) -> Result<Client, ListingError> {
    let http = hyper_util::client::legacy::Client::builder(TokioExecutor::new())
        .build::<_, Body>(connector);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .retry(RetryPolicy::server_retry())
        .option_layer(config.auth_layer().map_err(listing_error)?)
        .layer(config.extra_headers_layer().map_err(listing_error)?)
        .service(http.map_err(BoxError::from));
    Ok(Client::new(service, config.default_namespace.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(server: &str, proxy_url: Option<&str>, no_proxy: &str) -> Option<String> {
        let environment = |name: &str| match name {
            "HTTPS_PROXY" => Some(String::new()),
            "https_proxy" => Some("office:3128".to_owned()),
            "NO_PROXY" => Some(no_proxy.to_owned()),
            _ => None,
        };
        let proxy = choose(
            &server.parse().unwrap(),
            proxy_url.map(str::to_owned),
            &environment,
        );
        proxy.unwrap().map(|it| it.uri().to_string())
    }

    #[test]
    fn no_proxy_is_read_as_kubectl_reads_it() {
        for (server, no_proxy, is_direct) in [
            ("https://api.example.com", "", false),
            ("https://api.example.com", "office,ample.com", false),
            ("https://api.example.com", "a, Example.com", true),
            ("https://api.example.com", "*.example.com", true),
            ("https://example.com", ".example.com", false),
            ("https://example.com", "example.com:443", true),
            ("https://example.com:6443", "example.com:443", false),
            ("https://10.1.2.3:6443", "10.0.0.0/8", true),
            ("https://10.1.2.3:6443", "10.0.0.0/16", false),
            ("https://10.1.2.3:6443", "*", true),
            ("https://[fd00::1]:6443", "[fd00::1]:6443", true),
            ("https://127.0.0.1:6443", "", true),
            ("http://example.com", "", true),
        ] {
            let expected = (!is_direct).then_some("http://office:3128/");
            assert_eq!(
                chosen(server, None, no_proxy).as_deref(),
                expected,
                "{server} {no_proxy}"
            );
        }
    }

    #[test]
    fn proxy_of_the_kubeconfig_wins_over_the_environment() {
        let proxy = chosen("https://localhost", Some("socks5://me:pw@jump:1080"), "*");
        assert_eq!(proxy.as_deref(), Some("socks5://jump:1080/"));
    }
}
