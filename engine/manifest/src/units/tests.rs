//! How units are read and written, and what their errors say.

use super::*;

#[test]
fn units_parse_common_forms() {
    let span = |text: &str| text.parse::<Duration>().map(|d| d.0.as_ms());
    assert_eq!(span("250ms"), Ok(250));
    assert_eq!(span("1h30m"), Ok(5_400_000));
    assert_eq!(span("0"), Ok(0));
    assert!(span("60").is_err() && span("s").is_err() && span("-1s").is_err());
    assert_eq!("0.5".parse(), Ok(Cpu(500)));
    assert_eq!("250m".parse(), Ok(Cpu(250)));
    assert_eq!("1.5Gi".parse(), Ok(Bytes(3 << 29)));
    assert_eq!("30/m".parse(), Ok(Rate(500)));
    assert_eq!("99.95%".parse(), Ok(Percent(999_500)));
    assert!("101%".parse::<Percent>().is_err() && "5 GB".parse::<Bytes>().is_err());
}

#[test]
fn units_name_the_decimal_point() {
    let cpu = "1,5".parse::<Cpu>().unwrap_err();
    assert_eq!(
        cpu.to_string(),
        "`1,5` has a comma, not a decimal point: write `1.5`"
    );
    let memory = "1,5Gi".parse::<Bytes>().unwrap_err();
    assert!(memory.to_string().ends_with("write `1.5Gi`"), "{memory}");
    let time = "1,5h".parse::<Duration>().unwrap_err();
    assert!(time.to_string().ends_with("write `1.5h`"), "{time}");
}

#[test]
fn cidr_refuses_an_address_inside_its_block() {
    let read = |text: &str| text.parse::<Cidr>().map(|c| c.0.to_string());
    assert_eq!(read("10.88.0.0/16"), Ok("10.88.0.0/16".to_owned()));
    for (text, fix) in [
        ("10.88.0.1/16", "`10.88.0.0/16`"),
        ("10.0.0.0", "`10.88.0.0/24`"),
        ("10.0.0.0/33", "`10.88.0.0/16`"),
        ("fd00::/8", "`10.88.0.0/16`"),
    ] {
        let message = read(text).unwrap_err().to_string();
        assert!(message.ends_with(fix), "{message}");
    }
}

#[test]
fn units_round_trip_through_text() {
    for text in ["90s", "5m", "250ms", "2h", "0s"] {
        let read: Duration = text.parse().unwrap();
        assert_eq!(read.to_string().parse(), Ok(read), "{text}");
    }
    // Decimal fractions without an exact binary representation are not truncated.
    let span = |text: &str| text.parse::<Duration>().map(|time| time.to_string());
    assert_eq!(span("4.1s"), Ok("4100ms".to_owned()));
    assert_eq!(span("2.3h"), Ok("138m".to_owned()));
    assert_eq!("2.01".parse(), Ok(Cpu(2_010)));
    assert_eq!("4.1G".parse(), Ok(Bytes(4_100_000_000)));
    assert_eq!("8.04/s".parse(), Ok(Rate(8_040)));
    for text in ["512Mi", "100Gi", "1T", "17"] {
        assert_eq!(text.parse::<Bytes>().unwrap().to_string(), text);
    }
}

#[test]
fn port_ranges_are_numbers_or_texts() {
    let ports: Vec<PortRange> = serde_json::from_str(r#"[80, "8080", "30000-32767"]"#).unwrap();
    let text = serde_json::to_string(&ports).unwrap();
    assert_eq!(text, r#"[80,8080,"30000-32767"]"#);
    for (text, fix) in [
        ("70000", "`30000-32767`"),
        ("80-", "`30000-32767`"),
        ("http", "`30000-32767`"),
        ("90-80", "`80-90`"),
    ] {
        let message = text.parse::<PortRange>().unwrap_err().to_string();
        assert!(message.ends_with(fix), "{message}");
    }
}

#[test]
fn clock_times_have_two_digits_for_each_part() {
    for text in ["00:00", "02:30", "23:59"] {
        assert_eq!(text.parse::<ClockTime>().unwrap().to_string(), text);
    }
    for text in ["+00:00", "+05:30", "-08:00", "+14:00"] {
        assert_eq!(text.parse::<UtcOffset>().unwrap().to_string(), text);
    }
    for text in ["", "2:30", "24:00", "02:60", "02", "+2:30"] {
        assert!(text.parse::<ClockTime>().is_err(), "{text}");
    }
    for text in ["", "UTC", "02:00", "+15:00", "-13:00", "é"] {
        assert!(text.parse::<UtcOffset>().is_err(), "{text}");
    }
}

#[test]
fn dates_are_days_or_minutes_in_utc() {
    // The numbers are those of `date -u -d TEXT +%s`.
    for (text, seconds) in [
        ("1970-01-01", 0),
        ("2000-02-29", 951_782_400),
        ("2027-03-14", 1_804_982_400),
        ("2027-03-14T09:30Z", 1_805_016_600),
        ("2028-12-31T23:59Z", 1_861_919_940),
    ] {
        assert_eq!(text.parse(), Ok(Date(seconds)), "{text}");
        assert_eq!(Date(seconds).to_string(), text);
    }
    for text in [
        "",
        "2027",
        "2027-3-14",
        "2027-02-29",
        "2027-13-01",
        "2027-01-00",
        "1969-12-31",
        "2027-03-14T09:30",
        "14.03.2027",
    ] {
        assert!(text.parse::<Date>().is_err(), "{text}");
    }
}
