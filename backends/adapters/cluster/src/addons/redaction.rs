//! Redacts the errors of add-ons for the journal, which must not contain an add-on's values or secrets.

use quorate_kubernetes::addon_secrets;
use quorate_manifest::manifest::Addon;
use quorate_manifest::redaction::{REMOVED, redact};
use quorate_manifest::text::plain;
use quorate_model::call::{ApiError, ErrorClass};

/// Reduces an error to one line, and removes its add-on's secrets and any objects that the API server quotes.
pub(super) fn redact_for_journal(error: ApiError, addon: Option<&Addon>) -> ApiError {
    let redacted = redact(
        &error.detail,
        addon.into_iter().flat_map(addon_secrets),
        REMOVED,
    );
    let mut detail = Vec::from_iter(redacted.split_whitespace()).join(" ");
    let class = match error.class {
        ErrorClass::Auth | ErrorClass::NotFound => ErrorClass::Invalid,
        // The API server reports an unknown field or a wrong type as an internal error.
        _ if error.detail.contains("failed to create typed patch object") => ErrorClass::Invalid,
        _ if error.detail.contains("failed calling webhook") => ErrorClass::Busy,
        class => class,
    };
    if let Some(at) = ["{", ", got ", "map["]
        .iter()
        .filter_map(|it| detail.find(it))
        .min()
    {
        let reason = ["field is immutable", "field not declared in schema"]
            .into_iter()
            .find(|it| detail[at..].contains(it));
        detail.replace_range(
            at..,
            &format!(" ... {}", reason.unwrap_or("(values omitted)")),
        );
    }
    ApiError {
        class,
        detail: plain(&detail),
        ..error
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::{AddonContent, AddonFile, AddonFiles};

    #[test]
    fn errors_of_addons_do_not_quote_values() {
        let file = |text: &str| AddonFile {
            name: String::new(),
            bytes: text.into(),
        };
        let files = AddonFiles {
            objects: vec![file(
                "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\ndata: {a: aHVudGVyMw==}",
            )],
            values: vec![file("a: hunter{2\nb: webhook"), file("c: *hunter4!x")],
            chart: Vec::new(),
        };
        let addon = Addon {
            content: AddonContent::Read(files.into()),
            ..Addon::default()
        };
        let stored =
            |text| redact_for_journal(ApiError::new(ErrorClass::Invalid, text), Some(&addon));
        for text in [
            ".stringData.pin: expected string, got &value.valueUnstructured{Value:hunter}",
            "patch: Invalid value: \"{\\\"pin\\\":hunter}\": cannot convert",
            "at '/a': 'hunter{2' does not match pattern",
            "denied the request: hunter3 is too short",
            "unknown anchor 'hunter4' referenced",
        ] {
            assert!(!stored(text).detail.contains("hunter"), "{text}");
        }
        assert_eq!(stored("failed calling webhook").class, ErrorClass::Busy);
    }
}
