//! The page that `.ci/play` has written, opened from the disk.

use std::fs;

use quorate_subjects::browse;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../target/play/quorate-play.html");

/// Adds a script that writes its result into the page's title, and returns the final HTML.
fn run_in_page(name: &str, promise: &str) -> String {
    let page = fs::read_to_string(PAGE).expect("run .ci/play first");
    // The browser's virtual clock jumps from timer to timer, and does not wait while another thread compiles
    // the program. Slow timers hold it back.
    let script = format!(
        "const busy = setInterval(() => {{ for (let n = 0; n < 5e7; n++); }}, 10);
        {promise}.then(text => {{ document.title = text; clearInterval(busy); }});"
    );
    browse(name, &page.replace("</body>", &format!("<script>{script}</script></body>")), "")
        .expect("chromium is on the PATH")
}

#[test]
#[ignore = "needs Chromium, and the page that .ci/play writes"]
fn the_standalone_page_has_the_same_recordings_as_the_server() {
    let scene = "show=raft,store;nodes=5;until=3000;700:write=2;1000:cut=1.2-3.4.5;1300:write=1;1500:crash=4";
    let expected = quorate_play::film(&scene.parse().expect("a scene"));
    let promise = format!(
        "film('{scene}').then(films => JSON.stringify(films) === JSON.stringify({expected}) ? 'equal' : 'different')"
    );
    let page = run_in_page("play-film", &promise);
    assert!(page.contains("<title>equal</title>"), "the films differ");
    assert!(page.contains("aria-label=\"n5"), "no lesson begins");
}

#[test]
#[ignore = "needs Chromium, and the page that .ci/play writes"]
fn the_standalone_page_reports_an_invalid_scene() {
    let page = run_in_page("play-problem", "film('nodes=x').catch(error => error.message)");
    assert!(page.contains("<title>invalid scene element \"nodes=x\"</title>"), "another problem");
}
