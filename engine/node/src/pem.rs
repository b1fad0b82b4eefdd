//! Lists of certificates in PEM. This module does not parse the certificates themselves.

const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// The certificates of a text, each as the base64 of its DER.
pub(crate) fn certificates(text: &str) -> Vec<String> {
    let bodies = text.split(BEGIN).skip(1);
    let bodies = bodies.filter_map(|rest| Some(rest.split_once(END)?.0));
    bodies.map(|it| it.split_whitespace().collect()).collect()
}

/// Encodes certificates from [`certificates`] as PEM, without duplicates.
pub(crate) fn text(certificates: &[String]) -> String {
    let mut lines = Vec::new();
    for (at, body) in certificates.iter().enumerate() {
        if !certificates[..at].contains(body) {
            let parts = body.as_bytes().chunks(64).map(String::from_utf8_lossy);
            lines.push(BEGIN.into());
            lines.extend(parts);
            lines.push(END.into());
        }
    }
    lines.iter().flat_map(|line| [&**line, "\n"]).collect()
}

/// Returns the first certificate of a text, as PEM.
pub(crate) fn first(bundle: &str) -> String {
    text(certificates(bundle).get(..1).unwrap_or_default())
}
