//! HTML pages of anomalies are complete, text never becomes markup, and a browser shows the steps of cycles.

use quorate_consistency::txn::{
    History, HistoryBuilder, ListOp, Options, RegisterOp, Report, TxnId, check_list_append, check_rw_register,
};
use quorate_subjects::browse;

type Lists = History<ListOp<String, u32>>;

/// Read skew between two transactions, with the order of versions from a third one, and a read of an aborted
/// value.
fn read_skew(key: &str) -> (Lists, Report<String, u32>) {
    let append = |key: &str, value| ListOp::Append(key.to_owned(), value);
    let read = |key: &str, values: &[u32]| ListOp::Read(key.to_owned(), values.to_vec());
    let txns = [
        vec![append(key, 1), append("y", 1)],
        vec![append(key, 2), append("y", 2)],
        vec![read(key, &[1, 2]), read("y", &[1])],
        vec![read(key, &[1, 2]), read("y", &[1, 2])],
        vec![append("z", 9)],
        vec![read("z", &[9])],
    ];

    let mut history = HistoryBuilder::new();
    for (process, ops) in (0..).zip(&txns) {
        history.invoke(process, ops.clone()).unwrap();
    }
    for (process, ops) in (0..).zip(txns) {
        if process == 4 {
            history.fail(process).unwrap();
        } else {
            history.ok(process, ops).unwrap();
        }
    }

    let history = history.finish();
    let report = check_list_append(&history, Options::default()).unwrap();
    (history, report)
}

fn location(txn: TxnId) -> Option<String> {
    (txn.index() < 10).then(|| format!("line {}", 10 + txn.index()))
}

#[test]
fn the_page_describes_every_finding_and_shows_its_transactions() {
    let (history, report) = read_skew("x");
    let page = report.page(&history, "six.edn", location);
    assert!(report.findings.len() >= 2, "{report:?}");
    for finding in &report.findings {
        let message = finding.to_string();
        for line in message.lines().skip(1) {
            assert!(page.contains(&format!("<li>{}</li>", line.trim())), "{line}");
        }
        assert!(page.contains(&format!("<h2>{}</h2>", finding.anomaly)));
    }

    assert!(page.contains("<li class=\"named\">read x [1 2]</li>"));
    assert!(page.contains("<p>process 4 · aborted · line 14</p>"));
    assert_eq!(page.matches("class=\"arrow back").count(), 1, "one cycle");
    assert!(!page.contains("{{"));
}

#[test]
fn the_page_escapes_markup_in_keys() {
    let (history, report) = read_skew("<script>alert('x')</script>{{title}}");
    let page = report.page(&history, "\"><i>", location);
    assert!(!page.contains("<script") && !page.contains("<i>"));
    assert!(page.contains("&lt;script&gt;alert"));
}

#[test]
fn the_page_of_a_clean_history_says_that_no_anomaly_was_found() {
    let mut history = HistoryBuilder::<RegisterOp<u8, u8>>::new();
    history.invoke(1, vec![RegisterOp::Write(1, 1)]).unwrap();
    let history = history.finish();
    let page = check_rw_register(&history, Options::default()).unwrap().page(&history, "one", location);
    assert!(page.contains("<h1>no anomaly was found</h1>"));
}

#[test]
#[ignore = "needs Chromium"]
fn a_browser_draws_the_cycle() {
    let (history, report) = read_skew("x");
    let script = "<script>
        const box = (what) => document.querySelector(what).getBoundingClientRect();
        const cards = [...document.querySelectorAll('.sheet:has(.back) article')].map((card) => card.getBoundingClientRect());
        const [forth, back] = [box('.arrow.forth'), box('.arrow.back')];
        const checks = [
            cards.length, cards[0].right <= forth.left && forth.right <= cards[1].left,
            back.top >= cards[0].bottom && back.left > cards[0].left && back.right < cards[1].right,
            document.documentElement.scrollWidth <= innerWidth,
        ];
        document.body.append(Object.assign(document.createElement('pre'), { id: 'checks', textContent: checks.join(' ') }));
    </script></body>";
    let page = report.page(&history, "six.edn", location);
    // The page itself runs no script.
    let page =
        page.replace("default-src 'none'; style-src 'unsafe-inline'", "").replacen("</body>", script, 1);
    let dom = browse("anomalies", &page, "").expect("chromium is on the PATH");
    assert!(dom.contains("<pre id=\"checks\">2 true true true</pre>"), "{dom}");
}

#[test]
fn the_page_describes_a_cycle_of_versions_without_drawing_transactions() {
    let one = vec![RegisterOp::Read('x', Some(2)), RegisterOp::Write('x', 1)];
    let other = vec![RegisterOp::Read('x', Some(1)), RegisterOp::Write('x', 2)];
    let history = History::from_sessions([[one], [other]]).unwrap();

    let report = check_rw_register(&history, Options::default()).unwrap();
    let page = report.page(&history, "two", location);
    assert!(page.contains("<li>the versions of x form a cycle: 1, 2, 1</li>"), "{page}");
}
