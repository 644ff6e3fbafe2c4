//! HTTP requests and responses. The connection, with its deadline and TLS, comes from
//! `store/net`, so the library only works on buffers.

use std::io::{self, Read, Write};

use ureq_proto::client::state::{RecvBody, RecvResponse};
use ureq_proto::client::{Call, RecvBodyResult, RecvResponseResult, SendRequestResult};
use ureq_proto::http::{Request, header};
use ureq_proto::{BodyMode, Error};

use crate::store::Secret;
use crate::store::net::{Allowance, Oversized};

/// Room for the fixed part of a request's head.
const HEAD_CAPACITY: usize = 1024;

/// The longest head of an answer. A head is parsed from its start each time that more of it arrives.
const MAX_HEAD: usize = 1 << 20;

/// An answer whose body is read piece by piece.
#[derive(Debug)]
pub(super) struct HttpResponse {
    pub(super) status: u16,
    /// When the server began to answer, by its own clock, as in `Date`.
    pub(super) date: Option<String>,
    body: Option<Call<RecvBody>>,
    /// Received bytes that are not parsed yet.
    input: Vec<u8>,
    allowance: Allowance,
}

/// Sends a JSON text, and reads the head of the answer.
pub(super) fn post(
    stream: &mut (impl Read + Write),
    url: &str,
    headers: &[(&str, Secret)],
    text: &str,
) -> io::Result<HttpResponse> {
    let call = send_request(stream, url, headers, text)?;
    read_head(stream, call)
}

fn send_request(
    stream: &mut impl Write,
    url: &str,
    headers: &[(&str, Secret)],
    text: &str,
) -> io::Result<Call<RecvResponse>> {
    let mut builder = Request::post(url)
        .header(header::CONTENT_TYPE, "application/json")
        .header(header::CONTENT_LENGTH, text.len());
    let mut room = HEAD_CAPACITY + url.len() + text.len();
    for (name, value) in headers {
        builder = builder.header(*name, value.reveal());
        room += value.reveal().len();
    }
    let request = builder.body(()).map_err(|_| io::ErrorKind::InvalidData)?;

    let mut call = Call::new(request).map_err(invalid_response)?.proceed();
    let mut output = vec![0; room];
    let head_length = call.write(&mut output).map_err(invalid_response)?;
    let Some(SendRequestResult::SendBody(mut call)) = call.proceed().map_err(invalid_response)?
    else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    let (_, body_length) = call
        .write(text.as_bytes(), &mut output[head_length..])
        .map_err(invalid_response)?;

    stream.write_all(&output[..head_length + body_length])?;
    stream.flush()?;
    call.proceed().ok_or(io::ErrorKind::InvalidInput.into())
}

fn read_head(stream: &mut impl Read, mut call: Call<RecvResponse>) -> io::Result<HttpResponse> {
    let mut input = Vec::new();
    let answer = loop {
        let (used, answer) = call.try_response(&input, false).map_err(invalid_response)?;
        input.drain(..used);
        if let Some(answer) = answer {
            break answer;
        }
        if input.len() > MAX_HEAD {
            return Err(Oversized::Bytes(MAX_HEAD).into());
        }
        if used == 0 && !receive(stream, &mut input)? {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    };

    let date = answer
        .headers()
        .get(header::DATE)
        .and_then(|date| date.to_str().ok())
        .map(str::to_owned);
    let body = match call.proceed() {
        Some(RecvResponseResult::RecvBody(body)) => Some(body),
        _ => None,
    };
    Ok(HttpResponse {
        status: answer.status().as_u16(),
        date,
        body,
        input,
        allowance: Allowance::default(),
    })
}

/// Counts the elements and members in a piece of JSON, by the characters that precede them. Keys and
/// values are in Base64, which has none of these.
fn count_json_elements(piece: &[u8]) -> usize {
    piece
        .iter()
        .filter(|byte| matches!(byte, b'[' | b'{' | b','))
        .count()
}

fn invalid_response(_: Error) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the response is not valid HTTP")
}

/// Reads more. Returns whether there was any.
fn receive(stream: &mut impl Read, input: &mut Vec<u8>) -> io::Result<bool> {
    let mut buffer = [0; 16 * 1024];
    let length = stream.read(&mut buffer)?;
    input.extend(&buffer[..length]);
    Ok(length > 0)
}

