//! Arguments of `quorate volume`.

use super::ClusterArgs;
use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum VolumeCommand {
    /// Back up all local volumes and etcd now, and wait for the result
    Backup(ClusterArgs),
    /// List the backups of a PersistentVolumeClaim, also of one that was deleted
    Backups(VolumeBackupsArgs),
    /// Restore PersistentVolumeClaims from their backups
    ///
    /// By default, the data goes into a new claim that is named `NAME-restored`. A restore always
    /// writes into a new directory and verifies it, so it never overwrites a file.
    Restore(VolumeRestoreArgs),
}

#[derive(Debug, Args)]
pub(crate) struct VolumeBackupsArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The PersistentVolumeClaim
    #[arg(value_name = "NAMESPACE/NAME", value_parser = claim)]
    pub(crate) claim: String,
}

#[derive(Debug, Args)]
pub(crate) struct VolumeRestoreArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The PersistentVolumeClaims; FILE must precede them if there are several
    #[arg(value_name = "NAMESPACE/NAME", value_parser = claim, required = true)]
    pub(crate) claims: Vec<String>,
    /// The ID of the backup, as `quorate volume backups` lists it [default: the newest]
    #[arg(long, value_name = "BACKUP")]
    pub(crate) backup: Option<String>,
    /// The name of the new claim [default: NAME-restored]
    #[arg(long = "name", alias = "to", value_name = "NAME", value_parser = name,
          conflicts_with = "in_place")]
    pub(crate) to: Option<String>,
    /// Give the data to the existing claim, which no running pod may be using. Its previous
    /// directory is kept
    #[arg(long)]
    pub(crate) in_place: bool,
    /// The Node that gets the data [default: the volume's node, or one on which its pod can run]
    #[arg(long, value_name = "NAME")]
    pub(crate) node: Option<String>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
}

fn name(text: &str) -> Result<String, &'static str> {
    let is_allowed = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-';
    let is_label =
        |it: &str| !it.is_empty() && it.bytes().all(is_allowed) && it.trim_matches('-') == it;
    if text.len() <= 253 && text.split('.').all(is_label) {
        return Ok(text.to_owned());
    }
    Err("a name consists of lowercase letters, digits, `-` and `.`")
}

fn claim(text: &str) -> Result<String, &'static str> {
    let (namespace, claim_name) = text
        .split_once('/')
        .ok_or("write the claim with its namespace, such as `shop/data-db-0`")?;
    Ok(format!("{}/{}", name(namespace)?, name(claim_name)?))
}
