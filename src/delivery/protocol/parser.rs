//! Splits the receiving script's output into lines and frames.
//!
//! The machine is untrusted: every size is limited, and invalid input ends the exchange.

use super::message::{FrameKind, Message, frame, message, sanitize};

/// The script's greeting, with the protocol version.
const HELLO: &str = "grid-receive 1";
const MAX_LINE_BYTES: usize = 8 * 1024;
const MAX_TOTAL_LINE_BYTES: usize = 1024 * 1024;
const MAX_TOTAL_FRAME_BYTES: usize = 16 * 1024 * 1024;
/// The limit on a login shell's output before the greeting.
const MAX_LOGIN_OUTPUT_BYTES: usize = 64 * 1024;
/// Invalid or oversized output from a machine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProtocolError {
    #[error("a line is longer than {MAX_LINE_BYTES} bytes")]
    LongLine,
    #[error("the machine's output exceeds {MAX_TOTAL_LINE_BYTES} bytes")]
    OutputTooLarge,
    #[error("frames exceed the total limit of {MAX_TOTAL_FRAME_BYTES} bytes")]
    LongFrame,
    #[error("a frame does not match its declared length")]
    Frame,
    #[error(
        "the login printed more than {MAX_LOGIN_OUTPUT_BYTES} bytes before the remote script started; last line: {0}"
    )]
    Noise(String),
    #[error("invalid message from the machine: {0}")]
    Line(String),
}

/// An incremental parser.
#[derive(Debug, Default)]
pub(super) struct Parser {
    bytes: Vec<u8>,
    /// The offset of the first unread byte.
    at: usize,
    /// The offset at which the search for a newline resumes.
    searched: usize,
    begun: bool,
    noise: usize,
    lines: usize,
    frames: usize,
    frame: Option<(FrameKind, usize)>,
}

