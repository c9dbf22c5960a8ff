//! Rebuilds the drill's command line as shell text, so that a report can say how to repeat one point. Pure.

use fencedlock_core::util::text::shell_quoted;

/// The options that choose the points or write the report. Each takes a value.
const OMITTED: [&str; 7] = [
    "--fingerprint",
    "--point",
    "--sample",
    "--seed",
    "--time-limit",
    "--output",
    "-o",
];

/// Returns the text before `--`, and the worker's command, which consists of the last `worker_length` arguments.
///
/// `variables` are those of `--via`. Their values contain passwords, so the text refers to the variables instead.
pub(super) fn command_line(
    arguments: &[String],
    worker_length: usize,
    variables: &[(&str, String)],
) -> (String, String) {
    let (options, worker) = arguments.split_at(arguments.len().saturating_sub(worker_length));
    let mut kept = Vec::new();
    let mut options = options.iter().filter(|option| *option != "--");
    while let Some(option) = options.next() {
        let name = option.split('=').next().unwrap_or_default();
        if OMITTED.contains(&option.as_str()) {
            options.next();
        } else if !OMITTED.contains(&name) && !option.starts_with("-o") {
            kept.push(quote(option, variables));
        }
    }

    let worker: Vec<_> = worker.iter().map(|word| quote(word, variables)).collect();
    (kept.join(" "), worker.join(" "))
}

fn quote(word: &str, variables: &[(&str, String)]) -> String {
    let found = variables
        .iter()
        .filter(|(name, value)| value.contains(['@', '=']) && !name.contains(['.', '-']))
        .find_map(|(name, value)| Some((name, word.split_once(value.as_str())?)));
    let Some((name, (before, after))) = found else {
        return shell_quoted(word);
    };

    let part = |text: &str| {
        if text.is_empty() {
            String::new()
        } else {
            quote(text, variables)
        }
    };
    format!("{}\"${name}\"{}", part(before), part(after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_has_no_selection_no_output_and_no_password() {
        let arguments = "fencedlock|drill|--via|URL|--seed=3|-o|json|-ohtml|--point|2|--check|psql pg://u:secret@h -c 'x'|--|w|-o|--";
        let arguments: Vec<_> = arguments.split('|').map(str::to_owned).collect();

        let (options, worker) = command_line(&arguments, 3, &[("URL", "pg://u:secret@h".into())]);

        assert_eq!(
            options,
            r#"fencedlock drill --via URL --check 'psql '"$URL"' -c '\''x'\'''"#
        );
        assert_eq!(worker, "w -o --");
    }
}
