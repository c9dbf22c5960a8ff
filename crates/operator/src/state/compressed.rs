//! LZ4-compresses cached objects, with one object as the dictionary. Objects of one kind share most of their
//! JSON, so they shrink to about a tenth.

use std::sync::Arc;

use lz4_flex::block::{
    DecompressError, compress_prepend_size_with_dict, decompress_size_prepended_with_dict,
};

/// A compressed string and its dictionary.
#[derive(Debug)]
pub(crate) struct Compressed {
    bytes: Box<[u8]>,
    dictionary: Arc<[u8]>,
}

/// The compressor. An input more than 25% longer than the dictionary replaces it, because the first objects
/// may have no status yet.
#[derive(Debug, Default)]
pub(crate) struct Compressor {
    dictionary: Arc<[u8]>,
}

impl Compressor {
    pub(crate) fn compress(&mut self, text: &str) -> Compressed {
        let bytes = compress_prepend_size_with_dict(text.as_bytes(), &self.dictionary).into();
        let compressed = Compressed {
            bytes,
            dictionary: Arc::clone(&self.dictionary),
        };

        if text.len() > self.dictionary.len() * 5 / 4 {
            self.dictionary = text.as_bytes().into();
        }
        compressed
    }
}

impl Compressed {
    pub(crate) fn decompress(&self) -> Result<Vec<u8>, DecompressError> {
        decompress_size_prepended_with_dict(&self.bytes, &self.dictionary)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn compression_round_trips(texts in prop::collection::vec(".{0,400}", 1..20)) {
            let mut compressor = Compressor::default();
            let compressed: Vec<_> = texts.iter().map(|text| compressor.compress(text)).collect();
            for (text, compressed) in texts.iter().zip(&compressed) {
                prop_assert_eq!(text.as_bytes(), compressed.decompress().unwrap());
            }
        }
    }

    /// On the first start, objects have no status yet. The longer objects that follow must compress well too.
    #[test]
    fn similar_inputs_compress_well() {
        let text = |number: usize, words: usize| {
            let words = (0..words).map(|word| format!("word number {}", word * word));
            words
                .chain([format!("and text number {number}")])
                .collect::<Vec<_>>()
                .join(", ")
        };
        let mut compressor = Compressor::default();
        for words in [3, 100] {
            compressor.compress(&text(0, words));
            let second = compressor.compress(&text(1, words));
            assert!(second.bytes.len() < 50, "{} bytes", second.bytes.len());
            assert_eq!(second.decompress().unwrap(), text(1, words).into_bytes());
        }
    }
}
