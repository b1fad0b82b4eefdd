use crate::*;
use quorate_manifest::manifest::PodSecurityLevel;
use quorate_placement::ResourceList;

/// Builds YAML from objects in flow style, one per line. Each line starts with the API version, kind and name.
fn yaml(lines: &str) -> String {
    let documents = lines.trim().lines().map(|line| {
        let [version, kind, name, rest] = line.trim().splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        format!("--- {{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}}}, {rest}}}\n")
    });
    documents.collect()
}

fn read(text: &str) -> Objects {
    let mut objects = Objects::sanitizing();
    objects.read(&mut text.as_bytes()).unwrap();
    objects
}

fn first_pod(objects: &Objects) -> PodSpec {
    objects.resolve(&objects.pods.values().next().unwrap().spec)
}

#[test]
fn all_that_is_not_understood_is_listed() {
    let mut objects = read(&yaml(
        "v1 Service a spec: {topologyKeys: [zone]}
         v1 Pod a spec: {containers: [{gpu: 1}, {gpu: 2}], resourceClaims: [], dnsPolicy: None, volumes: [{persistentVolumeClaim: {claimName: c}}]}
         v1 PersistentVolumeClaim c spec: {volumeName: v}
         v1 PersistentVolume v spec: {flocker: {datasetName: x}}
         apps/v1 Deploymnet a spec: {}
         apps/v1 Deployment a spec: {template: {}}
         apps/v1 Deployment a spec: {template: {}, replicas: 2}
         v1 Node a spec: {}
         v1 Node a spec: {}
         v1 ConfigMap a data: {}
         monitoring.coreos.com/v1 ServiceMonitor a spec: {}
         monitoring.coreos.com/v1 Prometheus a spec: {}
         monitoring.coreos.com/v1 Prometheus b spec: 1",
    ));
    objects.record_denied(Kind::PodDisruptionBudget);
    let file = InputFile {
        name: "a.yaml",
        ..InputFile::default()
    };
    objects
        .read_file(&file, &mut &b"---\n# nothing\n"[..])
        .unwrap();
    let listed = |objects: &Objects| -> Vec<String> {
        let all = objects.unknown().into_iter();
        all.map(|it| format!("{}: {it}", it.changes_verdict))
            .collect()
    };
    let expected = [
        "true: the kind Deploymnet.apps is not evaluated (a)",
        "true: the field Service.spec.topologyKeys is not evaluated (a)",
        "true: poddisruptionbudgets could not be listed",
        "true: the file a.yaml is empty",
        "true: Deployment a is given more than once, and the last one is used",
        "false: the custom resource Prometheus.monitoring.coreos.com is not evaluated (a and 1 more)",
        "false: the field PersistentVolume.spec.flocker is not evaluated (v)",
        "false: the field Pod.spec.containers.gpu is not evaluated (a)",
        "false: the same Node is given more than once, and the last one is used (a)",
    ];
    let rules = [
        "its Pod has the unknown field `spec.containers.gpu`",
        "it has a volume of a deprecated driver",
    ];
    for objects in [read(&objects.sanitized()), objects] {
        assert_eq!(listed(&objects), expected);
        assert_eq!(first_pod(&objects).unknown_rules, rules);
    }
}

#[test]
fn sanitized_dump_has_the_same_objects_and_no_secret() {
    let text = yaml(
        r#"v1 Pod kube-controller-manager-a spec: {newField: hunter2, volumes: [{nfs: {path: hunter2}}], containers: [{env: [{value: hunter2}], readinessProbe: {exec: {command: [hunter2]}}, args: [--token=hunter2, --nodes=me:hunter2@DB, --node-monitor-period, 2s, "run --node-eviction-rate=0.5\nhunter2"]}]}, status: {message: hunter2}
           apps/v1 Deployment a spec: {template: {metadata: {annotations: {quorate.dev/needs: 2, note: hunter2}}}}
           v1 PersistentVolume a spec: {csi: {volumeAttributes: {key: hunter2}, volumeHandle: modeInstance/us-east1-b/a/b}}
           storage.k8s.io/v1 StorageClass a parameters: {key: hunter2}
           admissionregistration.k8s.io/v1 MutatingWebhookConfiguration a webhooks: [{clientConfig: {url: hunter2}, matchConditions: [{expression: hunter2}]}]
           example.com/v1 Database a spec: {password: hunter2, storage: {key: hunter2}}
           v1 ConfigMap cluster-autoscaler-status data: {status: "hunter2\n Name: old\n (minSize=1, maxSize=4))\n- name: new\n  maxSize: 7"}
           v1 Secret a data: {key: hunter2}"#,
    );
    let objects = read(&format!("\n{text}"));
    let saved = objects.sanitized();
    assert!(
        !saved.contains("hunter2") && are_objects(saved.as_bytes()),
        "{saved}"
    );
    assert_eq!(
        Objects {
            last_line: objects.last_line,
            config_maps: objects.config_maps.clone(),
            ..read(&saved)
        },
        objects
    );
    let flags = ["node-monitor-period", "node-eviction-rate"].map(|it| objects.flag(it));
    assert_eq!(flags, [Some("2s"), Some("0.5")]);
    assert_eq!(
        [objects.node_groups["old"], objects.node_groups["new"]],
        [4, 7]
    );
    assert_eq!(objects.volumes["a"].zone.as_deref(), Some("us-east1-b"));
}

