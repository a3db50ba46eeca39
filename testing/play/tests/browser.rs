//! Checks the page's layout, keys and URLs in Chromium, at the sizes of two laptops and a phone.

use std::{collections::BTreeMap, fs, path::Path};

use quorate_play::{LESSONS, Scene, film, page};
use quorate_subjects::browse;

const SIZES: [(u32, u32); 3] = [(1366, 700), (1440, 790), (390, 664)];

/// The page with `browser.js`, and with a stub of the server that knows the lessons and two invalid scenes.
fn page_with_checks() -> String {
    let record = |scene: &str| film(&scene.parse().expect("a scene"));
    let recordings: BTreeMap<_, _> =
        LESSONS.iter().map(|lesson| (lesson.name, record(lesson.scene))).collect();
    let error = |scene: &str| scene.parse::<Scene>().expect_err("an invalid scene").to_string();
    let markup = error("nodes=<b>x");
    let absent_node = error("nodes=3;9:crash=5");

    let stub = format!(
        "<script>const FILMS = {};
        async function filmHere(text) {{
          if (text.includes('<b>')) throw new Error({markup:?});
          if (/nodes=3.*9:crash=5/.test(text)) throw new Error({absent_node:?});
          return FILMS[LESSONS[latest].name];
        }}</script><script>",
        serde_json::to_string(&recordings).expect("JSON")
    );
    let checks = format!("<script>{}</script></body>", include_str!("browser.js"));
    assert!(page().contains(&format!("const ACTIONS_MAX = {};", Scene::ACTIONS_MAX)));
    page().replacen("<script>", &stub, 1).replace("</body>", &checks)
}

#[test]
#[ignore = "needs a browser"]
fn the_page_works_on_laptops_and_phones() {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("play.html");
    fs::write(&path, page_with_checks()).expect("a file");

    let url = format!("file://{}#crash", path.display());
    let frames =
        SIZES.map(|(width, height)| format!("<iframe width={width} height={height} src='{url}'></iframe>"));
    let collect = "<script>onmessage = ({ data }) => document.body.append(`${data}\\n`);</script>";
    let html = format!("<!doctype html><html><body>{collect}{}</body></html>", frames.concat());
    let results = browse("play-layout", &html, "").expect("chromium is on the PATH");
    for (width, height) in SIZES {
        assert!(results.contains(&format!("{width}x{height}: no problems\n")), "{results}");
    }
}
