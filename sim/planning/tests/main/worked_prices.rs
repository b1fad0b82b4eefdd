//! The worked examples of `worked_prices.md`: the calculated prices equal those on the page.

use crate::common::{design_of, parse_manifest};
use quorate_planning::data::{Currency, PlanningData};
use quorate_planning::price::{DesignPrice, MonthPrice, PriceOptions, price};
use std::collections::BTreeMap;

const PAGE: &str = include_str!("worked_prices.md");

/// One example: its manifest, its files, and its table by provider and item.
#[derive(Default)]
struct Example<'a> {
    title: &'a str,
    manifest: String,
    files: Vec<(String, String)>,
    table: BTreeMap<(String, String), Vec<String>>,
    months: usize,
}

impl Example<'_> {
    fn price(&self) -> DesignPrice {
        let data = PlanningData::with_files(&self.files).expect("the example's rows are good");
        let design = design_of(parse_manifest(&self.manifest));
        price(&design, &data, &PriceOptions::default())
    }
}

fn examples() -> Vec<Example<'static>> {
    let parts = PAGE.split("\n## ");
    parts
        .filter(|part| part.starts_with("Example"))
        .map(example)
        .collect()
}

fn example(text: &'static str) -> Example<'static> {
    let title = text.lines().next().expect("a section has a title");
    let mut example = Example {
        title,
        ..Example::default()
    };
    for (at, part) in text.split("```").enumerate() {
        let fenced = at % 2 == 1;
        if let Some(manifest) = part.strip_prefix("yaml\n").filter(|_| fenced) {
            example.manifest = manifest.to_owned();
        } else if let Some(file) = part.strip_prefix("csv ").filter(|_| fenced) {
            let (name, text) = file.split_once('\n').expect("a file has a name and rows");
            example.files.push((name.to_owned(), text.to_owned()));
        }
    }
    for line in text.lines().filter(|line| line.starts_with("| ")) {
        let cells: Vec<String> = line
            .trim_matches('|')
            .split('|')
            .map(|cell| cell.trim().to_owned())
            .collect();
        if cells[0] == "Provider" {
            example.months = cells.len() - 2;
        } else {
            let key = (cells[0].clone(), cells[1].clone());
            let before = example.table.insert(key, cells[2..].to_vec());
            assert!(before.is_none(), "{title}: `{}` stands once", cells[1]);
        }
    }
    example
}

/// Returns the calculated prices in the form of an example's table.
fn computed(price: &DesignPrice, months: usize) -> BTreeMap<(String, String), Vec<String>> {
    let failover = price.failover.as_ref().map(|one| &one.month);
    let all: Vec<&MonthPrice> = [Some(&price.normal), failover]
        .into_iter()
        .flatten()
        .collect();
    let money = |amount: f64, currency: Currency| format!("{amount:.2} {currency}");
    let mut table: BTreeMap<(String, String), Vec<String>> = BTreeMap::new();
    let mut put = |key: (String, String), at: usize, text: String| {
        let cells = table
            .entry(key)
            .or_insert_with(|| vec!["-".to_owned(); months]);
        cells[at] = text;
    };
    for (at, month) in all.iter().take(months).enumerate() {
        for line in &month.lines {
            let key = (line.provider.clone(), line.what.clone());
            let known = line.amount.zip(line.currency);
            let text = known.map_or("unknown".to_owned(), |(sum, one)| money(sum, one));
            put(key, at, text);
        }
        for (currency, sum) in &month.totals {
            let key = ("total".to_owned(), currency.to_string());
            put(key, at, money(*sum, *currency));
        }
        if month.totals.len() > 1 {
            let key = ("total".to_owned(), format!("all in {}", price.currency));
            put(key, at, money(month.total, price.currency));
        }
    }
    table
}

#[test]
fn computed_prices_equal_the_documented_ones() {
    let examples = examples();
    assert_eq!(examples.len(), 3);
    for example in examples {
        let price = example.price();
        let table = computed(&price, example.months);
        for (key, cells) in &example.table {
            assert_eq!(table.get(key), Some(cells), "{}: {key:?}", example.title);
        }
        let keys = |table: &BTreeMap<(String, String), Vec<String>>| {
            table.keys().cloned().collect::<Vec<_>>()
        };
        assert_eq!(keys(&table), keys(&example.table), "{}", example.title);
    }
}

#[test]
fn most_expensive_failover_equals_the_documented_one() {
    for (example, lost) in examples().into_iter().zip([None, None, Some("htz")]) {
        let price = example.price();
        if let Some(lost) = lost {
            let failover = price.failover.expect("there are several providers");
            assert_eq!((failover.lost.as_str(), failover.hours), (lost, 73.0));
        } else {
            assert_eq!(price.failover.is_some(), example.title.contains("two"));
        }
        let mut boots = price.normal.unknown.iter();
        assert!(boots.all(|one| one.what.starts_with("boot disks")));
    }
}
