use super::*;
use serde_json::from_value;

fn machine(number: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 88, 0, number)
}

fn balancer(name: &str) -> ServiceBalancer {
    ServiceBalancer {
        name: name.to_owned(),
        ports: vec![
            (80, Protocol::Tcp),
            (443, Protocol::Tcp),
            (53, Protocol::Udp),
        ],
        reserved: Vec::new(),
        machines: vec![machine(1), machine(2)],
    }
}

/// Returns a Service that was created on this day.
fn service(day: u8, ports: &[u16], mut spec: Value) -> Service {
    spec["ports"] = ports
        .iter()
        .map(|it| json!({"port": it, "nodePort": 30_000 + it}))
        .collect();
    let created = format!("2026-01-0{day}T00:00:00Z");
    from_value(json!({"metadata": {"uid": created, "creationTimestamp": created}, "spec": spec}))
        .unwrap()
}

/// Writes each status, with these machines serving. Returns how many statuses changed.
fn round(services: &mut [Service], balancers: &[ServiceBalancer], serving: &[u8]) -> usize {
    let entry = |number: &u8| {
        let open = [80, 443]
            .map(|it| ((it, Protocol::Tcp), 30_000 + it))
            .into();
        (
            machine(*number),
            EntryPoint {
                address: format!("192.0.2.{number}"),
                open,
            },
        )
    };
    let (entries, before) = (serving.iter().map(entry).collect(), services.to_vec());
    let write = |claim: PortAssignment<'_>| {
        let mut patch = claim.status_patch(&entries, Time(jiff::Timestamp::now()))?;
        let service = services
            .iter_mut()
            .find(|it| it.uid() == claim.service.uid())?;
        service.status = from_value(patch["status"].take()).unwrap();
        Some(())
    };
    assign_ports(&before, balancers)
        .into_iter()
        .filter_map(write)
        .count()
}

fn ports(service: &Service) -> Vec<i32> {
    let first = ingress(service).iter().take(1);
    first
        .flat_map(|it| &it.ports)
        .flatten()
        .map(|it| it.port)
        .collect()
}

#[test]
fn an_older_service_takes_no_port_away_and_loses_none_by_asking() {
    let edge = [balancer("edge")];
    let mut all = [
        service(2, &[80, 443], json!({})),
        service(1, &[443], json!({})),
    ];
    round(&mut all, &edge, &[1]);
    all[1].spec = service(1, &[53, 80, 443], json!({})).spec;
    round(&mut all, &edge, &[1]);
    assert_eq!(all.each_ref().map(ports), [[80], [443]]);
    assert_eq!(
        conditions(&all[1]).next().unwrap().message,
        "TCP port 53 needs a role with `service: true` at the load balancer edge; \
         TCP port 80 of the load balancer edge belongs to another Service"
    );
    round(&mut all[1..], &edge, &[1]);
    assert_eq!(ports(&all[1]), [80, 443]);
    let mut with_role = edge;
    with_role[0].ports.push((53, Protocol::Tcp));
    assert_eq!(assign_ports(&all[1..], &with_role)[0].ports.len(), 3);
}

#[test]
fn a_service_stays_at_its_load_balancer() {
    let both = [balancer("first"), balancer("second")];
    let class = json!({"loadBalancerClass": "quorate.dev/second"});
    let mut all = [
        service(1, &[80], json!({})),
        service(2, &[80], json!({})),
        service(3, &[443], class),
    ];
    round(&mut all, &both, &[1]);
    assert_eq!(
        all.each_ref().map(current_balancer),
        ["first", "second", "second"].map(Some)
    );
    assert_eq!(round(&mut all[1..], &both, &[1]), 0);
}

#[test]
fn control_planes_that_reach_different_machines_agree() {
    let (mut edge, mut all) = ([balancer("edge")], [service(1, &[80], json!({}))]);
    assert_eq!(
        [1, 2, 1, 2].map(|it| round(&mut all, &edge, &[it])),
        [1, 1, 0, 0]
    );
    assert_eq!(ingress(&all[0]).len(), 2);
    edge[0].machines.pop();
    round(&mut all, &edge, &[1, 2]);
    let left =
        json!([{"ip": "192.0.2.1", "ipMode": "Proxy", "ports": [{"port": 80, "protocol": "TCP"}]}]);
    assert_eq!(json!(ingress(&all[0])), left);
}

#[test]
fn services_of_other_controllers_are_left_alone() {
    let class = json!({"loadBalancerClass": "example.com/other"});
    let mut all = [service(1, &[80], class), service(2, &[80], json!({}))];
    all[1].status =
        from_value(json!({"loadBalancer": {"ingress": [{"ip": "203.0.113.1"}]}})).unwrap();
    assert!(assign_ports(&all, &[balancer("edge")]).is_empty());
}

#[test]
fn source_ranges_never_open_more_than_they_say() {
    for (given, expected) in [
        (json!([]), json!(null)),
        (
            json!([" 192.0.2.9/24 ", "192.0.2.0/25"]),
            json!(["192.0.2.0/24"]),
        ),
        (json!(["the office"]), json!([])),
    ] {
        let it = service(1, &[], json!({"loadBalancerSourceRanges": given}));
        assert_eq!(json!(sources(&it, it.spec.as_ref().unwrap())), expected);
    }
}

#[test]
fn a_reserved_port_goes_only_to_its_service_even_if_another_one_has_it() {
    let mut edge = [balancer("edge")];
    let mut all = [1, 2].map(|day| service(day, &[80, 443], json!({})));
    for (service, namespace) in all.iter_mut().zip(["chart", "gateway"]) {
        service.metadata.namespace = Some(namespace.to_owned());
        service.metadata.name = Some("web".to_owned());
    }
    round(&mut all, &edge, &[1]);
    assert_eq!(all.each_ref().map(ports), [vec![80, 443], vec![]]);
    edge[0].reserved = vec![((443, Protocol::Tcp), "gateway/web".to_owned())];
    round(&mut all, &edge, &[1]);
    assert_eq!(all.each_ref().map(ports), [vec![80], vec![443]]);
    let refusals = &assign_ports(&all[..1], &edge)[0].refusals;
    let why = "TCP port 443 of the load balancer edge is reserved for the Service gateway/web";
    assert_eq!(refusals, &[why]);
}

#[test]
fn advice_to_allocate_node_ports_helps() {
    let (edge, mut all) = ([balancer("edge")], [service(1, &[80], json!({}))]);
    let without = json!({"allocateLoadBalancerNodePorts": false, "ports": [{"port": 80}]});
    let allocated = all[0].spec.replace(from_value(without).unwrap());
    round(&mut all, &edge, &[1]);
    let message = &conditions(&all[0]).next().unwrap().message;
    assert!(
        message.ends_with("remove allocateLoadBalancerNodePorts"),
        "{message}"
    );
    all[0].spec = allocated;
    round(&mut all, &edge, &[1]);
    assert_eq!(ports(&all[0]), [80]);
}
