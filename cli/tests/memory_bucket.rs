//! A bucket in memory for programs under test: it answers requests as S3 does, and knows no credentials.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::{io, thread};

type Objects = Arc<Mutex<BTreeMap<String, Vec<u8>>>>;

/// Serves buckets until the test ends, and returns the URL.
pub(crate) fn serve() -> String {
    serve_unless(&Arc::default())
}

/// The same, but closes each connection without an answer while `away` is set.
pub(crate) fn serve_unless(away: &Arc<AtomicBool>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let (objects, away) = (Objects::default(), Arc::clone(away));
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let (objects, away) = (Arc::clone(&objects), Arc::clone(&away));
            // An error is a program that was killed.
            thread::spawn(move || drop(serve_connection(&stream, &objects, &away)));
        }
    });
    endpoint
}

fn serve_connection(
    mut stream: &TcpStream,
    objects: &Objects,
    away: &AtomicBool,
) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut first = String::new();
        if reader.read_line(&mut first)? == 0 || away.load(Ordering::SeqCst) {
            return Ok(());
        }
        let (mut length, mut creates) = (0, false);
        loop {
            let mut line = String::new();
            reader.read_line(&mut line)?;
            let line = line.trim().to_ascii_lowercase();
            if line.is_empty() {
                break;
            }
            creates |= line.starts_with("if-none-match:");
            if let Some(value) = line.strip_prefix("content-length:") {
                length = value.trim().parse().unwrap_or_default();
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body)?;
        let mut words = first.split(' ');
        let (verb, target) = (
            words.next().unwrap_or_default(),
            words.next().unwrap_or_default(),
        );
        let (status, answer) = answer(objects, verb, target, body, creates);
        write!(
            stream,
            "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n",
            answer.len()
        )?;
        stream.write_all(&answer)?;
    }
}

fn answer(
    objects: &Objects,
    verb: &str,
    target: &str,
    body: Vec<u8>,
    creates: bool,
) -> (&'static str, Vec<u8>) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let mut objects = objects.lock().unwrap();
    let code = |code: &str| format!("<Error><Code>{code}</Code></Error>").into_bytes();
    let prefix = query
        .split('&')
        .find_map(|pair| pair.strip_prefix("prefix="));
    match (verb, prefix) {
        _ if path.starts_with("/none/") => ("404 Not Found", code("NoSuchBucket")),
        ("PUT", _) if creates && objects.contains_key(path) => {
            ("412 Precondition Failed", code("PreconditionFailed"))
        }
        ("PUT", _) => {
            objects.insert(path.to_owned(), body);
            ("200 OK", Vec::new())
        }
        ("DELETE", _) => {
            objects.remove(path);
            ("204 No Content", Vec::new())
        }
        (_, Some(prefix)) => {
            let wanted = format!("{path}{}", prefix.replace("%2F", "/"));
            let keys = objects.keys().filter(|key| key.starts_with(&wanted));
            let keys = keys.map(|key| format!("<Key>{}</Key>", &key[path.len()..]));
            let list = keys.collect::<String>();
            let list = format!("<ListBucketResult>{list}</ListBucketResult>");
            ("200 OK", list.into_bytes())
        }
        (_, None) => match objects.get(path) {
            Some(object) => ("200 OK", object.clone()),
            None => ("404 Not Found", code("NoSuchKey")),
        },
    }
}
