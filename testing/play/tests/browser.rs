//! Checks the page's layout, keys and URLs in Chromium, at the sizes of two laptops, a phone and two small ones.

use std::{collections::BTreeMap, fs, path::Path};

use quorate_play::{LESSONS, Scene, film, page};
use quorate_subjects::browse;

const SIZES: [(u32, u32); 5] = [(1366, 700), (1440, 790), (390, 664), (320, 568), (740, 340)];

/// A scene in which the first observer of φ crashes.
const PHI_SCENE: &str = "show=phi;nodes=3;1000:crash=1";

/// The page with `browser.js`, and with a stub of the server that knows the lessons, [`PHI_SCENE`] and two invalid
/// scenes. It omits the events after the requested time.
fn page_with_checks() -> String {
    let record = |scene: &str| film(&scene.parse().expect("a scene"));
    let recordings: BTreeMap<_, _> =
        LESSONS.iter().map(|lesson| (lesson.name, record(lesson.scene))).collect();
    let phi = record(PHI_SCENE);
    let error = |scene: &str| scene.parse::<Scene>().expect_err("an invalid scene").to_string();
    let markup = error("nodes=<b>x");
    let absent_node = error("nodes=3;9:crash=5");

    let stub = format!(
        "<script>const FILMS = {};
        async function filmHere(text) {{
          if (text.includes('<b>')) throw new Error({markup:?});
          if (/nodes=3.*9:crash=5/.test(text)) throw new Error({absent_node:?});
          if (text.includes('1000:crash=1')) return {phi:?};
          const until = 1000 * text.match(/until=(\\d+)/)[1], films = JSON.parse(FILMS[LESSONS[latest].name]);
          return JSON.stringify(films.map(film => ({{ ...film, news: film.news.filter(({{ at }}) => at <= until) }})));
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
