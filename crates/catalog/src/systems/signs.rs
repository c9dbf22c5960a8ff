//! Scans manifests for signs: the images, commands, flags, variables, configuration keys, annotations and
//! kinds that the definitions in `catalog/` use. Everything else is discarded.

use std::{borrow::Cow, collections::HashMap};

use aho_corasick::AhoCorasick;
use fencedlock_core::util::text::{normalized, shell_words};
use serde_json::Value;

use super::{definition::MatchCondition, settings_file::flatten_value};

/// The numeric ID of an image, flag or other manifest feature that a definition uses.
pub(crate) type SignId = u16;
/// Registers a sign by its name.
type Register = fn(&mut SignIndex, &str) -> SignId;

/// All signs, indexed by the part of a manifest in which they occur.
#[derive(Debug, Default)]
pub struct SignIndex {
    images: HashMap<String, SignId>,
    /// For each executable, the argument sequences to match after it.
    commands: HashMap<String, Vec<(Vec<String>, SignId)>>,
    flags: HashMap<String, SignId>,
    variables: HashMap<String, SignId>,
    /// Keys of configuration files, normalised by [`normalized`].
    keys: HashMap<String, SignId>,
    annotations: HashMap<String, SignId>,
    kinds: HashMap<String, SignId>,
    /// Prefilter: a file that contains none of these words is not parsed.
    words: Option<AhoCorasick>,
    count: SignId,
}

/// One part of a match condition: a required sign and its accepted values.
#[derive(Debug)]
pub struct SignMatcher {
    pub sign: SignId,
    /// The accepted values. If empty, any value that does not mean false matches.
    values: Vec<String>,
    /// Whether the sign's presence is sufficient, regardless of its value.
    pub(super) presence_only: bool,
    /// Whether the sign is an image.
    pub(super) is_image: bool,
    /// The description used in messages. Empty for a sign that only identifies the application.
    pub description: String,
}

impl SignMatcher {
    pub fn matches(&self, view: &SignSources<'_>) -> bool {
        let Some(occurrence) = view.get(self.sign) else {
            return false;
        };

        match occurrence.value.as_deref() {
            _ if self.presence_only => true,
            Some(value) if self.values.is_empty() => !["", "false", "0", "no", "off", "none"]
                .iter()
                .any(|no| value.eq_ignore_ascii_case(no)),
            Some(value) => self
                .values
                .iter()
                .any(|wanted| wanted.eq_ignore_ascii_case(value)),
            // The sign has no value, or one that is only known at run time.
            None => self.values.is_empty(),
        }
    }
}

impl SignIndex {
    fn intern(ids: &mut HashMap<String, SignId>, count: &mut SignId, key: String) -> SignId {
        *ids.entry(key).or_insert_with(|| {
            *count += 1;
            *count
        })
    }

    pub fn flag(&mut self, name: &str) -> SignId {
        Self::intern(
            &mut self.flags,
            &mut self.count,
            name.trim_start_matches('-').to_owned(),
        )
    }

    pub fn variable(&mut self, name: &str) -> SignId {
        Self::intern(&mut self.variables, &mut self.count, name.to_owned())
    }

    pub fn command(&mut self, text: &str) -> SignId {
        let mut words = text.split_whitespace().map(str::to_owned);
        let commands = self
            .commands
            .entry(words.next().unwrap_or_default())
            .or_default();
        let others: Vec<_> = words.collect();

        if let Some((_, sign)) = commands
            .iter()
            .find(|(registered, _)| *registered == others)
        {
            return *sign;
        }

        self.count += 1;
        commands.push((others, self.count));
        self.count
    }

    pub fn key(&mut self, name: &str) -> SignId {
        Self::intern(&mut self.keys, &mut self.count, normalized(name))
    }

    fn annotation(&mut self, name: &str) -> SignId {
        Self::intern(&mut self.annotations, &mut self.count, name.to_owned())
    }

    /// Registers the signs of a match condition and returns its parts.
    pub fn line(&mut self, line: &MatchCondition) -> Vec<SignMatcher> {
        let mut parts = Vec::new();
        let part = |sign, values: Option<&str>, description: String| {
            let values = values
                .into_iter()
                .flat_map(|values| values.split('|'))
                .map(|value| value.trim().to_owned())
                .collect();
            SignMatcher {
                sign,
                values,
                presence_only: false,
                is_image: false,
                description,
            }
        };

        if let Some(image) = &line.image {
            let sign = Self::intern(&mut self.images, &mut self.count, image.clone());
            parts.push(SignMatcher {
                is_image: true,
                ..part(sign, None, String::new())
            });
        }

        if let Some(kind) = &line.kind {
            let sign = Self::intern(&mut self.kinds, &mut self.count, kind.clone());
            parts.push(part(sign, None, String::new()));
        }

        if let Some(command) = &line.command {
            let matcher = part(self.command(command), None, format!("command {command}"));
            parts.push(SignMatcher {
                presence_only: true,
                ..matcher
            });
        }

        let assignments: [(&str, Option<&str>, Register); 4] = [
            ("flag", line.flag.as_deref(), Self::flag),
            ("variable", line.variable.as_deref(), Self::variable),
            ("setting", line.config.as_deref(), Self::key),
            ("annotation", line.annotation.as_deref(), Self::annotation),
        ];
        for (label, text, register) in assignments {
            let Some(text) = text else { continue };
            let (name, value) = text
                .split_once('=')
                .map_or((text, None), |(name, value)| (name, Some(value)));
            parts.push(part(register(self, name), value, format!("{label} {name}")));
        }

        parts
    }

