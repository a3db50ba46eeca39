//! Several filters on the command line, for quorate's own tests with `libtest-mimic`, which accepts only one.

/// Removes the tests that no filter matches, and returns the other arguments.
pub fn apply<T>(tests: &mut Vec<T>, name: fn(&T) -> &str) -> Vec<String> {
    apply_to(std::env::args(), tests, name)
}

fn apply_to<T>(words: impl Iterator<Item = String>, tests: &mut Vec<T>, name: fn(&T) -> &str) -> Vec<String> {
    const WITH_VALUE: [&str; 6] = ["--skip", "--test-threads", "--format", "--color", "--logfile", "-Z"];
    let mut is_value = true; // the first is the program
    let (options, filters): (Vec<_>, Vec<_>) = words.partition(|word| {
        core::mem::replace(&mut is_value, WITH_VALUE.contains(&word.as_str())) || word.starts_with('-')
    });
    let is_exact = options.iter().any(|option| option == "--exact");
    let matches = |name: &str, filter: &str| if is_exact { name == filter } else { name.contains(filter) };
    tests.retain(|test| filters.is_empty() || filters.iter().any(|filter| matches(name(test), filter)));
    options
}

#[test]
fn a_test_runs_if_any_filter_matches() {
    let run = |line: &str| {
        let mut tests = vec!["ab", "b", "c"];
        let options = apply_to(line.split(' ').map(String::from), &mut tests, |name| name);
        format!("{} | {}", options.join(" "), tests.join(" "))
    };
    assert_eq!(run("program"), "program | ab b c");
    assert_eq!(run("program a --skip b c"), "program --skip b | ab c");
    assert_eq!(run("program b --exact"), "program --exact | b");
}
