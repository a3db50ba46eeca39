//! Commands whose behavior does not depend on what the test program has inherited.

use std::{ffi::OsStr, process::Command};

/// The variables that change what a program prints, or where it connects.
const VARIABLES: [&str; 15] = [
    "CLICOLOR",
    "CLICOLOR_FORCE",
    "FORCE_COLOR",
    "NO_COLOR",
    "COLUMNS",
    "LINES",
    "ALL_PROXY",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "all_proxy",
    "http_proxy",
    "https_proxy",
    "no_proxy",
    "NOTIFY_SOCKET",
];

/// Like [`Command::new`], but the program inherits no colors, terminal size, proxies or service manager.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for variable in VARIABLES {
        command.env_remove(variable);
    }
    command
}

/// Like [`command`], for a program whose response to SIGHUP, SIGINT or SIGQUIT is tested. It starts with
/// their default dispositions, although `nohup` ignores the first, and a shell's background job the other
/// two.
///
/// Other children keep what they inherit, so that they survive the end of the terminal as the test does.
#[cfg(unix)]
pub fn command_with_default_signals(program: impl AsRef<OsStr>) -> Command {
    // A shell cannot reset an ignored signal, and doing it here would take unsafe code. Both programs keep
    // the process id. The first needs GNU coreutils 8.31, so macOS uses the second. `env` would
    // treat a path with `=` as a variable, so a shell starts the program.
    const LAUNCHERS: [(&str, &[&str]); 2] = [
        ("env", &["--default-signal=HUP,INT,QUIT", "sh", "-c", r#"exec "$0" "$@""#]),
        ("perl", &["-e", r#"$SIG{$_} = "DEFAULT" for qw(HUP INT QUIT); exec { $ARGV[0] } @ARGV or die $!"#]),
    ];

    for (launcher, arguments) in LAUNCHERS {
        let trial = Command::new(launcher).args(arguments).arg("true").output();
        if trial.is_ok_and(|trial| trial.status.success()) {
            let mut command = command(launcher);
            command.args(arguments).arg(program);
            return command;
        }
    }
    command(program)
}

#[cfg(unix)]
#[test]
fn ignored_signals_get_their_default_dispositions() {
    use std::os::unix::process::ExitStatusExt as _;

    for (name, number) in [("HUP", 1), ("INT", 2)] {
        let reset = command_with_default_signals("sh");
        let mut ignoring = command("sh");
        ignoring.args(["-c", r#"trap '' HUP INT; exec "$0" "$@""#]);
        ignoring.arg(reset.get_program()).args(reset.get_args());
        ignoring.args(["-c", &format!("kill -s {name} $$")]);
        assert_eq!(ignoring.status().unwrap().signal(), Some(number), "SIG{name}");
    }
}
