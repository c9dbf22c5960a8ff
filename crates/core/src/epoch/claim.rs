//! Formats claims: the strings that identify the epoch and holder of a write (docs/development/design.md, Grants).

use std::fmt::Display;

use super::{holder::Holder, number::Epoch};

/// The prefix of a lock's claims. `lock` is `namespace/name`.
pub fn prefix(lock: &str) -> String {
    format!("{lock}=")
}

/// The claim of a lock's owner: `namespace/name=epoch@holder`. A client that holds several locks puts one on
/// each line.
pub fn claim(namespace: &str, lock: &str, epoch: Epoch, holder: &Holder) -> String {
    format!(
        "{}{epoch}@{}",
        prefix(&format!("{namespace}/{lock}")),
        holder.as_str()
    )
}

/// The Redis user name for the owner of an epoch. Namespaces contain no dots, so names of different locks
/// cannot collide.
pub fn redis_user(namespace: &str, lock: &str, epoch: impl Display) -> String {
    format!("fl.{namespace}.{lock}.{epoch}")
}

/// Appends a claim to the `PGOPTIONS` value `existing`, so that every libpq session carries it. Spaces and
/// backslashes are escaped as PostgreSQL's `options` parameter requires.
pub fn pgoptions(existing: &str, claim: &str) -> String {
    let escaped = claim.replace('\\', "\\\\").replace(' ', "\\ ");
    let separator = if existing.is_empty() { "" } else { " " };
    format!("{existing}{separator}-c fencedlock.claim={escaped}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_claim_and_escapes_it_for_pgoptions() {
        let holder = Holder::new("pod a\\b_1").unwrap();
        let claim = claim("team", "writer", Epoch::new(7).unwrap(), &holder);
        assert_eq!(claim, "team/writer=7@pod a\\b_1");
        assert_eq!(pgoptions("", "x"), "-c fencedlock.claim=x");
        assert_eq!(
            pgoptions("-c a=b", &claim),
            "-c a=b -c fencedlock.claim=team/writer=7@pod\\ a\\\\b_1"
        );
    }
}
