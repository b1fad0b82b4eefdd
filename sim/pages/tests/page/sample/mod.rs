//! A hand-written report with every kind of block, tone and drawing. Its numbers are only plausible, not real.

mod charts;
mod opening;
mod tables;

pub(crate) use opening::opening;
use quorate_pages::{Page, PageBlock, PageSection, Tone};

pub(crate) fn page() -> Page {
    let inputs = [
        ("manifest", "shop.yaml, 9f2c41d07be3a815"),
        ("seed", "1"),
        ("prices", "2026-08-03, bundled"),
        (
            "incidents",
            "2019-01 to 2026-07, bundled; https://status.example.com/history",
        ),
    ];
    Page {
        kind: "Planning report".to_owned(),
        title: "shop".to_owned(),
        subtitle: "Six nodes at two providers; every figure is for this manifest and these data"
            .to_owned(),
        version: "0.1.0".to_owned(),
        inputs: inputs
            .map(|(name, what)| (name.to_owned(), what.to_owned()))
            .to_vec(),
        sections: vec![
            failures(),
            availability(),
            capacity(),
            distance(),
            price(),
            advice(),
            simulated_loss(),
            assumptions(),
        ],
    }
}

fn section(id: &'static str, title: &str, lead: &str, blocks: Vec<PageBlock>) -> PageSection {
    PageSection::new(id, title, lead, blocks)
}

fn text(text: &str) -> PageBlock {
    PageBlock::Text(text.to_owned())
}

fn caution(text: &str) -> PageBlock {
    PageBlock::Caution(text.to_owned())
}

fn heading(text: &str) -> PageBlock {
    PageBlock::Heading(text.to_owned())
}

fn failures() -> PageSection {
    section(
        "failures",
        "What survives which failure",
        "The cluster goes on without any one node, zone, region or provider. Without the cause that \
         gcp and aws share, etcd has no quorum.",
        vec![
            charts::map(),
            PageBlock::Table(tables::failures()),
            text(
                "Recovery is from the failure to the end of the last request that failed for it, \
                  over 2,000 simulated failures of each domain.",
            ),
            heading("Pairs worth naming"),
            PageBlock::Table(tables::pairs()),
            PageBlock::Chain(Vec::from(
                [("", "web", ""), ("calls", "orders", "loses its only pod")].map(
                    |(relation, name, detail)| quorate_pages::ChainLink {
                        relation: relation.to_owned(),
                        name: name.to_owned(),
                        detail: detail.to_owned(),
                        is_cause: !detail.is_empty(),
                    },
                ),
            )),
            charts::recovery(),
        ],
    )
}

fn availability() -> PageSection {
    section(
        "availability",
        "Availability",
        "Writes are possible 99.97% of the time (99.93% to 99.99%): 2.6 hours a year without them. \
         81% of that is the cause shared by gcp and aws.",
        vec![
            heading("What the downtime is made of"),
            charts::cuts(),
            caution(
                "Of three providers only two publish how long their incidents last. The evidence \
                     supports no more than three nines.",
            ),
        ],
    )
}

fn capacity() -> PageSection {
    section(
        "capacity",
        "Capacity",
        "All workloads fit without the largest provider; 14% of the CPU stays free.",
        vec![charts::growth()],
    )
}

fn distance() -> PageSection {
    section(
        "distance",
        "Performance across distance",
        "A write to etcd takes 24 ms at the median, 41 ms while fsn1 is away.",
        vec![charts::latency()],
    )
}

fn price() -> PageSection {
    section(
        "price",
        "Price",
        "412.80 EUR in a normal month, 523.10 EUR in one with a failover of three days.",
        vec![
            PageBlock::Table(tables::price()),
            charts::price(),
            caution("Prices of aws are from 2026-03-11: 256 days old."),
        ],
    )
}

/// Its longest line is wider than a phone.
const PATCH: &str = r#"[
  { "op": "replace", "path": "/spec/nodePools/3/provider", "value": "scw" },
  { "op": "replace", "path": "/spec/nodePools/3/image", "value": "debian-12" }
]"#;

fn advice() -> PageSection {
    section(
        "advice",
        "Advice",
        "A fifth etcd member at scw takes away the shared cause, for 11.90 EUR a month.",
        vec![
            charts::pareto(),
            PageBlock::Table(tables::advice()),
            text("The first of them as a JSON Patch:"),
            PageBlock::Code(PATCH.to_owned()),
        ],
    )
}

fn simulated_loss() -> PageSection {
    let notes =
        "01:00.000  fault   outage of htz begins\n01:04.120  etcd    gcp-cp/1 leads in term 3";
    let section = section(
        "simulated-loss",
        "A loss in the simulated world",
        "One of 20 runs fails.",
        vec![
            charts::timeline(),
            PageBlock::Details(
                "What happened: 2 notes".to_owned(),
                vec![PageBlock::Code(notes.to_owned())],
            ),
        ],
    );
    PageSection {
        tone: Tone::Bad,
        ..section
    }
}

fn assumptions() -> PageSection {
    section(
        "assumptions",
        "Assumptions",
        "28 parameters; 3 are judgements. --data DIR puts yours in their place.",
        vec![
            PageBlock::Table(tables::assumptions()),
            heading("The same report for many nodes"),
            charts::large_map(),
        ],
    )
}
