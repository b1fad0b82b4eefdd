//! The animation of failures: the picture with its time axis, which `player.js` plays, and a list of all runs.
//!
//! Without the script, the picture shows one second of the first run, and the list describes the other runs.

use super::answer::with_code;
use super::cluster::ClusterPicture;
use super::success::{share_text, steps_text, strip};
use super::text::toned;
use crate::opening::{PageOpening, PictureRun, PictureSlot};
use maud::{Markup, html};
use quorate_manifest::text::plain;

/// Renders the picture and the list of runs. The opening must have at least one run.
pub(super) fn player(opening: &PageOpening) -> Markup {
    let runs = opening.runs.as_slice();
    let picture = ClusterPicture::new(runs);
    html! {
        section.player aria-labelledby="picture" {
            div.top { h2 #picture { "What happens in a failure" } (run_selector(runs)) }
            div aria-live="polite" {
                @for (at, run) in runs.iter().enumerate() {
                    div.story data-when=(at) hidden[at > 0] {
                        p.lead { strong { (plain(&run.title)) } " " (verdict(run)) }
                        p { (with_code(&run.story)) }
                    }
                }
            }
            @for (at, run) in runs.iter().enumerate() { (time_axis(at, run)) }
            (controls(&runs[0]))
            div.stage { div { (picture.drawing()) (picture.legend()) } (side_panel(opening, &picture)) }
        }
        section aria-labelledby="played" {
            h2 #played { (list_title(opening)) }
            p.soft.small { (with_code(&opening.about_runs)) }
            div.played { @for (at, run) in runs.iter().enumerate() { (list_entry(at, run)) } }
        }
    }
}

/// The heading of the list of runs.
pub(super) fn list_title(opening: &PageOpening) -> &'static str {
    if opening.is_calculated {
        "Failures in the picture"
    } else {
        "Simulated failures"
    }
}

fn verdict(run: &PictureRun) -> Markup {
    toned(&run.verdict.text, run.verdict.tone)
}

/// Formats a time as `6:05`.
fn clock(second: u32) -> String {
    format!("{}:{:02}", second / 60, second % 60)
}

fn run_selector(runs: &[PictureRun]) -> Markup {
    let numbered: Vec<(usize, &PictureRun)> = runs.iter().enumerate().collect();
    html! {
        label.scripted hidden {
            "Failure "
            select autocomplete="off" {
                @for group in numbered.chunk_by(|one, next| one.1.verdict == next.1.verdict) {
                    optgroup label=(plain(&group[0].1.verdict.text)) {
                        @for (at, run) in group {
                            option value=(at) data-length=(run.length) data-first=(run.first_shown) {
                                (plain(&run.title))
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Renders the success rate of each group of users over the course of a run.
fn time_axis(at: usize, run: &PictureRun) -> Markup {
    let position = |second: u32| {
        let share = f64::from(second) / f64::from(run.length.max(1));
        (format!("{:.1}%", share * 100.0), share > 0.5)
    };
    html! {
        div.axis data-when=(at) hidden[at > 0] {
            @for (name, shares) in &run.success {
                span { (plain(name)) }
                (strip(shares, Some(run.first_shown)))
            }
            svg.marks aria-hidden="true" {
                @for (second, name) in &run.marks {
                    @let (x, is_in_right_half) = position(*second);
                    line x1=(x) x2=(x) y1="0" y2="16" {}
                    text.late[is_in_right_half] x=(x) dx=(if is_in_right_half { -4 } else { 4 }) y="14" {
                        (clock(*second)) " " (plain(name))
                    }
                }
            }
        }
    }
}

fn controls(first: &PictureRun) -> Markup {
    html! {
        div.controls {
            div.buttons {
                button.scripted.play type="button" hidden { "Play" }
                button.scripted.earlier type="button" hidden aria-label="Previous change"
                    title="Previous change" { "‹" }
                button.scripted.later type="button" hidden aria-label="Next change"
                    title="Next change" { "›" }
                span.clock { span.heard { "Minutes and seconds into the run: " }
                    b { (clock(first.first_shown)) } }
            }
            input.scripted type="range" hidden aria-label="Second of the run" autocomplete="off";
        }
    }
}

/// Renders the panel that describes the current second in figures and words.
fn side_panel(opening: &PageOpening, picture: &ClusterPicture<'_>) -> Markup {
    let has_requests = !opening.is_calculated;
    html! {
        div.side {
            @if has_requests { h3 { "Requests that succeed" } }
            @for (at, run) in opening.runs.iter().enumerate().filter(|_| has_requests) {
                dl.users data-when=(at) hidden[at > 0] {
                    @for (name, shares) in &run.success {
                        @let share = shares.get(run.first_shown as usize).copied().flatten();
                        @let (text, look) = share_text(share);
                        div {
                            dt { (plain(name)) }
                            dd class=(look) data-steps=(steps_text(shares)) { (text) }
                        }
                    }
                }
            }
            @if let Some(list) = picture.list(&PictureSlot::Workloads) {
                div.workloads { h3 { "Workloads" } (list) }
            }
            @if let Some(list) = picture.list(&PictureSlot::Trouble) {
                div.trouble { h3 { "At this moment" } (list) }
            }
        }
    }
}

/// Renders one line of the list of runs. The run's cause and events are collapsed.
fn list_entry(at: usize, run: &PictureRun) -> Markup {
    html! {
        details {
            summary {
                span.title { (plain(&run.title)) }
                (verdict(run))
                span.wait { (plain(&run.wait)) }
                @if let Some((_, shares)) = run.success.first() { (strip(shares, None)) }
            }
            p { (with_code(&run.story)) }
            button.scripted.show type="button" hidden value=(at) { "Show in the picture" }
            @if !run.events.is_empty() {
                ol.events tabindex="0" aria-label=(format!("Events: {}", plain(&run.title))) {
                    @for (second, text) in &run.events {
                        li { b { (clock(*second)) } " " (plain(text)) }
                    }
                }
            }
            @if !run.command.is_empty() { pre tabindex="0" { code { (plain(&run.command)) } } }
        }
    }
}
