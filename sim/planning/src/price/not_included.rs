//! The items of a provider's bill that no estimate includes.

use quorate_pages::{PageTable, TableCell, TableColumn};

const ITEMS: [(&str, &str); 9] = [
    (
        "Backups",
        "Disk snapshots, buckets, and the traffic to them",
    ),
    (
        "Logs and metrics",
        "Ingestion, storage, and the traffic to them",
    ),
    ("Container images", "Registry storage and image pulls"),
    (
        "Managed services",
        "Databases, queues, cloud load balancers and NAT gateways",
    ),
    (
        "Usage fees",
        "CPU credits, extra IOPS, DNS queries and DNS health checks",
    ),
    (
        "Other traffic",
        "Requests from entry points to pods, calls that no client request causes, calls to the Kubernetes API and external services, and resynchronization of database replicas",
    ),
    (
        "Support and licenses",
        "Support plans and paid machine images",
    ),
    (
        "Discounts",
        "Reserved instances, savings plans and credits, which lower the bill",
    ),
    ("Taxes", "VAT or sales tax"),
];

/// The table of items that a bill can have but the estimate omits.
pub(crate) fn not_included() -> PageTable {
    let columns = vec![TableColumn::words("Item"), TableColumn::words("Examples")];
    let caption = "Items that your bill can have and this estimate does not include";
    let mut table = PageTable::new("not-included", caption, columns);
    for (item, examples) in ITEMS {
        table.push(vec![TableCell::text(item), TableCell::text(examples)]);
    }
    table
}
