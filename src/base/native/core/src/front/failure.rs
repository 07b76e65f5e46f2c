//! Why the front ends a connection.

use std::io;

use rustls::{AlertDescription as Alert, Error, PeerIncompatible as Incompatible, PeerMisbehaved};

/// In the order of `HANDSHAKE_REASONS` in `addon.ts`.
#[derive(Clone, Copy)]
pub enum Reason {
    ProtocolVersion,
    Cipher,
    Alpn,
    Certificate,
    NotTls,
    Timeout,
    Closed,
    ConnectionLimit,
    Other,
    Internal,
}

pub struct Failure {
    pub reason: Reason,
    pub detail: String,
}

impl Failure {
    pub fn new(reason: Reason, detail: impl ToString) -> Failure {
        Failure { reason, detail: detail.to_string() }
    }

    pub fn internal(detail: impl ToString) -> Failure {
        Failure::new(Reason::Internal, detail)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::new(if is_closed(&error) { Reason::Closed } else { Reason::Internal }, error)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let reason = match &error {
            Error::PeerIncompatible(
                Incompatible::SupportedVersionsExtensionRequired
                | Incompatible::Tls12NotOffered
                | Incompatible::Tls12NotOfferedOrEnabled
                // TLS 1.0 and 1.1 have no such extension, and rustls checks for it first.
                | Incompatible::SignatureAlgorithmsExtensionRequired,
            )
            | Error::AlertReceived(Alert::ProtocolVersion) => Reason::ProtocolVersion,
            Error::PeerIncompatible(_) => Reason::Cipher,
            Error::NoApplicationProtocol => Reason::Alpn,
            Error::AlertReceived(
                Alert::BadCertificate
                | Alert::CertificateExpired
                | Alert::CertificateRevoked
                | Alert::CertificateUnknown
                | Alert::UnknownCA
                | Alert::UnsupportedCertificate,
            ) => Reason::Certificate,
            _ => Reason::Other,
        };
        Failure::new(reason, error)
    }
}

/// Whether the other end has closed the socket.
pub fn is_closed(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, NotConnected};
    matches!(error.kind(), BrokenPipe | ConnectionReset | NotConnected)
}

/// Whether OpenSSL may serve a ClientHello that rustls has rejected with this error.
pub fn needs_openssl(error: &Error) -> bool {
    matches!(
        error,
        // A server name with a port or in brackets, which violates RFC 6066.
        Error::PeerMisbehaved(PeerMisbehaved::ServerNameMustContainOneHostName)
            // P-521 and finite-field groups.
            | Error::PeerIncompatible(Incompatible::NoKxGroupsInCommon)
            // The front has no certificate, because rustls does not support the configured one.
            | Error::General(_)
    )
}
