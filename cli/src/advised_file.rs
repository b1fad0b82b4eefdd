//! Applies a design proposal to the user's own file, as a diff or as a changed copy. Comments and layout are preserved.

mod edit;
pub(crate) mod overlay;
mod workloads;

use crate::exit::Exit;
use crate::input::{CheckedInput, IncludedFile, include, inline_secrets, load_again};
use crate::new_files::{NewFileError, write_new};
use crate::terminal;
use quorate_kubernetes::object_secrets;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::redaction::{REMOVED, redact};
use quorate_planning::advice::{PatchOperation, apply};
use quorate_planning::report::PlanningReport;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;

/// The text of a manifest and of the files that contain its workloads.
#[derive(Clone)]
pub(crate) struct ManifestText {
    name: String,
    text: String,
    cluster: Option<String>,
    /// The files that the manifest extends. Advice never changes them.
    bases: Vec<IncludedFile>,
    included: Vec<IncludedFile>,
    /// The indices of the `included` files that advice has changed.
    changed: BTreeSet<usize>,
}

impl ManifestText {
    /// Returns `None` if the file is not valid UTF-8.
    pub(crate) fn of(file: &CheckedInput, cluster: Option<&str>) -> Option<Self> {
        Some(Self {
            name: file.name.clone(),
            text: String::from_utf8(file.bytes.clone()).ok()?,
            cluster: cluster.map(str::to_owned),
            bases: file.bases.clone(),
            included: file.included.clone(),
            changed: BTreeSet::new(),
        })
    }

    fn manifest(&self) -> Option<Manifest> {
        let loaded = load_again(self.text.as_bytes(), &self.bases, self.cluster.as_deref());
        let mut manifest = loaded.manifest?;
        include(&mut manifest, &self.included);
        Some(manifest)
    }

    /// Applies a patch to the text. Returns `None` unless the changed text loads as exactly the patched manifest. That
    /// check fails for Claudie's format, or if a YAML alias repeats the changed value.
    pub(crate) fn patched(&self, patch: &[PatchOperation]) -> Option<Self> {
        let expected = apply(&self.manifest()?, patch)?;
        let mut next = self.clone();
        for operation in patch {
            // Reload the manifest, because each change may shift the line numbers of objects.
            let current = next.manifest().filter(|_| !self.included.is_empty());
            match (current.as_ref())
                .and_then(|it| workloads::object_operation(it, &expected, operation))
            {
                Some((object, operation)) => {
                    let at = next
                        .included
                        .iter()
                        .position(|it| it.name == object.file && it.is_on_disk())?;
                    let text = str::from_utf8(&next.included[at].bytes).ok()?;
                    let text = edit::apply_to_text(text, Some(object.line), &operation)?;
                    next.included[at].bytes = text.into_bytes();
                    next.changed.insert(at);
                }
                None => {
                    next.text = overlay::apply_to_overlay(
                        &next.text,
                        &self.bases[..],
                        self.cluster.as_deref(),
                        operation,
                    )?;
                }
            }
        }
        (workloads::normalized(next.manifest()?) == workloads::normalized(expected)).then_some(next)
    }

    /// Returns the unified diff from this text to `changed`, with secrets redacted.
    pub(crate) fn diff(&self, changed: &Self) -> String {
        let diff = |name: &str, old: &[u8], new: &[u8]| {
            let [old, new] = [old, new].map(String::from_utf8_lossy);
            let lines = similar::TextDiff::from_lines(&*old, &*new);
            let mut diff = lines.unified_diff();
            diff.context_radius(1).header(name, name);
            let mut secrets = object_secrets(old.as_bytes());
            let offset = |line: usize| old.split_inclusive('\n').take(line).map(str::len).sum();
            for range in lines
                .grouped_ops(1)
                .iter()
                .flatten()
                .map(similar::DiffOp::old_range)
            {
                secrets.extend(inline_secrets(&old, offset(range.start)..offset(range.end)));
            }
            redact(&diff.to_string(), secrets, REMOVED)
        };
        let files = self.included.iter().zip(&changed.included);
        let files = files.filter(|(old, new)| old != new);
        let files = files.map(|(old, new)| diff(&old.path, &old.bytes, &new.bytes));
        let manifest_diff = diff(&self.name, self.text.as_bytes(), changed.text.as_bytes());
        std::iter::once(manifest_diff).chain(files).collect()
    }
}

