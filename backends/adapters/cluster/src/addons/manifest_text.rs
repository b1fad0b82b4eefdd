//! Reads upstream manifests from a file or URL, and parses them into objects.

use super::{checksums, release_files};
use crate::root_cause::root_cause;
use quorate_manifest::manifest::is_in_secret;
use quorate_manifest::opaque::Opaque;
use quorate_manifest::yaml::{self, MAX_BYTES};
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::Value;
use std::time::Duration;

/// A download fails if nothing arrives for this long.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Reads a user-supplied file.
pub(super) async fn read_file(path: &str) -> Result<String, ApiError> {
    let read = tokio::fs::read(path)
        .await
        .and_then(|bytes| match Opaque::of(&bytes) {
            Some(opaque) => Err(std::io::Error::other(format!("it {opaque}"))),
            None => std::io::read_to_string(&bytes[..]),
        });
    read.map_err(|error| ApiError::new(ErrorClass::Invalid, format!("{path}: {error}")))
}

/// Downloads a release, unless the user supplies a local copy. `override_field` is the manifest field that can name
/// another source.
pub(super) async fn fetch(url: &str, override_field: &str) -> Result<String, ApiError> {
    let mut no_copy = String::new();
    let directory = std::env::var_os(release_files::ENV_VAR).filter(|it| !it.is_empty());
    if let Some((directory, checksum)) = directory.zip(checksums::checksum(url)) {
        no_copy = format!(
            ", and no file in {}={} has its SHA-256, {checksum}",
            release_files::ENV_VAR,
            directory.to_string_lossy()
        );
        let search = move || release_files::find(directory.as_ref(), checksum);
        if let Ok(Some(text)) = tokio::task::spawn_blocking(search).await {
            return Ok(text);
        }
    }
    let download_error = |why: String| {
        let what = format!(
            "cannot download {url} ({why}){no_copy}; you can specify a file in {override_field}"
        );
        ApiError::new(ErrorClass::Retryable, what)
    };
    let client = reqwest::Client::builder()
        .read_timeout(FETCH_TIMEOUT)
        .build();
    let client = client.map_err(|error| download_error(error.to_string()))?;
    let bytes = match download(&client, url).await {
        Ok(bytes) if bytes.len() > MAX_BYTES => {
            return Err(download_error(format!(
                "it has more than {MAX_BYTES} bytes"
            )));
        }
        Ok(bytes) => bytes,
        Err(error) => return Err(download_error(root_cause(&error))),
    };
    checksums::verify(url, &bytes, override_field)?;
    String::from_utf8(bytes).map_err(|error| download_error(error.to_string()))
}

/// Returns the response body. Stops after the first chunk that exceeds [`MAX_BYTES`].
async fn download(client: &reqwest::Client, url: &str) -> Result<Vec<u8>, reqwest::Error> {
    let mut response = client.get(url).send().await?.error_for_status()?;
    let mut bytes = Vec::new();
    while bytes.len() <= MAX_BYTES
        && let Some(part) = response.chunk().await?
    {
        bytes.extend_from_slice(&part);
    }
    Ok(bytes)
}

/// Parses the YAML documents in `text`, or returns the first error. `what` names the text in errors.
pub(super) fn parse_documents(what: &str, text: &str) -> Result<Vec<Value>, ApiError> {
    let invalid = |line, message: &str| {
        ApiError::new(
            ErrorClass::Invalid,
            format!("{what}: line {line}: {message}"),
        )
    };
    let parsed = yaml::parse(text.as_bytes());
    if let Some(first) = parsed.diagnostics.first() {
        let message = if is_in_secret(text, first.span.start) {
            first.finding.code
        } else {
            &first.finding.message
        };
        return Err(invalid(first.span.line, message));
    }
    let documents = parsed.documents.iter().map(yaml::decode);
    let documents = documents.collect::<Result<_, _>>();
    documents.map_err(|error| invalid(error.span.line, &error.finding.message))
}

/// The objects of a manifest, with lists split into their items.
pub(super) fn parse_objects(text: &str) -> Result<Vec<Value>, ApiError> {
    let invalid =
        |what: String| ApiError::new(ErrorClass::Invalid, format!("the manifest: {what}"));
    if text.len() > MAX_BYTES {
        return Err(invalid(format!("more than {MAX_BYTES} bytes")));
    }
    let mut objects = Vec::new();
    for object in parse_documents("the manifest", text)? {
        match object {
            Value::Null => {}
            Value::Object(mut fields) if fields.get("kind") == Some(&Value::from("List")) => {
                let items = fields.remove("items").unwrap_or_default();
                objects.extend(items.as_array().cloned().unwrap_or_default());
            }
            object => objects.push(object),
        }
    }
    for object in &objects {
        let has = |field: &str| object[field].is_string();
        if !has("apiVersion") || !has("kind") || !object["metadata"]["name"].is_string() {
            return Err(invalid(
                "an object without apiVersion, kind or name".to_owned(),
            ));
        }
    }
    Ok(objects)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    #[test]
    fn parse_objects_splits_documents_and_lists() {
        let one = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {n: \"1\"}\n";
        let list = "kind: List\napiVersion: v1\nitems:\n- {apiVersion: v1, kind: Secret, metadata: \
                    {name: b}}\n";
        let all = parse_objects(&format!("---\n{one}---\n# nothing\n---\n{list}")).unwrap();
        let names: Vec<_> = all
            .iter()
            .map(|o| o["metadata"]["name"].as_str().unwrap())
            .collect();
        assert_eq!(names, ["a", "b"]);
        assert_eq!(all[0]["data"]["n"], "1", "text stays text");
    }

    #[tokio::test]
    async fn fetch_stops_reading_an_endless_response() {
        drop(rustls::crypto::ring::default_provider().install_default());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/endless.yaml", listener.local_addr().unwrap());
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            assert!(stream.read(&mut [0; 4096]).unwrap() > 0, "a request");
            let head = "HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\n\r\n";
            stream.write_all(head.as_bytes()).unwrap();
            // Write until the client closes the connection.
            while stream.write_all(&[b'#'; 64 << 10]).is_ok() {}
        });
        let error = fetch(&url, "spec.storage.manifest").await.unwrap_err();
        assert!(error.detail.contains("more than"), "{error}");
        // The connection closes while this waits.
        let ended = tokio::task::spawn_blocking(|| server.join());
        assert!(ended.await.unwrap().is_ok());
    }

    #[test]
    fn parse_objects_names_the_position_of_an_error() {
        let error = parse_objects("a: [1\n").unwrap_err();
        assert_eq!(error.class, ErrorClass::Invalid);
        assert!(error.detail.contains("line "), "{error}");
        assert!(parse_objects("kind: Pod\n").is_err(), "no name");
        let error = parse_objects("kind: Secret\na: hunter2,\n").unwrap_err();
        assert!(!error.detail.contains("hunter2"), "{error}");
    }
}
