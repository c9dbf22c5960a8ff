//! `fencedlock completions`: a completion script for a shell. Those for bash, zsh and fish first ask the binary
//! for names, and otherwise complete commands and flags.

use std::io::{self, Write};

use clap_complete::Shell;

use super::failure::Failure;

/// The start of the generated function in bash and zsh.
const FUNCTION: &str = "_fencedlock() {\n";

// COMP_WORDS would split the values of flags at = and :.
const BASH: &str = r#"    local line=${COMP_LINE:0:COMP_POINT} typed names
    read -ra typed <<< "$line"
    [[ $line != *' ' ]] || typed+=('')
    typed=("${typed[@]/#\~/$HOME}")
    if names=$("${typed[0]}" __complete "${typed[@]:1}" 2> /dev/null); then
        COMPREPLY=($names)
        return 0
    fi
"#;

const ZSH: &str = r#"    local names
    local -a typed=("${(@Q)words[1,CURRENT]}")
    typed=("${(@)typed/#\~/$HOME}")
    if names=$("$typed[1]" __complete "${(@)typed[2,-1]}" 2> /dev/null); then
        compadd -- ${(f)names}
        return
    fi
"#;

const FISH: &str = r#"
function __fencedlock_is_at_name
    set -l typed (commandline -opc | string replace -r '^~' $HOME)
    set -l current (commandline -ct)
    set -g __fencedlock_names ($typed[1] __complete $typed[2..-1] "$current" 2> /dev/null)
end
complete -c fencedlock -n __fencedlock_is_at_name -f -a '$__fencedlock_names'
"#;

#[derive(Debug, clap::Args)]
#[command(after_help = "In bash, zsh and fish, the script also completes the names of locks.")]
pub(super) struct Args {
    /// The target shell
    shell: Shell,
}

pub(super) fn run(args: &Args, mut command: clap::Command) -> Result<u8, Failure> {
    let mut generated = Vec::new();
    clap_complete::generate(args.shell, &mut command, "fencedlock", &mut generated);
    let generated = String::from_utf8_lossy(&generated);

    let script = match args.shell {
        Shell::Bash => generated.replacen(FUNCTION, &[FUNCTION, BASH].concat(), 1),
        Shell::Zsh => generated.replacen(FUNCTION, &[FUNCTION, ZSH].concat(), 1),
        Shell::Fish => format!("{generated}{FISH}"),
        _ => generated.into_owned(),
    };
    io::stdout().write_all(script.as_bytes())?;
    Ok(0)
}
