//! Decodes a data file. Spreadsheets write UTF-8, UTF-16 or a regional code page.

use super::DataError;
use quorate_manifest::text::to_utf8;

/// The magic bytes of ZIP archives (`.xlsx`, `.ods`) and old workbooks (`.xls`).
const WORKBOOK_MAGIC: [&[u8]; 2] = [b"PK\x03\x04", b"\xd0\xcf\x11\xe0"];

/// Decodes a file in UTF-8, or in UTF-16 with a byte order mark.
///
/// Any other encoding is rejected, even Windows-1252: it cannot be distinguished from other code pages, and a wrong
/// letter in a key would add a row instead of replacing one.
///
/// # Errors
/// One error that names the encoding.
pub fn decode(file: &str, bytes: &[u8]) -> Result<String, DataError> {
    let error = |line: usize, message: &str| DataError {
        file: file.to_owned(),
        line: line as u64,
        column: None,
        message: message.to_owned(),
        fix: "save it in the spreadsheet as `CSV UTF-8`".to_owned(),
    };
    if WORKBOOK_MAGIC.iter().any(|magic| bytes.starts_with(magic)) {
        return Err(error(1, "is a workbook and not CSV"));
    }
    let decoded = to_utf8(bytes);
    let bytes = &*decoded;
    if let [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] = bytes {
        return Err(error(1, "is damaged UTF-16 text"));
    }
    let text = std::str::from_utf8(bytes).map_err(|invalid| {
        let before = &bytes[..invalid.valid_up_to()];
        let line = before.split(|byte| *byte == b'\n').count();
        error(line, "is not UTF-8, but probably Windows-1252 (\"ANSI\")")
    })?;
    Ok(text.strip_prefix('\u{feff}').unwrap_or(text).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decode_reads_what_spreadsheets_write() {
        let text = "a;b\r\nMöbel;1\r\n";
        let units = || text.encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        let files = [
            text.as_bytes().to_vec(),
            ["\u{feff}", text].concat().into_bytes(),
            [&b"\xff\xfe"[..], &little].concat(),
            [&b"\xfe\xff"[..], &big].concat(),
        ];
        for bytes in files {
            assert_eq!(decode("f", &bytes).as_deref(), Ok(text), "{bytes:?}");
        }
    }

    #[test]
    fn decode_names_other_encodings() {
        let cases: [(&[u8], &str); 4] = [
            (b"a;b\r\nM\xf6bel;1\r\n", "f:2: is not UTF-8, but probably"),
            (b"\xff\xfea", "f:1: is damaged UTF-16"),
            (b"\xff\xfe\x00\xd8", "f:1: is damaged UTF-16"),
            (b"PK\x03\x04\x14", "f:1: is a workbook"),
        ];
        for (bytes, expected) in cases {
            let error = decode("f", bytes).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
            assert!(error.ends_with("`CSV UTF-8`"), "{error}");
        }
    }
}
