//! Warnings about the prepaid balance, and about volumes that have outlived their instances.

use super::api::{self, Amount};
use super::{VerdaAdapter, instances, volumes};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::typed_field;
use serde::Deserialize;

/// A balance is low if it would run out within this time: a long weekend.
const LOW_BALANCE_HOURS: f64 = 72.0;

#[derive(Deserialize)]
struct Balance {
    amount: Amount,
    currency: String,
}

pub(super) async fn warnings(cloud: &VerdaAdapter) -> Result<Vec<String>, ApiError> {
    let (balance, instances, volumes) = tokio::try_join!(
        cloud.api().get_as::<Balance>("/balance", &[], None),
        instances::list(cloud),
        volumes::list(cloud.api()),
    )?;
    // Everything in the project draws on the balance, whoever owns it. Long-term contracts are prepaid.
    let costs = volumes.iter().filter_map(|it| it.base_hourly_cost);
    let mut hourly_cost: f64 = costs.map(|cost| cost.0).sum();
    for instance in instances.iter().filter(|it| it["contract"] != "LONG_TERM") {
        hourly_cost += typed_field::<Amount>(instance, "price_per_hour")?.0;
    }
    let mut messages = Vec::from_iter(balance_warning(&balance, hourly_cost));
    let prefix = api::owner_prefix(cloud.owner());
    let orphaned: Vec<_> = volumes
        .iter()
        .filter(|it| it.is_detached() && it.name.starts_with(&prefix))
        .map(|it| format!("{} ({} GiB)", it.name, it.size))
        .collect();
    if !orphaned.is_empty() {
        messages.push(format!(
            "Verda bills you for volumes that no machine of the cluster uses: {}. Quorate keeps them \
             because they may hold data. Delete them at Verda if you do not need them.",
            orphaned.join(", ")
        ));
    }
    Ok(messages)
}

fn balance_warning(balance: &Balance, hourly_cost: f64) -> Option<String> {
    let (amount, currency) = (balance.amount.0, balance.currency.to_uppercase());
    let status = if amount <= 0.0 {
        "is used up".to_owned()
    } else if amount < hourly_cost * LOW_BALANCE_HOURS {
        format!("lasts about {:.1} hours", amount / hourly_cost)
    } else {
        return None;
    };
    Some(format!(
        "the balance of {amount:.2} {currency} {status}. Verda deletes instances and volumes when it \
         reaches zero. Top it up in Verda's console."
    ))
}
