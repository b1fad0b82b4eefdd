//! Valid and invalid data files.

use super::*;

fn file(name: &str, text: &str) -> (String, String) {
    (name.to_owned(), text.to_owned())
}

const MACHINES: &str =
    "provider,region,machine_type,price,per,spot_price,currency,date,source,evidence\n";

#[test]
fn built_in_tables_are_valid() {
    let data = PlanningData::built_in();
    assert_eq!(data.incidents.len(), 75);
    let cx33 = data.machines.find(ProviderKind::Hetzner, "fsn1", "cx33");
    let cx33 = cx33.expect("a type of Hetzner");
    assert_eq!((cx33.monthly, cx33.currency), (8.49, Currency::Eur));
    let m5 = data
        .machines
        .find(ProviderKind::Aws, "us-east-1", "m5.large");
    let monthly = m5.expect("a type of AWS").monthly;
    assert!((monthly - 0.096 * 730.0).abs() < 1e-9, "{monthly}");
    assert_eq!(data.assumption("failover.hours").value, 730.0);
    let ends = data.incidents.iter().filter(|row| row.minutes.is_none());
    assert_eq!(ends.count(), 4);
    assert!(
        data.incidents
            .windows(2)
            .all(|pair| pair[0].start <= pair[1].start)
    );
    let euros = data.exchange(data.rates[&Currency::Usd].0, Currency::Usd, Currency::Eur);
    assert!((euros - 1.0).abs() < 1e-12);
}

#[test]
fn prices_per_gib_become_prices_per_gb() {
    let data = PlanningData::built_in();
    let premium = data
        .egress
        .iter()
        .find(|row| row.provider == ProviderKind::Gcp && row.to == EgressDestination::Internet);
    let premium = premium.expect("a tariff of GCP");
    let end = premium.tier_to_gb.expect("a first tier ends");
    assert!((end - 1_024.0 * 1.073_741_824).abs() < 1e-9, "{end}");
    let whole = premium.per_gb.expect("a list price") * end;
    assert!(
        (whole - 1_024.0 * 0.12).abs() < 1e-9,
        "a full tier costs the same in both: {whole}"
    );
}

#[test]
fn user_rows_replace_built_in_rows() {
    let before = PlanningData::built_in();
    let own = format!(
        "{MACHINES}hetzner,FSN1,CX33,9.99,month,,EUR,2026-11-01,own bill,measured\n\
         static,,rack,120,month,,EUR,2026-11-01,\"lease, power\",measured\n"
    );
    let data = PlanningData::with_files(&[file("some/where/machines.csv", &own)]).unwrap();
    assert_eq!(
        data.machines.all().count(),
        before.machines.all().count() + 1
    );
    let fit = |row: &&MachinePrice| {
        row.machine_type.eq_ignore_ascii_case("cx33") && row.source.source == "own bill"
    };
    assert_eq!(data.machines.all().filter(fit).count(), 1);
    let same_place = data.machines.all().filter(|row| {
        let here = row.region.as_deref().unwrap_or_default();
        row.machine_type.eq_ignore_ascii_case("cx33") && here.eq_ignore_ascii_case("fsn1")
    });
    assert_eq!(same_place.count(), 1, "case tells no rows apart");
    assert_eq!(data.egress, before.egress);
}

#[test]
fn user_tariff_replaces_all_tiers() {
    let own = "provider,from,to,to_region,tier_from,tier_to,tiers_per,price,currency,per,notes,date,\
        source,evidence\nhetzner,fsn1;nbg1;hel1,internet,,0,,machine,0,EUR,GB,,2026,contract,read\n";
    let data = PlanningData::with_files(&[file("egress.csv", own)]).unwrap();
    let tiers: Vec<_> = data
        .egress
        .iter()
        .filter(|row| {
            row.from.as_deref() == Some("fsn1;nbg1;hel1") && row.to == EgressDestination::Internet
        })
        .collect();
    assert_eq!(
        tiers.len(),
        1,
        "the tier from 20,480 GB on is gone with the other one"
    );
}

