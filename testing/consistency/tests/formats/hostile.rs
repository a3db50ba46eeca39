//! Any file gives either an error with its line or a complete history. It never causes a panic, and is never
//! read only in part.

use quorate_consistency::format::{Format, Mistake, Recording, Value, read, text};
use quorate_sim::depth;

/// A history of a few operations in each format.
fn samples() -> Vec<(Format, String)> {
    let ops = "[[:w 1 5] [:r 2 nil]]";
    let edn = format!(
        "{{:process 0, :type :invoke, :f :txn, :value {ops}}}\n{{:process 1, :type :invoke, :f :txn, :value [[:r 1 nil]]}}\n\
         {{:process 0, :type :ok, :f :txn, :value {ops}}}\n{{:process 1, :type :ok, :f :txn, :value [[:r 1 5]]}}\n"
    );

    let mut samples = Vec::new();
    for format in Format::ALL {
        // The AWDIT format cannot express a read of the initial value, so formats of sessions get another
        // read.
        let read = if format.is_of_sessions() { "[:r 2 5]" } else { "[:r 2 nil]" };
        let mut recording = Recording::read(&edn.replace("[:r 2 nil]", read), Format::Edn).unwrap();
        if format.is_of_sessions() {
            recording.header.order = quorate_consistency::format::Order::Sessions;
        }

        // JSON has no keywords, so `:w` and `:r` become strings if the format rejects them.
        let text = recording.write(format).or_else(|_| {
            let text = recording.write(Format::Native)?.replace("{\"word\": \"w\"}", "\"w\"");
            Recording::read(&text.replace("{\"word\": \"r\"}", "\"r\""), Format::Native)?.write(format)
        });
        samples.push((format, text.unwrap()));
    }
    samples
}

#[test]
fn a_truncated_file_is_rejected_unless_it_ends_between_entries() {
    for (format, text) in samples() {
        let whole = Recording::read(&text, format).unwrap();
        let mut rejected = 0;
        for end in (0..text.len()).filter(|end| text.is_char_boundary(*end)) {
            match Recording::read(&text[..end], format) {
                Err(error) => {
                    rejected += 1;
                    assert!((1..=text.lines().count() + 1).contains(&error.line), "{error}");
                }
                // If lines have no end marks, truncating a number can give another valid number.
                Ok(_) if format == Format::Awdit => {}
                Ok(part) if format.is_of_sessions() => assert!(part.entries.len() <= whole.entries.len()),
                Ok(part) => assert_eq!(part.entries, whole.entries[..part.entries.len()], "{}", &text[..end]),
            }
        }

        println!("{format:?}: {rejected} of {} prefixes are rejected", text.len());
        assert!(rejected > 0);
    }
}

#[test]
fn an_inserted_character_causes_no_panic() {
    let insertions =
        ["\0", "\u{feff}", "(", "[", "{", "\"", "#", "\\", "-", ";", "\r", "𝄞", "9999999999999999999999"];

    let mut accepted = 0;
    let mut rejected = 0;
    for (format, text) in samples() {
        let stride = if depth::is_full() { 1 } else { 23 };
        for offset in (0..=text.len()).step_by(stride).filter(|offset| text.is_char_boundary(*offset)) {
            for insertion in insertions {
                let changed = format!("{}{insertion}{}", &text[..offset], &text[offset..]);
                for format in [format, Format::guess(&changed)] {
                    match Recording::read(&changed, format) {
                        Ok(_) => accepted += 1,
                        Err(error) => {
                            rejected += 1;
                            assert!((1..=changed.lines().count() + 1).contains(&error.line), "{error}");
                        }
                    }
                }
            }
        }
    }

    println!("{accepted} are histories, {rejected} are refused");
    assert!(accepted > 0 && rejected > 0);
}

#[test]
fn byte_order_marks_and_crlf_line_ends_are_accepted() {
    for (format, text) in samples() {
        let whole = Recording::read(&text, format).unwrap();
        for other in [format!("\u{feff}{text}"), text.replace('\n', "\r\n"), format!("{text}\n\r\n \n")] {
            assert_eq!(Recording::read(&other, format).as_ref(), Ok(&whole), "{other:?}");
            assert_eq!(Format::guess(&other), format);
        }

        assert!(Recording::read(&text.replace('\n', "\n\0\n"), format).is_err(), "{format:?}");
    }
}

