//! Reads a scene and writes its recording. Built for WASI, it runs in the standalone page: see `.ci/play`.

use std::{
    io::{self, Write as _},
    process::ExitCode,
};

use quorate_play::{Scene, film};

fn main() -> io::Result<ExitCode> {
    match io::read_to_string(io::stdin())?.parse() {
        Ok::<Scene, _>(scene) => io::stdout().write_all(film(&scene).as_bytes())?,
        Err(problem) => {
            write!(io::stderr(), "{problem}")?;
            return Ok(ExitCode::FAILURE);
        }
    }
    Ok(ExitCode::SUCCESS)
}
