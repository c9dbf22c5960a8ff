//! Makes the commands that fencedlock prints act on the cluster that it has read.
//!
//! The user may switch the current context before pasting a command, and the operator, which writes many of them into
//! statuses, knows no kubeconfig. Start with [`CommandTarget`].

use super::text::shell_quoted;

/// A command line program that connects to a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// `kubectl`.
    Kubectl,
    /// `helm`.
    Helm,
    /// `fencedlock`.
    Fencedlock,
}

impl Program {
    const ALL: [Self; 3] = [Self::Kubectl, Self::Helm, Self::Fencedlock];

    const fn name(self) -> &'static str {
        match self {
            Self::Kubectl => "kubectl",
            Self::Helm => "helm",
            Self::Fencedlock => "fencedlock",
        }
    }

    /// The subcommands that connect to a cluster, and that a message or a fix may suggest.
    const fn subcommands(self) -> &'static [&'static str] {
        match self {
            Self::Kubectl => &[
                "annotate",
                "api-resources",
                "apply",
                "create",
                "delete",
                "describe",
                "edit",
                "get",
                "label",
                "logs",
                "patch",
                "replace",
                "rollout restart",
                "scale",
                "wait",
            ],
            Self::Helm => &["get", "upgrade"],
            Self::Fencedlock => &[
                "audit --cluster",
                "check",
                "drill",
                "forget-standby",
                "init",
                "ledger list",
                "ledger settle",
                "recover",
                "reset-counts",
                "revoke",
                "status",
            ],
        }
    }
}

/// The cluster and the namespace on which printed commands act. The default leaves both to the user's shell.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommandTarget {
    /// The absolute path of the kubeconfig, unless it is the default one.
    pub kubeconfig: Option<String>,
    /// The kubeconfig's context.
    pub context: Option<String>,
    /// The namespace for a `fencedlock` command that names none.
    pub namespace: Option<String>,
}

impl CommandTarget {
    /// The same cluster, with another namespace. An empty name leaves the namespace as it is.
    #[must_use]
    pub fn in_namespace(&self, namespace: &str) -> Self {
        let mut target = self.clone();
        if !namespace.is_empty() {
            target.namespace = Some(namespace.to_owned());
        }
        target
    }

    /// The program's options that select the cluster, each after a space.
    pub fn options(&self, program: Program) -> String {
        let context_flag = match program {
            Program::Helm => "--kube-context",
            Program::Kubectl | Program::Fencedlock => "--context",
        };

        option("--kubeconfig", self.kubeconfig.as_deref())
            + &option(context_flag, self.context.as_deref())
    }

    /// `kubectl` with the options that select the cluster.
    pub fn kubectl(&self) -> String {
        format!("kubectl{}", self.options(Program::Kubectl))
    }

    /// Adds the options to each command in a message or a shell script of this project. Apply it once, and never to
    /// SQL or to a user's text. Quoted parts stay as they are, because they hold names and users' text.
    pub fn apply(&self, text: &str) -> String {
        let mut result = String::with_capacity(text.len());
        let mut rest = text;

        while !rest.is_empty() {
            let previous = result.chars().next_back();
            let starts_word = previous.is_none_or(|c| c.is_whitespace() || "(`|;&".contains(c));

            let found = starts_word.then(|| self.insertion(rest)).flatten();
            let (length, options) =
                found.unwrap_or_else(|| (literal_length(rest, previous), String::new()));

            result += &rest[..length];
            result += &options;
            rest = &rest[length..];
        }
        result
    }

    /// If `text` starts with a command, the position and the text of the options that it lacks.
    fn insertion(&self, text: &str) -> Option<(usize, String)> {
        let (program, rest) = Program::ALL
            .into_iter()
            .find_map(|program| Some((program, text.strip_prefix(program.name())?)))?;
        let mut subcommands = program.subcommands().iter();
        let arguments = subcommands.find_map(|subcommand| after_word(rest, subcommand))?;

        if program != Program::Fencedlock {
            return Some((program.name().len(), self.options(program)));
        }
        if after_word(arguments, "--help").is_some() {
            return None;
        }

        let (rest, namespace) = match after_namespace(arguments) {
            Some(rest) => (rest, None),
            None => (arguments, self.namespace.as_deref()),
        };
        let options = option("-n", namespace) + &self.options(program);
        Some((text.len() - rest.len(), options))
    }
}

