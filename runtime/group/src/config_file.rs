//! Reads a [`Config`] from a configuration file.

use quorate_gossip::Builder;
use quorate_machine::{
    NodeId,
    config_file::{Optional, Table, Text, list},
    settings::{FileDuration, FileSize},
};
use serde::{
    Deserialize, Deserializer,
    de::{Error, IgnoredAny},
};

use crate::{
    Config,
    config::SecretField,
    secret_file::{SecretFileError, read_key, read_secret},
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table of settings")]
struct ConfigFile {
    id: NodeId,
    listen: Text,
    #[serde(default)]
    advertise: Optional<Text>,
    #[serde(default)]
    secret_file: Optional<Text>,
    #[serde(default, deserialize_with = "list")]
    accept_secret_files: Vec<Text>,
    #[serde(default)]
    key_file: Optional<Text>,
    #[serde(default, deserialize_with = "list")]
    accept_key_files: Vec<Text>,
    #[serde(default)]
    accept_plaintext: bool,
    #[serde(default)]
    gossip: Table<GossipFile>,

    // These are only here to get an error that names the remedy, and does not quote the value.
    #[serde(default)]
    secret: Optional<IgnoredAny>,
    #[serde(default)]
    accept_secrets: Optional<IgnoredAny>,
    #[serde(default)]
    key: Optional<IgnoredAny>,
    #[serde(default)]
    accept_keys: Optional<IgnoredAny>,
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
    message_bytes_max: Optional<FileSize<usize>>,
    members_max: Optional<usize>,
    state_bytes_max: Optional<FileSize<usize>>,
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

/// Reads a configuration file, which the crate's `docs/guide.md` describes, and the files of the secrets and keys that it
/// names. If it has a secret itself, [`Member::start`](crate::Member::start) rejects the result.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Table::<ConfigFile>(mut file) = Table::deserialize(deserializer)?;

        // An error of the format can quote the whole file. So if that has a secret, it is `Member::start` that fails.
        if let Some(field) = file.secret_field() {
            let mut config = Self::new(file.id.0, file.listen.0, "");
            config.secret_field = Some(field);
            return Ok(config);
        }

        let Text(secret_file) = file.secret_file.take_required("secret_file")?;
        file.into_config(&secret_file).map_err(D::Error::custom)
    }
}

impl ConfigFile {
    fn secret_field(&self) -> Option<SecretField> {
        let fields = [
            (&self.secret, "secret", "secret_file"),
            (&self.accept_secrets, "accept_secrets", "accept_secret_files"),
            (&self.key, "key", "key_file"),
            (&self.accept_keys, "accept_keys", "accept_key_files"),
        ];
        for (value, field, replacement) in fields {
            if value.0.is_some() {
                return Some(SecretField { field, replacement });
            }
        }
        None
    }

    fn into_config(self, secret_file: &str) -> Result<Config, String> {
        let Table(gossip) = self.gossip;
        if gossip.id.0.is_some() || gossip.address.0.is_some() {
            return Err(
                "`gossip` must have neither `id` nor `address`: a member takes them from `id`, and from \
                        `advertise` or `listen`"
                    .to_owned(),
            );
        }

        let address = self.advertise.0.map_or_else(String::new, |Text(address)| address);
        let secret = read_secret(secret_file).map_err(|error| format!("`secret_file`: {error}"))?;
        let mut config = Config::from_builder(gossip.for_member(self.id, address), self.listen.0, secret);

        if let Some(Text(path)) = self.key_file.0 {
            let key = read_key(&path).map_err(|error| format!("`key_file`: {error}"))?;
            config = config.encrypt(key);
        }
        config.accepted = read_each("accept_secret_files", &self.accept_secret_files, read_secret)?;
        config.encryption.accepted = read_each("accept_key_files", &self.accept_key_files, read_key)?;
        config.encryption.accepts_plaintext = self.accept_plaintext;
        Ok(config)
    }
}

fn read_each<T>(
    field: &str,
    paths: &[Text],
    read: fn(&str) -> Result<T, SecretFileError>,
) -> Result<Vec<T>, String> {
    let mut values = Vec::new();
    for (number, Text(path)) in (1..).zip(paths) {
        let value = read(path).map_err(|error| format!("entry {number} of `{field}`: {error}"))?;
        values.push(value);
    }
    Ok(values)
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
