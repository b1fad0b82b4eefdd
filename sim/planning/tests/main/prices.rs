//! The price of a whole cluster, with known and unknown prices.

mod workload_traffic;

use crate::common::{THREE_CLOUDS, assert_contains, design_of, parse_manifest, price_of};
use crate::small_cluster::small_cluster;
use quorate_pages::{PageBlock, Tone};
use quorate_planning::data::{Currency, DataDate, PlanningData};
use quorate_planning::price::{
    DesignPrice, MonthPrice, PriceGroup, PriceLine, PriceOptions, TrafficPurpose, price,
};
use serde_json::json;

fn priced(text: &str, data: &PlanningData, options: &PriceOptions) -> DesignPrice {
    price(&design_of(parse_manifest(text)), data, options)
}

fn rack_line(price: &DesignPrice) -> Option<&PriceLine> {
    price.normal.lines.iter().find(|it| it.what == "rack: rack")
}

fn data_with(file: &str, text: &str) -> PlanningData {
    PlanningData::with_files(&[(file.to_owned(), text.to_owned())]).expect("good rows")
}

#[test]
fn unknown_prices_are_listed_not_zero() {
    let data = PlanningData::built_in();
    let price = priced(THREE_CLOUDS, &data, &PriceOptions::default());
    let unknown = Vec::from_iter(price.normal.unknown.iter().map(|one| one.what.as_str()));
    for what in [
        "machines of rack: rack",
        "traffic of `web`: the size of its responses",
        "replication of `orders`: how much it writes",
    ] {
        assert!(
            unknown.iter().any(|one| one.starts_with(what)),
            "{what}: {unknown:?}"
        );
    }
    let rack = rack_line(&price);
    assert_eq!(
        rack.map(|line| (line.amount, line.quantity)),
        Some((None, 2.0))
    );
    let section = price.section(&data);
    assert_contains(&section.lead, "at least");
    let table = section.tables().nth(1).expect("a table");
    let row = table
        .rows
        .iter()
        .find(|row| row[0].text == "rack: rack")
        .expect("a row");
    assert_eq!(
        (row[4].text.as_str(), row[4].tone),
        ("unknown", Tone::Unknown)
    );
}

#[test]
fn responses_leave_from_the_addresses_that_clients_know() {
    let name = json!([{"provider": "cf", "zone": "example.com", "hostname": "www", "loadBalancer": "web"}]);
    for (names, senders) in [(json!([]), vec!["htz"]), (name, vec!["aws", "htz"])] {
        let design = small_cluster(&json!({
            "loadBalancers": [{"name": "web", "pools": ["lb-h", "lb-a"],
                               "roles": [{"name": "https", "kind": "ingress", "port": 443}]}],
            "dns": names,
            "workloads": [{"name": "web", "requests": {"cpu": "100m", "memory": "128Mi"},
                           "traffic": {"rate": "50/s", "through": "web/https", "response": "20k"}}]}));
        let price = price_of(&design);
        let responses = price.normal.lines.iter();
        let responses =
            responses.filter(|line| line.what.starts_with(TrafficPurpose::Responses.word()));
        let found: Vec<&str> = responses.map(|line| line.provider.as_str()).collect();
        assert_eq!(found, senders);
    }
}

#[test]
fn user_rows_price_unknown_items() {
    let row = "provider,region,machine_type,price,per,spot_price,currency,date,source,evidence\n\
        static,,rack,100,month,,EUR,2026-11,lease,measured\n";
    let own = data_with("machines.csv", row);
    let price = priced(THREE_CLOUDS, &own, &PriceOptions::default());
    let rack = rack_line(&price);
    assert_eq!(rack.and_then(|line| line.amount), Some(200.0));
    let mut unknown = price.normal.unknown.iter();
    assert!(!unknown.any(|one| one.what.contains("rack")));
}

const TRAFFIC_EDITS: [(&str, &str); 2] = [
    (
        "through: web/https }",
        "through: web/https, response: 100k }",
    ),
    (
        "data: { size: 100Gi }",
        "data: { size: 100Gi, writes: 50/s, writeSize: 8Ki }",
    ),
];

fn with_traffic() -> String {
    let replace = |text: String, (from, to): &(&str, &str)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    };
    TRAFFIC_EDITS.iter().fold(THREE_CLOUDS.to_owned(), replace)
}

