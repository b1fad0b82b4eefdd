//! A hand-written opening with two runs: in one a worker is lost and its pod moves, in the other nothing happens.

use quorate_pages::ItemLook::{Lost, Moved, Waits, Works};
use quorate_pages::ItemShape::{Entry, Member, Pod, Replica, State};
use quorate_pages::{
    FirstStep, PageAnswer, PageOpening, PictureItem, PictureRun, PictureSlot, TableCell, Tone,
};
use std::ops::Range;

type Text = fn(&str) -> String;

/// The opening. Each of its texts goes through `text`.
pub(crate) fn opening(text: Text) -> PageOpening {
    let answer = |question, figure, tone| PageAnswer {
        question: text(question),
        figure: text(figure),
        tone,
        details: vec![text("A sentence that belongs to it.")],
    };
    let mut calm = run(text, "etcd's leader killed", "holds", Tone::Good);
    calm.items.retain(|(_, seconds)| seconds.start == 0);
    calm.items
        .iter_mut()
        .for_each(|(_, seconds)| *seconds = 0..61);
    calm.success[0].1.fill(Some(100));
    PageOpening {
        chains: Vec::new(),
        answers: vec![
            answer("Survives", "Any lost provider", Tone::Good),
            answer("Down after a failure", "Up to 40 s", Tone::Bad),
            answer("Costs a month", "at least 412.80 EUR", Tone::Unknown),
        ],
        objectives: vec![TableCell::text(text("recover within 30s: missed")).toned(Tone::Bad)],
        cautions: vec![text("`train` is not judged")],
        steps: vec![FirstStep {
            what: text("Run more pods of `web`"),
            why: text("Its only pod was on w-aws/1."),
            position: text("spec.workloads[0].replicas"),
            commands: vec![text("kubectl scale deployment web --replicas 2")],
        }],
        about_steps: text("Advice tests changes."),
        runs: vec![
            run(text, "node w-aws lost", "does not hold", Tone::Bad),
            calm,
        ],
        about_runs: text("One run of each."),
        is_calculated: false,
    }
}

fn run(text: Text, title: &str, verdict: &str, tone: Tone) -> PictureRun {
    let share = |second| match second {
        0 => None,
        1..40 => Some(0),
        40..45 => Some(95),
        _ => Some(100),
    };
    PictureRun {
        title: text(title),
        verdict: TableCell::text(text(verdict)).toned(tone),
        wait: text("requests fail for 40 s"),
        story: text("The cause: its only pod was on w-aws/1."),
        command: text("quorate replay shop.yaml --seed 1"),
        length: 60,
        first_shown: 35,
        marks: vec![(0, text("begins")), (60, text("end"))],
        success: vec![(text("web users"), (0..=60).map(share).collect())],
        items: items(text),
        events: vec![(0, text("fault: w-aws/1 is killed"))],
    }
}

fn items(text: Text) -> Vec<(PictureItem, Range<u32>)> {
    let node = |provider: &str, pool: &str| PictureSlot::Node {
        provider: text(provider),
        zone: text("zone-a"),
        name: text(&format!("{pool}-{provider}/1")),
    };
    let name = PictureSlot::Name {
        name: text("shop.example.com"),
        provider: text("cf"),
    };
    let (lost, left) = (node("aws", "w"), node("htz", "w"));
    let items = [
        (name, Entry, "lb-htz/1", Works, "", 0..61),
        (node("htz", "lb"), Entry, "web/https", Works, "", 0..61),
        (node("htz", "cp"), Member, "etcd", Works, "leader", 0..61),
        (lost.clone(), State, "", Works, "works", 0..1),
        (lost.clone(), State, "", Lost, "lost", 1..61),
        (lost.clone(), Pod, "web", Works, "", 0..1),
        (lost, Pod, "web", Lost, "lost", 1..61),
        (
            PictureSlot::Unplaced,
            Pod,
            "web",
            Waits,
            "fits no node",
            20..30,
        ),
        (left.clone(), Replica, "orders data", Works, "", 0..61),
        (left.clone(), Pod, "web", Waits, "starts", 30..40),
        (left, Pod, "web", Moved, "new", 40..61),
        (PictureSlot::Workloads, State, "web", Lost, "down", 1..40),
        (PictureSlot::Trouble, State, "web is down", Lost, "", 1..40),
    ];
    let items = items.map(|(slot, shape, label, look, state, seconds)| {
        let (label, state) = (text(label), text(state));
        (
            PictureItem {
                slot,
                shape,
                label,
                look,
                state,
            },
            seconds,
        )
    });
    items.to_vec()
}
