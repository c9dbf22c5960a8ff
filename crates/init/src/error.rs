//! The reasons why `fencedlock init` cannot write its files yet.

/// A flag whose value `init` can prompt for if it is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    Class,
    Purpose,
    Lock,
    Lease,
    Container,
    Entrypoint,
    Image,
    WriterRole,
    Table,
    Keys,
    AcceptedBy,
}

impl Flag {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Class => "--class",
            Self::Purpose => "--purpose",
            Self::Lock => "--lock",
            Self::Lease => "--lease",
            Self::Container => "--container",
            Self::Entrypoint => "--entrypoint",
            Self::Image => "--image",
            Self::WriterRole => "--writer-role",
            Self::Table => "--table",
            Self::Keys => "--keys",
            Self::AcceptedBy => "--accepted-by",
        }
    }

    pub(super) fn ask(self, question: impl Into<String>) -> InitError {
        InitError::Missing {
            flag: self,
            question: question.into(),
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum InitError {
    /// The user has to decide something.
    #[error("{} is required. {question}", flag.name())]
    Missing { flag: Flag, question: String },
    /// A message with the next step.
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Manifests(#[from] fencedlock_audit::manifests::ManifestError),
    #[error(transparent)]
    Scan(#[from] fencedlock_audit::scan::ScanError),
}
