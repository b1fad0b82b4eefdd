//! A chart's data as a table. It is shown beside each chart, and replaces the chart in text output.
//!
//! This module does not depend on how charts are drawn.

use crate::chart::clock;
use crate::number::{amount, number};
use crate::page::{
    ChartDrawing, ChartRow, ChartTimeline, ChartTrack, MapDomain, PageChart, PageTable, TableCell,
    TableColumn,
};

/// The row limit of the table for a line chart or a timeline. The CSV file has all rows.
const MAX_ROWS: usize = 40;

/// A line's name and its points.
type NamedLine = (String, Vec<(f64, f64)>);

impl PageChart {
    /// Returns the chart's data as a table.
    #[must_use]
    pub fn table(&self) -> PageTable {
        match &self.drawing {
            ChartDrawing::Bars { unit, parts, bars } => self.bars(unit, parts, bars),
            ChartDrawing::Lines { x, y, lines, .. } => self.lines(x, y, lines),
            ChartDrawing::Points { x, y, points } => self.points(x, y, points),
            ChartDrawing::Map(places) => self.domains(places),
            ChartDrawing::Timeline(timeline) => self.timeline(timeline),
        }
    }

    /// Like `table`, but limits line charts and timelines to `MAX_ROWS` rows.
    pub(crate) fn short_table(&self) -> PageTable {
        let mut table = self.table();
        let total = table.rows.len();
        if total <= MAX_ROWS {
            return table;
        }
        match &self.drawing {
            ChartDrawing::Lines { .. } => {
                let sampled = (0..MAX_ROWS).map(|at| at * (total - 1) / (MAX_ROWS - 1));
                table.rows = sampled.map(|at| table.rows[at].clone()).collect();
                table.caption = format!("{} ({MAX_ROWS} of {total} points)", table.caption);
            }
            ChartDrawing::Timeline(_) => {
                table.rows.truncate(MAX_ROWS);
                table.caption = format!("{} (the first {MAX_ROWS} of {total} rows)", table.caption);
            }
            ChartDrawing::Bars { .. } | ChartDrawing::Points { .. } | ChartDrawing::Map(_) => {}
        }
        table
    }

    fn bars(&self, unit: &str, parts: &[String], bars: &[(String, Vec<f64>)]) -> PageTable {
        let mut columns = vec![TableColumn::words("Name")];
        let column = |part: &String| TableColumn::figures(format!("{part} ({unit})"));
        columns.extend(parts.iter().map(column));
        let has_sum = parts.len() > 1;
        columns.extend(has_sum.then(|| TableColumn::figures(format!("All ({unit})"))));
        let mut table = PageTable::new(self.id.clone(), &self.caption, columns);
        let figure = |value: f64| TableCell {
            text: amount(value),
            ..figure(value)
        };
        for (name, values) in bars {
            let mut row = vec![TableCell::text(name)];
            row.extend(values.iter().copied().map(figure));
            row.extend(has_sum.then(|| figure(values.iter().sum())));
            table.push(row);
        }
        table
    }

    fn lines(&self, x: &str, y: &str, lines: &[NamedLine]) -> PageTable {
        let mut xs: Vec<f64> = lines
            .iter()
            .flat_map(|line| &line.1)
            .map(|at| at.0)
            .collect();
        xs.sort_by(f64::total_cmp);
        xs.dedup();
        let mut columns = vec![TableColumn::figures(x)];
        let column = |line: &NamedLine| TableColumn::figures(format!("{} ({y})", line.0));
        columns.extend(lines.iter().map(column));
        let mut table = PageTable::new(self.id.clone(), &self.caption, columns);
        for at in xs {
            let mut row = vec![figure(at)];
            for (_, points) in lines {
                let point_at_x = points.iter().find(|point| point.0.total_cmp(&at).is_eq());
                row.push(point_at_x.map_or_else(|| TableCell::text(""), |point| figure(point.1)));
            }
            table.push(row);
        }
        table
    }

    fn points(&self, x: &str, y: &str, points: &[(String, f64, f64, bool)]) -> PageTable {
        let columns = vec![
            TableColumn::words("Name"),
            TableColumn::figures(x),
            TableColumn::figures(y),
            TableColumn::words("Stands out").shown_as("Highlighted"),
        ];
        let mut table = PageTable::new(self.id.clone(), &self.caption, columns);
        for (name, x, y, highlighted) in points {
            let highlighted = TableCell::text(if *highlighted { "yes" } else { "" });
            table.push(vec![
                TableCell::text(name),
                figure(*x),
                figure(*y),
                highlighted,
            ]);
        }
        table
    }

    fn timeline(&self, timeline: &ChartTimeline) -> PageTable {
        let columns = vec![
            TableColumn::words("Row"),
            TableColumn::words("What"),
            TableColumn::figures("From"),
            TableColumn::figures("Until"),
        ];
        let mut table = PageTable::new(self.id.clone(), &self.caption, columns);
        let time = |seconds: f64| TableCell::figure(seconds, clock(seconds));
        for row in &timeline.rows {
            for (what, from, to) in changes(row, timeline.span.1) {
                let (name, what) = (TableCell::text(&row.name), TableCell::text(what));
                table.push(vec![name, what, time(from), time(to)]);
            }
        }
        table
    }

