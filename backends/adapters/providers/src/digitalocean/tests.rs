//! Checks the address ranges of VPCs.

use super::*;

#[test]
fn cidr_problem_finds_unusable_vpc_ranges() {
    let problem = |cidr: &str| {
        let others = ["10.116.0.0/20".parse().unwrap()];
        DigitalOceanApi::cidr_problem(cidr.parse().unwrap(), &others).unwrap_or_default()
    };
    assert_eq!(problem("10.0.0.0/24"), "");
    for (cidr, why) in [
        ("10.0.0.0/15", "between a /16 and a /28"),
        ("10.0.0.0/29", "between a /16 and a /28"),
        ("10.245.3.0/24", "DigitalOcean reserves"),
        ("10.116.0.0/16", "another VPC"),
        ("10.116.3.0/24", "another VPC"),
    ] {
        assert!(problem(cidr).contains(why), "{cidr}: {}", problem(cidr));
    }
}
