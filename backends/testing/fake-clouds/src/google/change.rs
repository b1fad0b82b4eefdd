//! Deletes and updates existing objects.

use super::FakeGoogle;
use super::insert::NETWORK_CHANGE_TIME;
use super::networks::check_rule;
use super::operations::NewOperation;
use super::refusal::{self, GoogleFields};
use super::store::{GoogleObject, OperationEnd, fingerprint};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeGoogle {
    /// Returns an object, unless an operation is currently changing it.
    pub(super) fn idle_object(
        &self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<&GoogleObject> {
        let object = self.store.objects.get(path);
        let object = object.ok_or_else(|| refusal::not_found(path))?;
        // Firewall rules are ready immediately.
        if object.busy_until > context.now && object.kind.singular != "firewall" {
            Err(refusal::not_ready(path))
        } else {
            Ok(object)
        }
    }

    pub(super) fn delete(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let object = self.idle_object(context, path)?;
        let (id, kind) = (object.id, object.kind);
        let (link, name) = (object.body["selfLink"].clone(), object.body["name"].clone());
        let name = name.as_str().unwrap_or_default();
        let mut others = self.store.objects.iter();
        let dependent = others.find(|(_, other)| {
            let interface = &other.body["networkInterfaces"][0];
            other.body["network"] == link || interface["subnetwork"] == link
        });
        if let Some((dependent, _)) = dependent {
            return Err(refusal::in_use(path, dependent));
        }
        let linger = self.account.lag(context, kind.singular, name, "linger");
        let duration = match kind.singular {
            "instance" => self.account.deletion_time(context, kind.singular, name),
            _ => self.network_change_time(context),
        };
        let mut outcome = OperationEnd::Deleted(linger);
        if kind.singular == "firewall" {
            let object = self.store.objects.remove(path).expect("it was found");
            let until = context.now + linger;
            self.account.list_until(until, kind.plural, object.body);
            outcome = OperationEnd::Done;
        } else if let Some(object) = self.store.objects.get_mut(path)
            && kind.singular == "instance"
        {
            object.body["status"] = json!("STOPPING");
        }
        let operation = NewOperation {
            operation_type: "delete",
            target: path,
            target_id: id,
            duration,
            outcome,
            error: None,
        };
        Ok(self.start_operation(context, operation))
    }

    /// Replaces the fields of a firewall rule that are present in the request.
    pub(super) fn patch_firewall(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let mut body = self.idle_object(context, path)?.body.clone();
        let fields = GoogleFields::read(&context.request.body)?;
        for name in [
            "description",
            "allowed",
            "sourceRanges",
            "sourceTags",
            "targetTags",
            "disabled",
        ] {
            if let Some(value) = fields.get(name) {
                body[name] = value.clone();
            }
        }
        check_rule(&GoogleFields::read(body.to_string().as_bytes())?)?;
        self.apply_update(context, path, "patch", body)
    }

    /// Replaces an instance's network tags. The request must have the fingerprint of the current tags.
    pub(super) fn set_tags(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let mut body = self.idle_object(context, path)?.body.clone();
        let fields = GoogleFields::read(&context.request.body)?;
        if fields.get("fingerprint") != Some(&body["tags"]["fingerprint"]) {
            let message = "Supplied fingerprint does not match current tags fingerprint.";
            return Err(VendorRefusal::coded(412, "conditionNotMet", message));
        }
        let items = json!(fields.texts("items")?);
        body["tags"] = json!({"items": items, "fingerprint": fingerprint(&items)});
        self.apply_update(context, path, "setTags", body)
    }

    pub(super) fn apply_update(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
        operation_type: &'static str,
        body: Value,
    ) -> VendorResult<VendorResponse> {
        let object = self.store.objects.get_mut(path).expect("it was found");
        object.body = body;
        let target_id = object.id;
        let operation = NewOperation {
            operation_type,
            target: path,
            target_id,
            duration: NETWORK_CHANGE_TIME,
            outcome: OperationEnd::Done,
            error: None,
        };
        Ok(self.start_operation(context, operation))
    }
}
