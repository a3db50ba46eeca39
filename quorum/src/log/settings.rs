//! The rules for the settings of a log, and their configuration file.
//!
//! Each log has its own public `Config` and `ConfigError`, and the order of its settings is part of its binary files. So
//! these are macros, which use the `Config`, `ConfigError` and `Message` of their caller.

/// Defines the methods of `Config` that concern its limits. `$nonzero` is a further count that must not be zero.
#[doc(hidden)]
#[macro_export]
macro_rules! log_limits {
    (empty_proposal_bytes: $empty_proposal_bytes:expr $(, nonzero: $nonzero:ident)?) => {
        /// Checks everything but the voters.
        pub(crate) fn validate_limits(&self) -> Result<(), ConfigError> {
            let Self { heartbeat, election_timeout, batch_bytes_max, log_bytes_max, .. } = *self;
            if heartbeat.is_zero() || heartbeat.saturating_mul(2) > election_timeout {
                return Err(ConfigError::HeartbeatTooSlow { heartbeat, election_timeout });
            }

            let needed = self.proposal_bytes_max.max(self.snapshot_part_bytes_max);
            if needed > self.payload_bytes_max() {
                return Err(ConfigError::BatchTooSmall { batch_bytes_max, needed });
            }

            let settings = [
                ("disk_timeout", self.disk_timeout.is_zero()),
                ("outcome_timeout", self.outcome_timeout.is_zero()),
                ("proposal_bytes_max", self.proposal_bytes_max == 0),
                ("batch_entries_max", self.batch_entries_max == 0),
                $((stringify!($nonzero), self.$nonzero == 0),)?
                ("inflight_bytes_max", self.inflight_bytes_max == 0),
                ("log_bytes_max", self.log_bytes_max == 0),
                ("outstanding_max", self.outstanding_max == 0),
                ("snapshot_part_bytes_max", self.snapshot_part_bytes_max == 0),
                ("snapshot_parts_max", self.snapshot_parts_max == 0),
            ];
            for (field, is_zero) in settings {
                if is_zero {
                    return Err(ConfigError::Zero { field });
                }
            }

            let needed = $empty_proposal_bytes;
            if log_bytes_max < needed {
                return Err(ConfigError::LogTooSmall { log_bytes_max, needed });
            }
            Ok(())
        }

        /// The largest proposal or snapshot chunk that fits into one message or record.
        pub(crate) const fn payload_bytes_max(&self) -> usize {
            self.entries_bytes_max().saturating_sub(64)
        }

        /// How many bytes of entries fit into one message or record.
        pub(crate) const fn entries_bytes_max(&self) -> usize {
            self.batch_bytes_max.saturating_sub(Message::OVERHEAD_BYTES)
        }
    };
}
pub use log_limits;

/// Defines `ConfigFile`, which has `id`, `voters` and then these settings, and reads a `Config` from it. The settings
/// must have the order of `Config`, on which binary formats rely.
#[doc(hidden)]
#[macro_export]
macro_rules! log_config_file {
    ($(#[$docs:meta])* $vis:vis struct ConfigFile { $($setting:ident: $type:ty,)* }) => {
        use quorate_machine::{NodeId, config_file::Optional};
        use quorate_quorum::{FileVoters, Voters};
        use serde::{Deserialize, Deserializer};

        $(#[$docs])*
        #[derive(Debug, Default, Deserialize)]
        #[serde(rename = "Config", default, deny_unknown_fields, expecting = "a table of settings")]
        $vis struct ConfigFile {
            /// It may be omitted here, because a service has it elsewhere.
            $vis id: Optional<NodeId>,
            /// They may be omitted like `id`.
            $vis voters: Optional<FileVoters>,
            $($setting: Optional<$type>,)*
        }

        /// Reads a [configuration file](quorate_machine::driving#configuration-files), in which an omitted setting follows
        /// those that it depends on.
        ///
        /// - `election_timeout` scales the other timeouts like [`Config::with_election_timeout`].
        /// - A `batch_bytes_max` below its default limits proposals and snapshot chunks to what fits into it.
        /// - `batch_bytes_max` rises if the largest proposal or chunk would not fit. It must be the same on all nodes, so
        ///   give them all the same sizes.
        impl<'de> Deserialize<'de> for Config {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let mut file = ConfigFile::deserialize(deserializer)?;
                let id = file.id.take_required("id")?;
                let FileVoters(voters) = file.voters.take_required("voters")?;
                Ok(file.for_node(id, voters))
            }
        }

        impl ConfigFile {
            /// The settings of the file, with this identity.
            $vis fn for_node(self, id: NodeId, voters: Voters) -> Config {
                let mut default = Config::new(id, voters);
                let usual_proposal_bytes = default.proposal_bytes_max;
                let overhead_bytes = default.batch_bytes_max - usual_proposal_bytes;
                if let Some(timeout) = self.election_timeout.0 {
                    default = default.with_election_timeout(timeout.into());
                }

                let given_part_bytes = self.snapshot_part_bytes_max.0.map(usize::from);
                default.snapshot_part_bytes_max = given_part_bytes.unwrap_or(default.snapshot_part_bytes_max);
                if let Some(bytes) = self.batch_bytes_max.0.map(usize::from)
                    && bytes < default.batch_bytes_max
                {
                    default = default.with_max_message_bytes(bytes);
                }
                default.proposal_bytes_max = default.proposal_bytes_max.min(usual_proposal_bytes);

                // All nodes need the same limit, so it keeps its default as long as that is enough.
                let proposal_bytes = self.proposal_bytes_max.0.map_or(default.proposal_bytes_max, usize::from);
                let largest = proposal_bytes.max(given_part_bytes.unwrap_or(default.snapshot_part_bytes_max));
                if largest > default.payload_bytes_max() {
                    default.batch_bytes_max = largest.saturating_add(overhead_bytes);
                }

                Config { id, voters: default.voters, $($setting: self.$setting.or(default.$setting),)* }
            }
        }
    };
}
pub use log_config_file;
