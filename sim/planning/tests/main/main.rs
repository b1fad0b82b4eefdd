//! Reports of whole designs.

mod availability;
mod changed_data;
mod changed_fields;
mod changes;
mod check_findings;
mod cluster_dns;
mod distances;
mod entry_points;
mod fatal_losses;
mod lost_data;
mod needs;
mod objectives;
mod prices;
mod random_manifest;
mod random_tables;
mod recovery_times;
mod reliability;
mod simulated_losses;
mod small_cluster;
mod storage;
mod suite_causes;
mod suite_check;
mod suite_runs;
mod suite_verdicts;
mod tables;
mod worked_prices;