    /// Builds the prefilter. `keys` are all configuration keys as spelled in the definitions.
    pub(super) fn build_prefilter<'a>(&mut self, keys: impl Iterator<Item = &'a str>) {
        let longest = |key: &'a str| {
            key.split(|c: char| !c.is_ascii_alphanumeric())
                .max_by_key(|word| word.len())
        };
        self.words = AhoCorasick::builder()
            .ascii_case_insensitive(true)
            .build(keys.filter_map(longest))
            .ok();
    }

    pub const fn count(&self) -> SignId {
        self.count
    }

    /// Finds the signs in a container's untagged image name, command line and environment variables.
    pub fn scan_container<'a>(
        &self,
        image: &str,
        arguments: &[Cow<'_, str>],
        variables: impl Iterator<Item = (&'a str, Option<Cow<'a, str>>)>,
    ) -> SignSet {
        let mut signs = SignSet::default();

        let words: Vec<&str> = arguments
            .iter()
            .flat_map(|argument| shell_words(argument))
            .map(|word| word.trim_matches(['"', '\'']))
            .collect();

        self.scan_image(image, &mut signs);
        self.scan_commands(&words, &mut signs);
        self.scan_flags(&words, &mut signs);
        for (name, value) in variables {
            self.scan_variable(name, value.as_deref(), &mut signs);
        }

        signs
    }

    /// Matches an image name, and each of its suffixes that follows a slash.
    fn scan_image(&self, image: &str, signs: &mut SignSet) {
        let suffix_starts =
            std::iter::once(0).chain(image.match_indices('/').map(|(at, _)| at + 1));
        signs.0.extend(suffix_starts.filter_map(|at| {
            Some(SignOccurrence {
                sign: *self.images.get(&image[at..])?,
                value: None,
            })
        }));
    }

    /// Matches the programs on a command line, by their file name or their whole path.
    fn scan_commands(&self, words: &[&str], signs: &mut SignSet) {
        for (at, word) in words.iter().enumerate() {
            let name = word.rsplit('/').next().filter(|name| name != word);
            for (others, sign) in name
                .into_iter()
                .chain([*word])
                .filter_map(|program| self.commands.get(program))
                .flatten()
            {
                if let Some(rest) = arguments_after(others, &words[at + 1..]) {
                    signs.add(*sign, first_positional(rest).unwrap_or("$"));
                }
            }
        }
    }

    /// Matches the flags and Java system properties on a command line.
    fn scan_flags(&self, words: &[&str], signs: &mut SignSet) {
        for (at, word) in words
            .iter()
            .enumerate()
            .filter(|(_, word)| word.starts_with('-'))
        {
            let name = word.trim_start_matches('-');
            let (name, inline_value) = name
                .split_once('=')
                .map_or((name, None), |(name, value)| (name, Some(value)));

            if let Some(sign) = self.flags.get(name) {
                let next = || {
                    words
                        .get(at + 1)
                        .copied()
                        .filter(|next| !next.starts_with('-'))
                };
                signs.add(*sign, inline_value.or_else(next).unwrap_or("true"));
            }
            self.scan_property(word, signs);
        }
    }

    /// Matches an environment variable. `value` is `None` if it is not known.
    fn scan_variable(&self, name: &str, value: Option<&str>, signs: &mut SignSet) {
        // Spring and others read their settings from variables, too.
        for sign in [self.variables.get(name), self.keys.get(&normalized(name))]
            .into_iter()
            .flatten()
        {
            match value {
                Some(value) => signs.add(*sign, value),
                None => signs.0.push(SignOccurrence {
                    sign: *sign,
                    value: None,
                }),
            }
        }

        // System properties in JAVA_OPTS and similar variables.
        value
            .iter()
            .flat_map(|value| value.split_whitespace())
            .for_each(|word| self.scan_property(word, signs));
    }

    /// Matches a Java system property such as `-Dspring.quartz.job-store-type=jdbc`.
    fn scan_property(&self, word: &str, signs: &mut SignSet) {
        let Some((key, value)) = word
            .strip_prefix("-D")
            .map(|rest| rest.split_once('=').unwrap_or((rest, "true")))
        else {
            return;
        };
        if let Some(sign) = self.keys.get(&normalized(key)) {
            signs.add(*sign, value);
        }
    }

    /// Whether a file may contain a setting that a definition uses.
    pub fn may_contain_setting(&self, text: &str) -> bool {
        text.contains(['\n', ':', '='])
            && self.words.as_ref().is_none_or(|words| words.is_match(text))
    }

    /// Records the signs that match a setting from a ConfigMap or from a file in it.
    pub fn scan_setting(&self, key: &str, value: &str, signs: &mut SignSet) {
        for sign in [self.variables.get(key), self.keys.get(&normalized(key))]
            .into_iter()
            .flatten()
        {
            signs.add(*sign, value);
        }
    }

    /// Finds the signs in an object's kind and annotations and, if a definition uses the kind, in its `spec`.
    pub fn scan_object(&self, kind: &str, value: &Value) -> SignSet {
        let mut signs = SignSet::default();
        for pointer in [
            "/metadata/annotations",
            "/spec/template/metadata/annotations",
        ] {
            for (name, value) in value
                .pointer(pointer)
                .and_then(Value::as_object)
                .into_iter()
                .flatten()
            {
                if let (Some(sign), Some(value)) = (self.annotations.get(name), value.as_str()) {
                    signs.add(*sign, value);
                }
            }
        }

        if let Some(sign) = self.kinds.get(kind) {
            signs.0.push(SignOccurrence {
                sign: *sign,
                value: None,
            });
            flatten_value(
                "",
                value.get("spec").unwrap_or(&Value::Null),
                &mut |key: &str, value: &str| {
                    self.scan_setting(key, value, &mut signs);
                },
            );
        }

        signs
    }

    /// Whether a definition matches on this object kind, with or without a pod template.
    pub fn has_kind(&self, kind: &str) -> bool {
        self.kinds.contains_key(kind)
    }
}

