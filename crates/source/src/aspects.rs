//! Finds the annotation for which a Java or Kotlin aspect takes a lock.

use std::sync::LazyLock;

use fencedlock_catalog::systems::Language;

use super::{
    codebase::{Codebase, FileId},
    lexer::SourceText,
    lookup::MAX_FILES,
    syntax::{LazyRegex, compile, lossy},
};

/// The types with which AspectJ and AOP Alliance pass an intercepted call.
const INTERCEPTED_CALLS: [&str; 2] = ["ProceedingJoinPoint", "MethodInvocation"];

impl Codebase<'_> {
    /// The annotation on whose behalf the code at `at` runs. That code is in the aspect, or in a handler that
    /// receives the intercepted call and is named after the annotation or uses it.
    pub(super) fn intercepted_annotation(&self, file: FileId, at: usize) -> Option<&str> {
        let text = self.text(file);
        if text.language.family() != Language::Java {
            return None;
        }

        if let Some((start, annotation)) = text.pointcut() {
            return (*start < at).then_some(annotation.as_str());
        }

        let uses = |word: &str| text.occurrences(word.as_bytes()).next().is_some();
        let aspects = self.files_with(file, INTERCEPTED_CALLS.into_iter().find(|call| uses(call))?);
        let pointcuts = aspects
            .iter()
            .take(MAX_FILES)
            .filter_map(|aspect| self.text(*aspect).pointcut());
        pointcuts
            .map(|(_, annotation)| annotation.as_str())
            .find(|annotation| uses(annotation) || self.module(file).starts_with(annotation))
    }
}

impl SourceText<'_> {
    fn pointcut(&self) -> Option<&(usize, String)> {
        self.pointcut
            .get_or_init(|| self.declared_pointcut().or_else(|| self.read_annotation()))
            .as_ref()
    }

    fn declared_pointcut(&self) -> Option<(usize, String)> {
        static POINTCUT: LazyRegex = LazyLock::new(|| compile(r"@annotation\((?:\w+\.)*(\w+)\)"));
        let found = POINTCUT.as_ref()?.captures(&self.code)?.get(1)?;
        let name = found.as_bytes();

        // The pointcut names the annotation's type, or a parameter of that type.
        let mut types = self
            .occurrences(name)
            .map(|at| match self.bare[at + name.len()..] {
                [b':', b' ', ..] => at + name.len() + 2..self.word_end(at + name.len() + 2),
                _ => self.word_before(at.saturating_sub(1)),
            });

        let is_type = |name: &[u8]| name.first().is_some_and(u8::is_ascii_uppercase);
        let declared = types
            .find(|name| is_type(&self.bare[name.clone()]))
            .filter(|_| !is_type(name));

        Some((
            found.start(),
            declared.map_or_else(|| lossy(name), |name| self.text(name)),
        ))
    }

    /// An interceptor has no pointcut of its own, but reads the annotation from the intercepted method.
    fn read_annotation(&self) -> Option<(usize, String)> {
        static READ: LazyRegex = LazyLock::new(|| {
            compile(
                r"(?s)\bMethodInterceptor\b.*?\b(?:get|find)\w*Annotation\([^;]*?(\w+)(?:\.|::)class\b",
            )
        });
        let found = READ.as_ref()?.captures(&self.bare)?.get(1)?;
        Some((found.start(), lossy(found.as_bytes())))
    }
}
