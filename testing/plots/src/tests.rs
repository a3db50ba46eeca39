use std::fs;

use crate::{DOCS, PLOTS, plots};

const RING: &str = "## Ring lookups

| nodes | tokens per node | quorate | [`a<b>&c`](#method) |
|---:|---:|---:|---:|
| 10 | 160 | 54 / 60 | **40** / – |
| 100,000 | 10 | 1,200 / 2,000 | – / – |
";

fn read(file: &str) -> String {
    let text = fs::read_to_string(format!("{DOCS}/{file}")).unwrap_or_else(|error| panic!("{file}: {error}"));
    text.replace("\r\n", "\n")
}

#[test]
fn each_page_shows_a_plot_of_its_current_figures() {
    for (name, plot) in PLOTS {
        let page = read(&format!("{name}.md"));
        let file = format!("plots/{name}.svg");
        assert!(page.contains(&format!("]({file})")), "{name}.md does not show {file}");

        for page in [page.replace('\n', "\r\n"), page] {
            let is_current = plot(&page).unwrap_or_else(|error| panic!("{name}.md: {error}")) == read(&file);
            assert!(is_current, "testing/bench/docs/{file} is stale: run `cargo run -p quorate-plots`");
        }
    }
}

#[test]
fn text_loses_its_markdown_and_is_escaped() {
    assert!(plots::ring(RING).unwrap().contains("\na&lt;b&gt;&amp;c\n"));
}

#[test]
fn the_rows_of_a_workload_need_not_be_adjacent() {
    let page = read("store.md");
    let mut lines: Vec<&str> = page.lines().collect();
    let last_put = lines.iter().position(|line| line.starts_with("| put | 256 |")).unwrap();
    lines.swap(last_put, last_put + 1);

    assert!(plots::store(&lines.join("\n")).unwrap() == plots::store(&page).unwrap(), "the plots differ");
}

#[test]
fn an_error_names_what_is_missing() {
    for (old, new, expected) in [
        ("Ring lookups", "Rings", "there is no table under `## Ring lookups`"),
        ("| 10 | 160", "\n| 10 | 160", "the table under `## Ring lookups` has no rows"),
        ("|--", "|1-", "the table under `## Ring lookups` has no line of dashes below its header"),
        ("per node", "", "the table under `## Ring lookups` has no column `tokens per node`"),
        ("| 160 ", "", "line 5 has 3 cells instead of 4"),
        ("160", "–", "line 5, column `tokens per node`: a number is missing"),
        ("54 / 60", "54", "line 5, column `quorate`: expected 2 number(s), found `54`"),
        ("54 / 60", "54 / NaN", "line 5, column `quorate`: expected 2 number(s), found `54 / NaN`"),
        ("160", "0", "a logarithmic axis cannot show 0"),
    ] {
        assert_eq!(plots::ring(&RING.replace(old, new)).unwrap_err().to_string(), expected);
    }

    let error = plots::store(&read("store.md").replace("etcd / Redis", "Redis / etcd")).unwrap_err();
    assert_eq!(error.to_string(), "the page does not say that its cells list quorate / etcd / Redis");
}
