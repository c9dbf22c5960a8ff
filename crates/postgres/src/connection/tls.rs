//! TLS for PostgreSQL connections, with libpq's levels of certificate verification.

use std::sync::Arc;

use fencedlock_rules::SetupFault;
use fencedlock_store::{
    StoreError,
    resolve::{CaCertificates, ClientCertificate},
};
use rustls::{
    ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::CryptoProvider,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    server::ParsedCertificate,
};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The level of server certificate verification, as in libpq.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verification {
    /// Encrypts without authenticating the server.
    Disabled,
    /// Requires a certificate signed by a trusted CA.
    Chain,
    /// Also requires a matching host name.
    Full,
}

impl Verification {
    /// libpq treats `require` as `verify-ca` if CA certificates are present.
    pub(crate) const fn default_for(authorities: &CaCertificates) -> Self {
        if authorities.pem.is_some() {
            Self::Chain
        } else {
            Self::Disabled
        }
    }
}

pub(crate) fn tls_connector(
    verification: Verification,
    authorities: &CaCertificates,
    certificate: Option<&ClientCertificate>,
    source: &str,
) -> Result<MakeRustlsConnect, StoreError> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| unusable(format!("TLS cannot be set up: {error}")))?;

    let verifier = if verification == Verification::Disabled {
        Verifier {
            inner: None,
            provider,
            pinned: Vec::new(),
            checks_name: false,
        }
    } else {
        Verifier::trusting(authorities, verification, provider, source)?
    };

    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let Some(certificate) = certificate else {
        return Ok(MakeRustlsConnect::new(builder.with_no_client_auth()));
    };

    // The library's errors could quote the key.
    let chain = CertificateDer::pem_slice_iter(&certificate.chain)
        .collect::<Result<Vec<_>, _>>()
        .ok();
    let key = PrivateKeyDer::from_pem_slice(&certificate.key).ok();
    let config = chain
        .zip(key)
        .and_then(|(chain, key)| builder.with_client_auth_cert(chain, key).ok());

    let config = config.ok_or_else(|| {
        unusable(format!(
            "{source}: {} must be an X.509 v3 certificate and its unencrypted private key, in PEM",
            certificate.source
        ))
    })?;
    Ok(MakeRustlsConnect::new(config))
}

fn unusable(message: String) -> StoreError {
    StoreError::setup(SetupFault::TlsRejected, message)
}

/// Implements libpq's verification levels. rustls itself offers only the strictest.
#[derive(Debug)]
struct Verifier {
    inner: Option<Arc<WebPkiServerVerifier>>,
    provider: Arc<CryptoProvider>,
    /// Directly trusted certificates, for servers with a self-signed one.
    pinned: Vec<CertificateDer<'static>>,
    checks_name: bool,
}

impl Verifier {
    /// A verifier that accepts the certificates that the `authorities` have signed, and their own.
    fn trusting(
        authorities: &CaCertificates,
        verification: Verification,
        provider: Arc<CryptoProvider>,
        source: &str,
    ) -> Result<Self, StoreError> {
        let ca_source = &authorities.source;
        let missing = || {
            unusable(format!(
                "{source}: sslmode=verify-ca and verify-full require CA certificates in {ca_source}"
            ))
        };
        let pem = authorities.pem.as_deref().ok_or_else(missing)?;

        let mut roots = RootCertStore::empty();
        let mut pinned = Vec::new();
        for certificate in CertificateDer::pem_slice_iter(pem) {
            let added = certificate.ok().and_then(|certificate| {
                pinned.push(certificate.clone());
                roots.add(certificate).ok()
            });
            added.ok_or_else(|| {
                unusable(format!(
                    "{source}: {ca_source} contains data that is not a PEM certificate"
                ))
            })?;
        }

        let inner =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
                .build()
                .map_err(|error| unusable(format!("{source}: {ca_source}: {error}")))?;
        Ok(Self {
            inner: Some(inner),
            provider,
            pinned,
            checks_name: verification == Verification::Full,
        })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        use rustls::{CertificateError, Error::InvalidCertificate};
        let Some(inner) = &self.inner else {
            return Ok(ServerCertVerified::assertion());
        };

        match inner.verify_server_cert(end_entity, intermediates, name, ocsp, now) {
            // The host name is verified last, so all other checks have passed.
            Err(InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if !self.checks_name => Ok(ServerCertVerified::assertion()),
            Err(InvalidCertificate(_))
                if self.pinned.contains(&end_entity.clone().into_owned()) =>
            {
                if self.checks_name {
                    verify_server_name(&ParsedCertificate::try_from(end_entity)?, name)?;
                }
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(
            message,
            cert,
            dss,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(
            message,
            cert,
            dss,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}
