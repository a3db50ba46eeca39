//! HTML pages are complete, text never becomes markup, and the page works in a browser.

use quorate_consistency::{
    Explanation, History, HistoryBuilder, Verdict, check,
    explain::Debugged,
    spec::{CasOp, CasRegister, CasRet, Kv, KvOp, KvRet},
};
use quorate_subjects::{assert_well_formed, interact};

use crate::common::erased::{ErasedSpec, erased};

/// `count` writes and reads, then a read of the first value. Two writes are still pending.
fn stale_read_history(count: u64) -> History<CasOp<u64>, CasRet<u64>> {
    let mut history = HistoryBuilder::new();
    for value in 1..=count {
        history.invoke(1, CasOp::Write(value)).unwrap();
        history.invoke(2, CasOp::Read).unwrap();
        history.ok(2, CasRet::Value(value)).unwrap();
        history.ok(1, CasRet::Written).unwrap();
    }
    history.invoke(3, CasOp::Write(1_000_000)).unwrap();
    history.invoke(4, CasOp::Cas { from: 9_999_999, to: 0 }).unwrap();
    history.invoke(2, CasOp::Read).unwrap();
    history.ok(2, CasRet::Value(1)).unwrap();
    history.ok(4, CasRet::Swapped(false)).unwrap();
    history.invoke(2, CasOp::Read).unwrap();
    history.finish()
}

fn explain_stale_read(count: u64, operations_max: usize) -> Explanation {
    let spec = ErasedSpec::new(CasRegister { initial: 0_u64 });
    let history = erased(&stale_read_history(count));
    let Verdict::Violation(found) = check(&spec, &history) else { panic!("it is stale") };
    Explanation::new(&spec, &history, &found, &Debugged, operations_max).unwrap()
}

/// The visible content, without style and script.
fn content(html: &str) -> &str {
    let (_, content) = html.split_once("</head>").expect("a page has a head");
    content.split_once("<script>").expect("and a script").0.trim_start_matches("<body>")
}

#[test]
fn the_page_draws_and_describes_every_operation() {
    let explanation = explain_stale_read(5, 200);
    let html = explanation.page("a <stale> read");
    assert_eq!(html, explain_stale_read(5, 200).page("a <stale> read"), "the page is deterministic");

    let content = content(&html).replace("<body>", "");
    assert_well_formed(&content);
    assert_eq!(content.matches("data-op=").count(), explanation.operations.len());
    assert_eq!(content.matches("<template id=\"about-").count(), explanation.operations.len());
    assert_eq!(
        content.matches("class=\"number\"").count(),
        11,
        "the five writes, their five reads and the compare-and-set are in the order"
    );
    assert_eq!(content.matches("class=\"op culprit\"").count(), 1);
    assert_eq!(content.matches("class=\"op waiting\"").count(), 0, "the compare-and-set is linearized");
    assert_eq!(content.matches("class=\"op waiting endless\"").count(), 1);

    assert!(html.contains("a &lt;stale&gt; read") && html.contains("operations not shown: 1 later"));
    for address in ["http:", "https:", "src=", "@import", "url("] {
        assert!(!html.contains(address), "the page is self-contained: {address}");
    }
}

#[test]
fn the_page_escapes_markup_in_values() {
    const HOSTILE: &str = "</script><script>alert(1)</script><!--\"'&\u{0}\u{2028}\u{202e}{{script}}`";
    let page = |text: &str| {
        let spec = ErasedSpec::new(Kv::<String>::new(Some(text.to_owned())));
        let mut history = HistoryBuilder::new();
        history.invoke(1, KvOp::Put(text.to_owned(), text.to_owned())).unwrap();
        history.ok(1, KvRet::Done).unwrap();
        history.invoke(1, KvOp::Get(text.to_owned())).unwrap();
        history.ok(1, KvRet::Value(Some(format!("{text}2")))).unwrap();
        let history = erased(&history.finish());
        let Verdict::Violation(found) = check(&spec, &history) else { panic!("nobody wrote that") };
        Explanation::new(&spec, &history, &found, &Debugged, 200).unwrap().page(text)
    };

    let plain = page("x");
    let hostile = page(HOSTILE);
    for markup in ["<script", "</script", "<!--", "<template", "<g ", "<svg"] {
        assert_eq!(hostile.matches(markup).count(), plain.matches(markup).count(), "{markup}");
    }
    assert!(!hostile.contains('\u{0}') && !hostile.contains('\u{202e}'));
    assert_well_formed(&content(&hostile).replace("<body>", ""));
}

#[test]
fn the_page_of_a_long_history_shows_the_violation_and_counts_the_omitted_operations() {
    let explanation = explain_stale_read(20_000, 200);
    let html = explanation.page("long");
    println!("{} operations in {} bytes", explanation.operations.len(), html.len());
    assert_eq!(explanation.operations.len(), 200);
    assert!(html.contains("operations not shown: 39803 earlier, 1 later"));
    assert!(html.contains(">40000</text>"), "the order is numbered from its beginning");
    assert!(html.len() < 200_000);
}

#[test]
#[ignore = "needs Chromium"]
fn the_page_responds_to_url_fragments_clicks_and_keys() {
    // `tell` records the text of the panel, the URL fragment and whether the back button is hidden, with bars
    // between them. `interact` returns what the script has stored in `told`.
    let script = "
        const tell = (name) => { told[name] = $('panel').textContent + '|' + location.hash + '|' + $('back').hidden; };
        tell('asked');
        key('Escape'); tell('why');
        click('.op[data-op=\"3\"]'); tell('clicked');
        key('ArrowRight'); tell('next');
        key('k'); tell('back');
        key('v'); tell('culprit');
        key('j'); key('j'); tell('last');
        click('#back'); tell('again');
        told.chart = `scrolled ${$('chart').scrollLeft > 0}|`;
    ";

    let told = interact("explain-clicks", &explain_stale_read(30, 200).page("stale"), "operation=2", script);
    let assert_shows = |name: &str, text: &str| assert!(told[name].contains(text), "{name}: {}", told[name]);
    assert_shows("asked", "Write(2) → Written");
    assert_shows("asked", "in the ordernumber 3 before it1 after it2");
    assert_shows("asked", "|#operation=2|false");
    assert_shows("why", "lead to 2 possible states");
    assert_shows("why", "Read cannot return Value(1): the object holds 30");
    assert_shows("why", "Write(1000000) leads to 1000000");
    assert_shows("why", "||true");
    assert_shows("clicked", "Read → Value(2)");
    assert_shows("next", "Write(3) → Written");
    assert_shows("back", "Read → Value(2)");
    assert_shows("culprit", "cannot be linearized");
    assert_shows("culprit", "the object holds 1000000");
    assert_shows("last", "|#operation=62|");
    assert_shows("again", "lead to 2 possible states");
    assert_shows("chart", "scrolled true");
}
