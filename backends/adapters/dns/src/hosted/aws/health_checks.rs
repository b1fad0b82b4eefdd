//! Builds the request that creates a Route 53 health check.

use super::NAMESPACE;
use quorate_name_server::check::{CheckProtocol, CheckTarget};
use quorate_vendor_http::xml::{XmlElement, element};

pub(super) const PATH: &str = "/2013-04-01/healthcheck";

/// Route 53 treats only 2xx and 3xx status codes as healthy, but a healthy ingress may return 404. All its addresses
/// would then count as unhealthy, and none would ever be removed from DNS answers. So an ingress gets only a TCP check.
pub(super) fn create_request(reference: &str, target: &CheckTarget) -> XmlElement {
    let check = &target.check;
    let kind = match check.protocol {
        _ if check.accepts_status(404) => "TCP",
        CheckProtocol::Tcp => "TCP",
        CheckProtocol::Http => "HTTP",
        CheckProtocol::Https => "HTTPS",
    };
    let http_fields = [
        ("ResourcePath", &check.path),
        ("FullyQualifiedDomainName", &check.host),
    ];
    let http_fields = http_fields.into_iter().filter(|_| kind != "TCP");
    let config = element("HealthCheckConfig")
        .with_children([
            element("IPAddress").with_text(target.address),
            element("Port").with_text(check.port),
            element("Type").with_text(kind),
        ])
        .with_children(
            http_fields.filter_map(|(name, text)| Some(element(name).with_text(text.as_ref()?))),
        )
        .with_children([
            element("RequestInterval").with_text(check.interval.0.as_secs()),
            element("FailureThreshold").with_text(check.threshold),
        ]);
    element("CreateHealthCheckRequest")
        .with_attribute("xmlns", NAMESPACE)
        .with_children([element("CallerReference").with_text(reference), config])
}
