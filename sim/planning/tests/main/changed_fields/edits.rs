//! Edits of a manifest, one for each field of its JSON Schema. A new field needs no line here, unless its values
//! have a form that neither the schema's examples nor [`TEXTS`] have.

use serde_json::{Map, Value, json};

/// Values for texts, beside those that follow from the present one.
const TEXTS: &[&str] = &[
    "other",
    "other.example.com",
    "/etc/other",
    "https://other.example.com/other",
    "192.0.2.77",
    "192.0.2.77:8053",
    "10.77.0.0/16",
    "10.88.0.0/15",
    "2025-01-01",
    "5s",
    "50%",
    "3.6.5",
    "nbg1",
    "nbg1-dc3",
    "cx53",
    "aws",
    "web",
];

/// The values that one place of a manifest could get.
pub(super) struct Edit {
    /// As a JSON pointer.
    pub(super) field: String,
    /// Each replaces what is at the pointer that comes with it, and `null` removes that.
    pub(super) values: Vec<(String, Value)>,
}

/// A manifest with a value at a pointer, whose parent exists.
pub(super) fn edited(manifest: &Value, (pointer, value): &(String, Value)) -> Option<Value> {
    let mut manifest = manifest.clone();
    let (parent, last) = pointer.rsplit_once('/')?;
    match (manifest.pointer_mut(parent)?, value) {
        (Value::Object(fields), Value::Null) => drop(fields.remove(last)),
        (Value::Object(fields), value) => drop(fields.insert(last.to_owned(), value.clone())),
        (Value::Array(items), value) => {
            *items.get_mut(last.parse::<usize>().ok()?)? = value.clone()
        }
        _ => return None,
    }
    Some(manifest)
}

pub(super) struct Schema(pub(super) Value);

impl Schema {
    /// The edits of all fields at and below a pointer, where the manifest has `now`.
    pub(super) fn edits(&self, schema: &Value, pointer: &str, now: Option<&Value>) -> Vec<Edit> {
        let forms = self.forms(schema);
        let edit = |what: &str, values: Vec<Value>| Edit {
            field: format!("{pointer}{what}"),
            values: values
                .into_iter()
                .map(|it| (pointer.to_owned(), it))
                .collect(),
        };
        let mut edits = Vec::new();
        match (&forms[..], now) {
            ([form], Some(now)) if form["properties"].is_object() => {
                for (name, field) in form["properties"].as_object().into_iter().flatten() {
                    edits.extend(self.edits(field, &format!("{pointer}/{name}"), now.get(name)));
                }
            }
            ([form], Some(Value::Array(items))) if !items.is_empty() => {
                for (at, item) in items.iter().enumerate() {
                    edits.extend(self.edits(
                        &form["items"],
                        &format!("{pointer}/{at}"),
                        Some(item),
                    ));
                    let others = [&items[..at], &items[at + 1..]].concat();
                    edits.push(edit(&format!("/{at} removed"), vec![others.into()]));
                }
            }
            _ => {
                let all = self.fresh(schema, now).into_iter();
                edits.extend(all.map(|(below, values)| edit(&below, values)));
            }
        }
        let is_part = pointer.matches('/').count() > 1 && now.is_some_and(Value::is_object);
        if is_part && !pointer.ends_with(|last: char| last.is_ascii_digit()) {
            edits.push(edit(" removed", vec![Value::Null]));
        }
        edits
    }

