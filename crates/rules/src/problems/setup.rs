//! The problem, with its fix, for a mistake in a store's set-up.
//!
//! A server chooses a part of an error's message, so fixes are built from the spec alone.

use fencedlock_core::{
    api::{Fix, Problem, SecretKeyRef, WriteBoundary, WriteBoundarySpec, subject},
    util::text::{shell_quoted, shorten},
};

use crate::SetupFault;

/// The problem behind a check that failed with this fault and message. `operator` is the operator's user name.
pub(super) fn problem(
    boundary: &WriteBoundary,
    (fault, cause): (SetupFault, &str),
    operator: Option<&str>,
) -> Option<Problem> {
    let secrets = secret_names(&boundary.spec);
    let login = secrets.first()?;

    let namespace = shell_quoted(boundary.metadata.namespace.as_deref().unwrap_or_default());
    let fix = match fault {
        SetupFault::SecretForbidden => {
            operator.and_then(|user| grant_access(boundary, &namespace, &secrets, user))
        }
        // The store's diagnosis has the statements.
        _ if fault.follows_login() => None,
        _ => boundary
            .spec
            .url_key()
            .and_then(|url| store_url(&url, &namespace, fault != SetupFault::SecretMissing)),
    };

    let next_step = match fault {
        SetupFault::LoginFailed => format!(
            ". Correct the login in Secret {login:?}. If its password is lost, set a new one on the server first"
        ),
        SetupFault::TlsNotOffered => {
            let is_mysql_url = boundary.spec.mysql.is_some() && boundary.spec.url_key().is_some();
            let setting = if is_mysql_url {
                "ssl-mode to DISABLED"
            } else {
                "sslmode to disable"
            };
            format!(
                ". Turn on TLS on the server, or set {setting} for the login in Secret {login:?}"
            )
        }
        SetupFault::TlsUnknownIssuer => {
            format!(". Add the server's CA to Secret {login:?} as ca.crt")
        }
        _ => String::new(),
    };

    Some(Problem::new(fault.reason(), format!("{cause}{next_step}")).with_fix(fix))
}

/// The Secrets of the connection, beginning with that of the login.
pub fn secret_names(spec: &WriteBoundarySpec) -> Vec<String> {
    let Some(connection) = &spec.connection else {
        return spec.url_key().map(|url| url.name).into_iter().collect();
    };

    let tls = connection.tls.iter();
    let authorities = tls
        .clone()
        .filter_map(|tls| Some(tls.ca_secret_key_ref.as_ref()?.name.as_str()));

    let mut names = vec![connection.secret_name.as_str()];
    names.extend(authorities.chain(tls.filter_map(|tls| tls.client_secret_name.as_deref())));
    names.dedup();
    names.into_iter().map(str::to_owned).collect()
}

/// Lets the operator read these Secrets, and no others.
fn grant_access(
    boundary: &WriteBoundary,
    namespace: &str,
    secrets: &[String],
    operator: &str,
) -> Option<Fix> {
    let boundary = shorten(boundary.metadata.name.as_deref()?, 200);
    let name = shell_quoted(&format!("fencedlock-secrets-{boundary}"));
    let names: Vec<_> = secrets
        .iter()
        .map(|name| format!("--resource-name={}", shell_quoted(name)))
        .collect();

    let subject = match subject::parse_service_account(operator) {
        Some((home, account)) => format!(
            "--serviceaccount={}",
            shell_quoted(&format!("{home}:{account}"))
        ),
        None => format!("--user={}", shell_quoted(operator)),
    };

    let apply = |object: String| {
        format!(
            "kubectl create {object} -n {namespace} --dry-run=client -o yaml | kubectl apply -f -"
        )
    };
    Fix::command([
        apply(format!(
            "role {name} --verb=get --resource=secrets {}",
            names.join(" ")
        )),
        apply(format!("rolebinding {name} --role={name} {subject}")),
    ])
}

/// Stores a URL and a CA that the user supplies in variables. An existing Secret keeps its other keys.
fn store_url(url: &SecretKeyRef, namespace: &str, exists: bool) -> Option<Fix> {
    let secret = format!("{} -n {namespace}", shell_quoted(&url.name));
    // Each Secret has its own variables, so that two databases do not get the same URL.
    let suffix = url
        .name
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_")
        .to_ascii_uppercase();
    let url_variable = format!("URL_FOR_{suffix}");
    let ca_variable = format!("CA_FOR_{suffix}");

    let caution = if exists {
        ". First check that no application uses the keys that this replaces"
    } else {
        ""
    };

    let create = format!(
        "kubectl create secret generic {secret} --from-literal={}=\"${{{url_variable}:?set it to the URL for the \
         operator, with a percent-encoded password, and {ca_variable} to the file of a private CA{caution}}}\" \
         ${{{ca_variable}:+--from-file=ca.crt=\"${ca_variable}\"}}",
        shell_quoted(&url.key)
    );
    let patch = format!(
        "{create} --dry-run=client -o json | kubectl patch secret {secret} --type=merge --patch-file=/dev/stdin"
    );

    Fix::command([if exists { patch } else { create }])
}