/// Adds a diff to each proposal of the reports. Returns the patched text of the last report's first proposal, if there
/// is one; the inner `None` means that the proposal cannot be applied.
pub(crate) fn add_diffs(
    reports: &mut [PlanningReport],
    texts: &[Option<ManifestText>],
) -> Option<Option<ManifestText>> {
    let mut first_patched = None;
    for (report, text) in reports.iter_mut().zip(texts) {
        first_patched = None;
        for proposal in report.advice.iter_mut().flat_map(|it| &mut it.proposals) {
            let changed = text.as_ref().and_then(|text| text.patched(&proposal.patch));
            proposal.diff = text
                .as_ref()
                .zip(changed.as_ref())
                .map(|(old, new)| old.diff(new));
            first_patched.get_or_insert(changed);
        }
    }
    first_patched
}

/// Returns the message that explains why no copy is written.
pub(crate) fn no_advice_message(path: &Path) -> String {
    format!(
        "There is no advice, so {} is not written.\n",
        path.display()
    )
}

/// Fails if `--write-advice` would overwrite an existing file. Commands check this before they simulate or calculate.
pub(crate) fn check_copy_is_new(copy: Option<&Path>) -> Result<(), Exit> {
    match copy.filter(|path| path.exists()) {
        Some(path) => {
            terminal::error(&NewFileError::Exists(path.to_owned()));
            Err(Exit::Invalid)
        }
        None => Ok(()),
    }
}

