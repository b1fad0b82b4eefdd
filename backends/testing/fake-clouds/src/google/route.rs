//! Maps methods and paths to the functions that carry them out.

use super::refusal;
use super::store::{GoogleKind, GoogleObject, HOST_PATH, HOST_PROJECT, KINDS};
use super::{FakeGoogle, catalog, listing};
use crate::account::VendorContext;
use crate::wire::{VendorRequest, VendorResponse, VendorResult};
use serde_json::{Value, json};

fn kind_of(many: &str, places: &str) -> Option<GoogleKind> {
    let mut all = KINDS.into_iter();
    all.find(|kind| kind.many == many && kind.places == places)
}

fn answer(body: Value) -> VendorResult<VendorResponse> {
    Ok(VendorResponse::new(200, body))
}

impl FakeGoogle {
    pub(super) fn route(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        let path = request.path.as_str();
        let parts: Vec<&str> = path.split('/').skip(1).collect();
        if let ["v2", "projects", project, "policies", method] = parts.as_slice() {
            return answer(self.effective_policy(project, method)?);
        }
        let ["projects", project, rest @ ..] = parts.as_slice() else {
            return Err(refusal::not_found(path));
        };
        match (request.method.as_str(), rest) {
            ("GET", []) => answer(self.project(project)),
            ("GET", ["getXpnHost"]) if self.has_shared_vpc => answer(self.project(HOST_PROJECT)),
            ("GET", ["getXpnHost"]) => answer(json!({})),
            ("GET", ["regions"]) => listing::list(request, self.regions(project)),
            ("GET", ["regions", name]) => {
                answer(catalog::named(self.regions(project), name, path)?)
            }
            ("GET", ["zones"]) => listing::list(request, catalog::zones(project)),
            ("GET", ["zones", name]) => {
                answer(catalog::named(catalog::zones(project), name, path)?)
            }
            ("GET", ["zones", zone, "machineTypes"]) => {
                listing::list(request, catalog::machine_types(project, zone))
            }
            ("GET", ["zones", zone, "machineTypes", name]) => answer(catalog::named(
                catalog::machine_types(project, zone),
                name,
                path,
            )?),
            ("GET", ["zones", zone, "acceleratorTypes", name]) => {
                answer(catalog::accelerator_type(zone, name)?)
            }
            ("GET", ["global", "images", ..]) => answer(catalog::image(path)?),
            ("GET", ["zones", _, "imageFamilyViews", _]) => {
                answer(json!({"image": catalog::image(path)?}))
            }
            ("GET", ["aggregated", many]) => {
                let kind = KINDS.iter().find(|kind| kind.many == *many);
                let kind = kind.ok_or_else(|| refusal::not_found(path))?;
                listing::aggregated(request, many, self.shown(context, *kind, ""))
            }
            ("GET", [.., "operations", _]) | ("POST", [.., "operations", _, "wait"]) => {
                self.get_operation(request)
            }
            ("GET", ["zones", zone, "disks", name]) => {
                answer(self.get_disk(&format!("/zones/{zone}/disks/{name}"))?)
            }
            ("POST", ["zones", zone, "disks", name, "setLabels"]) => {
                self.set_disk_labels(context, &format!("/zones/{zone}/disks/{name}"))
            }
            (_, ["global", rest @ ..]) => {
                self.on_objects(context, project, "global", "/global", rest)
            }
            (_, [places, place, rest @ ..]) => {
                let place = format!("/{places}/{place}");
                self.on_objects(context, project, places, &place, rest)
            }
            (_, _) => Err(refusal::not_found(path)),
        }
    }

