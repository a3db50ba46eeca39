#![doc = include_str!("links.md")]
#![doc = include_str!("../docs/guide.md")]

pub mod advanced_topics {
    #![doc = include_str!("links.md")]
    #![doc = include_str!("../docs/advanced-topics.md")]
}

pub mod database {
    #![doc = include_str!("links.md")]
    #![doc = include_str!("../docs/database.md")]
}

pub mod no_leader {
    #![doc = include_str!("links.md")]
    #![doc = include_str!("../docs/no-leader.md")]
}
