//! Criterion benchmarks of every primitive. Without the feature `measure`, this program only runs Cargo again
//! with that feature, so that criterion stays out of the workspace's other builds.

#[cfg(feature = "measure")]
mod suite;

#[cfg(feature = "measure")]
fn main() {
    suite::run();
}

#[cfg(not(feature = "measure"))]
fn main() -> std::io::Result<std::process::ExitCode> {
    use std::{
        env,
        path::Path,
        process::{Command, ExitCode},
    };

    // `cargo bench` adds this flag. `cargo test --benches` does not, and criterion then runs each benchmark once.
    let (flag, arguments): (Vec<_>, Vec<_>) =
        env::args_os().skip(1).partition(|argument| argument == "--bench");
    let status = Command::new(env!("CARGO"))
        .arg(if flag.is_empty() { "test" } else { "bench" })
        .args(["--package", env!("CARGO_PKG_NAME"), "--bench", "primitives", "--features", "measure", "--"])
        .args(arguments)
        .envs(Path::new(env!("CARGO_TARGET_TMPDIR")).parent().map(|target| ("CARGO_TARGET_DIR", target)))
        .status()?;
    Ok(if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
