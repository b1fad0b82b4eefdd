//! Parses JSON and XML responses into JSON values, so that the vendor-specific code is the same for both.

use crate::xml::XmlElement;
use serde_json::{Map, Value};

/// The format of an API's responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResponseFormat {
    /// JSON.
    Json,
    /// JSON, or a bare UUID, which is read as a string.
    JsonOrId,
    /// XML. The root's children become the fields of an object. An element with text becomes a string, an empty element
    /// null, and an element that contains only `items` an array. Attributes are ignored; if any other element is
    /// repeated, the last one is used.
    Xml {
        /// The element names of list entries, such as `["item"]` for EC2.
        items: &'static [&'static str],
    },
}

/// A response is not in its API's format. The message continues a sentence that starts with the request's name.
#[derive(Debug, thiserror::Error)]
pub(super) enum ResponseFormatError {
    #[error("did not return JSON ({0})")]
    Json(#[from] serde_json::Error),
    #[error("did not return XML")]
    Xml,
}

impl ResponseFormat {
    /// Returns the media types for the `Accept` header.
    pub(super) fn media_types(self) -> &'static str {
        match self {
            Self::Json | Self::JsonOrId => "application/json",
            Self::Xml { .. } => "application/xml, text/xml",
        }
    }

    /// Parses a response body into a JSON value.
    pub(super) fn read(self, bytes: &[u8]) -> Result<Value, ResponseFormatError> {
        match self {
            Self::Json => Ok(serde_json::from_slice(bytes)?),
            Self::JsonOrId => Self::Json.read(bytes).or_else(|error| {
                let id = String::from_utf8_lossy(bytes.trim_ascii());
                let is_id = id.chars().all(|it| it.is_ascii_hexdigit() || it == '-');
                if is_id && (1..=64).contains(&id.len()) {
                    Ok(Value::String(id.into_owned()))
                } else {
                    Err(error)
                }
            }),
            Self::Xml { items } => {
                let text = std::str::from_utf8(bytes).ok();
                let root = text.and_then(XmlElement::parse);
                let root = root.ok_or(ResponseFormatError::Xml)?;
                Ok(Value::Object(fields(&root, items)))
            }
        }
    }

    /// Returns the entries of a list. In XML, an empty list looks like an empty string, and is parsed as null.
    pub(super) fn entries(self, list: Value) -> Option<Vec<Value>> {
        match (list, self) {
            (Value::Array(entries), _) => Some(entries),
            (Value::Null, Self::Xml { .. }) => Some(Vec::new()),
            _ => None,
        }
    }
}

fn fields(element: &XmlElement, item_names: &[&str]) -> Map<String, Value> {
    let children = element.children.iter();
    let fields = children.map(|child| (child.name.clone(), to_json(child, item_names)));
    fields.collect()
}

fn to_json(element: &XmlElement, item_names: &[&str]) -> Value {
    let is_item = |child: &XmlElement| item_names.contains(&child.name.as_str());
    match element.children.as_slice() {
        [] if element.text.is_empty() => Value::Null,
        [] => Value::String(element.text.clone()),
        children if children.iter().all(is_item) => Value::Array(
            children
                .iter()
                .map(|child| to_json(child, item_names))
                .collect(),
        ),
        _ => Value::Object(fields(element, item_names)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const EC2: ResponseFormat = ResponseFormat::Xml { items: &["item"] };

    #[test]
    fn xml_is_read_as_json() {
        let response = br#"<?xml version="1.0" encoding="UTF-8"?>
            <DescribeVpcsResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
              <requestId>a-1</requestId>
              <vpcSet><item><vpcId>vpc-1</vpcId><isDefault>false</isDefault>
                <tagSet><item><key>Name</key><value>a &amp; b</value></item></tagSet></item></vpcSet>
              <nextToken/>
            </DescribeVpcsResponse>"#;
        let tags = json!([{"key": "Name", "value": "a & b"}]);
        let vpc = json!({"vpcId": "vpc-1", "isDefault": "false", "tagSet": tags});
        let read = EC2.read(response).unwrap();
        let expected = json!({"requestId": "a-1", "vpcSet": [vpc], "nextToken": null});
        assert_eq!(read, expected);
        let refusal = b"<Response><Errors><Error><Code>Odd</Code></Error></Errors></Response>";
        let read = EC2.read(refusal).unwrap();
        assert_eq!(read["Errors"]["Error"]["Code"], "Odd");
        assert!(EC2.read(b"{}").is_err());
    }

    #[test]
    fn null_is_an_empty_list_only_in_xml() {
        let read = EC2.read(b"<R><vpcSet/></R>").unwrap();
        assert_eq!(EC2.entries(read["vpcSet"].clone()), Some(Vec::new()));
        assert_eq!(ResponseFormat::Json.entries(Value::Null), None);
    }
}
