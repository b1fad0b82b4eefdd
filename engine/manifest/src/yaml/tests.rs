//! Tests what is parsed, what is refused, and that hostile input stays cheap.

use super::*;
use proptest::prelude::*;

fn codes(parsed: &ParsedYaml) -> Vec<&'static str> {
    parsed.diagnostics.iter().map(|d| d.finding.code).collect()
}

/// Parses one valid document.
fn one(text: &str) -> YamlNode {
    let parsed = parse(text.as_bytes());
    assert_eq!(parsed.diagnostics, [], "{text}");
    assert_eq!(parsed.documents.len(), 1, "{text}");
    parsed.documents.into_iter().next().unwrap()
}

/// The first error as `line:column code: message`.
fn first_error(text: &str) -> String {
    let parsed = parse(text.as_bytes());
    let found = parsed.diagnostics.first().expect("a mistake");
    assert!(!found.finding.fix.is_empty(), "{found:?}");
    let TextSpan { line, column, .. } = found.span;
    format!(
        "{line}:{column} {}: {}",
        found.finding.code, found.finding.message
    )
}

#[test]
fn locate_finds_each_key_and_value() {
    let text = "a: é\nlist:\n  - ü: 1\n    on: x # note\n  - [p, {q: r}]\nb: |\n  t\n";
    let root = one(text);
    let show = |path: Path| {
        let span = root.locate(&path);
        (&text[span.start..span.end], span.line, span.column)
    };
    let list = Path::root().field("list");
    assert_eq!(show(Path::root().field("a")), ("é", 1, 4));
    assert_eq!(show(list.clone()), ("list", 2, 1));
    assert_eq!(show(list.index(0)), ("ü", 3, 5));
    assert_eq!(show(list.index(0).field("ü")), ("1", 3, 8));
    assert_eq!(show(list.index(0).field("on")), ("x", 4, 9));
    assert_eq!(show(list.index(1).index(1).field("q")), ("r", 5, 13));
    // A missing path is located at the nearest enclosing node.
    assert_eq!(show(list.index(0).field("missing").index(3)), ("ü", 3, 5));
    assert_eq!(show(Path::root().field("missing")), ("a", 1, 1));
}

#[test]
fn locate_finds_keys_with_dots() {
    let root = one("labels:\n  a: 1\n  a.b/c: 2\n  a.b/c.d: 3\n");
    let label = |name| root.locate(&Path::root().field("labels").field(name)).line;
    assert_eq!([label("a"), label("a.b/c"), label("a.b/c.d")], [2, 3, 4]);
}

#[test]
fn parse_skips_a_byte_order_mark() {
    let root = parse("\u{FEFF}a: b".as_bytes()).documents.remove(0);
    let span = root.get("a").unwrap().span;
    assert_eq!((span.line, span.column, span.start, span.end), (1, 4, 6, 7));
}

#[test]
fn parse_drops_empty_documents() {
    assert_eq!(
        parse(b"---\n---\na: 1\n---\n# nothing\n").documents.len(),
        1
    );
    for text in ["", "\n\n", "# only a comment", "---\n---\n", "~"] {
        assert_eq!(codes(&parse(text.as_bytes())), ["yaml-empty"], "{text:?}");
    }
}

#[test]
fn parse_expands_aliases() {
    let root = one("a: &x {b: 1}\nc: *x\n");
    assert_eq!(root.get("c").unwrap().get("b").unwrap().text(), Some("1"));
    assert!(first_error("a: &x [*x]").contains("yaml-alias"));
    assert!(first_error("a: *x").contains("yaml-syntax"));
    assert!(
        first_error("a: &x 1\n---\nb: *x").contains("3:"),
        "anchors end with their document"
    );
}

#[test]
fn merge_key_adds_missing_fields() {
    let root = one(
        "- &a {p: 1, q: 1}\n- &b {<<: *a, q: 2, r: 2}\n- {r: 3, <<: [*b, *a], '<x': 3}\n- {'<<': *a}",
    );
    let all: serde_json::Value = decode(&root).unwrap();
    assert_eq!(all[2], serde_json::json!({"p": 1, "q": 2, "r": 3, "<x": 3}));
    assert_eq!(all[3], serde_json::json!({"<<": {"p": 1, "q": 1}}));
    let third = Path::root().index(2);
    let lines = [third.clone(), third.field("p")].map(|path| root.locate(&path).line);
    assert_eq!(lines, [3, 1]);
}