#[test]
fn logs_of_cluster_info_are_skipped_wherever_a_chunk_ends() {
    let json =
        r#"{"kind": "NodeList", "apiVersion": "v1", "items": [{"metadata": {"name": "NAME"}}]}"#;
    let yaml = "--- {apiVersion: v1, items: [{metadata: {name: NAME}}], kind: NodeList}";
    for list in [json, yaml] {
        let [a, b, logged] = ["a", "b", "c"].map(|name| list.replace("NAME", name));
        let [start, end] =
            ["START", "END"].map(|it| format!("==== {it} logs for container c of pod a/b ====\n"));
        for length in ((128 << 10) - 330..(128 << 10) - 180).step_by(11) {
            let cut = format!("{a}\n{start}{logged}\n{}", "{".repeat(length));
            let objects = read(&format!(
                "{cut}{end}{start}{end}{b}\nCluster info dumped to standard output\n"
            ));
            assert_eq!((objects.nodes.len(), objects.nodes["b"].line), (2, 7));
            assert!(Objects::default().read(&mut cut.as_bytes()).is_err());
        }
    }
}

#[test]
fn limit_ranges_set_defaults_and_refuse_pods_as_quotas_do() {
    let range = |limit| format!("v1 LimitRange a spec: {{limits: [{limit}]}}");
    let quota = |key, used| {
        format!(
            "v1 ResourceQuota a spec: {{hard: {{{key}: 4}}}}, status: {{used: {{{key}: {used}}}}}"
        )
    };
    for (rule, resources, cores, is_refused) in [
        (
            range("{type: Container, defaultRequest: {cpu: 1}, max: {cpu: 3}}"),
            "",
            1,
            false,
        ),
        (range("{type: Container, max: {cpu: 3}}"), "", 3, false),
        (
            range("{type: Container, defaultRequest: {cpu: 1}}"),
            "limits: {cpu: 2}",
            2,
            false,
        ),
        (
            range("{type: Container, default: {cpu: 1}}"),
            "requests: {cpu: 2}",
            2,
            true,
        ),
        (
            range("{type: Pod, max: {cpu: 1}}"),
            "limits: {cpu: 2}",
            2,
            true,
        ),
        (quota("requests.cpu", 2), "requests: {cpu: 2}", 2, false),
        (quota("limits.cpu", 3), "limits: {cpu: 2}", 2, true),
        (quota("pods", 4), "", 0, true),
        (quota("cpu", 0), "", 0, true),
    ] {
        let pod = format!("v1 Pod a spec: {{containers: [{{resources: {{{resources}}}}}]}}");
        let spec = first_pod(&read(&yaml(&format!("{rule}\n{pod}"))));
        let cpu = spec.template.requests.get(ResourceList::CPU);
        assert_eq!(
            (cpu / 1_000, !spec.unknown_rules.is_empty()),
            (cores, is_refused),
            "{rule}"
        );
    }
}