impl Parser {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        if self.at > 0 && self.at == self.bytes.len() {
            self.bytes.clear();
            self.at = 0;
            self.searched = 0;
        }
        self.bytes.extend_from_slice(bytes);
    }

    /// The next message; `None` if more input is needed. Errors are not recoverable.
    pub(super) fn next(&mut self) -> Result<Option<Message>, ProtocolError> {
        if let Some((framed, size)) = self.frame.take() {
            return self.frame(framed, size);
        }
        let unread = self.bytes.get(self.at..).unwrap_or_default();
        let skip = self.searched.saturating_sub(self.at).min(unread.len());
        let Some(found) = unread
            .get(skip..)
            .and_then(|rest| rest.iter().position(|&b| b == b'\n'))
        else {
            self.searched = self.bytes.len();
            if unread.len() > MAX_LINE_BYTES {
                return Err(ProtocolError::LongLine);
            }
            return Ok(None);
        };
        let length = skip.saturating_add(found);
        if length > MAX_LINE_BYTES {
            return Err(ProtocolError::LongLine);
        }
        self.lines = self.lines.saturating_add(length).saturating_add(1);
        if self.lines > MAX_TOTAL_LINE_BYTES {
            return Err(ProtocolError::OutputTooLarge);
        }
        let line = String::from_utf8_lossy(unread.get(..length).unwrap_or_default()).into_owned();
        self.at = self.at.saturating_add(length).saturating_add(1);
        self.searched = self.at;
        if self.at > MAX_TOTAL_LINE_BYTES {
            self.bytes.drain(..self.at);
            (self.at, self.searched) = (0, 0);
        }
        if !self.begun {
            return self.before(&line).map(Some);
        }
        if let Some(rest) = line.strip_prefix("frame ") {
            let (framed, size) = frame(rest).ok_or_else(|| ProtocolError::Line(sanitize(&line)))?;
            self.frames = self.frames.saturating_add(size);
            if self.frames > MAX_TOTAL_FRAME_BYTES {
                return Err(ProtocolError::LongFrame);
            }
            return self.frame(framed, size);
        }
        message(&line)
            .map(Some)
            .ok_or_else(|| ProtocolError::Line(sanitize(&line)))
    }

    fn before(&mut self, line: &str) -> Result<Message, ProtocolError> {
        if line == HELLO {
            self.begun = true;
            return Ok(Message::Hello);
        }
        self.noise = self.noise.saturating_add(line.len()).saturating_add(1);
        if self.noise > MAX_LOGIN_OUTPUT_BYTES {
            return Err(ProtocolError::Noise(sanitize(line)));
        }
        Ok(Message::Noise(sanitize(line)))
    }

    fn frame(&mut self, framed: FrameKind, size: usize) -> Result<Option<Message>, ProtocolError> {
        let end = self.at.saturating_add(size);
        let Some(&after) = self.bytes.get(end) else {
            self.frame = Some((framed, size));
            return Ok(None);
        };
        if after != b'\n' {
            return Err(ProtocolError::Frame);
        }
        let bytes = self.bytes.get(self.at..end).unwrap_or_default().to_vec();
        self.at = end.saturating_add(1);
        self.searched = self.at;
        Ok(Some(Message::Frame(framed, bytes)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::message::FinalStatus;
    use super::*;
    use crate::types::ServiceName;

    fn read(bytes: &[u8]) -> Result<Vec<Message>, ProtocolError> {
        let mut parser = Parser::default();
        parser.push(bytes);
        let mut messages = Vec::new();
        while let Some(message) = parser.next()? {
            messages.push(message);
        }
        Ok(messages)
    }

    fn after_hello(rest: &[u8]) -> Result<Vec<Message>, ProtocolError> {
        let mut bytes = b"grid-receive 1\n".to_vec();
        bytes.extend_from_slice(rest);
        read(&bytes).map(|mut messages| messages.split_off(1))
    }

    #[test]
    fn login_shell_output_before_greeting_is_noise() {
        assert_eq!(
            read(b"Welcome\nend applied\ngrid-receive 1\nend applied\n").unwrap(),
            [
                Message::Noise("Welcome".into()),
                Message::Noise("end applied".into()),
                Message::Hello,
                Message::End(FinalStatus::Applied)
            ]
        );
        let flood = read("x\n".repeat(MAX_LOGIN_OUTPUT_BYTES).as_bytes());
        assert_eq!(flood, Err(ProtocolError::Noise("x".into())));
    }

    #[test]
    fn escape_sequences_and_invalid_utf8_are_replaced() {
        assert_eq!(
            after_hello(b"out web \x1b[31mred\x07\xff\xc2\x9b\xe2\x80\xae\n").unwrap(),
            [Message::Out {
                overwritten: 0,
                service: ServiceName::new("web").unwrap(),
                line: "\u{fffd}[31mred\u{fffd}\u{fffd}\u{fffd}\u{fffd}".into()
            }]
        );
    }

    #[test]
    fn frame_payload_is_not_parsed_as_lines() {
        let web = ServiceName::new("web").unwrap();
        assert_eq!(
            after_hello(b"frame list web 12\nend applied\n\nend refused\n").unwrap(),
            [
                Message::Frame(FrameKind::List(web), b"end applied\n".to_vec()),
                Message::End(FinalStatus::Refused)
            ]
        );
        assert_eq!(
            after_hello(b"frame manifest - 1\nxx\n"),
            Err(ProtocolError::Frame)
        );
        assert_eq!(
            after_hello(b"frame manifest - 99999999\n"),
            Err(ProtocolError::LongFrame)
        );
    }

    #[test]
    fn malformed_protocol_lines_are_rejected() {
        for line in [
            "end",
            "end won",
            "applied ../x",
            "loaded",
            "loaded broker twice",
            "step APPLY web 3",
            "step apply web",
            "step apply web -3",
            "hello",
            "want",
            "current 12",
            "busy now",
            "differing some",
            "fail apply web",
            "code",
            "code exit-x",
            "frame list - 3",
        ] {
            let bytes = format!("{line}\n");
            assert!(after_hello(bytes.as_bytes()).is_err(), "{line}");
        }
    }

    #[test]
    fn oversized_line_or_output_is_rejected() {
        assert_eq!(after_hello(&[b'x'; 9000]), Err(ProtocolError::LongLine));
        let many = "note x\n".repeat(200_000);
        assert_eq!(
            after_hello(many.as_bytes()),
            Err(ProtocolError::OutputTooLarge)
        );
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(chunks in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 0..20)) {
            let mut parser = Parser::default();
            parser.push(b"grid-receive 1\n");
            for chunk in chunks {
                parser.push(&chunk);
                while let Ok(Some(_)) = parser.next() {}
            }
        }

        #[test]
        fn parsing_is_independent_of_chunk_boundaries(
            lines in prop::collection::vec("(step|out|fail|frame|end|applied|loaded|note|log|want|token)( [ -~é\u{1b}]{0,12}| web| -| [0-9]{1,3}){0,4}", 0..20),
            cut in 1_usize..40,
        ) {
            let mut bytes = b"grid-receive 1\n".to_vec();
            for line in lines {
                bytes.extend_from_slice(line.as_bytes());
                bytes.push(b'\n');
            }
            let whole = collect(&[&bytes]);
            let pieces: Vec<&[u8]> = bytes.chunks(cut).collect();
            prop_assert_eq!(whole, collect(&pieces));
        }
    }

    fn collect(pieces: &[&[u8]]) -> Vec<Result<Message, ProtocolError>> {
        let mut parser = Parser::default();
        let mut all = Vec::new();
        for piece in pieces {
            parser.push(piece);
            loop {
                match parser.next() {
                    Ok(Some(message)) => all.push(Ok(message)),
                    Ok(None) => break,
                    Err(error) => {
                        all.push(Err(error));
                        return all;
                    }
                }
            }
        }
        all
    }
}
