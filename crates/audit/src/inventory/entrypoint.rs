//! Decides whether a container runs the application of its image, or only uses the image's tools.

/// Programs that are never the application.
const UTILITIES: &[&str] = &[
    "sleep",
    "tail",
    "true",
    "echo",
    "cat",
    "cp",
    "mv",
    "rm",
    "mkdir",
    "chown",
    "chmod",
    "ln",
    "tar",
    "rsync",
    "curl",
    "wget",
    "nc",
    "psql",
    "pg_dump",
    "pg_isready",
    "mysql",
    "mysqldump",
    "redis-cli",
    "kubectl",
    "set",
    "trap",
    "wait",
    "done",
];
/// Words that precede the program of a shell command.
const PREFIXES: &[&str] = &["sh", "bash", "ash", "env", "exec", "while", "until", "do"];

/// Whether a container with a `command` runs something else than the application of `image`. `arguments` are
/// its `command` and `args`.
///
/// A long-running container usually starts its application with an explicit command of any name, so it counts
/// as replaced only if it runs nothing but utilities. A Job or an init container must name the application.
pub(super) fn is_replaced(
    image: &str,
    arguments: &[impl AsRef<str>],
    runs_to_completion: bool,
) -> bool {
    let line = arguments
        .iter()
        .map(AsRef::as_ref)
        .collect::<Vec<_>>()
        .join(" ");
    let commands = line
        .split([';', '&', '|', '\n'])
        .map(|command| command.split_whitespace().map(file_name));
    let mut programs = commands
        .filter_map(|mut words| {
            words.find(|word| !word.starts_with('-') && !PREFIXES.contains(word))
        })
        .filter(|program| !UTILITIES.contains(program));

    let names: Vec<_> = file_name(image)
        .split(['-', '_'])
        .filter(|name| name.len() > 2)
        .collect();
    let starts_application = |word: &str| {
        word == "init"
            || ["entrypoint", "start"]
                .iter()
                .chain(&names)
                .any(|name| word.contains(name))
    };

    programs.next().is_none()
        || runs_to_completion
            && !line
                .split_whitespace()
                .map(file_name)
                .any(starts_application)
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_replaces_the_entrypoint_unless_it_may_start_the_application() {
        for (image, command, runs_to_completion, expected) in [
            (
                "org/paperless-ngx",
                "python3 /usr/src/paperless/manage.py document_exporter",
                true,
                true,
            ),
            (
                "org/paperless-ngx",
                "/sbin/docker-entrypoint.sh",
                true,
                false,
            ),
            ("org/borgmatic", "sh -c borgmatic create", true, false),
            (
                "gitea/gitea",
                "/bin/sh -c while true; do sleep 5; done",
                false,
                true,
            ),
            (
                "org/cert-manager-controller",
                "/app/main --v=2",
                false,
                false,
            ),
            (
                "hashicorp/vault",
                "/bin/sh -ec cp a b; exec run.sh",
                false,
                false,
            ),
        ] {
            assert_eq!(
                is_replaced(image, &[command], runs_to_completion),
                expected,
                "{command}"
            );
        }
    }
}