/// Writes the patched copy of the manifest and of its changed workload files, and returns a message for the user.
/// `changed` is `None` if the advice cannot be applied to the text.
pub(crate) fn write_copy(path: &Path, changed: Option<&ManifestText>) -> Result<String, Exit> {
    let Some(changed) = changed else {
        terminal::error(
            "the advice cannot be applied to this file automatically: make the changes by hand",
        );
        return Err(Exit::Invalid);
    };
    let mut files = vec![(path.to_owned(), changed.text.clone())];
    let mut message = format!(
        "Wrote the manifest with this advice to {}.\n",
        path.display()
    );
    for file in changed.changed.iter().map(|at| &changed.included[*at]) {
        let name = file.name.replace(['/', '\\'], "-");
        let copy = path.with_extension(name.trim_start_matches(['.', '-']));
        let _ = writeln!(
            message,
            "{} takes the place of {}.",
            copy.display(),
            file.path
        );
        files.push((copy, String::from_utf8_lossy(&file.bytes).into_owned()));
    }
    match write_new(&files) {
        Ok(()) => Ok(message),
        Err(error) => {
            terminal::error(&error);
            Err(Exit::Invalid)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::ProviderKind::{Aws, Gcp, Hetzner};
    use quorate_planning::advice::single_changes;
    use quorate_planning::data::PlanningData;

    fn text_of(text: &str) -> ManifestText {
        let file = CheckedInput::new("shop.yaml".to_owned(), text.into(), Vec::new());
        ManifestText::of(&file, None).unwrap()
    }

    #[test]
    fn diff_has_no_values_of_charts() {
        let [old, new] = [1, 3].map(|count| {
            let text = format!("spec:\n  n: {count}\n  addons: [{{values: {{a: hunter2}}}}]\n");
            let file = CheckedInput::new(String::new(), text.into(), Vec::new());
            ManifestText::of(&file, None).unwrap()
        });
        let diff = old.diff(&new);
        assert!(diff.contains("{a: (removed)}"), "{diff}");
    }

    #[test]
    fn every_change_is_written_into_the_text_and_keeps_its_comments() {
        let blocks = include_str!("../../scenarios/manifests/three-clouds.yaml");
        let lines = include_str!("../../scenarios/manifests/two-providers.yaml");
        let mut data = PlanningData::built_in();
        data.terms.allowed_providers = [Hetzner, Aws, Gcp].into();
        for text in [blocks, lines, &lines.replace('\n', "\r\n")] {
            let manifest = quorate_claudie::load(text.as_bytes(), None)
                .manifest
                .unwrap();
            for change in single_changes(&manifest.into(), &data, 1) {
                let changed = text_of(text).patched(&change.patch);
                let changed = changed.unwrap_or_else(|| panic!("{:?}", change.patch)).text;
                let removes = change
                    .patch
                    .iter()
                    .any(|it| matches!(it, PatchOperation::Remove { .. }));
                assert!(removes || changed.matches('#').count() == text.matches('#').count());
            }
        }
    }

    /// A manifest that extends `three-clouds.yaml` and ends with these `spec` lines.
    fn over_three_clouds(spec: &str) -> ManifestText {
        let head =
            "apiVersion: quorate.dev/v1\nkind: Cluster\nextends: base.yaml\nmetadata: { name: a }";
        let base = IncludedFile {
            name: "base.yaml".to_owned(),
            path: "base.yaml".to_owned(),
            bytes: include_bytes!("../../scenarios/manifests/three-clouds.yaml").to_vec(),
        };
        ManifestText {
            bases: vec![base],
            ..text_of(&format!("{head}\n{spec}"))
        }
    }

    #[test]
    fn changes_are_written_into_a_file_that_extends_another() {
        let own = "spec:\n  nodePools:\n    - name: workers-htz\n      count: 2 # mine\n";
        let manifest = over_three_clouds("").manifest().unwrap();
        let changes = single_changes(&manifest.into(), &PlanningData::built_in(), 1);
        let texts = ["", own].map(over_three_clouds);
        for (change, text) in changes.iter().step_by(2).zip(texts.iter().cycle()) {
            assert!(text.patched(&change.patch).is_some(), "{:?}", change.patch);
        }
        let text = over_three_clouds(own);
        let patch = [PatchOperation::Remove {
            path: "/spec/nodePools/0".to_owned(),
        }];
        let added = "# mine\n    - name: control-htz\n      \"$patch\": delete\n";
        assert!(text.patched(&patch).unwrap().text.ends_with(added));
    }

    #[test]
    fn field_is_changed_under_the_name_that_the_file_uses() {
        let patch = [PatchOperation::Replace {
            path: "/spec/loadBalancers/1/roles/0/port".to_owned(),
            value: 8443.into(),
        }];
        let whole = include_str!("../../scenarios/manifests/three-clouds.yaml")
            .replace("roles:\n", "listeners:\n");
        let own = "spec:\n  loadBalancers:\n    - name: web\n      listeners: [{ name: https, port: 444 }]\n";
        for text in [text_of(&whole), over_three_clouds(own)] {
            let changed = text.patched(&patch).unwrap().text;
            assert!(
                changed.contains("listeners:") && changed.contains("port: 8443"),
                "{changed}"
            );
        }
    }

    #[test]
    fn field_of_a_merge_key_is_changed_only_where_it_is_meant() {
        let text = include_str!("../../scenarios/manifests/three-clouds.yaml")
            .replace("count: 1", "<<: *one")
            .replace("\nspec:", "\nx-one: &one { count: 1 }\nspec:");
        let patch = [PatchOperation::Replace {
            path: "/spec/nodePools/1/count".to_owned(),
            value: 3.into(),
        }];
        let changed = text_of(&text).patched(&patch).unwrap().text;
        assert_eq!(changed.replace("      count: 3\n", ""), text);
    }

    #[test]
    fn value_that_an_alias_repeats_is_not_changed() {
        let text = include_str!("../../scenarios/manifests/three-clouds.yaml");
        let patch = [PatchOperation::Replace {
            path: "/spec/nodePools/0/count".to_owned(),
            value: 3.into(),
        }];
        let changed = text_of(text).patched(&patch).unwrap();
        let diff = text_of(text).diff(&changed);
        assert!(
            diff.contains("\n-      count: 1\n+      count: 3\n"),
            "{diff}"
        );
        let shared =
            text.replacen("count: 1", "count: &one 1", 1)
                .replacen("count: 1", "count: *one", 1);
        assert!(text_of(&shared).patched(&patch).is_none());
    }
}