/// Returns the arguments after `words`, if all of them occur in order.
fn arguments_after<'a>(words: &[String], mut rest: &'a [&'a str]) -> Option<&'a [&'a str]> {
    for wanted in words {
        rest = &rest[rest.iter().position(|word| word == wanted)? + 1..];
    }
    Some(rest)
}

/// Returns the first argument that is not an option, unless it could be an option's value.
fn first_positional<'a>(rest: &[&'a str]) -> Option<&'a str> {
    let at = rest.iter().position(|word| !word.starts_with('-'))?;
    let is_value = at > 0 && !rest[at - 1].contains('=');
    (!is_value).then(|| rest[at])
}

/// The signs found in one container, ConfigMap or object, with their values if known.
#[derive(Clone, Debug, Default)]
pub struct SignSet(Vec<SignOccurrence>);

/// A sign that was found.
#[derive(Clone, Debug)]
pub struct SignOccurrence {
    sign: SignId,
    /// The sign's value, or `None` if it is absent or unknown.
    pub value: Option<Box<str>>,
}

/// The maximum length of a retained value.
const MAX_VALUE_LEN: usize = 253;

impl SignSet {
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn add(&mut self, sign: SignId, value: &str) {
        let is_known = !value.contains('$') && value.len() <= MAX_VALUE_LEN;
        self.0.push(SignOccurrence {
            sign,
            value: is_known.then(|| value.trim().into()),
        });
    }
}

/// The signs from all sources that apply to one container. Earlier sources take precedence.
#[derive(Debug)]
pub struct SignSources<'a> {
    /// Sources that the application certainly reads.
    pub certain: Vec<&'a SignSet>,
    /// Sources that the application may never read.
    pub uncertain: Vec<&'a SignSet>,
    /// Whether the container's `command` runs something other than the image's application.
    pub replaces_entrypoint: bool,
}

impl SignSources<'_> {
    fn all(&self) -> impl Iterator<Item = &SignSet> {
        self.certain.iter().chain(&self.uncertain).copied()
    }

    /// Returns the occurrence of a sign with the highest precedence.
    pub fn get(&self, sign: SignId) -> Option<&SignOccurrence> {
        self.all().find_map(|signs| {
            signs
                .0
                .iter()
                .rev()
                .find(|occurrence| occurrence.sign == sign)
        })
    }

    pub fn signs(&self) -> impl Iterator<Item = SignId> {
        self.all()
            .flat_map(|signs| &signs.0)
            .map(|occurrence| occurrence.sign)
    }

    /// Whether a sign occurs in a source that the application certainly reads.
    pub(super) fn is_certain(&self, sign: SignId) -> bool {
        self.certain
            .iter()
            .any(|signs| signs.0.iter().any(|occurrence| occurrence.sign == sign))
    }
}
