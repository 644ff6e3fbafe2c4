//! Reads answers in RESP2, which is what a server speaks unless the client asks for more.
//!
//! The library's parser has no limit on the size of an answer, and hides the cause of an I/O error,
//! such as a refused certificate.

use std::io::{self, BufRead, ErrorKind, Read as _};

use redis::Value;

use crate::store::net::{Allowance, Oversized};

/// The longest string or line, in bytes.
const MAX_STRING: usize = 8 << 20;
/// How deeply arrays may be nested. dblock's scripts need three levels.
const MAX_DEPTH: usize = 8;

const LINE_END: &[u8] = b"\r\n";

pub(super) fn read(input: &mut impl BufRead) -> io::Result<Value> {
    read_value(input, &mut Allowance::default(), 0)
}

fn read_value(
    input: &mut impl BufRead,
    allowance: &mut Allowance,
    depth: usize,
) -> io::Result<Value> {
    // Look at the type first, because another service may never send the end of a line.
    let mut kind = [0];
    input.read_exact(&mut kind).map_err(explain_end)?;

    match &kind {
        b":" => read_integer(input).map(Value::Int),
        b"+" | b"-" => {
            let line = [&kind[..], &read_line(input)?].concat();
            redis::parse_redis_value(&line).map_err(|_| invalid())
        }
        b"$" => match read_length(input)? {
            Some(length) => read_string(input, length).map(Value::BulkString),
            None => Ok(Value::Nil),
        },
        b"*" if depth < MAX_DEPTH => {
            let Some(length) = read_length(input)? else {
                return Ok(Value::Nil);
            };
            allowance.add_elements(length)?;
            (0..length)
                .map(|_| read_value(input, allowance, depth + 1))
                .collect::<io::Result<_>>()
                .map(Value::Array)
        }
        _ => Err(invalid()),
    }
}

/// Returns a line together with its end.
fn read_line(input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    input.take(MAX_STRING as u64).read_until(b'\n', &mut line)?;

    match line.last() {
        _ if line.ends_with(LINE_END) => Ok(line),
        Some(b'\n') => Err(invalid()),
        _ if line.len() == MAX_STRING => Err(Oversized::Bytes(MAX_STRING).into()),
        _ => Err(closed()),
    }
}

fn read_integer(input: &mut impl BufRead) -> io::Result<i64> {
    let line = read_line(input)?;
    String::from_utf8_lossy(&line)
        .trim()
        .parse()
        .map_err(|_| invalid())
}

/// Returns `None` for a negative length, which stands for nil.
fn read_length(input: &mut impl BufRead) -> io::Result<Option<usize>> {
    Ok(usize::try_from(read_integer(input)?).ok())
}

fn read_string(input: &mut impl BufRead, length: usize) -> io::Result<Vec<u8>> {
    if length > MAX_STRING {
        return Err(Oversized::Bytes(MAX_STRING).into());
    }

    let mut string = vec![0; length + LINE_END.len()];
    input.read_exact(&mut string).map_err(explain_end)?;
    if !string.ends_with(LINE_END) {
        return Err(invalid());
    }
    string.truncate(length);
    Ok(string)
}

fn explain_end(error: io::Error) -> io::Error {
    match error.kind() {
        ErrorKind::UnexpectedEof => closed(),
        _ => error,
    }
}

fn closed() -> io::Error {
    io::Error::new(ErrorKind::UnexpectedEof, "the server has closed it")
}

fn invalid() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the response is not from Redis")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> io::Result<Value> {
        read(&mut text.as_bytes())
    }

    #[test]
    fn answers_mean_the_same_as_for_the_library() {
        for text in [
            "+OK\r\n",
            "-READONLY no\r\n",
            ":-7\r\n",
            "$-1\r\n",
            "*-1\r\n",
            "$0\r\n\r\n",
            "*3\r\n$4\r\na\r\nb\r\n*0\r\n*1\r\n:1\r\n",
        ] {
            let expected = redis::parse_redis_value(text.as_bytes()).expect(text);
            assert_eq!(parse(text).expect(text), expected);
        }
    }

    #[test]
    fn broken_answers_are_errors() {
        let deep = "*1\r\n".repeat(100_000);
        for text in [
            "",
            "HTTP/1.1",
            ":x\r\n",
            ":1\n",
            "$2\r\nabc\r\n",
            "*2\r\n:1\r\n",
            &deep,
        ] {
            let error = parse(text).expect_err("it is broken");
            assert_eq!(Oversized::find(&error), None);
        }
    }

    #[test]
    fn the_elements_of_all_arrays_count_together() {
        let nested = |inner| format!("*1\r\n*{inner}\r\n{}", "$-1\r\n".repeat(inner));
        parse(&nested(999_999)).expect("a million elements");

        let error = parse(&nested(1_000_000)).expect_err("one too many");
        assert_eq!(Oversized::find(&error), Some(Oversized::Elements));
    }
}
