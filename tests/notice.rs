//! Tells whoever runs a plain `cargo test` what that leaves out.

#[expect(
    clippy::print_stderr,
    reason = "the message is all that this program is for"
)]
fn main() {
    eprintln!(
        "\nnote: 'cargo test' runs only the quick unit tests. For the rest, run tests/run.\n"
    );
}
