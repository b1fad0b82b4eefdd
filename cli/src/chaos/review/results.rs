//! The results of a campaign, for a pull request comment.

use crate::chaos::gated::GatedCampaign;
use crate::exit::Exit;
use quorate_chaos::results::{EarlierResult, review_blocks, unknown_blocks};
use quorate_pages::PageBlock;
use std::collections::BTreeMap;

/// Returns the blocks that follow the verdict. Results that equal the baseline are not repeated. `base_results` returns
/// the results of the manifest before the change.
pub(super) fn blocks(
    gated: &GatedCampaign,
    base_results: impl FnOnce() -> BTreeMap<String, EarlierResult>,
) -> Vec<PageBlock> {
    let GatedCampaign {
        campaign,
        gate,
        comparison,
    } = gated;
    if comparison.is_unchanged() && gated.exit() == Exit::Fine {
        return unknown_blocks(campaign, gate);
    }
    let mut blocks = comparison.blocks();
    blocks.extend(review_blocks(campaign, gate, &base_results()));
    blocks
}
