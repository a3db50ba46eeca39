//! Tests the examples of pages that need more dependencies than any one published package has.

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct FirstPage;

#[cfg(doctest)]
#[doc = include_str!("../testing/sim/README.md")]
struct Simulator;

#[cfg(doctest)]
#[doc = include_str!("../testing/sim/docs/exploring.md")]
struct Exploring;

#[cfg(doctest)]
#[doc = include_str!("../testing/sim/src/runner/hunt.md")]
struct Hunt;

#[cfg(doctest)]
#[doc = include_str!("../machine/docs/combining.md")]
struct Combining;
