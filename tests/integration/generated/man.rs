//! Renders the pages as roff.

use clap_mangen::Man;
use roff::{Inline, Roff, bold, italic, roman};

use super::source::{Block, Page, Span, blocks, common_options, is_common, spans};

pub(super) fn page(page: &Page, all: &[Page]) -> String {
    let (name, command) = (&page.name, page.command.clone());
    let has_commands = command.has_subcommands();
    let has_common_options = command.get_arguments().any(is_common);
    let command = command.mut_args(|option| {
        let is_hidden = option.is_hide_set() || is_common(&option);
        option.hide(is_hidden)
    });
    let man = Man::new(command)
        .title(name.to_uppercase())
        .source(concat!("dblock ", env!("CARGO_PKG_VERSION")))
        .manual("dblock");

    let mut text = Vec::new();
    man.render_title(&mut text).expect("renders");
    // Hyphenation would split URLs and options, and justification would scatter them.
    text.extend(b".nh\n.ad l\n");
    man.render_name_section(&mut text).expect("renders");
    man.render_synopsis_section(&mut text).expect("renders");
    man.render_description_section(&mut text).expect("renders");
    text.extend(rest_of_description(page).bytes());
    if has_commands {
        man.render_subcommands_section(&mut text).expect("renders");
    }
    man.render_options_section(&mut text).expect("renders");
    if name == "dblock" {
        let common = Man::new(common_options());
        common.render_options_section(&mut text).expect("renders");
    }
    let mut text = String::from_utf8(text).expect("roff is text");

    let mut roff = Roff::new();
    if has_common_options {
        let pointer = include_str!("../../../man/sections/common-options.txt");
        sections(&mut roff, blocks(pointer));
    }
    sections(&mut roff, page.blocks());
    see_also(&mut roff, name, all);
    text.push_str(&roff.render());

    // The renderer explains its quoting in each part; once is enough.
    let prologue = ".ie \\n(.g .ds Aq \\(aq\n.el .ds Aq '\n";
    let mut parts = text.split(prologue);
    let first = parts.next().unwrap_or_default().to_owned();
    first + prologue + &parts.collect::<String>()
}

fn rest_of_description(page: &Page) -> String {
    let mut roff = Roff::new();
    let paragraphs = page.description();
    if !paragraphs.is_empty() {
        roff.control("PP", []);
        sections(&mut roff, paragraphs);
    }
    roff.render()
}

fn sections(roff: &mut Roff, blocks: Vec<Block<'_>>) {
    for block in blocks {
        match block {
            Block::Title(title) => roff.control("SH", [title]),
            Block::Subheading(heading) => roff.control("SS", [heading]),
            Block::Code(lines) => {
                roff.control("PP", [])
                    .control("RS", ["4"])
                    .control("EX", []);
                for line in lines {
                    roff.text([roman(line)]);
                }
                roff.control("EE", []).control("RE", [])
            }
            Block::Term(term, text) => roff
                .control("TP", [])
                .text([bold(term)])
                .text(inlines(text)),
            Block::Break => roff.control("PP", []),
            Block::Text(text) => roff.text(inlines(text)),
        };
    }
}

fn inlines(text: &str) -> Vec<Inline> {
    let inlines = spans(text).map(|span| match span {
        Span::Plain(words) => roman(words),
        Span::Bold(words) => bold(words),
    });
    inlines.collect()
}

fn see_also(roff: &mut Roff, name: &str, all: &[Page]) {
    roff.control("SH", ["SEE ALSO"]);
    let mut inlines = Vec::new();
    for Page { name: other, .. } in all {
        if other != name {
            if !inlines.is_empty() {
                inlines.push(roman(", "));
            }
            inlines.push(italic(other));
            inlines.push(roman("(1)"));
        }
    }
    roff.text(inlines);
}