    fn domains(&self, domains: &[MapDomain]) -> PageTable {
        let columns = [
            TableColumn::words("Place").shown_as("Failure domain"),
            TableColumn::words("What it is").shown_as("Type"),
            TableColumn::words("What stands there").shown_as("Roles"),
        ];
        let mut table = PageTable::new(self.id.clone(), &self.caption, columns.to_vec());
        for domain in domains {
            push_domain(&mut table, "", domain);
        }
        table
    }
}

/// Returns the label, start time and end time of each change in a timeline row.
fn changes(row: &ChartRow, end: f64) -> Vec<(String, f64, f64)> {
    match &row.track {
        ChartTrack::Bars(bars) => bars
            .iter()
            .map(|bar| (bar.label.clone(), bar.span.0, bar.span.1))
            .collect(),
        ChartTrack::Levels(levels) => levels
            .iter()
            .flat_map(|level| {
                let ends = level.steps.iter().skip(1).map(|next| next.0).chain([end]);
                let steps = level.steps.iter().zip(ends);
                steps.map(|((from, count), to)| (format!("{count} {}", level.name), *from, to))
            })
            .collect(),
        ChartTrack::Successes(bucket, counts) => {
            vec![(row.note.clone(), 0.0, bucket * counts.len() as f64)]
        }
    }
}

fn push_domain(table: &mut PageTable, parent_path: &str, domain: &MapDomain) {
    let path = match parent_path {
        "" => domain.name.clone(),
        parent_path => format!("{parent_path} › {}", domain.name),
    };
    table.push(vec![
        TableCell::text(&path),
        TableCell::text(&domain.kind),
        TableCell::text(domain.marks.join(", ")),
    ]);
    for child in &domain.children {
        push_domain(table, &path, child);
    }
}

fn figure(value: f64) -> TableCell {
    TableCell::figure(value, number(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(table: &PageTable) -> Vec<String> {
        let text = |row: &Vec<TableCell>| {
            let cells: Vec<&str> = row.iter().map(|cell| cell.text.as_str()).collect();
            cells.join("|")
        };
        table.rows.iter().map(text).collect()
    }

    fn chart(drawing: ChartDrawing) -> PageChart {
        PageChart::new("c", "what it shows", drawing)
    }

    #[test]
    fn bars_table_has_a_sum_for_several_parts() {
        let of = |parts: &[&str], values: &[f64]| {
            chart(ChartDrawing::Bars {
                unit: "EUR".to_owned(),
                parts: parts.iter().map(|&part| part.to_owned()).collect(),
                bars: vec![("now".to_owned(), values.to_vec())],
            })
            .table()
        };
        assert_eq!(texts(&of(&["disks"], &[2.5])), ["now|2.5"]);
        let table = of(&["disks", "traffic"], &[2.5, 1.0]);
        assert_eq!(texts(&table), ["now|2.5|1|3.5"]);
        assert_eq!(table.columns[3].title, "All (EUR)");
    }

    #[test]
    fn lines_table_joins_points_by_x() {
        let line = |name: &str, points: &[(f64, f64)]| (name.to_owned(), points.to_vec());
        let lines = ChartDrawing::Lines {
            x: "s".to_owned(),
            y: "ms".to_owned(),
            lines: vec![
                line("a", &[(1.0, 10.0), (2.0, 20.0)]),
                line("b", &[(2.0, 30.0), (3.0, 40.0)]),
            ],
            log_y: false,
        };
        assert_eq!(texts(&chart(lines).table()), ["1|10|", "2|20|30", "3||40"]);
    }

    #[test]
    fn short_table_keeps_both_ends_of_a_curve() {
        let points = (0..1_000).map(|at| (f64::from(at), 0.0)).collect();
        let chart = chart(ChartDrawing::Lines {
            x: "s".to_owned(),
            y: "ms".to_owned(),
            lines: vec![("a".to_owned(), points)],
            log_y: false,
        });
        let (all, short) = (chart.table(), chart.short_table());
        assert_eq!((all.rows.len(), short.rows.len()), (1_000, MAX_ROWS));
        assert_eq!(short.rows[0], all.rows[0]);
        assert_eq!(short.rows.last(), all.rows.last());
        assert!(
            short.caption.ends_with("(40 of 1000 points)"),
            "{}",
            short.caption
        );
    }

    #[test]
    fn map_table_has_paths() {
        let node = MapDomain {
            name: "n1".to_owned(),
            kind: "node".to_owned(),
            marks: vec!["etcd".to_owned(), "worker".to_owned()],
            children: Vec::new(),
        };
        let zone = MapDomain {
            name: "z".to_owned(),
            kind: "zone".to_owned(),
            marks: Vec::new(),
            children: vec![node],
        };
        let table = chart(ChartDrawing::Map(vec![zone])).table();
        assert_eq!(texts(&table), ["z|zone|", "z › n1|node|etcd, worker"]);
    }
}
