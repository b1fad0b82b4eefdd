//! `quorate explain`: describes a field of a file format, or the code of a finding.
//!
//! All field descriptions come from the JSON Schemas, which are also the source of the pages in `docs/reference`.

pub(crate) mod field;
pub(crate) mod findings;
mod text;

use crate::args::ExplainArgs;
use crate::exit::Exit;
use crate::{input, terminal};
use field::Field;
use quorate_manifest::diagnostic::nearest;
use quorate_manifest::text::plain;
use quorate_pages::terminal::Width;

/// The format whose paths need no prefix.
const MANIFEST: &str = "manifest";

/// Longer lines of prose are hard to read.
const COLUMNS_MAX: usize = 100;

/// The error for a path that matches no field.
struct UnknownField {
    message: String,
    fix: String,
}

/// Prints the description.
pub(crate) fn run(args: &ExplainArgs) -> Exit {
    let query = args.field.as_deref().unwrap_or_default().trim();
    let columns = match terminal::width() {
        Width::Columns(columns) => columns.min(COLUMNS_MAX),
        Width::Unlimited => COLUMNS_MAX,
    };
    let mut codes = findings::all().chain(findings::RETIRED);
    if let Some(finding) = codes.find(|finding| finding.code == query) {
        terminal::print(&text::render_finding(&finding, columns));
        return Exit::Fine;
    }
    let formats = formats();
    match find(&formats, query) {
        Ok((path, field)) => {
            terminal::print(&text::render_field(&path, field, args.recursive, columns));
            Exit::Fine
        }
        Err(UnknownField { message, fix }) => {
            terminal::error(&message);
            terminal::eprint(&format!("  fix: {}\n", plain(&fix)));
            Exit::Failed
        }
    }
}

/// Returns the file formats, each as a root field whose name is the prefix of its paths. The manifest is first.
pub(crate) fn formats() -> Vec<Field> {
    vec![
        Field::of_schema(MANIFEST, &quorate_manifest::manifest::schema_of_manifest()),
        Field::of_schema("scenario", &input::schema_of_scenario()),
        #[cfg(feature = "live")]
        Field::of_schema("dns", &quorate_name_server::config::json_schema()),
    ]
}

/// Returns the path of a child field.
pub(crate) fn child_path(parent: &str, name: &str) -> String {
    match parent {
        MANIFEST => name.to_owned(),
        _ => format!("{parent}.{name}"),
    }
}

/// Finds the field at a path, which may have indexes as findings print them: `spec.nodePools[2].region`.
fn find<'a>(formats: &'a [Field], query: &str) -> Result<(String, &'a Field), UnknownField> {
    let names = query.split('.').filter_map(|name| name.split('[').next());
    let mut names = names.filter(|name| !name.is_empty()).peekable();
    let is_prefix = |format: &&Field| names.next_if_eq(&format.name.as_str()).is_some();
    let mut field = formats.iter().find(is_prefix).unwrap_or(&formats[0]);
    let mut path = field.name.clone();
    for name in names {
        let Some(child) = field.field(name) else {
            return Err(if path == MANIFEST {
                unknown_prefix(formats, query)
            } else {
                unknown_name(&path, field, name)
            });
        };
        (path, field) = (child_path(&path, &child.name), child);
    }
    Ok((path, field))
}

fn unknown_name(path: &str, field: &Field, name: &str) -> UnknownField {
    let names = field.fields.iter().map(|child| child.name.as_str());
    let fix = match nearest(name, names) {
        Some(closest) => format!("write `{}`", child_path(path, closest)),
        None if field.fields.is_empty() => format!("`quorate explain {path}` describes its value"),
        None => format!("`quorate explain {path}` lists its fields"),
    };
    let message = format!("`{path}` has no field `{name}`");
    UnknownField { message, fix }
}

/// Suggests what the user may have meant: a field with a longer path, a value such as a fault, or a finding code.
fn unknown_prefix(formats: &[Field], query: &str) -> UnknownField {
    let fields: Vec<(String, &Field)> = formats.iter().flat_map(|it| it.tree(&it.name)).collect();
    let suffix = |path: &str| {
        let mut names = path
            .rsplit('.')
            .take(query.split('.').count())
            .collect::<Vec<_>>();
        names.reverse();
        names.join(".")
    };
    let suffixes: Vec<String> = fields.iter().map(|(path, _)| suffix(path)).collect();
    let values = fields.iter().flat_map(|(_, field)| &field.values);
    let candidates = suffixes.iter().map(String::as_str);
    let candidates = candidates.chain(values.map(|value| value.word.as_str()));
    let candidates = candidates.chain(
        fields
            .iter()
            .filter_map(|(_, field)| field.alias.as_deref()),
    );
    let codes: Vec<&str> = findings::all().map(|finding| finding.code).collect();
    let closest = nearest(query, candidates.chain(codes.iter().copied()));
    let mut suggestions: Vec<&str> = codes
        .into_iter()
        .filter(|it| Some(*it) == closest)
        .collect();
    let is_field = suffixes
        .iter()
        .any(|suffix| closest == Some(suffix.as_str()));
    for ((path, field), suffix) in fields.iter().zip(&suffixes) {
        let mut words = field.values.iter().map(|value| value.word.as_str());
        let is_alias = closest.is_some() && closest == field.alias.as_deref();
        if is_alias
            || closest == Some(suffix.as_str())
            || (!is_field && words.any(|word| closest == Some(word)))
        {
            suggestions.push(path);
        }
    }
    suggestions.sort_by_key(|path| path.matches('.').count());
    suggestions.truncate(4);
    let fix = if suggestions.is_empty() {
        "`quorate explain --recursive` lists all fields of a manifest".to_owned()
    } else {
        format!("write `{}`", suggestions.join("` or `"))
    };
    let message = format!("`{query}` is neither the path of a field nor the code of a finding");
    UnknownField { message, fix }
}
