//! Decodes the files that the audit reads. A byte order mark selects UTF-8 or UTF-16, and is removed. Without one,
//! a file is UTF-8.

use std::io::{self, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use memchr::memmem;

/// The number of leading bytes in which a zero byte shows that a file is not text. Source code can have one in a
/// string further on.
const HEAD_BYTES: usize = 256;

/// The reason why bytes are not text that the audit can read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EncodingError {
    #[error(
        "the text has zero bytes, so it is binary, UTF-32, or UTF-16 without a byte order mark: save it as UTF-8"
    )]
    ZeroBytes,
    #[error("the text has characters that could not be decoded (U+FFFD): save it as UTF-8")]
    Replaced,
    #[error("the text is not UTF-8")]
    NotUtf8,
}

/// Converts a stream to UTF-8. Invalid UTF-8 passes unchanged, and invalid UTF-16 becomes U+FFFD, so the caller must
/// check the result.
pub(crate) fn to_utf8(input: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .strip_bom(true)
        .build(input)
}

/// Whether a text has U+FFFD, which a decoder writes in place of invalid input.
pub(crate) fn has_replacement(text: &[u8]) -> bool {
    memmem::find(text, "\u{fffd}".as_bytes()).is_some()
}

/// Converts a whole file for a search of ASCII patterns, which also works in an encoding such as Latin-1.
pub(crate) fn decode(file: &[u8]) -> Result<Vec<u8>, EncodingError> {
    let mut text = Vec::with_capacity(file.len());
    // Reading from memory cannot fail.
    drop(to_utf8(file).read_to_end(&mut text));

    if text.iter().take(HEAD_BYTES).any(|byte| *byte == 0) {
        Err(EncodingError::ZeroBytes)
    } else if has_replacement(&text) && !has_replacement(file) {
        Err(EncodingError::Replaced)
    } else {
        Ok(text)
    }
}

/// Converts a whole file to a string. The error has an [`EncodingError`] as its message.
pub(crate) fn decode_string(file: &[u8]) -> io::Result<String> {
    decode(file)
        .and_then(|text| String::from_utf8(text).map_err(|_| EncodingError::NotUtf8))
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding_and_is_removed() {
        for text in ["", "a", "name: ä🔒\r\n"] {
            let marked = format!("\u{feff}{text}");

            for file in [
                text.as_bytes().to_vec(),
                marked.as_bytes().to_vec(),
                utf16(&marked, u16::to_le_bytes),
                utf16(&marked, u16::to_be_bytes),
            ] {
                assert_eq!(decode_string(&file).unwrap(), text, "{file:?}");
            }
        }
    }

    #[test]
    fn undecodable_files_are_refused_with_their_cause() {
        let wide = utf16("\u{feff}ab", u16::to_le_bytes);
        let utf32 = "\u{feff}ab"
            .chars()
            .flat_map(|c| u32::from(c).to_le_bytes());

        for (file, cause) in [
            (utf16("ab", u16::to_le_bytes), EncodingError::ZeroBytes),
            (utf32.collect(), EncodingError::ZeroBytes),
            (wide[..wide.len() - 1].to_vec(), EncodingError::Replaced),
            (
                [&wide[..], b"\x00\xd8c\x00"].concat(),
                EncodingError::Replaced,
            ),
            (b"r\xe9sum\xe9".to_vec(), EncodingError::NotUtf8),
        ] {
            let error = decode_string(&file).unwrap_err();
            assert_eq!(error.to_string(), cause.to_string(), "{file:?}");
        }
    }

    #[test]
    fn source_code_may_be_latin_1_or_contain_unusual_characters() {
        let late_zero = format!("{}\0", " ".repeat(HEAD_BYTES));

        for file in [b"r\xe9sum\xe9", "\u{fffd}".as_bytes(), late_zero.as_bytes()] {
            assert_eq!(decode(file).unwrap(), file);
        }
    }
}