/// An option after a space. Empty without a value.
fn option(flag: &str, value: Option<&str>) -> String {
    value.map_or_default(|value| format!(" {flag} {}", shell_quoted(value)))
}

const fn is_word_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-'
}

/// The text after a space and a whole word.
fn after_word<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    let rest = text.strip_prefix(' ')?.strip_prefix(word)?;
    (!rest.starts_with(is_word_character)).then_some(rest)
}

/// The text after the option that selects the namespaces, if the arguments start with it, or with a name and then it.
fn after_namespace(arguments: &str) -> Option<&str> {
    let after_name = arguments
        .strip_prefix(' ')
        .and_then(|rest| Some(&rest[rest.find(' ')?..]));

    [arguments].into_iter().chain(after_name).find_map(|text| {
        after_word(text, "-A").or_else(|| {
            let value = after_word(text, "-n").or_else(|| after_word(text, "--namespace"))?;
            let value = value.strip_prefix(' ')?;
            Some(value.trim_start_matches(is_word_character))
        })
    })
}

/// The length of the quotation, the escaped character or else the character with which `text` starts. A quotation
/// that is cut off lasts to the end. `previous` tells a single quote from an apostrophe.
fn literal_length(text: &str, previous: Option<char>) -> usize {
    let mut characters = text.chars();

    match characters.next() {
        Some('\\') => drop(characters.next()),
        Some('\'') if previous.is_none_or(|c| " =(':".contains(c)) => {
            characters.find(|c| *c == '\'');
        }
        Some('"') => {
            while let Some(c) = characters.next().filter(|c| *c != '"') {
                if c == '\\' {
                    characters.next();
                }
            }
        }
        _ => {}
    }

    text.len() - characters.as_str().len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn production() -> CommandTarget {
        CommandTarget {
            kubeconfig: None,
            context: Some("prod".into()),
            namespace: Some("shop".into()),
        }
    }

    #[test]
    fn each_command_gets_the_options_that_it_lacks() {
        for (text, expected) in [
            (
                "kubectl create role r -n a -o yaml | kubectl apply -f -\nx=$(kubectl get fl)",
                "kubectl --context prod create role r -n a -o yaml | kubectl --context prod apply -f -\n\
                 x=$(kubectl --context prod get fl)",
            ),
            (
                "fencedlock crds | kubectl apply -f -",
                "fencedlock crds | kubectl --context prod apply -f -",
            ),
            (
                "the operator's chart is old (helm upgrade)",
                "the operator's chart is old (helm --kube-context prod upgrade)",
            ),
            (
                "\"a\"'s pod: run `fencedlock check`.",
                "\"a\"'s pod: run `fencedlock check -n shop --context prod`.",
            ),
            (
                "run fencedlock recover a.b -n books. Or fencedlock status -A",
                "run fencedlock recover a.b -n books --context prod. Or fencedlock status -A --context prod",
            ),
            (
                "fencedlock status a --namespace books --fixes",
                "fencedlock status a --namespace books --context prod --fixes",
            ),
        ] {
            assert_eq!(production().apply(text), expected);
            assert_eq!(CommandTarget::default().apply(text), text);
        }
    }

    #[test]
    fn quoted_text_and_commands_without_a_cluster_are_unchanged() {
        for text in [
            r#"role "a \" kubectl get pods" may write"#,
            r"echo 'it'\''s kubectl get pods' --key='helm upgrade'",
            "holder \"kubectl get po…",
            "my-kubectl get, kubectl getter, the fencedlock chart, fencedlock checks",
            "fencedlock guard print, fencedlock drill --help, helm template, fencedlock audit --explain é\\",
        ] {
            assert_eq!(production().apply(text), text);
        }
    }

    #[test]
    fn names_are_quoted_for_a_shell() {
        let target = CommandTarget {
            kubeconfig: Some("/a b".into()),
            context: Some("it's $(kubectl get x)".into()),
            namespace: None,
        };

        assert_eq!(
            target.apply("kubectl get fl"),
            r"kubectl --kubeconfig '/a b' --context 'it'\''s $(kubectl get x)' get fl"
        );
    }
}
