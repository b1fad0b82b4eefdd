//! Prints the page of a report made by hand, to be looked at and checked in a browser:
//! `cargo run -p quorate-pages --example sample-page > page.html`.

#[path = "../tests/page/sample/mod.rs"]
mod sample;

fn main() {
    let opening = sample::opening(str::to_owned);
    print!(
        "{}",
        quorate_pages::html_with_opening(&sample::page(), &opening)
    );
}
