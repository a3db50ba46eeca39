//! The quoting of inline commands and of the command's prompts.

use quorate_kv::server::inline::{QuoteError, Quotes, split};

const BOTH: [Quotes; 2] = [Quotes::Anywhere, Quotes::AroundWords];

#[test]
fn words_are_split_at_spaces_outside_of_quotes() {
    for quotes in BOTH {
        let expected: Vec<&[u8]> = vec![b"SET", b"a b", b"c\"d", b""];
        assert_eq!(split(br#"  SET "a b"  'c"d' "" "#, quotes).unwrap(), expected);
        assert_eq!(split(b"  ", quotes), Ok(vec![]));
    }
}

#[test]
fn escapes_are_those_of_redis() {
    for quotes in BOTH {
        let words = split(br#""\x00\xfF\n\r\t\b\a\"\\\q\x4""#, quotes).unwrap();
        assert_eq!(words, [b"\x00\xff\n\r\t\x08\x07\"\\qx4"]);
        assert_eq!(split(br"'it\'s\n'", quotes).unwrap(), [br"it's\n"]);
    }
}

#[test]
fn unbalanced_quotes_are_rejected() {
    for quotes in BOTH {
        assert_eq!(split(br#"SET a "b"#, quotes), Err(QuoteError::Unclosed));
        assert_eq!(split(br#"SET a "b\"#, quotes), Err(QuoteError::Unclosed));
        assert_eq!(split(b"SET a 'b", quotes), Err(QuoteError::Unclosed));
        assert_eq!(split(br#"SET "a"b"#, quotes), Err(QuoteError::MissingSpace));
    }
}

#[test]
fn a_quote_within_a_word_starts_a_quoted_text_in_an_inline_command() {
    assert_eq!(split(br#"a"b c""#, Quotes::Anywhere).unwrap(), [b"ab c"]);
    assert_eq!(split(br"'dogs\' toys'", Quotes::Anywhere).unwrap(), [b"dogs' toys"]);
    assert_eq!(split(b"it's", Quotes::Anywhere), Err(QuoteError::Unclosed));
}

#[test]
fn a_quote_within_a_word_is_text_at_a_prompt() {
    let expected: Vec<&[u8]> = vec![b"it's", br#"{"a":1}"#, br"C:\", br"D:\"];
    assert_eq!(split(br#"it's {"a":1} 'C:\' 'D:\'"#, Quotes::AroundWords).unwrap(), expected);
}
