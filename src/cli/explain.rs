//! `fencedlock explain`: says what a name in a status, an error or an audit means, and what to do about it.

use std::io::{self, Write};

use fencedlock_audit::table;
use fencedlock_catalog::findings::{
    glossary,
    glossary::{Entry, Kind},
};
use fencedlock_core::util::text::shorten;
use textwrap::{Options, WordSeparator, WordSplitter, core::Word};

use super::failure::Failure;

/// The width at which paragraphs are wrapped.
const WIDTH: usize = 100;
/// The maximum length of a meaning in the list of all names, in bytes.
const MAX_SUMMARY: usize = 80;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// A verdict, reason, limit, condition, audit rule, SQLSTATE or MySQL error number, in any case (default:
    /// list all names)
    name: Option<String>,
}

pub(super) fn run(args: &Args) -> Result<u8, Failure> {
    let text = match &args.name {
        Some(name) => explain(name)?,
        None => list(),
    };
    write!(io::stdout(), "{text}")?;
    Ok(0)
}

fn list() -> String {
    let row = |entry: Entry| {
        vec![
            entry.name.to_owned(),
            entry.kind.label().to_owned(),
            shorten(&plain(entry.meaning), MAX_SUMMARY),
        ]
    };
    table::render(
        &["NAME", "KIND", "MEANING"],
        &glossary::all().map(row).collect::<Vec<_>>(),
    ) + "\n"
}

fn explain(name: &str) -> Result<String, Failure> {
    let entries = glossary::lookup(name);
    if entries.is_empty() {
        let next_step = match glossary::suggestions(name).as_slice() {
            [] => "List all names with: fencedlock explain".to_owned(),
            names => format!("Did you mean {}?", names.join(", ")),
        };
        return Err(Failure::Other(format!(
            "there is no explanation for {name:?}. {next_step}"
        )));
    }

    Ok(entries.iter().map(render).collect::<Vec<_>>().join("\n"))
}

fn render(entry: &Entry) -> String {
    if entry.kind == Kind::Rule {
        return entry.advice.to_owned();
    }

    let number = entry
        .mysql_error()
        .map_or_default(|number| format!(", MySQL error {number}"));
    let mut text = format!("{} ({}{number})\n\n", entry.name, entry.kind.label());

    let mut is_code = false;
    for line in format!("{}\n\n{}", entry.meaning, entry.advice)
        .trim_end()
        .lines()
    {
        if line.starts_with("```") {
            is_code = !is_code;
        } else {
            let line = if is_code {
                format!("    {line}")
            } else {
                wrap(&plain(line))
            };
            text.extend([line.as_str(), "\n"]);
        }
    }

    text
}

/// Removes Markdown's emphasis, and replaces each link with its text.
fn plain(markdown: &str) -> String {
    let mut text = markdown.replace("**", "");
    while let Some((before, after)) = text.split_once("](")
        && let (Some((start, label)), Some((_, end))) =
            (before.rsplit_once('['), after.split_once(')'))
    {
        text = [start, label, end].concat();
    }
    text
}

/// Wraps a paragraph or a list item. Text in backticks stays on one line, so that a command can be copied.
fn wrap(paragraph: &str) -> String {
    let indent = if paragraph.starts_with("- ") {
        "  "
    } else {
        ""
    };

    let options = Options::new(WIDTH)
        .subsequent_indent(indent)
        .word_separator(WordSeparator::Custom(words))
        .word_splitter(WordSplitter::NoHyphenation)
        .break_words(false);
    textwrap::fill(paragraph, options)
}

/// Splits a line at the spaces outside backticks.
fn words(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let mut is_quoted = false;
    let words = line.split_inclusive(move |c| {
        is_quoted ^= c == '`';
        c == ' ' && !is_quoted
    });
    Box::new(words.map(Word::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_write_leads_to_the_command_for_each_situation() {
        let text = explain("fl001").unwrap();
        assert_eq!(explain("30001").unwrap(), text);
        let mut rest = text.as_str();
        for expected in [
            "FL001 (SQLSTATE, MySQL error 30001)",
            "development or tests?",
            "fencedlock guard open-copy",
            "production? Do not open or remove the guard",
            "fencedlock recover LOCK",
            "WriteBoundary deleted",
            "fencedlock guard remove BOUNDARY",
        ] {
            rest = rest
                .split_once(expected)
                .unwrap_or_else(|| panic!("{expected:?} is missing in\n{text}"))
                .1;
        }
    }

    #[test]
    fn every_text_fits_a_terminal_and_names_no_file() {
        for entry in glossary::all().filter(|entry| entry.kind != Kind::Rule) {
            let text = render(&entry);
            assert!(
                text.lines().all(|line| line.chars().count() <= WIDTH),
                "{text}"
            );
            assert!(
                !["](", ".md", "**", "```"]
                    .iter()
                    .any(|markup| text.contains(markup)),
                "{text}"
            );
        }
    }

    #[test]
    fn an_unknown_name_gets_a_next_step() {
        assert!(
            explain("ProofExpird")
                .unwrap_err()
                .to_string()
                .contains("Did you mean ProofExpired")
        );
        assert!(
            explain("teapot")
                .unwrap_err()
                .to_string()
                .ends_with("fencedlock explain")
        );
    }
}