impl HttpResponse {
    /// Appends the next piece of the body. Returns whether there was one.
    pub(super) fn read_piece(
        &mut self,
        stream: &mut impl Read,
        to: &mut Vec<u8>,
    ) -> io::Result<bool> {
        while let Some(body) = &mut self.body {
            let ends_with_connection = body.body_mode() == BodyMode::CloseDelimited;
            let mut piece = vec![0; self.input.len()];
            let (used, length) = body
                .read(&self.input, &mut piece)
                .map_err(invalid_response)?;
            self.input.drain(..used);
            self.allowance
                .add_elements(count_json_elements(&piece[..length]))?;
            to.extend(&piece[..length]);

            if length > 0 {
                return Ok(true);
            }
            if body.can_proceed() && !ends_with_connection {
                return Ok(false);
            }

            if used == 0 && !receive(stream, &mut self.input)? {
                return if ends_with_connection {
                    Ok(false)
                } else {
                    Err(io::ErrorKind::UnexpectedEof.into())
                };
            }
        }
        Ok(false)
    }

    /// Returns the whole body, and whether the connection can be used again.
    pub(super) fn read_body(mut self, stream: &mut impl Read) -> io::Result<(Vec<u8>, bool)> {
        let mut all = Vec::new();
        while self.read_piece(stream, &mut all)? {}

        let stays = match self.body.and_then(Call::<RecvBody>::proceed) {
            Some(RecvBodyResult::Cleanup(call)) => !call.must_close_connection(),
            _ => false,
        };
        Ok((all, stays))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers with a text, a few bytes at a time.
    struct Wire {
        sent: Vec<u8>,
        answer: &'static [u8],
    }

    impl Read for Wire {
        fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
            let length = into.len().min(7);
            self.answer.read(&mut into[..length])
        }
    }

    impl Write for Wire {
        fn write(&mut self, from: &[u8]) -> io::Result<usize> {
            self.sent.write(from)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn ask(answer: &'static str) -> io::Result<(u16, String, bool)> {
        let mut wire = Wire {
            sent: Vec::new(),
            answer: answer.as_bytes(),
        };
        let answer = post(
            &mut wire,
            "http://h:1/v3/kv/txn",
            &[("authorization", Secret::new("t.1".into()))],
            "{\"a\":1}",
        )?;
        let sent = String::from_utf8_lossy(&wire.sent).to_lowercase();
        assert!(sent.starts_with("post /v3/kv/txn http/1.1\r\n"), "{sent}");
        assert!(sent.contains("host: h:1\r\n") && sent.contains("authorization: t.1\r\n"));
        assert!(sent.ends_with("\r\n\r\n{\"a\":1}"), "{sent}");
        let status = answer.status;
        let (body, stays) = answer.read_body(&mut wire)?;
        Ok((status, String::from_utf8_lossy(&body).into_owned(), stays))
    }

    #[test]
    fn reads_each_response_format() {
        let sized = ask("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
        assert_eq!(sized.expect("an answer"), (200, "{}".into(), true));
        let in_chunks = ask(
            "HTTP/1.1 404 Not Found\r\nTrailer: X\r\nTransfer-Encoding: chunked\r\n\r\n\
             3\r\n{\"a\r\n4\r\n\":1}\r\n0\r\nX: y\r\n\r\n",
        );
        let in_chunks = in_chunks.expect("an answer");
        assert_eq!(in_chunks, (404, "{\"a\":1}".into(), true));
        let closed = ask("HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request\n");
        let closed = closed.expect("an answer");
        assert_eq!(closed, (400, "Client sent an HTTP request\n".into(), false));
        let last = ask("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}");
        assert_eq!(last.expect("an answer"), (200, "{}".into(), false));
    }

    #[test]
    fn rejects_truncated_response() {
        for half in [
            "",
            "HTTP/1.1 200 OK\r\nContent-",
            "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n",
            "SSH-2.0-OpenSSH_9.2\r\n",
        ] {
            assert!(ask(half).is_err(), "{half:?}");
        }
    }
}
