//! The HTML shell shared by all pages: stylesheet, script and Content-Security-Policy.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use super::html::text;

/// The content of `style.css`.
pub const STYLE: &str = include_str!("style.css");
/// The content of `script.js`.
pub const SCRIPT: &str = include_str!("script.js");

/// The delivery mode of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PageMode {
    /// A single self-contained file.
    File,
    /// A paginated page from a server that also provides `style.css`, `script.js` and the `changes` event
    /// stream.
    Served,
}

/// The Content-Security-Policy: the page's own style and script, and nothing from elsewhere.
pub fn content_security_policy(mode: PageMode) -> String {
    let hash = |text: &str| BASE64_STANDARD.encode(Sha256::digest(text));
    match mode {
        PageMode::File => format!(
            "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; \
             img-src data:; base-uri 'none'; form-action 'none'",
            hash(STYLE),
            hash(SCRIPT)
        ),
        PageMode::Served => {
            "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; \
             img-src data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
                .to_owned()
        }
    }
}

/// Renders a complete page.
pub fn render(title: &str, mode: PageMode, header: &Markup, content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                @if mode == PageMode::File {
                    meta http-equiv="Content-Security-Policy" content=(content_security_policy(mode));
                }
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta name="referrer" content="no-referrer";
                link rel="icon" href="data:,";
                title { (text(title)) }
                @if mode == PageMode::File {
                    style { (PreEscaped(STYLE)) }
                    script type="module" { (PreEscaped(SCRIPT)) }
                } @else {
                    link rel="stylesheet" href="style.css";
                    script type="module" src="script.js" {}
                }
            }
            body data-live[mode == PageMode::Served] {
                header {
                    p.brand { b.icon { "fencedlock" } " " span id="live" role="status" {} }
                    @if mode == PageMode::Served {
                        noscript { p.notice { "Without JavaScript, this page does not update, and so is never green." } }
                    }
                    (header)
                }
                main id="main" { (content) }
            }
        }
        "\n"
    }
}

/// Renders the page for a browser that is not logged in, and so cannot load the stylesheet.
pub(crate) fn login_required() -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            meta charset="utf-8";
            title { "fencedlock" }
            p {
                "Only the user who started " code { "fencedlock ui" } " can open this page. "
                "Use the last URL that it printed, or restart it."
            }
            p { a href="?" { "Try again" } }
        }
    }
}
