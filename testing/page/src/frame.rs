//! The boilerplate around the content of an HTML page or SVG image.

use alloc::{format, string::String};
use core::fmt::Display;

use crate::text::Escaped;

/// A self-contained HTML page. Its Content-Security-Policy blocks all external resources.
#[derive(Clone, Copy, Debug, Default)]
pub struct Page<'a> {
    /// The title, as plain text.
    pub title: &'a str,
    /// The class of `<body>`; none if this is empty.
    pub class: &'a str,
    /// CSS.
    pub style: &'a str,
    /// The markup inside `<body>`, with `{{slots}}` for [`fill`](Self::fill).
    pub body: &'a str,
    /// JavaScript that runs after the body is loaded. If this is empty, the page may run no scripts at all.
    pub script: &'a str,
}

impl Page<'_> {
    /// Renders the page, with these values in the slots of the body. Values are inserted as markup, so escape
    /// any text in them.
    ///
    /// A slot without a value stays empty. A value that contains `{{slots}}` itself is not filled again.
    pub fn fill(&self, values: &[(&str, String)]) -> String {
        let Self { title, class, style, body, script } = self;
        let (policy, script) = if script.is_empty() {
            ("", String::new())
        } else {
            ("; script-src 'unsafe-inline'", format!("<script>\n{script}\n</script>\n"))
        };
        let class = if class.is_empty() { String::new() } else { format!(" class=\"{}\"", Escaped(class)) };
        format!(
            "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <meta http-equiv=\"Content-Security-Policy\" \
             content=\"default-src 'none'; style-src 'unsafe-inline'{policy}\">\n\
             <title>{}</title>\n<style>\n{style}\n</style>\n</head>\n\
             <body{class}>\n{}{script}</body>\n</html>\n",
            Escaped(title),
            fill(body, values),
        )
    }
}

/// Fills all slots in one pass over the template.
fn fill(template: &str, values: &[(&str, String)]) -> String {
    let mut filled = String::new();
    let mut rest = template;
    while let Some((before, (slot, after))) =
        rest.split_once("{{").and_then(|(before, after)| Some((before, after.split_once("}}")?)))
    {
        filled.push_str(before);
        filled.extend(values.iter().filter(|(name, _)| *name == slot).map(|(_, value)| value.as_str()));
        rest = after;
    }
    filled + rest
}

/// Renders a standalone SVG file. `drawn` is its markup, on a background rectangle of the class `paper`.
pub fn picture<P: Display>(class: &str, (width, height): (P, P), style: &str, drawn: &str) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" width=\"{width}\" \
         height=\"{height}\" class=\"{class}\">\n<style>{style}</style>\n\
         <rect class=\"paper\" width=\"{width}\" height=\"{height}\"/>\n{drawn}</svg>\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_with_slots_is_not_filled_again() {
        let values = [("a", "{{b}}".into()), ("b", "x".into())];
        assert_eq!(fill("1{{a}}2{{b}}3{{c}}4", &values), "1{{b}}2x34");
    }

    #[test]
    fn only_a_page_with_a_script_may_run_scripts() {
        let page = Page { title: "</title>", body: "<p>{{x}}</p>\n", ..Page::default() };
        let still = page.fill(&[("x", "1".into())]);
        assert!(!still.contains("script") && still.contains("<title>&lt;/title&gt;</title>"));
        assert!(still.ends_with("<body>\n<p>1</p>\n</body>\n</html>\n"));
        let live = Page { class: "red", script: "go()", ..page }.fill(&[]);
        assert!(live.contains("style-src 'unsafe-inline'; script-src 'unsafe-inline'\">"));
        assert!(
            live.ends_with("<body class=\"red\">\n<p></p>\n<script>\ngo()\n</script>\n</body>\n</html>\n")
        );
    }
}
