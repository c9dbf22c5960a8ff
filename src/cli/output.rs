//! Parses `--output FORMAT[=FILE]` and opens its destination.

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::PathBuf,
    str::FromStr,
};

use crate::cli::failure::Failure;

/// An output format and its file. Without a file, the destination is standard output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Output<Format> {
    pub(crate) format: Format,
    pub(crate) file: Option<PathBuf>,
}

/// An invalid value of `--output`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OutputError<FormatError> {
    #[error("{0}")]
    Format(FormatError),
    #[error("the file name is empty")]
    EmptyFileName,
}

impl<Format: FromStr> FromStr for Output<Format> {
    type Err = OutputError<Format::Err>;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (format, file) = text.split_once('=').map_or((text, None), |(format, file)| {
            (format, Some(PathBuf::from(file)))
        });
        let format = format.parse().map_err(OutputError::Format)?;

        if file
            .as_ref()
            .is_some_and(|file| file.as_os_str().is_empty())
        {
            return Err(OutputError::EmptyFileName);
        }
        Ok(Self { format, file })
    }
}

impl<Format> Output<Format> {
    /// Opens the destination for buffered writing.
    pub(crate) fn open(&self) -> Result<BufWriter<Box<dyn Write>>, Failure> {
        Ok(BufWriter::new(match &self.file {
            Some(file) => Box::new(File::create(file).map_err(|error| self.with_file_name(error))?),
            None => Box::new(anstream::stdout()),
        }))
    }

    /// Converts the result of writing. Ignores a broken pipe on standard output, as caused by `head`, so that
    /// the exit code still reflects the findings.
    pub(crate) fn finish(&self, written: io::Result<()>) -> Result<(), Failure> {
        match written {
            Err(error) if self.file.is_none() && error.kind() == io::ErrorKind::BrokenPipe => {
                Ok(())
            }
            written => written.map_err(|error| self.with_file_name(error)),
        }
    }

    fn with_file_name(&self, error: io::Error) -> Failure {
        match &self.file {
            Some(file) => Failure::Other(format!("--output: {}: {error}", file.display())),
            None => error.into(),
        }
    }
}
