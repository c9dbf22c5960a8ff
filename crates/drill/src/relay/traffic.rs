//! The record of what one copy of the worker has sent, and of which messages were answered. Pure.
//!
//! The relay knows no protocol, so a message is what the worker sends on one connection until it gets an answer or
//! pauses.

use std::{
    collections::HashSet,
    iter,
    time::{Duration, Instant},
};

use super::{
    landmark::Marks,
    tls::{self, LatestRecords},
    words::{Vocabulary, looks_like_a_write},
};

/// Data that follows other data within this time, and without an answer in between, continues the same message.
const PAUSE: Duration = Duration::from_millis(20);

/// A message that comes this much later than its predecessor follows work, and not just a delay of the machine.
const MAX_PIPELINE_GAP: Duration = Duration::from_millis(100);

/// The number of bytes that are kept of each message.
const PREVIEW_BYTES: usize = 240;

/// How much of a connection's data is kept for the built-in forms of `--expire`.
const KEPT_BYTES: usize = 4 << 20;

#[derive(Clone, Debug)]
pub(crate) struct Message {
    /// The index of its route.
    pub(crate) route: usize,
    pub(crate) sent_at: Instant,
    /// When the server answered it, or closed the connection.
    pub(crate) answered_at: Option<Instant>,
    /// Its first bytes, which may contain a password.
    pub(crate) preview: Vec<u8>,
    /// The length of the data that began it or, under TLS, of its first record's content.
    pub(super) length: usize,
    /// The lengths of the TLS records that have begun in it.
    records: Vec<usize>,
    pub(crate) marks: Marks,
    /// The number of the preceding message on its connection.
    pub(crate) previous: Option<usize>,
    pub(super) previous_records: LatestRecords,
}

impl Message {
    pub(crate) fn looks_like_a_write(&self) -> bool {
        looks_like_a_write(&self.preview)
    }

    /// Whether it looks like a write, or has no words that could show that it is none.
    pub(crate) fn may_be_a_write(&self) -> bool {
        self.looks_like_a_write()
            || !self.marks.has_words() && !tls::begins_handshake(&self.preview)
    }
}

pub(crate) fn marks(messages: &[Message]) -> Vec<Marks> {
    messages.iter().map(|message| message.marks).collect()
}

/// The messages at which a stall holds back message `number`: itself, and the predecessors with which it can arrive.
pub(crate) fn carriers(
    messages: &[Message],
    number: usize,
    joined: &JoinedRecords,
) -> impl Iterator<Item = usize> {
    iter::successors(Some(number), |&number| {
        messages[number - 1]
            .previous
            .filter(|_| can_join_predecessor(messages, number, joined))
    })
}

/// Whether message `number` can arrive as a part of its predecessor in another run.
fn can_join_predecessor(messages: &[Message], number: usize, joined: &JoinedRecords) -> bool {
    is_pipelined(messages, number) || joined.has_joined(messages, number)
}

/// Whether the worker sent message `number` directly after the one before it, without waiting for an answer. After a
/// handshake of TLS 1.3, the server's session ticket only looks like an answer.
fn is_pipelined(messages: &[Message], number: usize) -> bool {
    let [.., previous, message] = &messages[..number] else {
        return false;
    };
    let is_unanswered = previous.answered_at.is_none_or(|at| at > message.sent_at);

    message.previous == Some(number - 1)
        && message.sent_at - previous.sent_at <= MAX_PIPELINE_GAP
        && (is_unanswered || tls::only_ends_handshake(&previous.preview, previous.records.len()))
}

/// The series of TLS records that have arrived as one message. Each is a route and the records' lengths.
///
/// With HTTP/2, a worker sends without waiting, so chance decides which of its records begin a message.
#[derive(Clone, Debug, Default)]
pub(crate) struct JoinedRecords(HashSet<(usize, Vec<usize>)>);

