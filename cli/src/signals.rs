//! Requests to stop this process.

use std::future::pending;

use crate::{platform, problem::Problem};

/// Ctrl-C, SIGTERM, and SIGHUP, which a closing terminal sends. On Windows: Ctrl-C, Ctrl-Break, and the
/// closing of the console.
pub(crate) struct Signals {
    terminate: platform::Terminate,
    interrupt: platform::CtrlC,
    /// `None` if SIGHUP is ignored, as under `nohup`.
    hangup: Option<platform::Hangup>,
}

impl Signals {
    pub(crate) fn catch() -> Result<Self, Problem> {
        let failed = |error| Problem::new(format!("signals cannot be caught: {error}"));
        let terminate = platform::terminate().map_err(failed)?;
        let interrupt = platform::ctrl_c().map_err(failed)?;
        let hangup = platform::hangup().map_err(failed)?;
        Ok(Self { terminate, interrupt, hangup })
    }

    /// Waits until the process is asked to stop.
    pub(crate) async fn next(&mut self) {
        let Self { terminate, interrupt, hangup } = self;
        let hangup = async {
            match hangup {
                Some(hangup) => hangup.recv().await,
                None => pending().await,
            }
        };

        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            _ = hangup => {}
        }
    }

    /// Waits until a stopping process is asked again. SIGHUP does not count: the shell and the terminal both
    /// send it.
    pub(crate) async fn second_request(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
