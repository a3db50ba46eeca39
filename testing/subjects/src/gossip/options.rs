//! Encodes the options of a [`Builder`] in a [`Config`]. [`Driven`](super::Driven) is released and starts
//! from a `Config`, so the options are appended to its address, as in `7;fanout=2`.

use core::time::Duration;

use quorate_gossip::{Builder, Config};

pub(super) fn with(mut config: Config, option: &str, value: u64) -> Config {
    config.address = [&config.address, format!(";{option}={value}").as_bytes()].concat().into();
    config
}

pub(super) fn get(config: &Config, option: &str) -> Option<u64> {
    let settings = std::str::from_utf8(&config.address).ok()?.split(';');
    let (_, value) =
        settings.filter_map(|setting| setting.split_once('=')).find(|(name, _)| *name == option)?;
    value.parse().ok()
}

/// The minimum suspicion timeout in a small group.
pub(super) fn suspicion_min(config: &Config) -> Duration {
    let multiplier = get(config, "suspicion_multiplier").unwrap_or(4);
    config.probe_every * u32::try_from(multiplier).expect("a valid multiplier")
}

pub(super) fn builder(mut config: Config) -> Builder {
    let end = config.address.iter().position(|byte| *byte == b';').unwrap_or(config.address.len());
    let options = config.address.split_off(end);
    let options = std::str::from_utf8(&options).expect("options are text");

    let mut builder = Builder::from(config);
    for (option, value) in options.split(';').filter_map(|setting| setting.split_once('=')) {
        let value: u64 = value.parse().expect("a number");
        let count = usize::try_from(value).unwrap_or(usize::MAX);
        builder = match option {
            "fanout" => builder.fanout(count),
            "indirect_probes" => builder.indirect_probes(count),
            "suspicion_multiplier" => builder.suspicion_multiplier(u32::try_from(value).unwrap_or(u32::MAX)),
            "tombstone_ttl_ms" => builder.tombstone_ttl(Duration::from_millis(value)),
            _ => panic!("{option} is not an option"),
        };
    }

    builder
}