    /// Values that take the place of `now` as a whole, for each field below them.
    fn fresh(&self, schema: &Value, now: Option<&Value>) -> Vec<(String, Vec<Value>)> {
        let forms = self.forms(schema);
        match &forms[..] {
            [form] if form["properties"].is_object() => {
                let (mut all, least) = (Vec::new(), self.values(form, None));
                for (name, field) in form["properties"].as_object().into_iter().flatten() {
                    for (below, values) in self.fresh(field, field.get("default")) {
                        let with = |value: &Value| {
                            let objects = least.iter().cloned();
                            let set = |mut object: Value| {
                                object[name] = value.clone();
                                object
                            };
                            objects.map(set).collect::<Vec<_>>()
                        };
                        all.push((
                            format!("/{name}{below}"),
                            values.iter().flat_map(with).collect(),
                        ));
                    }
                }
                all
            }
            [form] if form["items"].is_object() => {
                let in_list =
                    |values: Vec<Value>| values.into_iter().map(|it| list(form, it)).collect();
                let items = self.fresh(&form["items"], None).into_iter();
                items
                    .map(|(below, values)| (format!("/0{below}"), in_list(values)))
                    .collect()
            }
            _ => {
                let values = forms.iter().flat_map(|form| self.values(form, now));
                vec![(String::new(), values.filter(|it| Some(it) != now).collect())]
            }
        }
    }

    /// Values of one form, first those that are close to the present one. Objects have only what they require.
    fn values(&self, form: &Value, now: Option<&Value>) -> Vec<Value> {
        let is = |kind: &str| form["type"] == kind || form["type"][0] == kind;
        let all = |schema: &Value| -> Vec<Value> {
            self.forms(schema)
                .iter()
                .flat_map(|it| self.values(it, None))
                .collect()
        };
        if let Some(value) = form.get("const") {
            vec![value.clone()]
        } else if let Some(names) = form["required"].as_array() {
            let names = names.iter().filter_map(Value::as_str);
            let fields: Vec<_> = names
                .map(|name| (name, all(&form["properties"][name])))
                .collect();
            let nth = |at: usize| {
                let values = fields
                    .iter()
                    .map(|(name, it)| ((*name).to_owned(), it[at % it.len()].clone()));
                Value::Object(values.collect::<Map<_, _>>())
            };
            (0..4).map(nth).collect()
        } else if form["properties"].is_object() {
            vec![json!({})]
        } else if is("object") {
            vec![
                json!({"other": "value"}),
                json!({"v": "2"}),
                json!({"maxPods": 100}),
            ]
        } else if is("array") {
            all(&form["items"])
                .into_iter()
                .map(|it| list(form, it))
                .collect()
        } else if is("boolean") {
            vec![true.into(), false.into()]
        } else if is("integer") || is("number") {
            let near = now
                .and_then(Value::as_u64)
                .map(|now| [now + 1, now + 2, now.saturating_sub(1)]);
            near.into_iter()
                .flatten()
                .chain([2, 1, 1_300])
                .map(Value::from)
                .collect()
        } else {
            let near = now
                .and_then(Value::as_str)
                .map(near_texts)
                .unwrap_or_default();
            let examples = form["examples"].as_array().cloned().unwrap_or_default();
            [
                near,
                examples,
                TEXTS.iter().map(|text| json!(text)).collect(),
            ]
            .concat()
        }
    }

    /// The alternatives of a schema, without references and without `null`.
    fn forms(&self, schema: &Value) -> Vec<Value> {
        if let Some(reference) = schema["$ref"].as_str() {
            return self.forms(self.0.pointer(&reference[1..]).expect("it is defined"));
        }
        match schema["anyOf"].as_array().or(schema["oneOf"].as_array()) {
            Some(all) => all.iter().flat_map(|form| self.forms(form)).collect(),
            None if schema["type"] == "null" => Vec::new(),
            None => vec![schema.clone()],
        }
    }
}

/// The shortest list of this form with an item.
fn list(form: &Value, item: Value) -> Value {
    let least = form["minItems"].as_u64().unwrap_or(1).max(1);
    vec![item; least as usize].into()
}

/// The text with its last digit raised, and with an end added.
fn near_texts(now: &str) -> Vec<Value> {
    let raised = now.rfind(|it: char| ('0'..='8').contains(&it)).map(|at| {
        let digit = char::from(now.as_bytes()[at] + 1);
        format!("{}{digit}{}", &now[..at], &now[at + 1..])
    });
    raised
        .into_iter()
        .chain([format!("{now}-b")])
        .map(Value::from)
        .collect()
}
