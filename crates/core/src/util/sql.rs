//! Renders PostgreSQL templates in a single pass, so that names chosen by users never become SQL or psql
//! commands.
//!
//! Templates are part of the source code. Values are complete SQL fragments, in which the caller has quoted
//! users' text with `escape_identifier` or `escape_literal`. Quoting alone is not enough: a quoted name can
//! still look like a placeholder, or end the comment or dollar quote around it. This module handles those
//! cases.

/// Replaces each placeholder, such as `@table@`, with its value. Inserted text is not scanned again, so a
/// rendered template can be a value of another one. Never use it as a template.
///
/// | position of the placeholder | result |
/// |---|---|
/// | code | the value |
/// | `-- comment` | the value, with control characters escaped |
/// | `$tag$ code $tag$` | as above; the tag is changed if a value would end the quote |
/// | `'string'`, `"identifier"`, `/* comment */` | not replaced: concatenate the value, or pass it to
/// `format()` as an argument |
///
/// Where several placeholders match, the longest one is used.
pub fn render(template: &str, values: &[(impl AsRef<str>, impl AsRef<str>)]) -> String {
    let values: Vec<_> = values
        .iter()
        .map(|(placeholder, value)| (placeholder.as_ref(), value.as_ref()))
        .collect();
    // PostgreSQL cannot store NUL. psql would drop the rest of the line, including a closing quote.
    render_code(template, &values).replace('\0', "\u{fffd}")
}

/// Escapes control characters, so that the text cannot end a `--` comment.
pub(crate) fn comment_text(text: &str) -> String {
    text.chars()
        .map(|c| {
            if c.is_control() {
                c.escape_default().to_string()
            } else {
                c.to_string()
            }
        })
        .collect()
}

/// Placeholders and their values.
type Values<'a> = [(&'a str, &'a str)];

fn render_code(template: &str, values: &Values<'_>) -> String {
    let mut sql = String::with_capacity(template.len());
    let mut rest = template;

    while let Some(start) = rest.bytes().position(may_start_special_text) {
        sql.push_str(&rest[..start]);
        rest = &rest[start..];

        let consumed = if let Some((placeholder, value)) = leading_placeholder(rest, values) {
            sql.push_str(value);
            placeholder.len()
        } else if rest.starts_with("--") {
            let end = rest.find('\n').unwrap_or(rest.len());
            sql.push_str(&render_comment(&rest[..end], values));
            end
        } else if let Some((tag, body)) = leading_dollar_quote(rest) {
            sql.push_str(&dollar_quote(tag, &render_code(body, values)));
            body.len() + 2 * tag.len()
        } else if let Some(quoted) = leading_quoted_text(rest) {
            debug_assert!(
                !values
                    .iter()
                    .any(|(placeholder, _)| quoted.contains(placeholder)),
                "placeholder inside quotes: {quoted}"
            );
            sql.push_str(quoted);
            quoted.len()
        } else {
            sql.push_str(&rest[..1]);
            1
        };
        rest = &rest[consumed..];
    }

    sql + rest
}

/// Whether a placeholder, a comment or a quote can begin with this byte.
const fn may_start_special_text(byte: u8) -> bool {
    matches!(byte, b'@' | b'-' | b'/' | b'$' | b'\'' | b'"')
}

fn render_comment(comment: &str, values: &Values<'_>) -> String {
    let mut rendered = String::new();
    let mut rest = comment;
    while let Some(start) = rest.find('@') {
        let (placeholder, value) =
            leading_placeholder(&rest[start..], values).unwrap_or(("@", "@"));
        rendered.push_str(&rest[..start]);
        rendered.push_str(&comment_text(value));
        rest = &rest[start + placeholder.len()..];
    }
    rendered + rest
}

fn leading_placeholder<'a>(text: &str, values: &Values<'a>) -> Option<(&'a str, &'a str)> {
    if !text.starts_with('@') {
        return None;
    }
    values
        .iter()
        .copied()
        .filter(|(placeholder, _)| text.starts_with(placeholder))
        .max_by_key(|(placeholder, _)| placeholder.len())
}

/// The tag, including its dollar signs, and the body of the dollar quote at the start of `text`.
fn leading_dollar_quote(text: &str) -> Option<(&str, &str)> {
    let after_name = text
        .strip_prefix('$')?
        .trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
    let after_tag = after_name.strip_prefix('$')?;
    let tag = &text[..text.len() - after_tag.len()];
    Some((tag, after_tag.split_once(tag)?.0))
}

/// The string, quoted identifier or block comment at the start of `text`. A doubled quote reads as two
/// adjacent strings, with the same result. Templates use neither `\'` nor nested block comments.
fn leading_quoted_text(text: &str) -> Option<&str> {
    let (open, close) = [("'", "'"), ("\"", "\""), ("/*", "*/")]
        .into_iter()
        .find(|(open, _)| text.starts_with(open))?;
    let length = text[open.len()..].find(close)?;
    Some(&text[..open.len() + length + close.len()])
}

/// Quotes `body` with the preferred tag, or with a longer one if the quote would end early.
fn dollar_quote(preferred_tag: &str, body: &str) -> String {
    let mut tag = preferred_tag.to_owned();
    // The end of the body and the start of the closing tag can also form a tag.
    while format!("{body}{tag}").find(&tag) != Some(body.len()) {
        tag.insert(tag.len() - 1, '_');
    }
    format!("{tag}{body}{tag}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_stays_inside_the_construct_around_it() {
        for (template, value, expected) in [
            ("select @a@, @b@", "'@b@'", "select '@b@', B"),
            ("select @a@.@b@, @a@", "A", "select AB, A"),
            (
                "select '@' || @a@ || '@', x @> $1",
                "A",
                "select '@' || A || '@', x @> $1",
            ),
            (
                "-- it's @a@ @…@\n@a@",
                "'\r\n'",
                "-- it's '\\r\\n' @…@\n'\r\n'",
            ),
            (
                "select '--', '$$', /* it's */ @a@, '$$'",
                "'\n$$'",
                "select '--', '$$', /* it's */ '\n$$', '$$'",
            ),
            ("do $x$ @a@ $x$", "A", "do $x$ A $x$"),
            ("do $x$ @a@ $x$", "'$x$ $x_$'", "do $x__$ '$x$ $x_$' $x__$"),
            ("do $$ -- @a@$$", "$", "do $_$ -- $$_$"),
            (
                "do $x$ $y$ @a@ $y$ $x$",
                "'$x$y$'",
                "do $x_$ $y_$ '$x$y$' $y_$ $x_$",
            ),
            ("select @a@", "'\0'", "select '\u{fffd}'"),
        ] {
            assert_eq!(
                render(template, &[("@a@", value), ("@b@", "B"), ("@a@.@b@", "AB")]),
                expected
            );
        }
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "placeholder inside quotes")]
    fn a_placeholder_in_a_format_string_is_a_template_bug() {
        render("select format('drop table @a@')", &[("@a@", "\"%s'\"")]);
    }
}
