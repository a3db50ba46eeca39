//! The serialized form of the settings: one flat table, in which only the id and the address are required.

mod address;

use bytes::Bytes;
use quorate_machine::{NodeId, settings::FileDuration};
use serde::{Deserialize, Serialize};

use crate::{builder::Builder, config::Config};

/// Declares a file with the fields of [`Config`], followed by the given optional ones.
macro_rules! config_file {
    ($name:ident { $($more:ident: $more_type:ty,)* }) => {
        config_file!($name { $($more: $more_type,)* }
            probe_every: FileDuration, probe_timeout: FileDuration, gossip_every: FileDuration,
            heal_every: FileDuration, forget_after: FileDuration,
            message_bytes_max: usize, members_max: usize, state_bytes_max: usize);
    };
    ($name:ident { $($more:ident: $more_type:ty,)* } $($field:ident: $type:ty),+) => {
        #[derive(Serialize, Deserialize)]
        #[serde(deny_unknown_fields, expecting = "a table of gossip settings")]
        pub(crate) struct $name {
            id: NodeId,
            #[serde(with = "address")]
            address: Bytes,
            $($field: Option<$type>,)+
            $($more: Option<$more_type>,)*
        }

        impl $name {
            fn override_fields(&self, config: &mut Config) {
                $(config.$field = self.$field.map_or(config.$field, Into::into);)+
            }
        }

        impl From<Config> for $name {
            fn from(Config { id, address, $($field),+ }: Config) -> Self {
                Self { id, address, $($field: Some($field.into()),)+ $($more: None,)* }
            }
        }
    };
}

config_file!(ConfigFile {});
config_file!(BuilderFile {
    preset: Preset,
    fanout: usize,
    indirect_probes: usize,
    suspicion_multiplier: u32,
    tombstone_ttl: FileDuration,
});

/// The source of defaults for missing fields.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Preset {
    Lan,
    Wan,
}

impl From<ConfigFile> for Config {
    fn from(file: ConfigFile) -> Self {
        let mut config = Self::new(file.id, file.address.clone());
        file.override_fields(&mut config);
        config
    }
}

impl From<BuilderFile> for Builder {
    fn from(file: BuilderFile) -> Self {
        let Self { mut config, mut tuning } = match file.preset {
            None | Some(Preset::Lan) => Self::lan(file.id, file.address.clone()),
            Some(Preset::Wan) => Self::wan(file.id, file.address.clone()),
        };

        file.override_fields(&mut config);
        tuning.fanout = file.fanout.unwrap_or(tuning.fanout);
        tuning.indirect_probes = file.indirect_probes.unwrap_or(tuning.indirect_probes);
        tuning.suspicion_multiplier = file.suspicion_multiplier.unwrap_or(tuning.suspicion_multiplier);
        tuning.tombstone_ttl = file.tombstone_ttl.map(Into::into);
        Self { config, tuning }
    }
}

impl From<Builder> for BuilderFile {
    fn from(Builder { config, tuning }: Builder) -> Self {
        Self {
            fanout: Some(tuning.fanout),
            indirect_probes: Some(tuning.indirect_probes),
            suspicion_multiplier: Some(tuning.suspicion_multiplier),
            tombstone_ttl: tuning.tombstone_ttl.map(FileDuration),
            ..config.into()
        }
    }
}
