//! The public root CAs.

use std::sync::LazyLock;

use base64::{Engine, engine::general_purpose::STANDARD};
use rustls::{RootCertStore, pki_types::CertificateDer};

/// The roots in PEM: the system's, which `SSL_CERT_FILE` and `SSL_CERT_DIR` override. They are read once.
pub(crate) fn pem() -> &'static [u8] {
    static ROOTS: LazyLock<String> = LazyLock::new(|| {
        let system = rustls_native_certs::load_native_certs();
        let is_overridden = ["SSL_CERT_FILE", "SSL_CERT_DIR"]
            .map(std::env::var_os)
            .iter()
            .any(Option::is_some);
        to_pem(select(&system.certs, is_overridden))
    });
    ROOTS.as_bytes()
}

/// The operator's image has no CA files, so Mozilla's roots are built in. They never replace an override that
/// could not be read.
fn select<'a>(system: &'a [CertificateDer<'a>], is_overridden: bool) -> &'a [CertificateDer<'a>] {
    if system.is_empty() && !is_overridden {
        webpki_root_certs::TLS_SERVER_ROOT_CERTS
    } else {
        system
    }
}

/// Skips the certificates that rustls cannot use, which some systems have.
fn to_pem(roots: &[CertificateDer<'_>]) -> String {
    let usable = roots
        .iter()
        .filter(|root| RootCertStore::empty().add((*root).clone()).is_ok());
    let blocks = usable.map(|root| {
        format!(
            "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----",
            STANDARD.encode(root)
        )
    });
    blocks.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::pem::PemObject;

    use super::*;

    #[test]
    fn built_in_roots_apply_only_without_any_others() {
        let count = |system, is_overridden| {
            let pem = to_pem(select(system, is_overridden));
            CertificateDer::pem_slice_iter(pem.as_bytes())
                .map(Result::unwrap)
                .count()
        };
        let built_in = webpki_root_certs::TLS_SERVER_ROOT_CERTS;
        let system = [built_in[0].clone(), CertificateDer::from(&b"junk"[..])];
        assert_eq!(count(&[], false), built_in.len());
        assert_eq!(count(&[], true), 0);
        assert_eq!(count(&system, false), 1);
    }
}
