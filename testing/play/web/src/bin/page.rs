//! Writes the standalone page. Standard input is the WASI build of `film`, compressed and in base64: see
//! `.ci/play`.

use std::io::{self, Write as _};

fn main() -> io::Result<()> {
    let program = io::read_to_string(io::stdin())?;
    let script =
        format!("<script>\nconst PROGRAM = '{program}';\n{}</script>\n<script>", include_str!("../film.js"));
    let page = quorate_play::page();
    let page =
        page.replacen("script-src", "script-src 'wasm-unsafe-eval'", 1).replacen("<script>", &script, 1);
    io::stdout().write_all(page.as_bytes())
}