#[test]
fn failover_month_has_burst_traffic_and_rebuild() {
    let data = PlanningData::built_in();
    let price = priced(&with_traffic(), &data, &PriceOptions::default());
    let failover = price.failover.as_ref().expect("there are four providers");
    assert_eq!(failover.hours, 730.0);
    assert!(failover.month.total > price.normal.total);
    let quantity = |month: &MonthPrice, what: &str| {
        let fit = month
            .lines
            .iter()
            .filter(|line| line.what.starts_with(what));
        fit.map(|line| line.quantity).sum::<f64>()
    };
    assert_eq!(quantity(&price.normal, "workers-aws: m6i.xlarge"), 1.0);
    assert_eq!(quantity(&failover.month, "workers-aws: m6i.xlarge"), 6.0);
    assert_eq!(quantity(&price.normal, TrafficPurpose::Rebuild.word()), 0.0);
    // One of three replicas is rebuilt: 107.4 GB of data, plus the mesh's overhead.
    let rebuilt = quantity(&failover.month, TrafficPurpose::Rebuild.word());
    assert!((rebuilt - 107.374_182_4 * 1.07).abs() < 1e-6, "{rebuilt}");
    // Clients get all their responses, from fewer entry points.
    let responses =
        [&price.normal, &failover.month].map(|one| quantity(one, TrafficPurpose::Responses.word()));
    let all = 40.0 * 100_000.0 * 2_628_000.0 / 1e9;
    assert!(
        responses.iter().all(|gb| (gb - all).abs() < 1e-6),
        "{responses:?} {all}"
    );
    let is_balancer = |line: &&PriceLine| line.group == PriceGroup::LoadBalancers;
    let balancers = |month: &MonthPrice| month.lines.iter().filter(is_balancer).count();
    assert_eq!(
        balancers(&price.normal),
        balancers(&failover.month),
        "what is lost is paid for"
    );
}

#[test]
fn short_failover_costs_no_more_than_a_month() {
    let data = PlanningData::built_in();
    let of = |hours: f64| {
        let options = PriceOptions {
            failover_hours: Some(hours),
            ..PriceOptions::default()
        };
        priced(&with_traffic(), &data, &options)
            .failover
            .expect("several providers")
            .month
            .total
    };
    let normal = priced(&with_traffic(), &data, &PriceOptions::default())
        .normal
        .total;
    let [none, hour, day, month] = [0.0, 1.0, 24.0, 730.0].map(of);
    assert!((none - normal).abs() < 1e-9, "{none} {normal}");
    assert!(
        none < hour && hour < day && day < month,
        "{none} {hour} {day} {month}"
    );
}

#[test]
fn totals_equal_the_sum_of_lines() {
    let data = PlanningData::built_in();
    for currency in [Currency::Eur, Currency::Usd] {
        let options = PriceOptions {
            currency,
            ..PriceOptions::default()
        };
        let price = priced(&with_traffic(), &data, &options);
        for month in [
            &price.normal,
            &price.failover.as_ref().expect("several").month,
        ] {
            for (of, total) in &month.totals {
                let lines = month.lines.iter().filter(|line| line.currency == Some(*of));
                let sum: f64 = lines.filter_map(|line| line.amount).sum();
                assert!((sum - total).abs() < 1e-6, "{of}");
            }
            let each = month.totals.iter();
            let sum: f64 = each
                .map(|(of, total)| data.exchange(*total, *of, currency))
                .sum();
            assert!((sum - month.total).abs() < 1e-6);
            assert_eq!(month.totals.len(), 2, "euros and dollars");
        }
    }
}

#[test]
fn totals_use_any_currency_that_has_a_rate() {
    let rates = "base,quote,rate,date,source,evidence\n\
        EUR,USD,1.25,2026,bank,read\nEUR,GBP,0.5,2026,bank,read\n";
    let mut data = data_with("rates.csv", rates);
    data.terms.currency = "gbp".parse().expect("a currency");
    let price = priced(THREE_CLOUDS, &data, &PriceOptions::of(&data));
    let totals = &price.normal.totals;
    let pounds = totals[&Currency::Eur] * 0.5 + totals[&Currency::Usd] * 0.4;
    assert!((price.normal.total - pounds).abs() < 1e-6);
    assert_eq!(json!(price)["currency"], "GBP");
    assert!(price.used.iter().any(|it| it.row == "EUR GBP"));
    assert!(price.section(&data).lead.contains(" GBP before tax"));
    assert_eq!(PlanningData::built_in().rate(price.currency), None);
    for text in ["€", "pounds", "<b>", ""] {
        assert!(text.parse::<Currency>().is_err(), "{text}");
    }
}

#[test]
fn section_warns_of_old_and_unchecked_rows() {
    let data = PlanningData::built_in();
    let options = PriceOptions {
        today: Some(DataDate("2026-11-22".to_owned())),
        ..PriceOptions::default()
    };
    let price = priced(THREE_CLOUDS, &data, &options);
    assert!(!price.aged.is_empty());
    assert!(price.aged.iter().all(|aged| price.used.contains(&aged.row)));
    let section = price.section(&data);
    let warns = section.blocks.iter().any(
        |block| matches!(block, PageBlock::Caution(text) if text.contains("older than 180 days")),
    );
    assert!(warns, "{:?}", section.blocks);
}
