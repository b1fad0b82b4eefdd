//! Edits of a manifest: one for each field of its JSON Schema, and for each constant that a field can have. A new field
//! needs no entry here, unless neither the schema's examples nor [`TEXTS`] have a value of its format.

use serde_json::{Map, Value, json};

/// Candidate values for strings, in addition to those derived from the current value.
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
    "w",
    "htz",
    "in/web",
    "100m",
    "64Mi",
    "100Gi",
    "0600",
    "s3://other/other",
    "age1qyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqs3290gq",
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB",
];

/// Returns objects of this schema variant that have the extra fields which validation requires beyond the schema.
fn complete_objects(form: &Value) -> Vec<Value> {
    let mut all = vec![
        json!({"path": "/etc/other", "content": "other"}),
        json!({"size": "1Gi"}),
        json!({"name": "other", "files": ["other.yaml"]}),
        json!({"name": "other", "chart": {"path": "other"}}),
        json!({"repository": "https://other.example.com", "name": "other", "version": "1.2.3"}),
    ];
    all.retain(|object| {
        let mut fields = object.as_object().into_iter().flatten();
        fields.all(|(name, _)| form["properties"].get(name).is_some())
    });
    all
}

/// A JSON pointer and its new value. `null` removes the field.
pub(super) type Replacement = (String, Value);

/// The candidate values for one field of a manifest.
pub(super) struct Edit {
    /// The field, as a JSON pointer.
    pub(super) field: String,
    pub(super) values: Vec<Replacement>,
}

/// Applies replacements to a manifest. Returns `None` if the parent of a replaced field does not exist.
pub(super) fn edited(manifest: &Value, change: &[Replacement]) -> Option<Value> {
    let mut manifest = manifest.clone();
    for (pointer, value) in change {
        let (parent, last) = pointer.rsplit_once('/')?;
        match (manifest.pointer_mut(parent)?, value) {
            (Value::Object(fields), Value::Null) => drop(fields.remove(last)),
            (Value::Object(fields), value) => drop(fields.insert(last.to_owned(), value.clone())),
            (Value::Array(items), value) => {
                *items.get_mut(last.parse::<usize>().ok()?)? = value.clone()
            }
            _ => return None,
        }
    }
    Some(manifest)
}

/// Combines a replacement with changes that may make it valid: renaming all uses of a name, removing a sibling field,
/// or removing a section that may depend on it.
pub(super) fn with_companions(manifest: &Value, first: &Replacement) -> Vec<Vec<Replacement>> {
    let (pointer, value) = first;
    let mut others = Vec::new();
    if let (Some(old), Some(new)) = (
        manifest.pointer(pointer).and_then(Value::as_str),
        value.as_str(),
    ) {
        let uses = texts(manifest, "").into_iter().filter_map(|(at, text)| {
            let parts: Vec<_> = text
                .split('/')
                .map(|it| if it == old { new } else { it })
                .collect();
            (parts.join("/") != text).then(|| (at, json!(parts.join("/"))))
        });
        others.push(uses.collect());
    }
    let parent = pointer.rsplit_once('/').map_or("", |(parent, _)| parent);
    for parent in [parent, "/spec"] {
        let fields = manifest.pointer(parent).and_then(Value::as_object);
        let pointers = fields
            .into_iter()
            .flatten()
            .map(|(name, _)| format!("{parent}/{name}"));
        let unrelated = pointers.filter(|other| !pointer.starts_with(other.as_str()));
        others.extend(unrelated.map(|other| vec![(other, Value::Null)]));
    }
    let all = others.into_iter();
    all.map(|others| [vec![first.clone()], others].concat())
        .collect()
}

/// Returns all strings at and below a pointer.
fn texts<'a>(value: &'a Value, pointer: &str) -> Vec<(String, &'a str)> {
    let below = |name: &dyn std::fmt::Display, it| texts(it, &format!("{pointer}/{name}"));
    match value {
        Value::String(text) => vec![(pointer.to_owned(), text)],
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, it)| below(name, it))
            .collect(),
        Value::Array(items) => items
            .iter()
            .zip(0..)
            .flat_map(|(it, at)| below(&at, it))
            .collect(),
        _ => Vec::new(),
    }
}

pub(super) struct Schema(pub(super) Value);

