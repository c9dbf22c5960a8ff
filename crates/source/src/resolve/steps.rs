//! Runs the steps of resolution in order.

use super::{matches::all_matches, resolver::Resolver};
use crate::{
    clients::ProjectClients, codebase::Codebase, dependencies::DependencyFile, patterns::Patterns,
    possible, scan::FileScan, site::SourceLocks,
};

/// The number of possible locks whose helper's callers are searched. Each search reads all files.
const MAX_FOLLOWED_POSSIBLE_LOCKS: usize = 50;

/// Finds the lock sites of all files, in file order, and the possible locks.
pub fn resolve(
    files: &[FileScan],
    dependencies: &[DependencyFile],
    patterns: &Patterns,
) -> SourceLocks {
    let codebase = Codebase::new(files);
    let mut resolver = Resolver::new(&codebase, patterns);

    let (certain, unconfirmed): (Vec<_>, Vec<_>) = all_matches(&codebase)
        .into_iter()
        .filter(|(file, found)| !resolver.is_dismissed(*file, found))
        .partition(|(file, found)| !found.is_possible || resolver.is_confirmed(*file, found));

    for (file, found) in &certain {
        resolver.add_match(*file, found);
    }
    resolver.sort_by_certainty();

    // Following a call can append more calls, which are followed in turn.
    let mut next = 0;
    while next < resolver.calls.len() {
        resolver.follow(next);
        next += 1;
    }
    resolver.keep_untaken_locks();

    let explained = resolver.explained();
    let from_patterns = unconfirmed
        .into_iter()
        .enumerate()
        .filter_map(|(count, (file, found))| {
            resolver.possible_lock(
                file,
                &found,
                &explained,
                count < MAX_FOLLOWED_POSSIBLE_LOCKS,
            )
        });
    let possible = possible::rank(
        &codebase,
        &explained,
        resolver.named_by_constructors(),
        from_patterns.collect(),
        dependencies,
        &resolver.settings,
    );

    let clients = ProjectClients::new(dependencies);
    let (sites, internals) = resolver.select_sites(&clients);

    SourceLocks {
        sites,
        internals,
        possible,
        clients,
        entry_findings: resolver.unmatched_settings(patterns),
        comments: (0..files.len())
            .flat_map(|file| codebase.comments(file))
            .collect(),
    }
}
