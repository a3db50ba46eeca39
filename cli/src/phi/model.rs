//! The models and their options.

use std::time::Duration;

use clap::{Args, ValueEnum};
use quorate_phi_detector::{
    Threshold,
    memory::{Decay, Memory, Window},
    model::{
        AnyModel, Chen, Exponential, Normal, Tail, Timeout,
        compatible::{Akka, Cassandra, Chitchat},
    },
};

use crate::{problem::Problem, units};

/// The models of the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum ModelName {
    /// Normally distributed intervals, as in the paper on φ accrual
    Normal,
    /// Like normal, with exponentially decaying memory instead of a window
    Decay,
    /// Normally distributed intervals, with separate tails for outliers and runs of losses
    Tail,
    /// Exponentially distributed intervals
    Exponential,
    /// Chen's estimate for numbered heartbeats at a fixed interval; φ counts margins after the expected
    /// arrival
    Chen,
    /// Like chen, or the last heartbeat alone where that expects a later arrival
    TwoWindows,
    /// Fixed timeout; φ counts timeouts
    Timeout,
    /// Akka's default configuration; of the options, only --levels applies
    Akka,
    /// Cassandra's default configuration; of the options, only --levels applies
    Cassandra,
    /// Chitchat's default configuration; of the options, only --levels applies. Its φ counts mean intervals
    /// of silence
    Chitchat,
}

impl ModelName {
    /// The factor from the φ of `quorate_phi_detector` to this model's own φ, if they differ. Chitchat counts
    /// mean intervals of silence, which amounts to a natural logarithm instead of a decimal one.
    pub(super) const fn scale(self) -> Option<f64> {
        if matches!(self, Self::Chitchat) { Some(std::f64::consts::LN_10) } else { None }
    }

    /// The name on the command line.
    pub(super) fn text(self) -> String {
        self.to_possible_value().map_or_default(|value| value.get_name().to_owned())
    }
}

/// The parameters of all models.
#[derive(Clone, Debug, Args)]
pub(super) struct Parameters {
    /// Size of the window, in intervals
    #[arg(long, value_name = "N", default_value_t = 1000)]
    window: u16,
    /// Expected interval until the first one is measured; for chen, the sender's interval
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = units::duration)]
    interval: Duration,
    /// Acceptable heartbeat pause, added to the expected interval in normal models
    #[arg(long, value_name = "DURATION", default_value = "0ms", value_parser = units::duration)]
    pause: Duration,
    /// Minimum standard deviation
    #[arg(long, value_name = "DURATION", default_value = "10ms", value_parser = units::duration)]
    min_deviation: Duration,
    /// Longest interval that the model learns from
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = units::duration)]
    longest: Duration,
    /// Delay per φ, for chen and two-windows
    #[arg(long, value_name = "DURATION", default_value = "100ms", value_parser = units::duration)]
    margin: Duration,
    /// Silence per φ, for timeout
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = units::duration)]
    timeout: Duration,
}

impl Parameters {
    /// The expected interval.
    pub(super) const fn interval(&self) -> Duration {
        self.interval
    }

    /// The value of `--longest`, if this model uses it.
    pub(super) fn longest(&self, name: ModelName) -> Option<Duration> {
        use ModelName::{Decay, Exponential, Normal, Tail};

        matches!(name, Normal | Decay | Tail | Exponential).then_some(self.longest)
    }

    pub(super) fn build(&self, name: ModelName) -> Result<AnyModel, Problem> {
        let window = || Window::new(self.window, self.longest).map_err(Problem::new);
        let decay = || Decay::new(self.window, self.longest).map_err(Problem::new);
        Ok(match name {
            ModelName::Normal => self.normal(window()?)?.into(),
            ModelName::Decay => self.normal(decay()?)?.into(),
            ModelName::Tail => {
                Tail::new(window()?, self.min_deviation, self.interval).map_err(Problem::new)?.into()
            }
            ModelName::Exponential => {
                Exponential::new(window()?, self.interval).map_err(Problem::new)?.into()
            }
            ModelName::Chen => self.chen()?.into(),
            ModelName::TwoWindows => self.chen()?.two_windows().into(),
            ModelName::Timeout => Timeout::new(self.timeout).map_err(Problem::new)?.into(),
            ModelName::Akka => Akka::default().model().map_err(Problem::new)?.into(),
            ModelName::Cassandra => Cassandra::default().model().map_err(Problem::new)?.into(),
            ModelName::Chitchat => Chitchat::default().model().map_err(Problem::new)?.into(),
        })
    }

    fn normal<H: Memory>(&self, memory: H) -> Result<Normal<H>, Problem> {
        let model = Normal::new(memory, self.min_deviation, self.interval).map_err(Problem::new)?;
        model.with_pause(self.pause).map_err(Problem::new)
    }

    fn chen(&self) -> Result<Chen, Problem> {
        Chen::new(self.window, self.interval, self.margin).map_err(Problem::new)
    }
}

/// Rising thresholds of φ, like `1,3,8`.
#[derive(Clone, Debug)]
pub(super) struct Levels(pub(super) Vec<Threshold>);

pub(super) fn levels(text: &str) -> Result<Levels, String> {
    let number = |word: &str| word.trim().parse::<f64>().map_err(|_| format!("{word:?} is not a value of φ"));

    let threshold = |word| Threshold::new(number(word)?).map_err(|error| error.to_string());
    let levels: Vec<_> = text.split(',').map(threshold).collect::<Result<_, _>>()?;
    if levels.windows(2).any(|pair| pair[0].phi() >= pair[1].phi()) {
        return Err("write levels as 1,3,8: each greater than the one before".to_owned());
    }
    Ok(Levels(levels))
}

#[cfg(test)]
mod tests {
    use quorate_phi_detector::Threshold;

    use super::levels;

    #[test]
    fn levels_must_be_positive_and_increasing() {
        let phis = |text| levels(text).map(|levels| levels.0.iter().map(Threshold::phi).collect::<Vec<_>>());
        assert_eq!(phis("0.5, 1,8"), Ok(vec![0.5, 1.0, 8.0]));
        for wrong in ["", "1,", "3,1", "1,1", "0", "-1", "NaN", "inf", "1e9", "one"] {
            assert!(phis(wrong).is_err(), "{wrong}");
        }
    }
}