impl JoinedRecords {
    pub(crate) fn note(&mut self, messages: &[Message]) {
        let joined = messages.iter().filter(|message| message.records.len() > 1);
        self.0
            .extend(joined.map(|message| (message.route, message.records.clone())));
    }

    /// Whether the first record of message `number` has arrived together with all records of its predecessor. The last
    /// of those is not enough, because the worker may have waited for the answer to an earlier one.
    fn has_joined(&self, messages: &[Message], number: usize) -> bool {
        let message = &messages[number - 1];
        let previous = message
            .previous
            .map(|number| &messages[number - 1].records[..]);
        let (Some(before @ [_, ..]), Some(first)) = (previous, message.records.first()) else {
            return false;
        };

        let wanted = [before, &[*first]].concat();
        self.0.iter().any(|(route, series)| {
            *route == message.route && series.windows(wanted.len()).any(|part| part == wanted)
        })
    }
}

/// The data that a worker has sent on one connection. It can contain passwords.
#[derive(Clone, Default)]
pub(crate) struct Sent(Vec<u8>);

impl Sent {
    pub(crate) fn contains(&self, bytes: &[u8]) -> bool {
        memchr::memmem::find(&self.0, bytes).is_some()
    }

    pub(crate) fn contains_ignoring_case(&self, lower_case: &str) -> bool {
        memchr::memmem::find(&self.0.to_ascii_lowercase(), lower_case.as_bytes()).is_some()
    }
}

/// How much a copy has sent. Unlike the number of messages, this hardly depends on timing.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Volume {
    /// The messages that followed an answer, or began a connection.
    pub(crate) requests: usize,
    bytes: usize,
}

impl Volume {
    /// Whether this is at least as much as `other`. One measure is enough: the length of a value can vary, and so
    /// can the number of requests in a TLS handshake.
    pub(crate) const fn reaches(self, other: Self) -> bool {
        self.requests >= other.requests || self.bytes >= other.bytes
    }
}

#[derive(Clone, Default)]
struct Connection {
    route: usize,
    sent: Sent,
    records: LatestRecords,
    latest: Option<usize>,
    /// The indexes of its messages since the last answer.
    unanswered: Vec<usize>,
    /// When its last data was passed on to the server.
    forwarded_at: Option<Instant>,
    is_closed: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Traffic {
    /// The messages of all connections, in order. Their numbers start at 1.
    pub(crate) messages: Vec<Message>,
    pub(crate) volume: Volume,
    pub(crate) vocabulary: Vocabulary,
    /// Whether [`Self::sent`] is needed.
    pub(super) keeps_data: bool,
    /// How often a server has sent data after a request.
    pub(crate) responses: usize,
    /// A route whose server refused the relay, and the error.
    pub(crate) unreachable: Option<(usize, String)>,
    connections: Vec<Connection>,
}

impl Traffic {
    /// Records a new connection, and returns its index.
    pub(super) fn open(&mut self, route: usize) -> usize {
        self.connections.push(Connection {
            route,
            ..Connection::default()
        });
        self.connections.len() - 1
    }

    /// Records data from the worker. Returns the number of the message if the data begins one.
    pub(super) fn receive(
        &mut self,
        connection: usize,
        data: &[u8],
        now: Instant,
    ) -> Option<usize> {
        let connection = &mut self.connections[connection];
        let is_recent = |at: Instant| now.saturating_duration_since(at) < PAUSE;
        self.vocabulary.add(connection.route, data);
        if self.keeps_data && connection.sent.0.len() < KEPT_BYTES {
            connection.sent.0.extend(data);
        }

        let is_request = connection.unanswered.is_empty();
        let begins_message = is_request || !connection.forwarded_at.is_some_and(is_recent);
        self.volume.bytes += data.len();
        self.volume.requests += usize::from(is_request);

        let previous_records = connection.records;
        let records = connection.records.add(data);
        if let Some(number) = connection.latest.filter(|_| !begins_message) {
            self.messages[number - 1].records.extend(records);
            return None;
        }

        let preview = &data[..data.len().min(PREVIEW_BYTES)];
        connection.unanswered.push(self.messages.len());
        self.messages.push(Message {
            route: connection.route,
            sent_at: now,
            answered_at: None,
            preview: preview.to_vec(),
            length: tls::record_length(data).unwrap_or(data.len()),
            records,
            marks: Marks::of(connection.route, data.len(), preview),
            previous: connection.latest.replace(self.messages.len() + 1),
            previous_records,
        });
        Some(self.messages.len())
    }