#[test]
fn with_files_reports_all_errors_with_position_and_fix() {
    let bad = format!(
        "{MACHINES}aws,eu-central-1,a,cheap,hour,,USD,2026,s,read\n\
         mars,x,b,1,hour,,USD,2026,s,read\n\
         aws,x,c,1,week,,GBP,2026-13,,rumour\n\
         aws,x,d,1,hour\n\
         aws,x,e,-1,hour,,USD,2026,s,read\n\
         aws,x,f,1,hour,,USD,2026,s,read\n\
         AWS,x,F,2,hour,,USD,2026,s,read\n"
    );
    let errors = PlanningData::with_files(&[
        file("d/machines.csv", &bad),
        file("d/prizes.csv", ""),
        file("d/rates.csv", "base,quote,rate\n"),
        file("d/rtt.csv", "whatever it holds"),
    ])
    .unwrap_err();
    let positions: Vec<String> = errors
        .iter()
        .map(|one| {
            let file = one.file.trim_start_matches("d/").trim_end_matches(".csv");
            format!(
                "{file} {} {}",
                one.line,
                one.column.as_deref().unwrap_or("-")
            )
        })
        .collect();
    let expected = [
        "machines 2 price",
        "machines 3 provider",
        "machines 4 currency",
        "machines 4 date",
        "machines 4 evidence",
        "machines 4 per",
        "machines 4 source",
        "machines 5 -",
        "machines 6 price",
        "machines 8 -",
        "machines 8 provider",
        "prizes 1 -",
        "rates 1 -",
        "rates 1 -",
        "rates 1 -",
    ];
    assert_eq!(positions, expected);
    assert!(errors.iter().all(|one| !one.fix.is_empty()));
    let message = errors[0].to_string();
    assert!(
        message.starts_with("d/machines.csv:2, price: `cheap` is not a number; "),
        "{message}"
    );
    assert!(
        errors.iter().any(|one| one.fix.contains("`EUR` or `USD`")),
        "{errors:?}"
    );
}

#[test]
fn with_files_reads_files_of_spreadsheets() {
    let own = "provider;region;machine_type;price;per;spot_price;currency;date;source;evidence\r\n\
        hetzner;nbg1;cpx42;71,49;month;;EUR;1.12.2026;Angebot, netto;read\r\n;;;;;;;;;\r\n";
    for text in [
        own.to_owned(),
        format!("\u{feff}{own}"),
        format!("sep=;\r\n{own}"),
        own.replace(';', "\t"),
        own.replace("\r\n", ";\r\n"),
        own.replace("machine_type", "Machine Type"),
        format!("{own}  \r\n"),
    ] {
        let data = PlanningData::with_files(&[file("machines.csv", &text)]).unwrap();
        let mut rows = data.machines.all();
        let row = rows.find(|row| row.source.source == "Angebot, netto");
        let row = row.expect("the row was read");
        assert_eq!(row.monthly, 71.49);
        assert_eq!(row.source.date, Some(DataDate("2026-12-01".to_owned())));
    }
}

