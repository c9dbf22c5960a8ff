//! The HTML report in a browser.

mod extended {
    use super::super::*;

    /// Runs an audit in a directory, and returns its standard output.
    fn audit(directory: &Path, args: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
        let output = command
            .arg("audit")
            .args(args)
            .current_dir(directory)
            .output()
            .unwrap();
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn the_report_has_the_text_reports_counts_and_filters_without_loss() {
        let repository = Path::new(env!("CARGO_MANIFEST_DIR"));
        let file = Path::new(env!("CARGO_TARGET_TMPDIR"))
            .join(format!("report-{}.html", std::process::id()));
        let text = audit(repository, &["examples"]);
        std::fs::write(&file, audit(repository, &["examples", "-o", "html"])).unwrap();
        let browser = Browser::start();
        browser.navigate(&format!("file://{}", file.display()));

        let line = |is_wanted: fn(&&str) -> bool| {
            text.lines()
                .find(is_wanted)
                .unwrap_or_else(|| panic!("{text}"))
        };
        let counts = line(|line| line.contains(" possible locks, "));
        browser.wait_for_all(&[
            counts,
            line(|line| line.starts_with("Read: ")),
            line(|line| line.starts_with("Not read: "))
                .trim_end_matches(" (--list-unread lists all)"),
        ]);
        let headline = browser.script("return document.querySelector('h1').textContent");
        assert!(
            headline.as_str().unwrap().contains("on trial"),
            "{headline}"
        );
        browser.screenshot("report");

        // Each heading counts what it lists.
        let sections = "[...document.querySelectorAll('section:not([hidden]), .list:not([hidden])')].map((part) => \
            [part.querySelector('h2').textContent, part.querySelectorAll('[data-n]:not([hidden])').length])";
        let whole = browser.script(&format!("return {sections}"));
        for section in whole.as_array().unwrap() {
            assert!(
                section[0]
                    .as_str()
                    .unwrap()
                    .ends_with(&format!(" {}", section[1])),
                "{whole}"
            );
        }
        assert!(whole.to_string().contains("Possible locks"), "{whole}");

        for words in ["unenforced report-writer", "Writer  CRITICAL report-"] {
            search(&browser, words);
            wait_for_locks(&browser, &["report-writer"]);
        }
        browser.click("//a[@id='count:trial']");
        wait_for_locks(&browser, &[]);
        browser.click("//a[text()='Show all']");
        browser.wait_for_value(sections, whole);

        assert_fits_a_phone_with_large_text(&browser, "report-phone");
        std::fs::remove_file(file).unwrap();
    }
}
