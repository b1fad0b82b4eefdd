//! Routes requests to their handlers by method and path.

use super::refusal;
use super::store::{GoogleKind, GoogleObject, HOST_PATH, HOST_PROJECT, KINDS, store_path};
use super::{FakeGoogle, catalog, listing};
use crate::account::VendorContext;
use crate::wire::{VendorRequest, VendorResponse, VendorResult};
use serde_json::{Value, json};

fn kind_of(plural: &str, scope_type: &str) -> Option<GoogleKind> {
    let mut all = KINDS.into_iter();
    all.find(|kind| kind.plural == plural && kind.scope_type == scope_type)
}

fn respond(body: Value) -> VendorResult<VendorResponse> {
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
            return respond(self.effective_policy(project, method)?);
        }
        let ["projects", project, rest @ ..] = parts.as_slice() else {
            return Err(refusal::not_found(path));
        };
        match (request.method.as_str(), rest) {
            ("GET", []) => respond(self.project(project)),
            ("GET", ["getXpnHost"]) if self.has_shared_vpc => respond(self.project(HOST_PROJECT)),
            ("GET", ["getXpnHost"]) => respond(json!({})),
            ("GET", ["regions"]) => listing::list(request, self.regions(project)),
            ("GET", ["regions", name]) => {
                respond(catalog::find_by_name(self.regions(project), name, path)?)
            }
            ("GET", ["zones"]) => listing::list(request, catalog::zones(project)),
            ("GET", ["zones", name]) => {
                respond(catalog::find_by_name(catalog::zones(project), name, path)?)
            }
            ("GET", ["zones", zone, "machineTypes"]) => {
                listing::list(request, catalog::machine_types(project, zone))
            }
            ("GET", ["zones", zone, "machineTypes", name]) => respond(catalog::find_by_name(
                catalog::machine_types(project, zone),
                name,
                path,
            )?),
            ("GET", ["zones", zone, "acceleratorTypes", name]) => {
                respond(catalog::accelerator_type(zone, name)?)
            }
            ("GET", ["global", "images", ..]) => respond(catalog::image(path)?),
            ("GET", ["zones", _, "imageFamilyViews", _]) => {
                respond(json!({"image": catalog::image(path)?}))
            }
            ("GET", ["aggregated", plural]) => {
                let kind = KINDS.iter().find(|kind| kind.plural == *plural);
                let kind = kind.ok_or_else(|| refusal::not_found(path))?;
                listing::aggregated(request, plural, self.listed_objects(context, *kind, ""))
            }
            ("GET", [.., "operations", _]) | ("POST", [.., "operations", _, "wait"]) => {
                self.get_operation(request)
            }
            ("GET", ["zones", zone, "disks", name]) => {
                respond(self.get_disk(&format!("/zones/{zone}/disks/{name}"))?)
            }
            ("POST", ["zones", zone, "disks", name, "setLabels"]) => {
                self.set_disk_labels(context, &format!("/zones/{zone}/disks/{name}"))
            }
            (_, ["global", rest @ ..]) => {
                self.route_objects(context, project, "global", "/global", rest)
            }
            (_, [scope_type, scope, rest @ ..]) => {
                let scope = format!("/{scope_type}/{scope}");
                self.route_objects(context, project, scope_type, &scope, rest)
            }
            (_, _) => Err(refusal::not_found(path)),
        }
    }

    /// Returns the regions with their quotas. Only the instance quota is enforced; each instance counts as two vCPUs.
    fn regions(&self, project: &str) -> Vec<Value> {
        let limit = self.account.quota.unwrap_or(catalog::INSTANCES_MAX);
        let used = self.store.machines().len();
        let instances =
            json!({"metric": "INSTANCES", "limit": f64::from(limit), "usage": used as f64});
        let (limit, usage) = (8.0 * f64::from(limit), 2.0 * used as f64);
        let cpus = json!({"metric": "CPUS", "limit": limit, "usage": usage});
        let mut regions = catalog::regions(project);
        for region in &mut regions {
            region["quotas"] = json!([instances, cpus]);
        }
        regions
    }

    /// `rest` is the path after the scope: a collection, an object, or an action on an object.
    fn route_objects(
        &mut self,
        context: &mut VendorContext<'_>,
        project: &str,
        scope_type: &str,
        scope: &str,
        rest: &[&str],
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        let missing = || refusal::not_found(&request.path);
        let prefix = if project == HOST_PROJECT {
            HOST_PATH
        } else {
            ""
        };
        let scope = &format!("{prefix}{scope}");
        let plural = rest.first().copied().unwrap_or_default();
        let kind = kind_of(plural, scope_type).ok_or_else(missing)?;
        let object = rest.get(1).map(|name| format!("{scope}/{plural}/{name}"));
        match (request.method.as_str(), rest.get(2), object) {
            ("GET", None, None) => {
                listing::list(request, self.listed_objects(context, kind, scope))
            }
            ("POST", None, None) => self.insert(context, project, scope, kind),
            ("GET", None, Some(path)) => {
                let found = self.store.objects.get(&path).ok_or_else(missing)?;
                respond(self.render(found))
            }
            ("DELETE", None, Some(path)) => self.delete(context, &path),
            ("PATCH", None, Some(path)) if plural == "firewalls" => {
                self.patch_firewall(context, &path)
            }
            ("POST", Some(&"setTags"), Some(path)) => self.set_tags(context, &path),
            ("POST", Some(&"setLabels"), Some(path)) if plural == "instances" => {
                self.set_instance_labels(context, &path)
            }
            ("POST", Some(method), Some(path)) if plural == "instances" => {
                self.change_power(context, &path, method)
            }
            (_, _, _) => Err(missing()),
        }
    }

    /// Returns the objects of one kind that a list currently shows. An empty `scope` means all scopes.
    fn listed_objects(
        &self,
        context: &VendorContext<'_>,
        kind: GoogleKind,
        scope: &str,
    ) -> Vec<Value> {
        let all = self.store.objects.iter();
        let all = all.filter(|(path, it)| it.kind == kind && path.starts_with(scope));
        let all = all.map(|(_, it)| (it.listed_from, self.render(it)));
        let mut items = self.account.listed(context, kind.plural, all);
        let is_in_host = |path: &Value| path.as_str().is_some_and(|it| it.contains(HOST_PATH));
        let is_host_request = context.request.path.starts_with(HOST_PATH);
        items.retain(|it| is_in_host(&it["selfLink"]) == is_host_request);
        // The account adds the recently deleted objects of all scopes.
        let prefix = format!("{scope}/");
        items.retain(|it| {
            store_path(it["selfLink"].as_str().unwrap_or_default()).starts_with(&prefix)
        });
        items
    }

    /// Returns an object's body. A network's body also lists its subnets.
    fn render(&self, object: &GoogleObject) -> Value {
        let mut body = object.body.clone();
        if object.kind.singular == "network" {
            let subnets = self.objects_in_network(&object.body["selfLink"], "subnetwork");
            let subnets: Vec<_> = subnets.map(|(_, it)| it.body["selfLink"].clone()).collect();
            if !subnets.is_empty() {
                body["subnetworks"] = json!(subnets);
            }
        }
        body
    }

    /// Issues a token to a service account, as Google's OAuth server does. The signature of the JWT assertion is not
    /// verified, because this server has no service accounts.
    pub(super) fn issue_token(&self, request: &VendorRequest) -> VendorResponse {
        let form = String::from_utf8_lossy(&request.body);
        let is_supported = ["jwt-bearer", "refresh_token"]
            .iter()
            .any(|grant| form.contains(grant));
        if !is_supported {
            let why =
                json!({"error": "unsupported_grant_type", "error_description": "Invalid grant"});
            return VendorResponse::new(400, why);
        }
        let body = json!({"access_token": self.token, "expires_in": 3_599, "token_type": "Bearer"});
        VendorResponse::new(200, body)
    }
}