    pub(super) fn forward(&mut self, connection: usize, now: Instant) {
        self.connections[connection].forwarded_at = Some(now);
    }

    /// Records data from the server.
    pub(super) fn answer(&mut self, connection: usize, now: Instant) {
        // A greeting, which some servers send first, answers nothing.
        if self.connections[connection].forwarded_at.is_some() {
            self.responses += 1;
        }
        self.settle(connection, now);
    }

    /// Records that the server will send nothing more.
    pub(super) fn close(&mut self, connection: usize, now: Instant) {
        self.connections[connection].is_closed = true;
        self.settle(connection, now);
    }

    /// Marks all open messages of a connection as answered.
    fn settle(&mut self, connection: usize, now: Instant) {
        for index in self.connections[connection].unanswered.drain(..) {
            self.messages[index].answered_at = Some(now);
        }
    }

    /// The data of each connection.
    pub(crate) fn sent(&self) -> Vec<Sent> {
        self.connections
            .iter()
            .map(|connection| connection.sent.clone())
            .collect()
    }

    pub(super) fn is_connection_closed(&self, connection: usize) -> bool {
        self.connections[connection].is_closed
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.connections
            .iter()
            .all(|connection| connection.is_closed)
    }

    /// Whether the servers have answered every message, or closed its connection.
    pub(crate) fn is_settled(&self) -> bool {
        self.connections
            .iter()
            .all(|connection| connection.unanswered.is_empty() || connection.is_closed)
    }

    pub(crate) fn is_answered(&self, number: usize) -> bool {
        let message = self.messages.get(number.wrapping_sub(1));
        message.is_some_and(|message| message.answered_at.is_some())
    }

    /// The number of the latest message, if it has had no answer for `time`.
    pub(crate) fn unanswered_latest(&self, time: Duration, now: Instant) -> Option<usize> {
        let latest = self.messages.last()?;
        let is_overdue = now.saturating_duration_since(latest.sent_at) >= time;
        (latest.answered_at.is_none() && is_overdue).then_some(self.messages.len())
    }

    /// Whether the worker sent nothing else until this message was answered. A driver's long poll is also
    /// unanswered for a long time, but the worker does not wait for it.
    pub(crate) fn waited_for(&self, number: usize) -> bool {
        let message = self.messages.get(number.wrapping_sub(1));
        let answered_at = message.and_then(|message| message.answered_at);
        let next = self.messages.get(number);
        answered_at.is_some_and(|at| next.is_none_or(|next| next.sent_at >= at))
    }

    pub(crate) fn uses(&self, route: usize) -> bool {
        self.messages.iter().any(|message| message.route == route)
    }

