//! Validates claims that another process has issued or sent. Pure.

use fencedlock_core::{
    epoch::claim::prefix,
    util::text::{is_dns_label, is_dns_subdomain},
};

use super::FenceError;

/// Checks that `claim` is one claim of `lock`, and that `is_whole` accepts it.
pub(super) fn validate(
    lock: &str,
    claim: &str,
    is_whole: fn(&str) -> bool,
) -> Result<(), FenceError> {
    let prefix = prefix(lock);
    let problem = if claim.is_empty() {
        "missing"
    } else if claim.contains(['\n', '\r']) {
        "more than one line"
    } else if !claim.starts_with(&prefix) && !prefix.starts_with(claim) {
        "of another lock"
    } else if !is_whole(claim) {
        "incomplete"
    } else {
        return Ok(());
    };
    Err(FenceError::InvalidClaim(format!(
        "the forwarded claim for {lock} is {problem}: reject the request, and make the sender forward one whole \
         claim of that lock"
    )))
}

/// Checks that each line of `claims` is a whole claim, of any lock.
pub(super) fn validate_lines(claims: &str) -> Result<(), FenceError> {
    if claims.split('\n').all(has_epoch_and_holder) {
        return Ok(());
    }
    Err(FenceError::InvalidClaim(
        "this text is no claim, so it would fence nothing: each line must be namespace/name=epoch@holder".to_owned(),
    ))
}

/// Whether a claim has the form `NAMESPACE/NAME=EPOCH@HOLDER`.
pub(super) fn has_epoch_and_holder(claim: &str) -> bool {
    let parts = || {
        let (lock, rest) = claim.split_once('=')?;
        Some((lock.split_once('/')?, rest.split_once('@')?))
    };

    parts().is_some_and(|((namespace, name), (epoch, holder))| {
        is_dns_label(namespace)
            && is_dns_subdomain(name)
            && !epoch.is_empty()
            && epoch.bytes().all(|byte| byte.is_ascii_digit())
            && !holder.is_empty()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::checks::is_checked;

    const CLAIM: &str = "shop/orders=7@0b8f6c1e-5d0a-4c57-9f3e-2a1b3c4d5e6f-checked";

    #[test]
    fn only_the_whole_checked_claim_of_the_lock_is_accepted() {
        validate("shop/orders", CLAIM, is_checked).unwrap();

        for length in 0..CLAIM.len() {
            assert!(
                validate("shop/orders", &CLAIM[..length], is_checked).is_err(),
                "{length}"
            );
        }
        for (lock, claim) in [
            ("shop/order", CLAIM),
            ("shop/orders", "a=b"),
            ("shop/orders", &format!("{CLAIM}\n{CLAIM}")),
        ] {
            assert!(validate(lock, claim, is_checked).is_err(), "{claim}");
        }
    }

    #[test]
    fn each_line_must_be_a_whole_claim() {
        for (claims, is_accepted) in [
            (CLAIM, true),
            ("shop/orders=7@pod-a\nshop/other=1@b", true),
            ("", false),
            ("shop/orders=7", false),
            ("orders=7@pod-a", false),
            (" shop/orders=7@pod-a", false),
            ("shop%2Forders%3D7%40pod-a", false),
            ("shop/orders=7@pod-a\n", false),
        ] {
            assert_eq!(validate_lines(claims).is_ok(), is_accepted, "{claims:?}");
        }
    }

    #[test]
    fn triggers_also_take_the_claim_of_a_lease() {
        for (claim, is_accepted) in [
            ("shop/orders=7@pod-a", true),
            ("shop/orders=7@", false),
            ("shop/orders=@pod-a", false),
            ("shop/other=7@pod-a", false),
            ("shop/orders=7@pod-a\nshop/other=1@b", false),
        ] {
            assert_eq!(
                validate("shop/orders", claim, has_epoch_and_holder).is_ok(),
                is_accepted,
                "{claim}"
            );
        }
    }
}
