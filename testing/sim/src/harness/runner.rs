//! The `main` of a test program with `harness = false`.

/// A test, which fails by panicking.
#[derive(Clone, Debug)]
pub struct Test {
    pub name: &'static str,
    pub body: fn(),
    pub is_ignored: bool,
}

pub fn test(name: &'static str, body: fn()) -> Test {
    Test { name, body, is_ignored: false }
}

impl Test {
    /// Like `#[ignore]`.
    #[must_use]
    pub fn ignored(self) -> Self {
        Self { is_ignored: true, ..self }
    }
}

/// An array of [`Test`]s, each named after the path of its function.
#[doc(hidden)]
#[macro_export]
macro_rules! __tests {
    ($($(#[$attribute:meta])* $body:path),* $(,)?) => {
        [$($(#[$attribute])* $crate::harness::test(stringify!($body), $body)),*]
    };
}

/// Runs an array of [`Test`]s, and returns the exit code. Fields of `libtest_mimic::Arguments` may follow.
///
/// This is a macro so that only its callers depend on `libtest-mimic`.
#[doc(hidden)]
#[macro_export]
macro_rules! __run_tests {
    ($tests:expr $(, $field:ident: $value:expr)*) => {{
        let mut tests = Vec::from($tests);
        let options = $crate::harness::filter(std::env::args(), &mut tests);
        let arguments = libtest_mimic::Arguments { $($field: $value,)* ..libtest_mimic::Arguments::from_iter(options) };
        let trials = tests.into_iter().map(|test| {
            let body = move || {
                (test.body)();
                Ok(())
            };
            libtest_mimic::Trial::test(test.name, body).with_ignored_flag(test.is_ignored)
        });
        libtest_mimic::run(&arguments, trials.collect()).exit_code()
    }};
}

/// Removes the tests that no filter matches, and returns the other arguments. `libtest-mimic` accepts only one
/// filter.
pub fn filter(words: impl Iterator<Item = String>, tests: &mut Vec<Test>) -> Vec<String> {
    const OPTIONS_WITH_VALUE: [&str; 6] =
        ["--skip", "--test-threads", "--format", "--color", "--logfile", "-Z"];

    let mut options = Vec::new();
    let mut filters = Vec::new();
    // The first word is the program's name, which is kept like the value of an option.
    let mut expects_value = true;
    for word in words {
        let is_option = expects_value || word.starts_with('-');
        expects_value = OPTIONS_WITH_VALUE.contains(&word.as_str());
        if is_option {
            options.push(word);
        } else {
            filters.push(word);
        }
    }

    let is_exact = options.iter().any(|option| option == "--exact");
    let matches = |name: &str, filter: &str| if is_exact { name == filter } else { name.contains(filter) };
    tests.retain(|test| filters.is_empty() || filters.iter().any(|filter| matches(test.name, filter)));
    options
}

#[test]
fn a_test_runs_if_any_filter_matches() {
    // Returns the remaining arguments and the selected tests, separated by `|`.
    let run = |line: &str| {
        let mut tests = Vec::from(["ab", "b", "c"].map(|name| test(name, || ())));
        let options = filter(line.split(' ').map(String::from), &mut tests);
        format!(
            "{} | {}",
            options.join(" "),
            tests.iter().map(|test| test.name).collect::<Vec<_>>().join(" ")
        )
    };

    assert_eq!(run("program"), "program | ab b c");
    assert_eq!(run("program a --skip b c"), "program --skip b | ab c");
    assert_eq!(run("program b --exact"), "program --exact | b");
}