#[test]
fn huge_nesting_is_rejected_and_huge_strings_are_accepted() {
    const TEXT_BYTES: usize = 400_000;
    for format in Format::ALL {
        for part in ["[", "{", "(", "#{", "#x", "[[", "{\"a\":", "#_", "^", "'", "\"\\", "r(", "w ", ";"] {
            for beginning in ["", "{:process 0, :type :invoke, :f :write, :value ", "{\"p\": 0, \"v\": "] {
                let text = format!("{beginning}{}", part.repeat(depth::scaled(TEXT_BYTES) / part.len()));
                assert!(Recording::read(&text, format).is_err(), "{format:?}: {beginning}{part}");
            }
        }
    }

    let long = "x".repeat(depth::scaled(10 << 20));
    for (format, text) in [
        (Format::Edn, format!("{{:process 0, :type :invoke, :f :write, :value \"{long}\"}}")),
        (
            Format::Json,
            format!("{{\"process\": 0, \"type\": \"invoke\", \"f\": \"write\", \"value\": \"{long}\"}}"),
        ),
        (Format::Etcd, format!("INFO  jepsen.util - 0 :invoke :write \"{long}\"")),
        (
            Format::Native,
            format!(
                "{{\"quorate\":\"history\",\"version\":1}}\n{{\"p\":0,\"t\":\"invoke\",\"f\":\"w\",\"v\":\"{long}\"}}"
            ),
        ),
    ] {
        let read = Recording::read(&text, format).unwrap();
        assert!(matches!(&read.entries[..], [entry] if entry.value == Value::Text(long.clone())));
    }
}

#[test]
fn tags_count_as_nesting() {
    let entry = |error: &str| read(&format!("{{:type :invoke, :f :read, :error [{error} 1]}}"), Format::Edn);

    // Each repetition of these tags the next one, so the nesting grows.
    for level in ["#a ", "#a,", "#a #_ x ", "#a #_ #b [] ", "#a ;\r", "#a #_\\\" ", "#a #_\"\\\\\" "] {
        assert_eq!(entry(&level.repeat(2_000)).unwrap_err().mistake, Mistake::Deep, "{level}");
    }

    // Each repetition of these is a complete value, so the nesting stays flat.
    for sibling in ["#a 1 ", "#a #b {} ", "#{} ", "#_ x ", "#inst \"#a [\" ", "\\[ "] {
        assert!(entry(&sibling.repeat(2_000)).is_ok(), "{sibling}");
    }
}

#[test]
fn line_numbers_count_only_line_feeds() {
    for (bad, line) in
        [("{:process 0,\r \r", 1), ("{:process 0}\r{", 1), ("\r\n{:process 0\r\n", 3), ("{\n\r\n:a", 3)]
    {
        assert_eq!(read(bad, Format::Edn).unwrap_err().line, line, "{bad:?}");
    }
}

#[test]
fn invalid_utf8_fails_with_its_line_number() {
    assert_eq!(text(b"one\ntwo"), Ok("one\ntwo"));
    let error = text(b"one\n\ntw\xffo\n").unwrap_err();
    assert_eq!((error.line, error.mistake), (3, Mistake::NotText));
}

#[test]
fn additional_fields_of_jepsen_entries_are_ignored() {
    let text = "{:index 0, :time 1.5e9, :type :invoke, :process 0, :f :read, :value nil, :exception #error{:via [#object[java.lang.Thread 0x1f \"t\"]]}}
        {:process :nemesis, :type :info, :f :check-offsets, :value nil, :clock-offsets {\"n1\" -0.25}}
        {:process :nemesis, :type :info, :f :bump, :value {\"n1\" 0.5}}
        #jepsen.history.Op{:index 1, :time 2, :type :ok, :process 0, :f :read, :value 3, :error [:ratio 1/2]}";
    let entries = read(text, Format::guess(text)).unwrap();
    assert_eq!(entries.iter().map(|entry| (entry.line, entry.process)).collect::<Vec<_>>(), [(1, 0), (4, 0)]);

    let json = "[{\"process\": \"nemesis\", \"type\": \"info\", \"f\": \"bump\", \"value\": 0.5},
        {\"process\": 0, \"type\": \"invoke\", \"f\": \"read\", \"value\": null, \"time\": 1.5, \"error\": {\"a\": 0.1}}]";
    assert_eq!(read(json, Format::guess(json)).unwrap().len(), 1);

    // All parts that an entry needs must be valid. A string that contains a number is not the name of a
    // process.
    for bad in [":process 0, :type :invoke, :f :write, :value 1/2", ":process \"0\", :type :invoke, :f :read"]
    {
        assert!(read(&format!("{{{bad}}}"), Format::Edn).is_err(), "{bad}");
    }
}