#[test]
fn parse_reports_position_and_code() {
    for (text, expected) in [
        (
            "a: 1\nb: 2\na: 3",
            "3:1 yaml-duplicate-key: `a` is given twice: first at line 1",
        ),
        (
            "x: &x {a: 1}\ny:\n  <<: x",
            "3:3 yaml-merge-key: `<<` merges mappings",
        ),
        ("a: { b: ${C} }", "1:10 yaml-syntax: inside brackets"),
        (
            "a: !secret b",
            "1:4 yaml-tag: the tag `secret` is not supported",
        ),
        ("? [a]\n: b", "1:3 yaml-key: a key must be a name"),
        ("a:\n\tb: 1", "2:"),
        (": b", "1:1 yaml-key: a key has no name"),
        ("a: [1, 2", "1:4 yaml-syntax: this bracket is still open"),
        ("a: \"x", "1:"),
        ("a: b: c", "1:"),
        ("a: b\n  c: d", "2:"),
        ("a: \u{0}", "1:4 yaml-character: the character U+0000"),
        (
            "a: 1\nb: \u{1b}[31m",
            "2:4 yaml-character: the character U+001B",
        ),
    ] {
        let found = first_error(text);
        assert!(found.starts_with(expected), "{text:?}: {found}");
    }
    assert!(first_error("a:\n\tb: 1").contains("tab"));
}

#[test]
fn parse_reports_all_recoverable_errors() {
    let parsed = parse(b"a: 1\na: 2\nb: !x 3\n<<: 4\n");
    assert_eq!(
        codes(&parsed),
        ["yaml-duplicate-key", "yaml-tag", "yaml-merge-key"]
    );
    assert_eq!(parsed.documents.len(), 1);
}

#[test]
fn parse_refuses_text_that_is_not_utf8() {
    let parsed = parse(b"a: 1\nb: x\xff\n");
    let span = parsed.diagnostics[0].span;
    assert_eq!(codes(&parsed), ["yaml-not-utf8"]);
    assert_eq!((span.line, span.column, span.start), (2, 5, 9));
    for utf16 in [&b"\xff\xfea"[..], b"a\0:\0 \0b\0"] {
        assert_eq!(codes(&parse(utf16)), ["yaml-not-utf8"]);
    }
}

#[test]
fn parse_reads_utf16_and_windows_line_ends() {
    let text = "\u{feff}a: é\r\nb: x\r\n";
    let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let root = parse(&bytes).documents.remove(0);
    assert_eq!(root.get("a").unwrap().text(), Some("é"));
    let second = root.get("b").unwrap();
    let place = (second.span.line, second.span.column);
    assert_eq!((second.text(), place), (Some("x"), (2, 4)));
}

#[test]
fn parse_reads_pasted_spaces() {
    for text in [
        "x:\n  a: fsn1\u{a0}\n  b: 2\n",
        "x:\n  a: \u{a0}fsn1\u{200b}\n  b: 2\u{a0}\n",
        "x:\n  a\u{a0}: fsn1\n  b:\u{a0}2\n",
        "x:\n\u{a0}\u{a0}a: fsn1\n\u{a0}\u{a0}b: 2\n",
        "x:\n\u{3000}\n  a:\tfsn1\n  b:\t2\n",
        "x: {\u{a0}a: fsn1,\u{a0}b: 2\u{a0}}\n",
    ] {
        let root = one(text);
        let x = root.get("x").unwrap();
        let value = |key| x.get(key).and_then(YamlNode::scalar);
        assert_eq!(value("a"), Some(YamlScalar::Text("fsn1")), "{text:?}");
        assert_eq!(value("b"), Some(YamlScalar::Integer(2)), "{text:?}");
    }
    // Inside a text, such spaces are preserved.
    let title = one("a: Time:\u{a0}5\u{a0}s, “or” less\nb: \"\u{a0}“x”,\"\n");
    let text = |key| title.get(key).and_then(YamlNode::text);
    assert_eq!(text("a"), Some("Time:\u{a0}5\u{a0}s, “or” less"));
    assert_eq!(text("b"), Some("\u{a0}“x”,"));
    let list = one("a: one, two,\n");
    assert_eq!(list.get("a").and_then(YamlNode::text), Some("one, two,"));
}

#[test]
fn parse_explains_syntax_from_other_formats() {
    for (text, expected) in [
        (
            "a: x,\nb: 1",
            "1:4 yaml-comma: the comma at the end of `x,`",
        ),
        (
            "a: \"x\", # y\nb: 1",
            "1:7 yaml-comma: a comma ends this line",
        ),
        (
            "a: {b: 1},\nc: 1",
            "1:10 yaml-comma: a comma ends this line",
        ),
        ("a: “x”\nb: 1", "1:4 yaml-quotes: the quotes of `“x”`"),
        ("„a“: x", "1:1 yaml-quotes: the quotes of `„a“`"),
        (
            "```yaml\na: 1\n```",
            "1:1 yaml-syntax: this line is Markdown",
        ),
        ("a: 1\n```", "2:1 yaml-syntax: this line is Markdown"),
        ("x:\n  - a\n  • b", "3:3 yaml-syntax: `•` does not begin"),
        (
            "x:\n  a:b\n  c: d",
            "2:3 yaml-syntax: `a` needs a colon and",
        ),
        (
            "x:\n  a: b\n\tc: d",
            "3:2 yaml-tab: this line is indented by a tab",
        ),
        // A no-break space elsewhere does not hide the error.
        (
            "a: Time:\u{a0}5\nb: {c: 1},",
            "2:10 yaml-comma: a comma ends",
        ),
    ] {
        let found = first_error(text);
        assert!(found.starts_with(expected), "{text:?}: {found}");
    }
    let parsed = parse("a: “x”,\nb: “2”\n".as_bytes());
    assert_eq!(codes(&parsed), ["yaml-comma", "yaml-quotes"]);
    let root = &parsed.documents[0];
    assert_eq!(root.get("a").and_then(YamlNode::text), Some("x"));
}

