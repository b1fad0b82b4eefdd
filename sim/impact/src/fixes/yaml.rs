//! Writes a patch as YAML in block style.

use serde_json::Value;

/// Renders a value as lines. A scalar or an empty collection is one line.
pub(super) fn lines(value: &Value) -> Vec<String> {
    let is_block = |it: &Value| {
        it.as_object().is_some_and(|it| !it.is_empty())
            || it.as_array().is_some_and(|it| !it.is_empty())
    };
    let mut output = Vec::new();
    match value {
        Value::Object(fields) if is_block(value) => {
            for (key, field) in fields {
                let (key, inner) = (scalar(key), lines(field));
                if is_block(field) {
                    output.push(format!("{key}:"));
                    output.extend(inner.iter().map(|it| format!("  {it}")));
                } else {
                    output.push(format!("{key}: {}", inner.concat()));
                }
            }
        }
        Value::Array(items) if is_block(value) => {
            for (at, line) in items
                .iter()
                .flat_map(|it| lines(it).into_iter().enumerate())
            {
                output.push(format!("{} {line}", if at == 0 { '-' } else { ' ' }));
            }
        }
        Value::String(text) => output.push(scalar(text)),
        other => output.push(other.to_string()),
    }
    output
}

/// Renders a string, in quotes unless every version of YAML reads it as this text without them.
fn scalar(text: &str) -> String {
    let keywords = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"];
    let is_plain = text.starts_with(|it: char| it.is_ascii_alphabetic())
        && text
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "./_-".contains(it))
        && !keywords.contains(&text.to_lowercase().as_str());
    if is_plain {
        text.to_owned()
    } else {
        Value::from(text).to_string()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn text_that_looks_like_another_type_is_quoted() {
        let value = serde_json::json!({"a/b": [{"on": "1", "x": {}}, "c: d"], "z": null});
        let expected = "a/b:\n  - \"on\": \"1\"\n    x: {}\n  - \"c: d\"\nz: null";
        assert_eq!(super::lines(&value).join("\n"), expected);
    }
}
