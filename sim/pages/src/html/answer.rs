//! The summary at the top of a page: large figures, objectives, and what to do first.

use super::chain::chain;
use super::text::{tone_class, toned};
use crate::opening::{PageAnswer, PageOpening};
use crate::page::Tone;
use maud::{Markup, html};
use quorate_manifest::text::plain;

pub(super) fn summary_section(opening: &PageOpening) -> Markup {
    html! {
        section.answer aria-labelledby="answer" {
            h2.heard #answer { "Summary" }
            div.cards { @for one in &opening.answers { (card(one)) } }
            @if !opening.objectives.is_empty() {
                ul.objectives aria-label="Objectives" {
                    @for one in &opening.objectives { li { (toned(&one.text, one.tone)) } }
                }
            }
            @for (sentence, links) in &opening.chains {
                p { (with_code(sentence)) }
                (chain(links))
            }
            @for text in &opening.cautions {
                p.caution { strong { "Caution: " } (with_code(text)) }
            }
            h3 { "Do this first" }
            @if !opening.steps.is_empty() {
                ol.steps {
                    @for step in &opening.steps {
                        li {
                            strong { (with_code(&step.what)) }
                            p { (with_code(&step.why)) }
                            @if !step.position.is_empty() { code.soft { (plain(&step.position)) } }
                            @for command in &step.commands { pre { code { (plain(command)) } } }
                        }
                    }
                }
            }
            p.soft.small { (with_code(&opening.about_steps)) }
        }
    }
}

fn card(answer: &PageAnswer) -> Markup {
    html! {
        div.card.(tone_class(answer.tone)) {
            h3 { (plain(&answer.question)) }
            p.figure {
                @match answer.tone {
                    Tone::Plain => (plain(&answer.figure)),
                    tone => (toned(&answer.figure, tone)),
                }
            }
            @for text in &answer.details { p { (with_code(text)) } }
        }
    }
}

/// Renders text with the parts between backticks as code.
pub(super) fn with_code(text: &str) -> Markup {
    let text = plain(text);
    html! {
        @for (at, part) in text.split('`').enumerate() {
            @if at % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}
