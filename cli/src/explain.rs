//! `quorate explain`: describes a field of a file format, or the code of a finding.
//!
//! Everything about fields comes from the JSON Schemas. The pages of `docs/reference` have the same source.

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

/// A path that leads to no field.
struct UnknownField {
    message: String,
    fix: String,
}

/// Prints the description.
pub(crate) fn run(args: &ExplainArgs) -> Exit {
    let wanted = args.field.as_deref().unwrap_or_default().trim();
    let columns = match terminal::width() {
        Width::Columns(columns) => columns.min(COLUMNS_MAX),
        Width::Unlimited => COLUMNS_MAX,
    };
    let mut codes = findings::all().chain(findings::RETIRED);
    if let Some(finding) = codes.find(|finding| finding.code == wanted) {
        terminal::print(&text::of_finding(&finding, columns));
        return Exit::Fine;
    }
    let formats = formats();
    match find(&formats, wanted) {
        Ok((path, field)) => {
            terminal::print(&text::of_field(&path, field, args.recursive, columns));
            Exit::Fine
        }
        Err(UnknownField { message, fix }) => {
            terminal::error(&message);
            terminal::eprint(&format!("  fix: {}\n", plain(&fix)));
            Exit::Failed
        }
    }
}

/// The file formats, each as a field with the name that begins its paths. The manifest is first.
pub(crate) fn formats() -> Vec<Field> {
    vec![
        Field::of_schema(MANIFEST, &quorate_manifest::manifest::schema_of_manifest()),
        Field::of_schema("scenario", &input::schema_of_scenario()),
        #[cfg(feature = "live")]
        Field::of_schema("dns", &quorate_name_server::config::json_schema()),
    ]
}

/// The path of a field below another one.
pub(crate) fn path_below(parent: &str, name: &str) -> String {
    match parent {
        MANIFEST => name.to_owned(),
        _ => format!("{parent}.{name}"),
    }
}

/// Follows a path. It may have indexes, as findings print it: `spec.nodePools[2].region`.
fn find<'a>(formats: &'a [Field], wanted: &str) -> Result<(String, &'a Field), UnknownField> {
    let names = wanted.split('.').filter_map(|name| name.split('[').next());
    let mut names = names.filter(|name| !name.is_empty()).peekable();
    let is_first = |format: &&Field| names.next_if_eq(&format.name.as_str()).is_some();
    let mut field = formats.iter().find(is_first).unwrap_or(&formats[0]);
    let mut path = field.name.clone();
    for name in names {
        let Some(below) = field.field(name) else {
            return Err(if path == MANIFEST {
                unknown_beginning(formats, wanted)
            } else {
                unknown_name(&path, field, name)
            });
        };
        (path, field) = (path_below(&path, &below.name), below);
    }
    Ok((path, field))
}

fn unknown_name(path: &str, field: &Field, name: &str) -> UnknownField {
    let names = field.fields.iter().map(|below| below.name.as_str());
    let fix = match nearest(name, names) {
        Some(near) => format!("write `{}`", path_below(path, near)),
        None if field.fields.is_empty() => format!("`quorate explain {path}` describes its value"),
        None => format!("`quorate explain {path}` lists its fields"),
    };
    let message = format!("`{path}` has no field `{name}`");
    UnknownField { message, fix }
}

/// The user may mean a field whose path begins higher up, a value such as a fault, or a code.
fn unknown_beginning(formats: &[Field], wanted: &str) -> UnknownField {
    let all: Vec<(String, &Field)> = formats.iter().flat_map(|it| it.tree(&it.name)).collect();
    let ending = |path: &str| {
        let mut names = path
            .rsplit('.')
            .take(wanted.split('.').count())
            .collect::<Vec<_>>();
        names.reverse();
        names.join(".")
    };
    let endings: Vec<String> = all.iter().map(|(path, _)| ending(path)).collect();
    let values = all.iter().flat_map(|(_, field)| &field.values);
    let known = endings.iter().map(String::as_str);
    let known = known.chain(values.map(|value| value.word.as_str()));
    let known = known.chain(all.iter().filter_map(|(_, field)| field.alias.as_deref()));
    let codes: Vec<&str> = findings::all().map(|finding| finding.code).collect();
    let near = nearest(wanted, known.chain(codes.iter().copied()));
    let mut meant: Vec<&str> = codes.into_iter().filter(|it| Some(*it) == near).collect();
    let is_field = endings.iter().any(|ending| near == Some(ending.as_str()));
    for ((path, field), ending) in all.iter().zip(&endings) {
        let mut words = field.values.iter().map(|value| value.word.as_str());
        let is_alias = near.is_some() && near == field.alias.as_deref();
        if is_alias
            || near == Some(ending.as_str())
            || (!is_field && words.any(|word| near == Some(word)))
        {
            meant.push(path);
        }
    }
    meant.sort_by_key(|path| path.matches('.').count());
    meant.truncate(4);
    let fix = if meant.is_empty() {
        "`quorate explain --recursive` lists all fields of a manifest".to_owned()
    } else {
        format!("write `{}`", meant.join("` or `"))
    };
    let message = format!("`{wanted}` is neither the path of a field nor the code of a finding");
    UnknownField { message, fix }
}
