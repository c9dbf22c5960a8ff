//! Finds the records of TLS in what a worker sends. Their lengths are all that the relay can see of them. Pure.

use std::iter;

const HEADER_BYTES: usize = 5;

/// The number of records that are remembered of each connection.
pub(super) const KEPT_RECORDS: usize = 3;

/// Whether data begins with a record.
pub(super) const fn is_encrypted(data: &[u8]) -> bool {
    matches!(data, [0x14..=0x17, 0x03, 0x01..=0x04, ..])
}

/// Whether data begins a handshake. MySQL's clients may send their 36-byte request for TLS in front of it.
pub(super) fn begins_handshake(data: &[u8]) -> bool {
    [0, 36]
        .iter()
        .any(|&at| data.get(at..at + 2) == Some(&[0x16, 0x03]))
}

/// Whether a message of so many records, which begins with `data`, only ends a client's handshake of TLS 1.3.
///
/// That takes the records `ChangeCipherSpec` and `Finished`. A further one may be a request.
pub(super) const fn only_ends_handshake(data: &[u8], records: usize) -> bool {
    matches!(data, [0x14, 0x03, ..]) && records <= 2
}

/// The length of the content of the record that `data` begins with.
pub(super) fn record_length(data: &[u8]) -> Option<usize> {
    let length = u16::from_be_bytes([*data.get(3)?, *data.get(4)?]);
    is_encrypted(data).then_some(length.into())
}

/// The lengths of the consecutive records that `data` begins with.
pub(super) fn record_lengths(data: &[u8]) -> impl Iterator<Item = usize> {
    iter::successors(Some(data), |record| {
        record.get(HEADER_BYTES + record_length(record)?..)
    })
    .filter_map(record_length)
}

/// The latest records of a connection. Unlike its messages, they do not depend on which data arrives together.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LatestRecords {
    /// The latest comes first.
    pub(super) lengths: [Option<usize>; KEPT_RECORDS],
    /// The bytes of the latest record that have not arrived yet.
    missing_bytes: usize,
}

impl LatestRecords {
    /// Returns the lengths of the records that begin in `data`.
    pub(super) fn add(&mut self, data: &[u8]) -> Vec<usize> {
        let mut end = self.missing_bytes;
        let lengths: Vec<_> = record_lengths(data.get(end..).unwrap_or_default()).collect();

        for &length in &lengths {
            self.lengths.rotate_right(1);
            self.lengths[0] = Some(length);
            end += HEADER_BYTES + length;
        }
        self.missing_bytes = end.saturating_sub(data.len());
        lengths
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_may_arrive_with_others_or_in_parts() {
        let mut records = LatestRecords::default();

        records.add(b"plain text");
        assert_eq!(records.lengths, [None; 3]);

        records.add(b"\x14\x03\x03\0\x01#\x17\x03\x03\0\x08#");
        records.add(b"\x17\x03\x03\0\x09");
        records.add(b"##\x17\x03\x03\0\x02##");
        assert_eq!(records.lengths, [Some(2), Some(8), Some(1)]);
    }
}
