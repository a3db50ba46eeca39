//! Extracts the driver from its page, for `tests/tokio_driver.rs`.
#![allow(clippy::disallowed_methods, reason = "Cargo passes the output directory in the environment")]

use std::{env, error::Error, fs, path::Path};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=../machine/docs/tokio.md");
    let page = fs::read_to_string("../machine/docs/tokio.md")?;
    let (_, code) = page.split_once("```rust").ok_or("the page has no code")?;
    let (driver, _) = code.split_once("// An example").ok_or("no example follows the driver")?;
    fs::write(Path::new(&env::var("OUT_DIR")?).join("tokio_driver.rs"), driver)?;
    Ok(())
}
