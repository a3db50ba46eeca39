//! Checks of settings in configuration files, with JSON, TOML, YAML and layered configuration.

mod durations;
mod every_type;
mod loaders;

use std::{collections::BTreeMap, fmt::Debug, time::Duration};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
pub use yaml_serde;

use self::every_type::tables;
pub use self::{
    durations::{assert_durations_are_exact, assert_errors_show_the_form},
    every_type::{check, check_table, durations_as_text, sizes_as_text},
    loaders::{Flattened, LOADERS, Loader},
};

pub fn millis(millis: u64) -> Value {
    json!(Duration::from_millis(millis))
}

/// Adds the fields of `more` to a table.
pub fn with(mut table: Value, more: &Value) -> Value {
    table.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    table
}

pub fn assert_reads<T: DeserializeOwned + Debug + PartialEq>(file: &Value, expected: &T) {
    for loader in LOADERS {
        assert_eq!(loader.load::<T>(file).as_ref(), Ok(expected), "{loader:?}: {file}");
    }
}

/// Compares through `Debug`, for the settings that have no `PartialEq`.
pub fn assert_same<T: Debug>(found: &T, expected: &T) {
    assert_eq!(format!("{found:?}"), format!("{expected:?}"));
}

pub fn assert_rejects<T: DeserializeOwned + Debug>(file: &Value, reason: &str) {
    for loader in LOADERS {
        let error = loader.load::<T>(file).unwrap_err();
        assert!(error.contains(reason), "{loader:?}: {file}: {error}");
    }
}

/// Adds an unknown field to each table of the file in turn. `more_tables` are the JSON pointers of those inside lists.
pub fn assert_typos_are_errors<T: DeserializeOwned + Debug>(file: &Value, more_tables: &[&str]) {
    for pointer in tables(file, "").iter().map(String::as_str).chain(more_tables.iter().copied()) {
        let mut misspelled = file.clone();
        misspelled.pointer_mut(pointer).unwrap()["typo"] = json!(3);
        assert_rejects::<T>(&misspelled, "typo");
    }
}

/// Empties each value of the file in turn. `more_tables` are the JSON pointers of the tables inside lists.
pub fn assert_empty_values_are_errors<T: DeserializeOwned + Debug>(file: &Value, more_tables: &[&str]) {
    for pointer in tables(file, "").iter().map(String::as_str).chain(more_tables.iter().copied()) {
        for name in file.pointer(pointer).unwrap().as_object().unwrap().keys() {
            let mut template = file.clone();
            template.pointer_mut(pointer).unwrap()[name] = json!("EMPTY");
            let yaml = yaml_serde::to_string(&template).unwrap();
            for empty in ["", "~", "null", "''"] {
                let result = yaml_serde::from_str::<T>(&yaml.replace("EMPTY", empty));
                let Err(error) = result else { panic!("{pointer}/{name} may be {empty:?}") };
                assert!(error.to_string().contains(name), "{pointer}/{name} is {empty:?}: {error}");
            }

            template.pointer_mut(pointer).unwrap()[name] = json!("");
            assert!(Loader::Toml.load::<T>(&template).is_err(), "{pointer}/{name} may be empty in TOML");
        }
    }
}

/// The same for the file that these settings write.
pub fn assert_no_setting_may_be_empty<T: Serialize + DeserializeOwned + Debug>(config: &T) {
    assert_empty_values_are_errors::<T>(&json!(config), &[]);
}

/// A flattened value takes its own fields from the program's table, and leaves the others alone.
pub fn assert_other_fields_remain<T: DeserializeOwned>(own: &Value) {
    #[derive(Deserialize)]
    struct Settings<T> {
        #[serde(flatten)]
        _value: T,
        #[serde(flatten)]
        rest: BTreeMap<String, String>,
    }

    for loader in [Loader::Json, Loader::Toml, Loader::Yaml] {
        let settings: Settings<T> = loader.load(&with(json!({ "host": "a", "zone": "b" }), own)).unwrap();
        assert_eq!(settings.rest.keys().collect::<Vec<_>>(), ["host", "zone"], "{loader:?}");
    }
}

/// The first block of a page in this language.
pub fn block(page: &str, language: &str) -> String {
    let start = format!("```{language}");
    let lines = page.lines().skip_while(|line| *line != start).skip(1).take_while(|line| *line != "```");
    lines.collect::<Vec<_>>().join("\n")
}

/// Also with the line ends and the byte order mark of editors on Windows.
pub fn assert_texts_read<T: DeserializeOwned + Debug>(toml: &str, yaml: &str, expected: &T) {
    for line_end in ["\n", "\r\n"] {
        let toml = toml.replace('\n', line_end);
        assert_same(&toml::from_str(&toml).unwrap(), expected);
        assert_same(&toml::from_str(&format!("\u{feff}{toml}")).unwrap(), expected);

        let yaml = yaml.replace('\n', line_end);
        assert_same(&yaml_serde::from_str(&yaml).unwrap(), expected);
        // `yaml_serde` treats the mark as indentation, and rejects the file. It must not yield other settings.
        if let Ok(found) = yaml_serde::from_str(&format!("\u{feff}{yaml}")) {
            assert_same(&found, expected);
        }
    }
}
