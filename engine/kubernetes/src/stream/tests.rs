use super::*;
use serde_json::{Value, json};

/// Kind, line and content of each object.
fn objects(mut input: &[u8]) -> Result<Vec<(String, usize, Value)>, ReadError> {
    let mut found = Vec::new();
    each_object(&mut input, &|_| None, &mut |object| {
        let content = serde_json::from_slice(object.json).unwrap();
        found.push((object.kind.to_owned(), object.line, content));
        Ok(())
    })?;
    Ok(found)
}

fn kinds(input: &str) -> Vec<String> {
    let found = objects(input.as_bytes()).unwrap().into_iter();
    found
        .map(|(kind, line, _)| format!("{kind}:{line}"))
        .collect()
}

const JSON: &str = r#"{
    "apiVersion": "v1",
    "items": [
        {"apiVersion": "v1", "kind": "Node", "note": "a \"b\" } \\", "n": [1, true]},
        {
            "apiVersion": "v1", "kind": "Pod"
        }
    ],
    "kind": "List", "count": 2
}"#;

const YAML: &str = r#"apiVersion: v1
items:
- apiVersion: v1
  kind: Node
  note: "a \"b\" } \\"
  n: [1, true]
- apiVersion: v1
  kind: Pod
kind: List
"#;

#[test]
fn list_is_split_into_objects_with_their_lines() {
    assert_eq!(kinds(JSON), ["Node:4", "Pod:5"]);
    assert_eq!(kinds(YAML), ["Node:3", "Pod:7"]);
    let node = json!({"apiVersion": "v1", "kind": "Node", "note": "a \"b\" } \\", "n": [1, true]});
    for text in [JSON, YAML] {
        assert_eq!(objects(text.as_bytes()).unwrap()[0].2, node);
    }
}

#[test]
fn documents_may_follow_each_other() {
    let pod = r#"{"apiVersion": "v1", "kind": "Pod"}"#;
    assert_eq!(
        kinds(&format!("{pod}\n[{pod}]{pod}")),
        ["Pod:1", "Pod:2", "Pod:2"]
    );
    let helm = "---\n# Source: a.yaml\n---\napiVersion: v1\nkind: Pod\n---\n{apiVersion: v1, kind: Node}\n";
    assert_eq!(kinds(helm), ["Pod:4", "Node:7"]);
    let nested = format!(r#"[{{"apiVersion": "v1", "kind": "List", "items": [{pod}]}}]"#);
    assert_eq!(kinds(&nested), ["Pod:1"]);
}

#[test]
fn items_of_an_api_server_have_the_kind_of_their_list() {
    let page = r#"{"kind":"PodList","apiVersion":"v1","metadata":{},"items":[{},{}]}"#;
    assert_eq!(kinds(page), ["Pod:1", "Pod:1"]);
    let nameless = objects(page.replace("PodList", "List").as_bytes());
    assert_eq!(
        nameless,
        Err(ReadError::syntax(1, "this object has no `kind`"))
    );
}

#[test]
fn every_encoding_gives_the_same_objects_across_chunks() {
    for shift in 0..4 {
        let long = format!("{}{}", "x".repeat(shift), r"é😀\\".repeat(30_000));
        for text in [JSON, YAML] {
            let text = text.replace("a \\\"b", &long);
            let expected = objects(text.as_bytes()).unwrap();
            let note = expected[0].2["note"].as_str().unwrap();
            assert_eq!(note.matches("é😀\\").count(), 30_000);
            let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
            let units = || windows.encode_utf16();
            for bytes in [
                windows.clone().into_bytes(),
                units().flat_map(u16::to_le_bytes).collect(),
                units().flat_map(u16::to_be_bytes).collect(),
            ] {
                assert!(objects(&bytes).unwrap() == expected);
            }
        }
    }
}

#[test]
fn list_truncated_anywhere_is_reported_as_cut_off() {
    let yaml_ends = "apiVersion: v1".len()..YAML.len() - "List\n".len();
    for (text, ends) in [(JSON, 1..JSON.len()), (YAML, yaml_ends)] {
        for end in ends {
            let found = objects(&text.as_bytes()[..end]);
            let is_cut_off = matches!(found, Err(ReadError::CutOff { .. }));
            assert!(is_cut_off, "{:?}: {found:?}", &text[..end]);
        }
    }
}

#[test]
fn aliases_and_merge_keys_are_resolved() {
    let text = "apiVersion: v1\nkind: Pod\na: &a {x: 1, y: '2'}\nb: {x: 3, <<: *a}\nc:\n";
    let pod = &objects(text.as_bytes()).unwrap()[0].2;
    assert_eq!(pod["b"], json!({"x": 3, "y": "2"}));
    assert_eq!(pod.get("c"), None);
}

#[test]
fn aliases_and_depth_cannot_exhaust_the_memory() {
    let mut text = "a0: &a0 x\n".to_owned();
    for level in 1..30 {
        let below = format!("*a{}, ", level - 1).repeat(9);
        text.push_str(&format!("a{level}: &a{level} [{below}]\n"));
    }
    let error = objects(text.as_bytes()).unwrap_err().to_string();
    assert!(
        error.ends_with("an object is larger than 32 MiB"),
        "{error}"
    );
    let deep = format!("a:\n{}x\n", "- ".repeat(10_000));
    assert!(objects(deep.as_bytes()).is_err());
}

#[test]
fn error_does_not_quote_a_non_object() {
    for text in [
        "hunter2",
        "[\"hunter2\"]",
        "kind: List\nitems: [hunter2]\nmore: fields that follow the items",
    ] {
        let error = objects(text.as_bytes()).unwrap_err().to_string();
        assert!(
            error.ends_with("this is not a Kubernetes object"),
            "{error}"
        );
    }
}

#[test]
fn no_break_space_is_reported_with_its_line() {
    for (text, line) in [
        (
            "apiVersion:\u{a0}v1\nkind: ConfigMap\nmetadata: {name: a}\n",
            1,
        ),
        (
            "apiVersion: v1\nkind:\u{a0}ConfigMap\nmetadata: {name: a}\n",
            2,
        ),
    ] {
        let error = objects(text.as_bytes()).unwrap_err().to_string();
        let expected = format!("line {line}: this line has a no-break space");
        assert!(error.starts_with(&expected), "{error}");
    }
    let in_a_value = "apiVersion: v1\nkind: ConfigMap\ndata: {a: \"b:\u{a0}c\"}\n";
    assert!(objects(in_a_value.as_bytes()).is_ok());
}