#[test]
fn pod_security_names_the_refused_field() {
    let hardened = "securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}, \
        containers: [{securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]";
    for (from, to, expected) in [
        ("", "", [None, None]),
        ("", "hostPID: true, ", [Some("hostPID"); 2]),
        (
            "",
            "volumes: [{hostPath: {path: /}}], ",
            [Some("hostPath"); 2],
        ),
        ("", "volumes: [{nfs: {path: /}}], ", [None, Some("volumes")]),
        (
            "",
            "initContainers: [{}], ",
            [None, Some("allowPrivilegeEscalation")],
        ),
        ("drop", "add: [KILL], drop", [None, Some("capabilities")]),
        ("drop", "add: [NET_ADMIN], drop", [Some("capabilities"); 2]),
        ("RuntimeDefault", "Unconfined", [Some("seccompProfile"); 2]),
        ("true", "true, runAsUser: 0", [None, Some("runAsUser")]),
    ] {
        let objects = read(&yaml(&format!(
            "v1 Pod a spec: {{{}}}",
            hardened.replacen(from, to, 1)
        )));
        let pod = first_pod(&objects);
        let field = |level| Some(objects.pod_security_violation(&pod, level)?.1);
        assert_eq!(
            [PodSecurityLevel::Baseline, PodSecurityLevel::Restricted].map(field),
            expected,
            "{to}"
        );
    }
}

#[test]
fn rollout_takes_its_template_from_a_later_file() {
    let mut objects = Objects::default();
    let mut add = |name, line| {
        let file = InputFile {
            name,
            namespace: Some("shop"),
            kind: None,
        };
        objects
            .read_file(&file, &mut yaml(line).as_bytes())
            .unwrap();
        let last = objects.controllers.values().next_back().unwrap();
        last.pod.clone()
    };
    let alone = add(
        "a",
        "argoproj.io/v1alpha1 Rollout a spec: {workloadRef: {name: b}}",
    );
    assert_eq!(
        alone.unknown_rules,
        ["the Deployment b with its template is missing"]
    );
    let linked = add(
        "b",
        "apps/v1 Deployment b spec: {template: {spec: {priority: 7}}}",
    );
    assert_eq!(
        (linked.template.priority, &*linked.template.namespace),
        (7, "shop")
    );
    assert_eq!(
        [1, 2].map(|line| objects.position(line)),
        [Some(("a", 1)), Some(("b", 1))]
    );
}

#[test]
fn custom_resource_that_owns_a_pod_is_reported_even_if_it_is_not_in_the_dump() {
    let owner = "{apiVersion: example.com/v1, kind: Widget, name: w, controller: true}";
    let objects = read(&format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{ownerReferences: [{owner}]}}"
    ));
    assert_eq!(
        objects.unknown()[0].to_string(),
        "the custom resource Widget.example.com is not evaluated (default/w)"
    );
}

#[test]
fn redacted_yaml_sequence_of_a_support_bundle_is_read() {
    let objects = read("- apiVersion: a.io/v1\n  kind: Engine\n  spec:\n    ip: ***HIDDEN***:80\n");
    assert_eq!(objects.unknown()[0].subject, "Engine.a.io");
}

#[test]
fn host_path_has_data_unless_it_is_read_only_or_belongs_to_the_system() {
    for (path, is_read_only, has_data) in [
        ("/srv", false, true),
        ("/srv", true, false),
        ("/run/a", false, false),
        ("/runs", false, true),
    ] {
        let mount = format!("containers: [{{volumeMounts: [{{readOnly: {is_read_only}}}]}}]");
        let pod = format!("v1 Pod a spec: {{{mount}, volumes: [{{hostPath: {{path: {path}}}}}]}}");
        assert_eq!(
            first_pod(&read(&yaml(&pod))).host_paths == [path],
            has_data,
            "{pod}"
        );
    }
}

#[test]
fn malformed_config_map_or_csi_node_is_unknown_also_in_a_saved_dump() {
    let csi = |drivers: &str| format!("storage.k8s.io/v1 CSINode a spec: {{drivers: {drivers}}}");
    let map = |data: &str| format!("v1 ConfigMap a data: {data}");
    for (object, changes_verdict) in [
        (csi("null"), None),
        (csi("[{name: ebs, allocatable: {count: 4}}]"), None),
        (csi("[{name: ebs, allocatable: {count: four}}]"), Some(true)),
        (csi("ebs"), Some(true)),
        (map("null"), None),
        (map("{port: 80, host: db}"), None),
        (map("[db]"), Some(false)),
        (map("{hosts: [db]}"), Some(false)),
    ] {
        let objects = read(&yaml(&object));
        for unknown in [objects.unknown(), read(&objects.sanitized()).unknown()] {
            let found = unknown.iter().map(|it| (it.reason, it.changes_verdict));
            let expected = changes_verdict.map(|it| (UnknownReason::Malformed, it));
            assert_eq!(Vec::from_iter(found), Vec::from_iter(expected), "{object}");
        }
    }
}