#[test]
fn one_cause_gives_one_error() {
    let errors = |text: &str| {
        let found = PlanningData::with_files(&[file("machines.csv", text)]).unwrap_err();
        found.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let unquoted = "hetzner,nbg1,cpx42,69,49,month,,EUR,2026,s,read\r\n".repeat(11);
    let unquoted = format!("{MACHINES}{unquoted}");
    let cases = [
        ("", "machines.csv:1: does not begin with the names"),
        ("a|b|c\n1|2|3\n", "machines.csv:1: does not begin with"),
        (
            unquoted.as_str(),
            "machines.csv:2: is the first of 11 lines with 11 cells instead of 10; ",
        ),
    ];
    for (text, expected) in cases {
        let errors = errors(text);
        assert!(
            errors.len() == 1 && errors[0].starts_with(expected),
            "{errors:?}"
        );
    }
}

#[test]
fn errors_have_the_right_lines() {
    let rows = "# comment\n\naws,x,a,cheap,hour,,USD,2026,s,read\n\
        aws,x,b,1,hour,,USD,2026,\"two\nlines\",read\n\n#\naws,x,c,cheap,hour,,USD,2026,s,read\n";
    let text = format!("{MACHINES}{rows}");
    for text in [text.replace('\n', "\r\n"), text.replace('\n', "\r"), text] {
        let errors = PlanningData::with_files(&[file("machines.csv", &text)]).unwrap_err();
        let lines: Vec<u64> = errors.iter().map(|one| one.line).collect();
        assert_eq!(lines, [4, 9], "{text:?}");
    }
}

#[test]
fn read_refuses_a_gap_between_tiers() {
    let header = "provider,from,to,to_region,tier_from,tier_to,tiers_per,price,currency,per,notes,\
        date,source,evidence\n";
    let row = |from: u32, to: &str| {
        format!("aws,x,internet,,{from},{to},account,0.1,USD,GB,,2026,s,read\n")
    };
    let errors = |rows: &[String]| {
        let text = format!("{header}{}", rows.concat());
        let read = PlanningData::with_files(&[file("egress.csv", &text)]);
        read.err()
            .map_or_else(Vec::new, |found| found.iter().map(|one| one.line).collect())
    };
    assert_eq!(errors(&[row(0, "10"), row(10, "")]), [] as [u64; 0]);
    assert_eq!(errors(&[row(0, "10"), row(20, "")]), [3]);
    assert_eq!(errors(&[row(5, "")]), [2]);
    assert_eq!(errors(&[row(0, "10"), row(8, "")]), [3]);
    assert_eq!(errors(&[row(0, "0")]), [2]);
}

#[test]
fn stale_depends_on_today() {
    let data = PlanningData::built_in();
    let stale = |today: &str| data.stale(&DataDate(today.into()), STALE_DAYS).len();
    assert_eq!(stale("2019-01-01"), 0);
    assert!(stale("2026-11-22") > 20);
    assert_eq!(stale("2040-01-01"), data.price_rows().len());
    let rate = data.stale(&DataDate("2027-11-23".into()), STALE_DAYS);
    let rate = rate
        .iter()
        .find(|one| one.row.table == DataTable::Rates)
        .expect("old");
    assert_eq!(rate.days, Some(365), "since 2026-11-23");
}

#[test]
fn changes_have_old_and_new_rows() {
    let tables = DataTables::built_in();
    let same: Vec<DataRow> = tables.rows(DataTable::Prices).cloned().collect();
    assert_eq!(tables.changes(DataTable::Prices, &same), []);
    let text = DataTables::csv(DataTable::Prices, same.iter());
    assert_eq!(
        DataTables::read(DataTable::Prices, "prices.csv", &text)
            .unwrap()
            .len(),
        same.len()
    );
    let mut row = same[0].clone();
    let at = DataTable::Prices.column("price");
    row.cells[at] = "77".to_owned();
    let changes = tables.changes(DataTable::Prices, &[row]);
    let ends = changes.iter().map(|one| {
        let cell = |row: &Option<DataRow>| row.as_ref().map(|row| row.cells[at].clone());
        (cell(&one.old), cell(&one.new))
    });
    let expected = (Some(same[0].cells[at].clone()), Some("77".to_owned()));
    assert_eq!(ends.collect::<Vec<_>>(), [expected]);
}

#[test]
fn user_row_for_all_regions_comes_before_built_in_ones() {
    let own = format!(
        "{MACHINES}aws,,c6i.large,50,month,,USD,2026,contract,read\n\
         aws,us-east-1,c6i.large,40,month,,USD,2026,contract,read\n"
    );
    let data = PlanningData::with_files(&[file("machines.csv", &own)]).unwrap();
    for (region, monthly) in [("eu-central-1", 50.0), ("us-east-1", 40.0)] {
        let all = data.machines.in_region(ProviderKind::Aws, region);
        let same = all.filter(|row| row.machine_type == "c6i.large");
        assert_eq!(same.map(|row| row.monthly).collect::<Vec<_>>(), [monthly]);
    }
}

#[test]
fn remarks_are_read_and_kept() {
    let header = MACHINES.trim_end();
    let text = format!(
        "Owner,{header},remarks\n\
         ops,static,,rack,120,month,,EUR,2026-11-01 23:30:00-05:00,lease,measured,\"ends, soon\"\n\
         ,static,,shelf,10,month,,EUR,2026,lease,measured\n"
    );
    let table = DataTable::Machines;
    let mut tables = DataTables::empty();
    tables.replace(table, DataTables::read(table, "f", &text).unwrap());
    assert!(DataTables::csv(table, tables.rows(table)).contains("EUR,2026-11-01,lease"));
    let newer = format!("{MACHINES}static,,rack,130,month,,EUR,2027,lease,measured\n");
    tables.replace(table, DataTables::read(table, "g", &newer).unwrap());
    let expected = format!(
        "{header},Owner,remarks\n\
         static,,rack,130,month,,EUR,2027,lease,measured,ops,\"ends, soon\"\n\
         static,,shelf,10,month,,EUR,2026,lease,measured,,\n"
    );
    assert_eq!(DataTables::csv(table, tables.rows(table)), expected);
    let misspelled =
        DataTables::read(table, "f", &MACHINES.replace("spot_price", "spot")).unwrap_err();
    assert!(
        misspelled
            .iter()
            .any(|one| one.message == "has an unknown column `spot`")
    );
}

#[test]
fn outage_with_a_time_zone_replaces_the_same_one_in_utc() {
    let (table, tables) = (DataTable::Incidents, DataTables::built_in());
    let timed = tables.rows(table).filter(|row| row.cells[0].ends_with('Z'));
    let text = DataTables::csv(table, timed);
    for zone in ["+00:00,", " UTC,"] {
        let rows = DataTables::read(
            table,
            "f",
            &text.replace(":00:00Z,", &format!(":00:00{zone}")),
        );
        let rows = rows.unwrap();
        assert!(text.contains(":00:00Z,") && rows.len() > 30);
        assert_eq!(tables.changes(table, &rows), []);
    }
}
