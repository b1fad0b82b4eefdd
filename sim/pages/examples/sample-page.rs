//! Prints the page of a hand-written sample report, for inspection in a browser: `cargo run -p quorate-pages --example
//! sample-page > page.html`.

#[path = "../tests/page/sample/mod.rs"]
mod sample;

fn main() {
    let opening = sample::opening(str::to_owned);
    print!(
        "{}",
        quorate_pages::html_with_opening(&sample::page(), &opening)
    );
}
