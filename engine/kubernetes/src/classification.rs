//! Classifies each Kubernetes kind and field by its effect on a verdict, using the tables `kinds.txt` and `fields.txt`
//! in the directory `classification`.

mod filter;
mod flags;

pub(crate) use filter::{Filtered, UnknownField, filter};

use crate::kind::{Kind, group};
use std::sync::LazyLock;

static FIELDS: LazyLock<Table> =
    LazyLock::new(|| Table::parse(include_str!("classification/fields.txt")));
static KINDS: LazyLock<Table> =
    LazyLock::new(|| Table::parse(include_str!("classification/kinds.txt")));

/// The effect of a kind or a field on a verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// Quorate reads and models it.
    Modeled,
    /// It cannot change a verdict, for this reason.
    Irrelevant(&'static str),
    /// It cannot change a verdict if this assumption is true. The verdict states the assumption.
    Assumed(&'static str),
    /// It makes the verdict unknown, with this message.
    Unknown(&'static str),
    /// It is a custom resource, whose effect only its operator knows.
    Custom,
}

/// The class of a kind, or `None` for an unclassified kind in a built-in group.
#[must_use]
pub fn class_of_kind(api_version: &str, kind: &str) -> Option<Class> {
    if Kind::of(api_version, kind).is_some() {
        return Some(Class::Modeled);
    }
    let group = Some(group(api_version)).filter(|it| !it.is_empty());
    let group = group.unwrap_or("core");
    match KINDS.section(group) {
        Some(section) => section.entry(kind.as_bytes()).map(|it| it.class),
        None => group.contains('.').then_some(Class::Custom),
    }
}

/// The class of a field, such as `["spec", "containers", "env"]`, or `None` if it is not classified.
#[must_use]
pub fn class_of_field(kind: Kind, path: &[&str]) -> Option<Class> {
    let (last, parents) = path.split_last()?;
    let mut section = FIELDS.section(kind.name())?;
    for name in parents {
        section = match section.entry(name.as_bytes())?.content {
            Content::Fields(at) => &FIELDS.0[at],
            // Everything below a `Settings` field is searched for the addresses of Services, so it counts as modeled.
            Content::Settings => return Some(Class::Modeled),
            Content::Whole | Content::Flags => return None,
        };
    }
    section.entry(last.as_bytes()).map(|it| it.class)
}

struct Table(Vec<Section>);

/// The fields of a type, or the kinds of an API group. `names` lists the types or groups, separated by spaces.
struct Section {
    names: &'static str,
    entries: Vec<Entry>,
}

struct Entry {
    name: &'static [u8],
    /// Whether the table has `name*`, which matches every name that starts with `name`.
    is_prefix: bool,
    class: Class,
    content: Content,
}

/// The part of a modeled field's value that is kept.
#[derive(Clone, Copy)]
enum Content {
    /// The whole value is kept.
    Whole,
    /// The value is a command line. Only its modeled flags are kept, and the addresses in it are read.
    Flags,
    /// Nothing is kept, because the value can contain credentials. Only the addresses in it are read.
    Settings,
    /// The modeled fields of the section with this index.
    Fields(usize),
}

impl Table {
    fn parse(text: &'static str) -> Self {
        let lines = text.lines();
        let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        let headings = lines.clone().filter(|line| !line.starts_with(' '));
        let sections = headings.map(|names| Section {
            names,
            entries: Vec::new(),
        });
        let (mut table, mut headings_seen) = (Self(sections.collect()), 0);
        for line in lines {
            if !line.starts_with(' ') {
                headings_seen += 1;
                continue;
            }
            let (class, names) = match line.split('|').map(str::trim).collect::<Vec<_>>()[..] {
                ["modeled", names] => (Class::Modeled, names),
                ["custom", names] => (Class::Custom, names),
                ["irrelevant", reason, names] => (Class::Irrelevant(reason), names),
                ["assumed", sentence, names] => (Class::Assumed(sentence), names),
                ["unknown", message, names] => (Class::Unknown(message), names),
                _ => panic!("invalid line in a built-in table: {line}"),
            };
            for name in names.split(' ') {
                let entry = table.parse_entry(name, class);
                table.0[headings_seen - 1].entries.push(entry);
            }
        }
        table
    }

    fn parse_entry(&self, text: &'static str, class: Class) -> Entry {
        let (name, content) = match text.split_once(':') {
            None => (text, Content::Whole),
            Some((name, "Flags")) => (name, Content::Flags),
            Some((name, "Settings")) => (name, Content::Settings),
            Some((name, inner)) => {
                let at = self.position(inner).expect("the table has all its types");
                (name, Content::Fields(at))
            }
        };
        Entry {
            name: name.trim_end_matches('*').as_bytes(),
            is_prefix: name.ends_with('*'),
            class,
            content,
        }
    }

    fn position(&self, name: &str) -> Option<usize> {
        let mut sections = self.0.iter();
        sections.position(|section| section.names.split(' ').any(|it| it == name))
    }

    fn section(&self, name: &str) -> Option<&Section> {
        self.position(name).map(|at| &self.0[at])
    }
}

impl Section {
    fn entry(&self, name: &[u8]) -> Option<&Entry> {
        let mut entries = self.entries.iter();
        entries.find(|it| it.name == name || it.is_prefix && name.starts_with(it.name))
    }
}
