//! An in-memory bucket for programs under test. It responds to requests like S3, and ignores credentials.

use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

type Objects = BTreeMap<String, Vec<u8>>;

/// Serves buckets until the test ends, and returns the URL.
pub(crate) fn serve() -> String {
    serve_unless(&Arc::default())
}

/// Like [`serve`], but closes each connection without a response while `is_down` is set.
pub(crate) fn serve_unless(is_down: &Arc<AtomicBool>) -> String {
    let (objects, is_down) = (Mutex::new(Objects::new()), Arc::clone(is_down));
    let server = FakeHttpServer::start_in_background(move |request| {
        if is_down.load(Ordering::SeqCst) {
            return FakeReaction::Cut;
        }
        respond(&mut objects.lock().unwrap(), request)
    });
    server.origin()
}

fn respond(objects: &mut Objects, request: &ReceivedRequest) -> FakeReaction {
    let path = request.path.as_str();
    let error = |status, code: &str| {
        FakeReaction::text(status, format!("<Error><Code>{code}</Code></Error>"))
    };
    let must_be_new = request.headers.contains_key("if-none-match");
    match (request.method.as_str(), request.query.get("prefix")) {
        _ if path.starts_with("/none/") => error(404, "NoSuchBucket"),
        ("PUT", _) if must_be_new && objects.contains_key(path) => error(412, "PreconditionFailed"),
        ("PUT", _) => {
            objects.insert(path.to_owned(), request.bytes.clone());
            FakeReaction::text(200, "")
        }
        ("DELETE", _) => {
            objects.remove(path);
            FakeReaction::text(204, "")
        }
        (_, Some(prefix)) => {
            let full_prefix = format!("{path}{prefix}");
            let keys = objects.keys().filter(|key| key.starts_with(&full_prefix));
            let keys = keys.map(|key| format!("<Key>{}</Key>", &key[path.len()..]));
            let list = keys.collect::<String>();
            FakeReaction::text(200, format!("<ListBucketResult>{list}</ListBucketResult>"))
        }
        (_, None) => match objects.get(path) {
            Some(object) => FakeReaction::Binary(200, object.clone()),
            None => error(404, "NoSuchKey"),
        },
    }
}
