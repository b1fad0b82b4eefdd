//! The labels of instances and disks. A disk exists only as a part of its instance.

use super::FakeGoogle;
use super::refusal::{self, GoogleFields};
use super::store::{fingerprint, store_path};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The maximum length of a label's key or value.
const LENGTH_MAX: usize = 63;

/// The maximum number of labels per object.
const LABELS_MAX: usize = 64;

pub(super) fn check(labels: &Value) -> VendorResult<()> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c);
    let is_value = |text: &str| text.len() <= LENGTH_MAX && text.chars().all(is_allowed);
    let is_name = |text: &str| is_value(text) && text.starts_with(|c: char| c.is_ascii_lowercase());
    for (index, (name, value)) in labels.as_object().into_iter().flatten().enumerate() {
        if index >= LABELS_MAX || !is_name(name) || !value.as_str().is_some_and(is_value) {
            let why = format!("'{name}': {value} is not a valid label");
            return Err(refusal::invalid("labels", &why));
        }
    }
    Ok(())
}

/// Returns the labels of a `setLabels` request, which must have the fingerprint of the `old` labels.
fn new_labels(context: &VendorContext<'_>, old: &Value) -> VendorResult<Value> {
    let fields = GoogleFields::read(&context.request.body)?;
    if fields.get("labelFingerprint") != Some(&fingerprint(old)) {
        let message = "Labels fingerprint either invalid or resource labels have changed";
        return Err(VendorRefusal::coded(412, "conditionNotMet", message));
    }
    let new = fields.get("labels").cloned().unwrap_or_else(|| json!({}));
    check(&new)?;
    Ok(new)
}

impl FakeGoogle {
    pub(super) fn set_instance_labels(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let mut body = self.idle_object(context, path)?.body.clone();
        body["labels"] = new_labels(context, &body["labels"])?;
        body["labelFingerprint"] = fingerprint(&body["labels"]);
        self.apply_update(context, path, "setLabels", body)
    }

    /// Returns the path of the instance that has the disk, and the disk's index in that instance.
    fn find_disk(&self, path: &str) -> VendorResult<(String, usize)> {
        let is_match = |disk: &Value| {
            disk["source"]
                .as_str()
                .is_some_and(|it| store_path(it) == path)
        };
        let found = self.store.objects.iter().find_map(|(instance, object)| {
            let index = object.body["disks"].as_array()?.iter().position(is_match)?;
            Some((instance.clone(), index))
        });
        found.ok_or_else(|| refusal::not_found(path))
    }

    pub(super) fn get_disk(&self, path: &str) -> VendorResult<Value> {
        let (owner, index) = self.find_disk(path)?;
        let attached = &self.store.objects[&owner].body["disks"][index];
        let labels = &attached["initializeParams"]["labels"];
        let mut disk = json!({
            "kind": "compute#disk",
            "name": path.rsplit('/').next(),
            "selfLink": attached["source"],
            "labelFingerprint": fingerprint(labels),
        });
        for (name, value) in [
            ("labels", labels),
            ("diskEncryptionKey", &attached["diskEncryptionKey"]),
        ] {
            if !value.is_null() {
                disk[name] = value.clone();
            }
        }
        Ok(disk)
    }

    pub(super) fn set_disk_labels(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let (owner, index) = self.find_disk(path)?;
        let mut body = self.idle_object(context, &owner)?.body.clone();
        let parameters = &mut body["disks"][index]["initializeParams"];
        parameters["labels"] = new_labels(context, &parameters["labels"])?;
        self.apply_update(context, &owner, "setLabels", body)
    }
}
