//! An XML tree, for libvirt's documents and for cloud APIs that use XML.
//!
//! quick-xml does the escaping. This module does not interpret the elements.

use quick_xml::events::{BytesEnd, BytesStart, BytesText, Event};
use quick_xml::{Reader, Writer, XmlVersion};

/// The maximum nesting depth that is parsed.
const DEPTH_MAX: usize = 100;

/// An XML element with its attributes, children and text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct XmlElement {
    /// The element's name, including its namespace prefix, if any.
    pub name: String,
    /// The names and values of the attributes.
    pub attributes: Vec<(String, String)>,
    /// The direct child elements.
    pub children: Vec<XmlElement>,
    /// All text directly in the element, without surrounding white space.
    pub text: String,
}

/// Creates an empty element.
#[must_use]
pub fn element(name: &str) -> XmlElement {
    XmlElement {
        name: name.to_owned(),
        ..XmlElement::default()
    }
}

impl XmlElement {
    /// Adds an attribute.
    #[must_use]
    pub fn with_attribute(mut self, name: &str, value: impl ToString) -> Self {
        self.attributes.push((name.to_owned(), value.to_string()));
        self
    }

    /// Sets the text.
    #[must_use]
    pub fn with_text(mut self, text: impl ToString) -> Self {
        self.text = text.to_string();
        self
    }

    /// Adds children after the existing ones.
    #[must_use]
    pub fn with_children(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    /// Returns the value of an attribute.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        let found = self.attributes.iter().find(|(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Returns the direct children with this name.
    pub fn children_named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.name == name)
    }

    /// Returns the first descendant at a slash-separated path of element names.
    #[must_use]
    pub fn at(&self, path: &str) -> Option<&Self> {
        let mut names = path.split('/');
        names.try_fold(self, |at, name| {
            at.children.iter().find(|child| child.name == name)
        })
    }

    /// Serializes the element as a document without an XML declaration.
    #[must_use]
    pub fn write(&self) -> String {
        let mut writer = Writer::new(Vec::new());
        self.write_to(&mut writer);
        String::from_utf8(writer.into_inner()).expect("XML is made of strings")
    }

    fn write_to(&self, writer: &mut Writer<Vec<u8>>) {
        let mut start = BytesStart::new(self.name.as_str());
        for (name, value) in &self.attributes {
            start.push_attribute((name.as_str(), value.as_str()));
        }
        let mut put = |event: Event<'_>| writer.write_event(event).expect("memory takes it");
        if self.children.is_empty() && self.text.is_empty() {
            return put(Event::Empty(start));
        }
        put(Event::Start(start));
        put(Event::Text(BytesText::new(&self.text)));
        for child in &self.children {
            child.write_to(writer);
        }
        let end = BytesEnd::new(self.name.as_str());
        writer
            .write_event(Event::End(end))
            .expect("memory takes it");
    }

    /// Parses a document, or returns `None` if it is malformed.
    #[must_use]
    pub fn parse(document: &str) -> Option<Self> {
        let mut reader = Reader::from_str(document);
        let mut stack: Vec<Self> = Vec::new();
        loop {
            match reader.read_event().ok()? {
                Event::Start(_) if stack.len() >= DEPTH_MAX => return None,
                Event::Start(start) => stack.push(Self::from_start_tag(&start)?),
                Event::Empty(start) => {
                    let completed = Self::from_start_tag(&start)?;
                    match stack.last_mut() {
                        Some(parent) => parent.children.push(completed),
                        None => return Some(completed),
                    }
                }
                Event::End(_) => {
                    let mut completed = stack.pop()?;
                    completed.text = completed.text.trim().to_owned();
                    match stack.last_mut() {
                        Some(parent) => parent.children.push(completed),
                        None => return Some(completed),
                    }
                }
                Event::Text(text) => {
                    if let Some(parent) = stack.last_mut() {
                        parent
                            .text
                            .push_str(&text.xml_content(XmlVersion::Explicit1_0));
                    }
                }
                Event::CData(text) => stack
                    .last_mut()?
                    .text
                    .push_str(&text.xml_content(XmlVersion::Explicit1_0)),
                Event::GeneralRef(name) => {
                    let character = name.resolve_char_ref().ok()?;
                    let entity = format!("&{};", &*name);
                    let text = match character {
                        Some(letter) => letter.to_string(),
                        None => quick_xml::escape::unescape(&entity).ok()?.into_owned(),
                    };
                    stack.last_mut()?.text.push_str(&text);
                }
                Event::Eof => return None,
                Event::Comment(_) | Event::Decl(_) | Event::PI(_) | Event::DocType(_) => {}
            }
        }
    }

    fn from_start_tag(start: &BytesStart<'_>) -> Option<Self> {
        let mut parsed = element(start.name().as_ref());
        for attribute in start.attributes() {
            let attribute = attribute.ok()?;
            let value = attribute.normalized_value(XmlVersion::Explicit1_0).ok()?;
            parsed = parsed.with_attribute(attribute.key.as_ref(), value);
        }
        Some(parsed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_survive_a_round_trip() {
        let tree = element("domain")
            .with_attribute("type", "lxc")
            .with_children([
                element("name").with_text("a<b & \"c\""),
                element("empty").with_attribute("x", "1 < 2 & 'three'"),
                element("os").with_children([element("init").with_text("/sbin/init")]),
            ]);
        let text = tree.write();
        assert_eq!(XmlElement::parse(&text), Some(tree.clone()), "{text}");
        assert_eq!(tree.at("os/init").unwrap().text, "/sbin/init");
        assert_eq!(tree.at("os/none"), None);
        assert_eq!(tree.children_named("name").count(), 1);
    }

    #[test]
    fn parse_reads_references_and_refuses_broken_xml() {
        let xml = "<?xml version='1.0'?>\n<!-- edited -->\n<network connections='1'>\n  \
                    <name>a&amp;b&#x41;</name>\n  <ip address='10.0.0.1'>\n  </ip>\n</network>\n";
        let read = XmlElement::parse(xml).unwrap();
        assert_eq!(read.at("name").unwrap().text, "a&bA");
        assert_eq!(read.at("ip").unwrap().get("address"), Some("10.0.0.1"));
        assert_eq!(read.text, "");
        let deep = "<a>".repeat(1_000) + &"</a>".repeat(1_000);
        for broken in ["", "<a>", "<a></b>", "text", "<a>&unknown;</a>", &deep] {
            assert_eq!(XmlElement::parse(broken), None, "{broken}");
        }
    }
}
