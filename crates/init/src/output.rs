//! The generated files and instructions, and the directory that receives them.

use std::{
    fmt::Write as _,
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
};

use fencedlock_core::util::text::{plural, printable};

use super::{error::InitError, framework::CodeChanges};

const README: &str = "README.md";

/// The number of steps that the command prints. The README has all of them.
const PRINTED_STEPS: usize = 3;

#[derive(Debug, Default)]
pub struct GeneratedFiles {
    /// The relative path and the content of each file.
    pub files: Vec<(&'static str, String)>,
    /// What to consider before using the files at all.
    pub(super) advice: Vec<String>,
    /// What was decided for the user, or needs attention.
    pub notes: Vec<String>,
    /// What `roles.sql` grants.
    pub(super) grants: Vec<String>,
    pub changes: CodeChanges,
    /// Each step's description and shell command.
    pub(super) steps: Vec<(String, String)>,
}

impl GeneratedFiles {
    pub fn step(&mut self, description: impl Into<String>, command: String) {
        self.steps.push((description.into(), command));
    }

    /// The notes and steps, in Markdown.
    pub fn instructions(&self) -> String {
        let mut text = self.advice_paragraphs() + "Review these files:\n\n";
        // Writing to a String cannot fail.
        for (path, _) in &self.files {
            let _ = writeln!(text, "- {path}");
        }

        text.push_str("\nCheck:\n\n");
        for note in &self.notes {
            let _ = writeln!(text, "- {}", printable(note));
        }

        if !self.grants.is_empty() {
            text.push_str("\nroles.sql grants:\n\n");
        }
        for grant in &self.grants {
            let _ = writeln!(text, "- {}", printable(grant));
        }

        if !self.changes.lines.is_empty() {
            text.push_str("\nChange the code:\n");
        }
        for (place, line) in &self.changes.lines {
            let _ = writeln!(text, "\n{}:\n\n    {line}", printable(place));
        }
        if !self.changes.placeholders.is_empty() {
            text.push('\n');
        }
        for placeholder in &self.changes.placeholders {
            let _ = writeln!(text, "- {}", printable(placeholder));
        }

        text.push_str("\nThen, in the directory of these files:\n");
        text.push_str(&numbered(&self.steps));
        text
    }

    /// What to print after writing the files: where the instructions are, and the first commands.
    pub fn summary(&self, directory: &Path) -> String {
        let (next, later) = self.steps.split_at(self.steps.len().min(PRINTED_STEPS));

        let mut contents = format!("{} to check", plural(self.notes.len(), "point"));
        if !self.changes.lines.is_empty() {
            contents.push_str(", and the changes to your code");
        }

        let mut text = format!(
            "{}Wrote to the directory {} and changed nothing else.\n\
             Read its {README} first. It has {contents}.\n\n\
             Then, in that directory:\n{}",
            self.advice_paragraphs(),
            directory.display(),
            numbered(next)
        );
        if !later.is_empty() {
            let _ = writeln!(text, "\n{README} has {}.", plural(later.len(), "more step"));
        }
        text
    }

    fn advice_paragraphs(&self) -> String {
        self.advice
            .iter()
            .flat_map(|advice| [printable(advice), "\n\n".to_owned()])
            .collect()
    }

    /// Writes the files and a README with the instructions. Writes nothing if one of them exists.
    pub fn write(&self, directory: &Path) -> Result<(), InitError> {
        let readme = (README, self.instructions());
        let files = self
            .files
            .iter()
            .chain([&readme])
            .map(|(path, content)| (directory.join(path), content));

        if let Some((path, _)) = files
            .clone()
            .find(|(path, _)| path.symlink_metadata().is_ok())
        {
            return Err(InitError::Invalid(format!(
                "{} exists, so nothing was written: remove it, or choose another --output-dir",
                path.display()
            )));
        }

        for (path, content) in files {
            create(&path, content).map_err(|error| {
                InitError::Invalid(format!("--output-dir: {}: {error}", path.display()))
            })?;
        }
        Ok(())
    }
}

/// Renders each step's description and command as an item of a numbered list.
fn numbered(steps: &[(String, String)]) -> String {
    let mut text = String::new();
    for (number, (description, command)) in (1..).zip(steps) {
        // Writing to a String cannot fail.
        let _ = writeln!(
            text,
            "\n{number}. {}\n\n       {}",
            printable(description),
            printable(command)
        );
    }
    text
}

fn create(path: &Path, content: &str) -> io::Result<()> {
    path.parent().map(fs::create_dir_all).transpose()?;
    File::create_new(path)?.write_all(content.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_has_three_steps_and_counts_the_others() {
        let mut output = GeneratedFiles::default();
        for number in 1..=5 {
            output.step("Run it.", format!("command-{number}"));
        }

        let summary = output.summary(Path::new("files"));

        assert!(
            summary.contains("command-3") && !summary.contains("command-4"),
            "{summary}"
        );
        assert!(
            summary.ends_with("README.md has 2 more steps.\n"),
            "{summary}"
        );
        assert!(output.instructions().contains("command-5"));
    }
}