#[test]
fn parse_limits_hostile_input() {
    let laughs = |bytes: usize| {
        let mut text = format!("a0: &a0 {}\n", "x".repeat(bytes));
        for level in 1..40 {
            let refs = vec![format!("*a{}", level - 1); 9].join(",");
            text += &format!("a{level}: &a{level} [{refs}]\n");
        }
        text
    };
    let list = nearly_full(|_| "-".to_owned());
    let fields = nearly_full(|number| format!("a{number}:"));
    let more = MAX_NODES / 10;
    let keys: String = (0..more).map(|n| format!("k{n}: 1\n")).collect();
    let after = |text: &str, part: &str| text.to_owned() + &part.repeat(more);
    for (name, text, code) in [
        ("billion laughs", laughs(1), "yaml-too-many-nodes"),
        ("laughs of long text", laughs(1 << 18), "yaml-too-large"),
        ("100 MB", "a: 1\n".repeat(20 << 20), "yaml-too-large"),
        (
            "deep flow",
            "[".repeat(MAX_NODES + 1),
            "yaml-too-many-nodes",
        ),
        ("deep flow, below the limit", "[".repeat(100_000), "yaml-"),
        ("deep block", "- ".repeat(100_000), "yaml-too-deep"),
        ("deep mappings", "? ".repeat(100_000), "yaml-too-deep"),
        ("deep aliases", deep_aliases(), "yaml-too-deep"),
        ("many items", after(&list, "- a\n"), "yaml-too-many-nodes"),
        ("many keys", fields + &keys, "yaml-too-many-nodes"),
        (
            "many anchors",
            after(&list, "- &b c\n"),
            "yaml-too-many-nodes",
        ),
        (
            "many documents",
            after(&list, "--- a\n"),
            "yaml-too-many-nodes",
        ),
    ] {
        let parsed = parse(text.as_bytes());
        let found = codes(&parsed);
        assert_eq!(
            (found.len(), parsed.documents.len()),
            (1, 0),
            "{name}: {found:?}"
        );
        assert!(found[0].starts_with(code), "{name}: {found:?}");
    }
}

/// Returns elements that use 19/20 of the node limit. All but the first are aliases, because parsing that many nodes
/// one by one takes seconds.
fn nearly_full(element: impl Fn(usize) -> String) -> String {
    let part = MAX_NODES / 20;
    let mut text = format!("{} &a\n{}", element(0), " - x\n".repeat(part));
    // The first part counts twice, because it is also stored for the aliases.
    for number in 1..18 {
        text += &format!("{} *a\n", element(number));
    }
    assert_eq!(codes(&parse(text.as_bytes())), [""; 0]);
    text
}

fn deep_aliases() -> String {
    let mut text = "a0: &a0 x\n".to_owned();
    for level in 1..80 {
        text += &format!("a{level}: &a{level} [*a{}]\n", level - 1);
    }
    text
}

#[test]
fn parse_limits_the_number_of_errors() {
    let parsed = parse("- !x\n".repeat(50_000).as_bytes());
    assert!(
        parsed.diagnostics.len() <= MAX_ERRORS + 1,
        "{}",
        parsed.diagnostics.len()
    );
}

/// A pattern for text that consists of characters with a meaning in YAML.
const YAML_LIKE: &str = "[-:?,{}\\[\\]&*!|>'\"%@ \n\ta-cé#~0-9]{0,120}";

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn any_bytes_give_documents_or_a_mistake(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        let parsed = parse(&bytes);
        prop_assert!(!parsed.documents.is_empty() || !parsed.diagnostics.is_empty());
    }

    #[test]
    fn any_yaml_like_text_gives_spans_inside_it(text in YAML_LIKE) {
        let parsed = parse(text.as_bytes());
        prop_assert!(!parsed.documents.is_empty() || !parsed.diagnostics.is_empty());
        for diagnostic in &parsed.diagnostics {
            let TextSpan { start, end, .. } = diagnostic.span;
            prop_assert!(start <= end && end <= text.len(), "{diagnostic:?}");
        }
        for document in &parsed.documents {
            assert_spans_inside(document, &text);
        }
    }
}

fn assert_spans_inside(node: &YamlNode, text: &str) {
    assert!(
        text.get(node.span.start..node.span.end).is_some(),
        "{:?}",
        node.span
    );
    match &node.value {
        YamlValue::Scalar { .. } => {}
        YamlValue::Sequence(items) => items
            .iter()
            .for_each(|item| assert_spans_inside(item, text)),
        YamlValue::Mapping(entries) => {
            for entry in entries {
                assert!(text.get(entry.key_span.start..entry.key_span.end).is_some());
                assert_spans_inside(&entry.value, text);
            }
        }
    }
}
