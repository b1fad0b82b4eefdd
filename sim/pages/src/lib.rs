//! Reports as pages: sections of text, tables and charts that can be written in several formats.
//!
//! A caller builds a [`Page`] from its results; [`html()`], [`markdown()`], [`csv()`] and [`terminal`] write it. This
//! crate depends neither on what the figures mean nor on where the output goes.

mod chart;
mod chart_data;
mod html;
pub mod junit;
mod markdown;
mod number;
mod opening;
mod page;
#[cfg(feature = "csv")]
mod sheets;
mod summary;
pub mod terminal;
mod text;

pub use html::{html, html_with_opening, html_without_glance};
pub use markdown::{markdown, markdown_comment};
pub use opening::{
    FirstStep, ItemLook, ItemShape, PageAnswer, PageOpening, PictureItem, PictureRun, PictureSlot,
};
pub use page::{
    ChainLink, ChartBar, ChartColor, ChartDrawing, ChartLevel, ChartRow, ChartTimeline, ChartTrack,
    MapDomain, Page, PageBlock, PageChart, PageSection, PageTable, TableCell, TableColumn, Tone,
};
#[cfg(feature = "csv")]
pub use sheets::csv;
pub use summary::{Summary, first_blocks};
