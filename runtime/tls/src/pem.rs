//! Repairs PEM files that were concatenated or pasted. The parser treats a line that does not begin with a
//! boundary as a comment, so it would skip such a section silently.

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

/// Returns the text in ASCII, without indentation, and with each section on lines of its own.
pub(crate) fn normalize(bytes: &[u8]) -> Vec<u8> {
    // PEM is ASCII, so this removes byte order marks and decodes UTF-16, even in a part of the file.
    let ascii = bytes.iter().filter(|byte| byte.is_ascii() && **byte != 0);
    let text: String = ascii.map(|byte| char::from(*byte)).collect();

    let mut normal = String::new();
    for line in text.split(['\r', '\n']).filter(|line| !line.is_empty()) {
        match line.split_once(BEGIN) {
            Some((before, label)) if ends_section(before) => {
                normal.extend([before.trim(), "\n", BEGIN, label]);
            }
            _ => normal.push_str(line.trim()),
        }
        normal.push('\n');
    }
    normal.into_bytes()
}

fn ends_section(text: &str) -> bool {
    text.contains("-----END ") && text.trim_end().ends_with(DASHES)
}
