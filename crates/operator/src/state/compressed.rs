//! LZ4-compresses cached objects, with a few objects as the dictionary. Objects of one kind share most of their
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

/// The size from which the dictionary loses its oldest part. Each compression reads all of it.
const MAX_DICTIONARY_BYTES: usize = 12 * 1_024;
/// An input that shrinks by less than this factor is unlike the dictionary.
const EXPECTED_FACTOR: usize = 8;

/// The compressor. Its dictionary takes in the inputs that it does not suit. A former dictionary stays in memory while
/// an object uses it, so that happens ever more rarely.
#[derive(Debug, Default)]
pub(crate) struct Compressor {
    dictionary: Arc<[u8]>,
    /// The length of the longest input that it has taken in.
    longest: usize,
    /// The number of inputs that were unlike it.
    misses: u64,
}

impl Compressor {
    pub(crate) fn compress(&mut self, text: &str) -> Compressed {
        let compressed = Compressed {
            bytes: compress_prepend_size_with_dict(text.as_bytes(), &self.dictionary).into(),
            dictionary: Arc::clone(&self.dictionary),
        };

        let is_miss = compressed.bytes.len() > text.len() / EXPECTED_FACTOR;
        self.misses += u64::from(is_miss);
        // The first objects may have no status yet.
        let is_much_longer = text.len() > self.longest * 5 / 4;
        if is_much_longer || is_miss && self.misses.is_power_of_two() {
            self.take_in(text.as_bytes());
        }
        compressed
    }

    fn take_in(&mut self, text: &[u8]) {
        let room = MAX_DICTIONARY_BYTES.saturating_sub(text.len());
        let kept = &self.dictionary[self.dictionary.len().saturating_sub(room)..];
        self.dictionary = [kept, text].concat().into();
        self.longest = self.longest.max(text.len());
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
    use fencedlock_core::util::digest::sha256;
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

    /// Text that does not compress by itself.
    fn noise(seed: usize) -> String {
        (0..30)
            .map(|part| sha256(&format!("{seed} {part}")))
            .collect()
    }

    #[test]
    fn inputs_of_two_kinds_both_compress_well() {
        let mut compressor = Compressor::default();
        let sizes: Vec<_> = (0..10)
            .map(|number| compressor.compress(&noise(number % 2)).bytes.len())
            .collect();

        assert!(sizes[2..].iter().all(|size| *size < 50), "{sizes:?}");
    }

    #[test]
    fn unlike_inputs_keep_few_dictionaries_in_memory() {
        let mut compressor = Compressor::default();
        let mut dictionaries: Vec<_> = (0..200)
            .map(|number| compressor.compress(&noise(number)).dictionary)
            .collect();
        dictionaries.dedup();

        assert_eq!(dictionaries.len(), 9);
        assert!(
            dictionaries
                .iter()
                .all(|dictionary| dictionary.len() <= MAX_DICTIONARY_BYTES)
        );
    }
}
