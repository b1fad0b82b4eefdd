//! Arguments of `quorate explain`.

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// A field of a manifest (`spec.nodePools`), of a scenario (`scenario.phases`) or of a DNS file
    /// (`dns.zones`), or a finding code (`even-voters`) [default: the manifest]
    #[arg(value_name = "FIELD")]
    pub(crate) field: Option<String>,
    /// List the names and types of all nested fields, without descriptions
    #[arg(long)]
    pub(crate) recursive: bool,
}
