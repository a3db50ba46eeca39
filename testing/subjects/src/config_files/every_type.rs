//! What holds for every type that a configuration file can contain, on its own or inside another one.

use std::{any::type_name, time::Duration};

use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::loaders::{Flattened, LOADERS, Loader};

/// Loads a file, and returns the encoding of the result. With it, the checks are compiled only once.
type Load = fn(Loader, &Value) -> Result<Vec<u8>, String>;

fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).unwrap()
}

/// All loaders read the file alike, an unknown field at any depth is an error, and every duration and size may be text.
pub fn check<T: Serialize + DeserializeOwned>(file: &Value) {
    let name = type_name::<T>();
    let value: T = serde_json::from_value(file.clone()).unwrap();
    let expected = encode(&value);

    let yaml = yaml_serde::to_string(&value).unwrap();
    assert_eq!(encode::<T>(&yaml_serde::from_str(&yaml).unwrap()), expected, "{name} from {yaml}");
    assert_eq!(encode::<T>(&postcard::from_bytes(&expected).unwrap()), expected, "{name} from postcard");

    // What the type writes has every field, so no duration can be missing from this check.
    let complete = without_nulls(&serde_json::to_value(&value).unwrap());
    let load: Load = |loader, file| loader.load::<T>(file).map(|value| encode(&value));
    for loader in LOADERS {
        assert_is_read(name, load, loader, file, &expected);
        assert_is_read(name, load, loader, &complete, &expected);
        assert_unknown_fields_are_errors(name, load, loader, file);
    }
}

/// Also checks the type as part of the program's own table.
pub fn check_table<T: Serialize + DeserializeOwned>(file: &Value) {
    check::<T>(file);

    let name = type_name::<Flattened<T>>();
    let expected = encode::<T>(&serde_json::from_value(file.clone()).unwrap());
    let load: Load = |loader, file| loader.load::<Flattened<T>>(file).map(|outer| encode(&outer.part));
    // serde buffers flattened fields, which keeps a loader from converting text to numbers.
    for loader in [Loader::Json, Loader::Toml, Loader::Yaml] {
        assert_is_read(name, load, loader, file, &expected);
        assert_unknown_fields_are_errors(name, load, loader, file);
    }
}

fn assert_is_read(name: &str, load: Load, loader: Loader, file: &Value, expected: &[u8]) {
    for file in [file, &durations_as_text(file), &sizes_as_text(file)] {
        assert_eq!(load(loader, file).as_deref(), Ok(expected), "{name}, {loader:?}: {file}");
    }
}

fn assert_unknown_fields_are_errors(name: &str, load: Load, loader: Loader, file: &Value) {
    for pointer in tables(file, "") {
        let mut misspelled = file.clone();
        misspelled.pointer_mut(&pointer).unwrap()["typo"] = json!(3);
        let Err(error) = load(loader, &misspelled) else { panic!("{name}, {loader:?} accepts {misspelled}") };

        // Beside the name of a variant, the format itself words the error.
        let is_variant = pointer == "/model" || (pointer.is_empty() && name.contains("RingDialect"));
        assert!(is_variant || error.contains("typo"), "{name}, {loader:?}: {misspelled}: {error}");
    }
}

/// The JSON pointers of all tables in a file.
pub(super) fn tables(value: &Value, pointer: &str) -> Vec<String> {
    let Some(table) = value.as_object() else { return Vec::new() };
    let mut pointers = vec![pointer.to_owned()];
    for (key, value) in table {
        pointers.extend(tables(value, &format!("{pointer}/{key}")));
    }
    pointers
}

pub fn durations_as_text(value: &Value) -> Value {
    let Some(table) = value.as_object() else { return value.clone() };
    if let Ok(duration) = serde_json::from_value::<Duration>(value.clone()) {
        return format!("{duration:?}").into();
    }
    table.iter().map(|(key, value)| (key.clone(), durations_as_text(value))).collect()
}

/// Writes each size with a unit.
pub fn sizes_as_text(value: &Value) -> Value {
    let Some(table) = value.as_object() else { return value.clone() };
    let as_text = |name: &str, value: &Value| match value.as_u64() {
        Some(bytes) if is_size(name) && bytes % 1_024 == 0 => format!("{}KiB", bytes / 1_024).into(),
        Some(bytes) if is_size(name) => format!("{bytes} B").into(),
        _ => sizes_as_text(value),
    };
    table.iter().map(|(name, value)| (name.clone(), as_text(name, value))).collect()
}

/// The length of an actor's name is a plain number, so that the clocks do not depend on `quorate-machine`.
fn is_size(name: &str) -> bool {
    name.contains("bytes") && name != "actor_bytes_max"
}

/// TOML has no null.
fn without_nulls(value: &Value) -> Value {
    let Some(table) = value.as_object() else { return value.clone() };
    let present = table.iter().filter(|(_, value)| !value.is_null());
    present.map(|(key, value)| (key.clone(), without_nulls(value))).collect()
}
