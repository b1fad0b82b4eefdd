//! The meanings of finding codes. The text is in `findings.txt`: a line `# TOPIC` starts a topic, and all other lines
//! are `CODE: MEANING`. A test compares its codes with those in the source files.

/// The meaning of a code.
pub(crate) struct FindingMeaning {
    pub(crate) topic: &'static str,
    pub(crate) code: &'static str,
    pub(crate) meaning: &'static str,
}

/// Codes that only earlier releases report. `quorate explain` still accepts them.
pub(crate) const RETIRED: [FindingMeaning; 2] = [
    FindingMeaning {
        topic: "Earlier releases",
        code: "provider-without-adapter",
        meaning: "No longer reported: `apply` supports all types of providers.",
    },
    FindingMeaning {
        topic: "Earlier releases",
        code: "claudie-cloudflare-checks",
        meaning: "No longer reported: Quorate does not need Cloudflare's paid add-on. See `claudie-dns-checks`.",
    },
];

/// All codes, by topic.
pub(crate) fn all() -> impl Iterator<Item = FindingMeaning> {
    let mut topic = "";
    let lines = include_str!("findings.txt").lines();
    lines.filter_map(move |line| {
        if let Some(next) = line.strip_prefix("# ") {
            topic = next;
            return None;
        }
        let (code, meaning) = line.split_once(": ")?;
        Some(FindingMeaning {
            topic,
            code,
            meaning,
        })
    })
}