    pub(crate) fn uses_tls(&self, route: usize) -> bool {
        self.messages
            .iter()
            .any(|message| message.route == route && tls::begins_handshake(&message.preview))
    }
}

/// The messages of a run. `|` follows one that is answered, and `&` one that is not. `2:` selects a second connection.
#[cfg(test)]
pub(crate) fn messages(run: &str) -> Vec<Message> {
    let (mut traffic, mut now) = (Traffic::default(), Instant::now());
    let [first, second] = [traffic.open(0), traffic.open(0)];

    for text in run.split_inclusive(['|', '&']) {
        let (connection, data) = text
            .strip_prefix("2:")
            .map_or((first, text), |rest| (second, rest));
        traffic.receive(
            connection,
            data.trim_end_matches(['|', '&']).as_bytes(),
            now,
        );
        if text.ends_with('|') {
            traffic.answer(connection, now);
        }
        now += PAUSE;
    }
    traffic.messages
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock() -> impl Fn(u64) -> Instant {
        let start = Instant::now();
        move |milliseconds| start + Duration::from_millis(milliseconds)
    }

    fn send(traffic: &mut Traffic, connection: usize, at: Instant) -> Option<usize> {
        let number = traffic.receive(connection, b"data", at);
        traffic.forward(connection, at);
        number
    }

    #[test]
    fn a_message_ends_with_an_answer_or_a_pause() {
        let (mut traffic, at) = (Traffic::default(), clock());
        let connection = traffic.open(0);

        assert_eq!(send(&mut traffic, connection, at(0)), Some(1));
        assert_eq!(send(&mut traffic, connection, at(1)), None);
        traffic.answer(connection, at(2));
        assert_eq!(send(&mut traffic, connection, at(3)), Some(2));
        assert_eq!(send(&mut traffic, connection, at(100)), Some(3));

        assert_eq!(traffic.volume.requests, 2);
    }

    #[test]
    fn a_message_is_pipelined_only_directly_after_one_that_needs_no_answer() {
        let pipelined = |text| {
            let run = messages(text);
            is_pipelined(&run, run.len())
        };

        assert!(pipelined("begin&update"));
        assert!(!pipelined("begin|update"));
        assert!(!pipelined("begin&2:read|update"));
        assert!(!pipelined("update"));

        let mut after_work = messages("close&update");
        after_work[1].sent_at += MAX_PIPELINE_GAP;
        assert!(!is_pipelined(&after_work, 2));
    }

    /// A TLS record for each digit, which is its length. The other characters stay.
    fn encrypted(run: &str) -> String {
        let record = |character: char| match character.to_digit(10) {
            Some(length) => {
                let content = "#".repeat(length as usize);
                format!("\x17\x03\x03\0{}{content}", char::from_u32(length).unwrap())
            }
            None => character.to_string(),
        };
        run.chars().map(record).collect()
    }

    #[test]
    fn a_message_after_a_handshake_is_pipelined_unless_a_request_came_with_that() {
        let pipelined = |run| {
            let run = format!("\x14\x03\x03\0\x01#{}", encrypted(run));
            is_pipelined(&messages(&run), 2)
        };

        assert!(pipelined("7|5"));
        assert!(!pipelined("73|5"));
    }

    #[test]
    fn a_record_can_join_only_a_whole_message_that_it_has_arrived_with() {
        let (mut traffic, now) = (Traffic::default(), Instant::now());
        let connection = traffic.open(0);
        for data in ["12", "3", "45"] {
            traffic.receive(connection, encrypted(data).as_bytes(), now);
            traffic.forward(connection, now);
        }

        let mut joined = JoinedRecords::default();
        joined.note(&traffic.messages);

        let can_join = |run| can_join_predecessor(&messages(&encrypted(run)), 2, &joined);
        assert_eq!(["1|2", "2|3", "12|37", "1234|5"].map(can_join), [true; 4]);
        assert_eq!(["1|3", "2|1", "72|3", "x|2"].map(can_join), [false; 4]);
    }

    #[test]
    fn a_long_poll_is_no_wait() {
        let (mut traffic, at) = (Traffic::default(), clock());
        let (monitor, work) = (traffic.open(0), traffic.open(0));

        send(&mut traffic, monitor, at(0));
        assert_eq!(
            traffic.unanswered_latest(Duration::from_millis(500), at(500)),
            Some(1)
        );
        send(&mut traffic, work, at(600));
        traffic.answer(work, at(630));
        send(&mut traffic, work, at(640));
        traffic.close(monitor, at(900));

        assert!(!traffic.waited_for(1) && traffic.waited_for(2));
    }
}
