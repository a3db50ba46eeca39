//! Certificates for the nodes of a cluster.

use std::{
    fs,
    path::Path,
    time::{Duration, SystemTime},
};

use quorate_tls::{Authority, Files, new_key};

/// Writes the files of each node into `certificates-ID` in this directory.
pub(crate) fn issue(directory: &Path, cluster: &str, nodes: usize) {
    let authority = Authority::new(&new_key().unwrap()).unwrap();
    let until = SystemTime::now() + Duration::from_hours(24);
    for id in 1..=nodes {
        let directory = directory.join(format!("certificates-{id}"));
        fs::create_dir(&directory).unwrap();

        let files = Files::in_folder(directory);
        let key = new_key().unwrap();
        let name = format!("{id}.{cluster}.quorate.internal");
        fs::write(files.authority, authority.certificate(until).unwrap()).unwrap();
        fs::write(files.certificate, authority.sign(&key, &[name], until).unwrap()).unwrap();
        fs::write(files.key, key).unwrap();
    }
}
