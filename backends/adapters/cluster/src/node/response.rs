//! Parses the output of `scripts/steps.sh`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_node::{NodeFiles, NodeResponse, NodeStep};

/// Returns `None` if the output is malformed or truncated.
pub(super) fn parse(step: &NodeStep, stdout: &str) -> Option<NodeResponse> {
    let (output, trailer) = stdout.rsplit_once('\n')?;
    let (code, errors) = trailer.split_once(' ')?;
    let mut response = NodeResponse {
        has_failed: code.parse::<u8>().ok()? != 0,
        errors: decode_base64(errors)?,
        ..NodeResponse::default()
    };
    match step {
        NodeStep::Read { .. } => response.files = parse_files(output)?,
        _ => output.clone_into(&mut response.output),
    }
    Some(response)
}

fn decode_base64(text: &str) -> Option<String> {
    Some(String::from_utf8_lossy(&STANDARD.decode(text).ok()?).into_owned())
}

fn parse_files(output: &str) -> Option<NodeFiles> {
    let mut files = NodeFiles::default();
    let mut lines = output.lines().peekable();
    while let Some(line) = lines.next() {
        match line.split_once(' ')? {
            ("text", path) => {
                let body = std::iter::from_fn(|| lines.next_if(|it| !it.contains(' ')));
                let text = decode_base64(&body.collect::<String>())?;
                files.texts.insert(path.to_owned(), text);
            }
            ("name", path) => {
                let link = lines.next_if(|it| it.starts_with("link "));
                let target = link.map(|it| it["link ".len()..].to_owned());
                files.names.insert(path.to_owned(), target);
            }
            _ => return None,
        }
    }
    Some(files)
}