    /// The regions with their quotas. Only that for instances is enforced; each counts as two vCPUs.
    fn regions(&self, project: &str) -> Vec<Value> {
        let limit = self.account.quota.unwrap_or(catalog::INSTANCES_MAX);
        let used = self.store.machines().len();
        let quota = json!({"metric": "INSTANCES", "limit": f64::from(limit), "usage": used as f64});
        let (limit, usage) = (8.0 * f64::from(limit), 2.0 * used as f64);
        let cpus = json!({"metric": "CPUS", "limit": limit, "usage": usage});
        let mut regions = catalog::regions(project);
        for region in &mut regions {
            region["quotas"] = json!([quota, cpus]);
        }
        regions
    }

    /// `rest` is what follows the place: a collection, an object, or an action on it.
    fn on_objects(
        &mut self,
        context: &mut VendorContext<'_>,
        project: &str,
        places: &str,
        place: &str,
        rest: &[&str],
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        let missing = || refusal::not_found(&request.path);
        let prefix = if project == HOST_PROJECT {
            HOST_PATH
        } else {
            ""
        };
        let place = &format!("{prefix}{place}");
        let many = rest.first().copied().unwrap_or_default();
        let kind = kind_of(many, places).ok_or_else(missing)?;
        let object = rest.get(1).map(|name| format!("{place}/{many}/{name}"));
        match (request.method.as_str(), rest.get(2), object) {
            ("GET", None, None) => listing::list(request, self.shown(context, kind, place)),
            ("POST", None, None) => self.insert(context, project, place, kind),
            ("GET", None, Some(path)) => {
                let found = self.store.objects.get(&path).ok_or_else(missing)?;
                answer(self.show(found))
            }
            ("DELETE", None, Some(path)) => self.delete(context, &path),
            ("PATCH", None, Some(path)) if many == "firewalls" => {
                self.patch_firewall(context, &path)
            }
            ("POST", Some(&"setTags"), Some(path)) => self.set_tags(context, &path),
            ("POST", Some(&"setLabels"), Some(path)) if many == "instances" => {
                self.set_instance_labels(context, &path)
            }
            ("POST", Some(method), Some(path)) if many == "instances" => {
                self.switch(context, &path, method)
            }
            (_, _, _) => Err(missing()),
        }
    }

    /// What a list shows now of one kind, in one place or everywhere.
    fn shown(&self, context: &VendorContext<'_>, kind: GoogleKind, place: &str) -> Vec<Value> {
        let all = self.store.objects.iter();
        let all = all.filter(|(path, it)| it.kind == kind && path.starts_with(place));
        let all = all.map(|(_, it)| (it.listed, self.show(it)));
        let mut shown = self.account.listed(context, kind.many, all);
        let is_in_host = |path: &Value| path.as_str().is_some_and(|it| it.contains(HOST_PATH));
        let asks_host = context.request.path.starts_with(HOST_PATH);
        shown.retain(|it| is_in_host(&it["selfLink"]) == asks_host);
        shown
    }

    /// A network names its subnets.
    fn show(&self, object: &GoogleObject) -> Value {
        let mut body = object.body.clone();
        if object.kind.one == "network" {
            let subnets = self.of_network(&object.body["selfLink"], "subnetwork");
            let subnets: Vec<_> = subnets.map(|(_, it)| it.body["selfLink"].clone()).collect();
            if !subnets.is_empty() {
                body["subnetworks"] = json!(subnets);
            }
        }
        body
    }

    /// Gives a service account its token, as Google's OAuth server does. Whether the assertion is signed
    /// by the account's key is not checked: this server knows no accounts.
    pub(super) fn give_token(&self, request: &VendorRequest) -> VendorResponse {
        let form = String::from_utf8_lossy(&request.body);
        let is_known = ["jwt-bearer", "refresh_token"]
            .iter()
            .any(|grant| form.contains(grant));
        if !is_known {
            let why =
                json!({"error": "unsupported_grant_type", "error_description": "Invalid grant"});
            return VendorResponse::new(400, why);
        }
        let body = json!({"access_token": self.token, "expires_in": 3_599, "token_type": "Bearer"});
        VendorResponse::new(200, body)
    }
}
