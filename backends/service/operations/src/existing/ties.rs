//! Lists the additional kinds of objects that reveal *ties*: dependencies of a cluster on its current cloud provider. A
//! kind that cannot be listed is reported as not checked.

use super::list_paths;
use quorate_cluster::ClusterListing;
use quorate_kubernetes::ties::{Collector, EXTRA_KINDS};
use serde::Deserialize;
use std::collections::BTreeSet;

/// The API server's discovery document for one API group version (an `APIResourceList`).
#[derive(Deserialize)]
struct Discovery {
    resources: Vec<ApiResource>,
}

#[derive(Deserialize)]
struct ApiResource {
    name: String,
    namespaced: bool,
    verbs: Vec<String>,
}

pub(super) async fn list_all(
    cluster: &mut ClusterListing,
    namespaces: &BTreeSet<&String>,
    collector: &mut Collector,
) {
    let mut lists = Vec::new();
    for (kind, root, resource) in EXTRA_KINDS {
        let api_paths = list_paths(
            format!("{root}/{resource}"),
            kind != "IngressClass",
            namespaces,
        );
        lists.push((resource.to_owned(), api_paths));
        collector.mark_listed(kind);
    }
    for (group, version) in collector.relevant_apis() {
        collector.mark_listed(&group);
        let root = format!("/apis/{group}/{version}");
        let document = cluster.document(&root).await.unwrap_or_default();
        let Ok(discovery) = serde_json::from_str::<Discovery>(&document) else {
            collector.skip(&format!(
                "custom resources of {group}/{version} (not listed)"
            ));
            continue;
        };
        for resource in discovery.resources {
            let name = format!("{}.{group}", resource.name);
            // All versions of a resource have the same objects.
            if resource.verbs.iter().any(|it| it == "list") && lists.iter().all(|it| it.0 != name) {
                let path = format!("{root}/{}", resource.name);
                lists.push((name, list_paths(path, resource.namespaced, namespaces)));
            }
        }
    }
    for (name, api_paths) in lists {
        for path in api_paths {
            let mut read_page = |page: &[u8]| collector.read(page);
            let result = cluster.list(&path, &mut read_page).await;
            if let Err(why) = result {
                collector.skip(&format!("{name} (not listed: {why})"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::existing::read_objects;
    use crate::messages::Messages;
    use quorate_cluster::KubeconfigSearch;
    use quorate_kubernetes::Objects;
    use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
    use serde_json::{Value, json};

    fn respond(path: &str) -> Value {
        let list = |version: &str, kind: &str, metadata: Value| json!({"apiVersion": version, "kind": kind, "metadata": {}, "items": [{"metadata": metadata}]});
        match path {
            "/apis/apiregistration.k8s.io/v1/apiservices" => list(
                "apiregistration.k8s.io/v1",
                "APIServiceList",
                json!({"name": "v1.cloud.google.com"}),
            ),
            "/apis/cloud.google.com/v1" => {
                json!({"resources": [{"name": "backendconfigs", "namespaced": true, "verbs": ["list"]}]})
            }
            "/apis/cloud.google.com/v1/namespaces/shop/backendconfigs" => list(
                "cloud.google.com/v1",
                "BackendConfigList",
                json!({"name": "a"}),
            ),
            "/api/v1/namespaces/shop/serviceaccounts" => {
                let annotations = json!({"iam.gke.io/gcp-service-account": "c"});
                list(
                    "v1",
                    "ServiceAccountList",
                    json!({"name": "b", "annotations": annotations}),
                )
            }
            "/api/v1/namespaces/shop/configmaps" => {
                json!({"kind": "Status", "code": 403, "message": "no"})
            }
            _ => json!({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": []}),
        }
    }

    #[tokio::test]
    async fn ties_are_listed_and_a_denied_kind_is_not_checked() {
        let server = FakeHttpServer::start_in_background(|request| {
            let body = respond(&request.path);
            FakeReaction::json(body["code"].as_u64().unwrap_or(200) as u16, &body)
        });
        let config = json!({"apiVersion": "v1", "kind": "Config", "current-context": "a",
            "clusters": [{"name": "a", "cluster": {"server": server.origin()}}], "users": [{"name": "a", "user": {}}],
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}]});
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), config.to_string()).unwrap();
        let (search, namespaces) = (
            KubeconfigSearch::new(Some(file.path())),
            ["shop".to_owned()],
        );
        let read = read_objects(
            &search,
            None,
            &namespaces,
            Objects::with_ties(),
            Messages(|_| {}),
        );
        let found = read.await.unwrap().1.ties();
        let objects: Vec<&str> = found.ties.iter().map(|it| it.object.as_str()).collect();
        assert_eq!(
            objects,
            ["ServiceAccount b", "BackendConfig.cloud.google.com a"]
        );
        let gaps = found.not_checked.join("; ");
        assert!(
            gaps.starts_with("configmaps (not listed") && !gaps.contains("the input"),
            "{gaps}"
        );
        assert!(
            server
                .requests()
                .iter()
                .all(|it| !it.path.contains("secrets"))
        );
    }
}
