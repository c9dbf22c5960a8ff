//! Recognises `fencedlock run --lock NAME` in a container's command line, also inside a shell script.

/// The lock that one `fencedlock run` acquires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunLock {
    /// `None` if it is only known at run time.
    pub name: Option<String>,
    /// The value of `--namespace`.
    pub namespace: Option<String>,
}

/// `arguments` are a container's `command` and `args`.
pub(crate) fn parse(arguments: &[impl AsRef<str>]) -> Box<[RunLock]> {
    if !arguments
        .iter()
        .any(|argument| argument.as_ref().contains("fencedlock"))
    {
        return Box::default();
    }

    let lines = arguments
        .iter()
        .flat_map(|argument| argument.as_ref().lines());
    let words: Vec<_> = lines
        .filter(|line| !line.trim_start().starts_with('#'))
        .flat_map(|line| line.split(|c: char| c.is_whitespace() || ";&|".contains(c)))
        .filter(|word| !["", "\\"].contains(word))
        .collect();

    let is_run =
        |at: &usize| words[at - 1].rsplit('/').next() == Some("fencedlock") && words[*at] == "run";
    let run_lock = |at: usize| lock_of_run(&words[at + 1..]);

    (1..words.len())
        .filter(is_run)
        .filter_map(run_lock)
        .collect()
}

/// Reads `--lock` and `--namespace` from the words after `fencedlock run`.
fn lock_of_run(words: &[&str]) -> Option<RunLock> {
    let flags: Vec<_> = words
        .iter()
        .copied()
        .take_while(|word| *word != "--")
        .collect();
    let name = value(&flags, "--lock")?;
    let namespace = value(&flags, "--namespace").or_else(|| value(&flags, "-n"));

    let is_known = |text: &&str| !text.contains(['$', '`']);
    Some(RunLock {
        name: (is_known(&name) && namespace.iter().all(is_known)).then(|| name.to_owned()),
        namespace: namespace.map(str::to_owned),
    })
}

/// The value of `flag VALUE` or `flag=VALUE`, without shell quotes.
fn value<'a>(words: &[&'a str], flag: &str) -> Option<&'a str> {
    let found = words
        .iter()
        .enumerate()
        .find_map(|(at, word)| match word.strip_prefix(flag)? {
            "" => words.get(at + 1).copied(),
            rest => rest.strip_prefix('='),
        });
    found.map(|text| text.trim_matches(['"', '\'']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_is_recognised_in_lists_and_scripts() {
        let lock = |name: Option<&str>, namespace: Option<&str>| RunLock {
            name: name.map(str::to_owned),
            namespace: namespace.map(str::to_owned),
        };
        for (arguments, expected) in [
            (
                &[
                    "/opt/fencedlock/fencedlock",
                    "run",
                    "--lock",
                    "a",
                    "--",
                    "x",
                ][..],
                vec![lock(Some("a"), None)],
            ),
            (
                &["sh", "-c", "cd /;fencedlock run -n b \\\n --lock='a' -- x"],
                vec![lock(Some("a"), Some("b"))],
            ),
            (
                &["sh", "-c", "fencedlock run --lock \"$LOCK\" -- x"],
                vec![lock(None, None)],
            ),
            (&["sh", "-c", "# fencedlock run --lock a -- x\nx"], vec![]),
            (&["fencedlock", "run", "--", "x", "--lock", "a"], vec![]),
            (&["not-fencedlock", "run", "--lock", "a"], vec![]),
        ] {
            assert_eq!(*parse(arguments), expected, "{arguments:?}");
        }
    }
}