impl Schema {
    /// Returns the edits of all fields at and below a pointer, where the manifest has the value `current`.
    pub(super) fn edits(
        &self,
        schema: &Value,
        pointer: &str,
        current: Option<&Value>,
    ) -> Vec<Edit> {
        let forms = self.forms(schema);
        let edit = |what: &str, values: Vec<Value>| Edit {
            field: format!("{pointer}{what}"),
            values: values
                .into_iter()
                .map(|it| (pointer.to_owned(), it))
                .collect(),
        };
        let mut edits = Vec::new();
        match (&forms[..], current) {
            ([form], Some(current)) if form["properties"].is_object() => {
                for (name, field) in form["properties"].as_object().into_iter().flatten() {
                    edits.extend(self.edits(
                        field,
                        &format!("{pointer}/{name}"),
                        current.get(name),
                    ));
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
                for (name, added) in self.additions(&form["items"], items) {
                    let lists = added
                        .into_iter()
                        .map(|it| [&items[..], &[it]].concat().into());
                    edits.push(edit(&format!(" gets {name}"), lists.collect()));
                }
            }
            _ => {
                let all = self.replacements(schema, current).into_iter();
                edits.extend(all.map(|(below, values)| edit(&below, values)));
            }
        }
        let is_part = pointer.matches('/').count() > 1 && current.is_some_and(Value::is_object);
        if is_part && !pointer.ends_with(|last: char| last.is_ascii_digit()) {
            edits.push(edit(" removed", vec![Value::Null]));
        }
        edits
    }

    /// Returns new items for a list: each missing constant, and a clone of each item with another name and port.
    fn additions(&self, schema: &Value, items: &[Value]) -> Vec<(String, Vec<Value>)> {
        let constants = self
            .forms(schema)
            .into_iter()
            .filter_map(|form| form.get("const").cloned());
        let missing = constants.filter(|it| !items.contains(it));
        let like = items.iter().enumerate().filter(|(_, it)| it.is_object());
        let like = like.map(|(at, item)| {
            let changed = |fields: &[&str]| {
                let mut new = item.clone();
                for field in fields.iter().filter(|it| item.get(it).is_some()) {
                    new[field] = match &item[field] {
                        Value::String(text) => near_texts(text).remove(0),
                        number => json!(number.as_u64().unwrap_or_default() + 1),
                    };
                }
                new
            };
            let names = ["name", "hostname", "address", "port", "targetPort"];
            let others = [changed(&names), changed(&["name", "count"])];
            (format!("one like {at}"), others.to_vec())
        });
        missing
            .map(|it| (it.to_string(), vec![it]))
            .chain(like)
            .collect()
    }

    /// Returns values that replace `current` as a whole, for each field below it.
    fn replacements(&self, schema: &Value, current: Option<&Value>) -> Vec<(String, Vec<Value>)> {
        let forms = self.forms(schema);
        match &forms[..] {
            [form] if form["properties"].is_object() => {
                let minimal = [self.values(form, None), complete_objects(form)].concat();
                let mut all = Vec::new();
                for (name, field) in form["properties"].as_object().into_iter().flatten() {
                    for (below, values) in self.replacements(field, field.get("default")) {
                        let with = |value: &Value| {
                            let objects = minimal.iter().cloned();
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
                let items = self.replacements(&form["items"], None).into_iter();
                items
                    .map(|(below, values)| (format!("/0{below}"), in_list(values)))
                    .collect()
            }
            // Each constant has its own meaning, so every one is tested.
            _ if forms.iter().all(|form| form["const"].is_string()) => {
                let constants = forms.iter().map(|form| &form["const"]);
                // The command line, not the engine, refuses to make a provider with DNS records static.
                let others = constants.filter(|it| Some(*it) != current && *it != "static");
                others
                    .map(|it| (format!(" = {it}"), vec![it.clone()]))
                    .collect()
            }
            _ => {
                let values = forms.iter().flat_map(|form| self.values(form, current));
                vec![(
                    String::new(),
                    values.filter(|it| Some(it) != current).collect(),
                )]
            }
        }
    }

    /// Returns values of one schema variant, those closest to `current` first. Objects have only required fields.
    fn values(&self, form: &Value, current: Option<&Value>) -> Vec<Value> {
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
                json!({"kind": "Deployment"}),
                json!({"key": "other"}),
                json!({"vm.swappiness": 1}),
                json!({"fsn1": {}}),
            ]
        } else if is("array") {
            all(&form["items"])
                .into_iter()
                .map(|it| list(form, it))
                .collect()
        } else if is("boolean") {
            vec![true.into(), false.into()]
        } else if is("integer") || is("number") {
            let near = current
                .and_then(Value::as_u64)
                .map(|current| [current + 1, current + 2, current.saturating_sub(1)]);
            near.into_iter()
                .flatten()
                .chain([2, 1, 1_300])
                .map(Value::from)
                .collect()
        } else {
            let near = current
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

    /// Returns the variants of a schema, with references resolved and without `null`.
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

/// Returns the shortest non-empty list that the schema allows, filled with `item`.
fn list(form: &Value, item: Value) -> Value {
    let least = form["minItems"].as_u64().unwrap_or(1).max(1);
    vec![item; least as usize].into()
}

/// Returns two variations of a string: with its last digit incremented, and with a suffix.
fn near_texts(current: &str) -> Vec<Value> {
    let raised = current
        .rfind(|it: char| ('0'..='8').contains(&it))
        .map(|at| {
            let digit = char::from(current.as_bytes()[at] + 1);
            format!("{}{digit}{}", &current[..at], &current[at + 1..])
        });
    raised
        .into_iter()
        .chain([format!("{current}-b")])
        .map(Value::from)
        .collect()
}
