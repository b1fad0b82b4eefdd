//! The results of a campaign in a comment.

use crate::chaos::judged::JudgedCampaign;
use crate::exit::Exit;
use quorate_chaos::results::{EarlierResult, review_blocks, unknown_blocks};
use quorate_pages::PageBlock;
use std::collections::BTreeMap;

/// What follows the verdict. Results that equal the baseline are not repeated. `before` returns the results of
/// the manifest before the change.
pub(super) fn blocks(
    judged: &JudgedCampaign,
    before: impl FnOnce() -> BTreeMap<String, EarlierResult>,
) -> Vec<PageBlock> {
    let JudgedCampaign {
        campaign,
        gate,
        comparison,
    } = judged;
    if comparison.is_unchanged() && judged.exit() == Exit::Fine {
        return unknown_blocks(campaign, gate);
    }
    let mut blocks = comparison.blocks();
    blocks.extend(review_blocks(campaign, gate, &before()));
    blocks
}
