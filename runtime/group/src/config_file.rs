//! Reads a [`Config`] from a configuration file.

use quorate_gossip::Builder;
use quorate_machine::{
    NodeId,
    config_file::{Optional, Table, Text},
    settings::FileDuration,
};
use serde::{
    Deserialize, Deserializer,
    de::{Error, IgnoredAny},
};

use crate::{Config, config::Encryption};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table of settings")]
struct ConfigFile {
    id: NodeId,
    listen: Text,
    #[serde(default)]
    advertise: Optional<Text>,
    #[serde(deserialize_with = "secret")]
    secret: String,
    #[serde(default, deserialize_with = "accept_secrets")]
    accept_secrets: Vec<String>,
    #[serde(default, deserialize_with = "key")]
    key: Option<[u8; 32]>,
    #[serde(default, deserialize_with = "accept_keys")]
    accept_keys: Vec<[u8; 32]>,
    #[serde(default)]
    accept_plaintext: bool,
    #[serde(default)]
    gossip: Table<GossipFile>,
}

/// The settings of gossip. `id` and `address` are only here to get a better error than an unknown field.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct GossipFile {
    id: Optional<IgnoredAny>,
    address: Optional<IgnoredAny>,
    preset: Optional<Preset>,
    probe_every: Optional<FileDuration>,
    probe_timeout: Optional<FileDuration>,
    gossip_every: Optional<FileDuration>,
    heal_every: Optional<FileDuration>,
    forget_after: Optional<FileDuration>,
    message_bytes_max: Optional<usize>,
    members_max: Optional<usize>,
    state_bytes_max: Optional<usize>,
    fanout: Optional<usize>,
    indirect_probes: Optional<usize>,
    suspicion_multiplier: Optional<u32>,
    tombstone_ttl: Optional<FileDuration>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Preset {
    Lan,
    Wan,
}

/// Reads a configuration file, which the crate's `docs/guide.md` describes. No error message contains the value of
/// a secret or key, but **a format's error type can quote the file**: with `toml`, print only `Error::message`.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Table::<ConfigFile>(file) = Table::deserialize(deserializer)?;
        let Table(gossip) = file.gossip;
        if gossip.id.0.is_some() || gossip.address.0.is_some() {
            return Err(D::Error::custom(
                "`gossip` must have neither `id` nor `address`: a member takes them from `id`, and from `advertise` \
                 or `listen`",
            ));
        }

        let address = file.advertise.0.map_or_else(String::new, |Text(address)| address);
        let mut config = Self::from_builder(gossip.for_member(file.id, address), file.listen.0, file.secret);
        config.accepted = file.accept_secrets;
        config.encryption = Encryption {
            key: file.key,
            accepted: file.accept_keys,
            accepts_plaintext: file.accept_plaintext,
        };
        Ok(config)
    }
}

impl GossipFile {
    fn for_member(self, id: NodeId, address: String) -> Builder {
        let builder = match self.preset.or(Preset::Lan) {
            Preset::Lan => Builder::lan(id, address),
            Preset::Wan => Builder::wan(id, address),
        };

        builder.configure(|config| {
            config.probe_every = self.probe_every.or(config.probe_every);
            config.probe_timeout = self.probe_timeout.or(config.probe_timeout.min(config.probe_every / 2));
            config.gossip_every = self.gossip_every.or(config.gossip_every);
            config.heal_every = self.heal_every.or(config.heal_every);
            config.forget_after = self.forget_after.or(config.forget_after);
            config.message_bytes_max = self.message_bytes_max.or(config.message_bytes_max);
            config.members_max = self.members_max.or(config.members_max);
            config.state_bytes_max = self.state_bytes_max.or(config.state_bytes_max);
            config.fanout = self.fanout.or(config.fanout);
            config.indirect_probes = self.indirect_probes.or(config.indirect_probes);
            config.suspicion_multiplier = self.suspicion_multiplier.or(config.suspicion_multiplier);
            config.tombstone_ttl = self.tombstone_ttl.0.map(Into::into);
        })
    }
}

// These functions replace the error of the format, because it would show the value.

fn secret<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    text(deserializer).ok_or_else(|| D::Error::custom("`secret` must be a string that is not empty"))
}

fn accept_secrets<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    texts(deserializer)
        .ok_or_else(|| D::Error::custom("`accept_secrets` must be a list of strings that are not empty"))
}

fn key<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<[u8; 32]>, D::Error> {
    match text(deserializer).as_deref().and_then(parse_key) {
        Some(key) => Ok(Some(key)),
        None => Err(D::Error::custom("`key` must be a string of 64 hexadecimal digits")),
    }
}

fn accept_keys<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<[u8; 32]>, D::Error> {
    let keys = texts(deserializer).and_then(|texts| texts.iter().map(|text| parse_key(text)).collect());
    keys.ok_or_else(|| D::Error::custom("`accept_keys` must be a list of strings of 64 hexadecimal digits"))
}

fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Option<String> {
    let Text(text) = Text::deserialize(deserializer).ok()?;
    Some(text)
}

fn texts<'de, D: Deserializer<'de>>(deserializer: D) -> Option<Vec<String>> {
    // Without the `Option`, YAML would read an empty value as an empty list.
    let texts = Option::<Vec<Text>>::deserialize(deserializer).ok()??;
    Some(texts.into_iter().map(|Text(text)| text).collect())
}

fn parse_key(text: &str) -> Option<[u8; 32]> {
    let mut key = [0; 32];
    hex::decode_to_slice(text, &mut key).ok()?;
    Some(key)
}
