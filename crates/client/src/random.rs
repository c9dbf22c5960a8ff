//! Cryptographically secure random bytes.

/// A failure of the system's random number generator.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the system's random number generator failed")]
pub struct RandomError;

/// Returns `N` random bytes.
///
/// # Errors
/// If the random number generator fails.
pub fn random_bytes<const N: usize>() -> Result<[u8; N], RandomError> {
    let mut bytes = [0; N];
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    provider
        .secure_random
        .fill(&mut bytes)
        .map_err(|_| RandomError)?;
    Ok(bytes)
}

/// Builds a holder identity from `name` and a random suffix, because it must differ at each process start.
///
/// # Errors
/// If the random number generator fails.
pub fn unique_identity(name: &str) -> Result<String, RandomError> {
    Ok(format!(
        "{name}_{:032x}",
        u128::from_be_bytes(random_bytes()?)
    ))
}
