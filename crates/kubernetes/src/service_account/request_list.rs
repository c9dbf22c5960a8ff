//! Reads an API server's list of the requests that it is executing, which API Priority and Fairness keeps.
//!
//! The list is a debugging aid whose format is no promise, so any surprise is an error. It has other users' names and
//! paths, and none of them may leave this module.

use std::collections::BTreeSet;

use http::Request;
use kube::Client;

use super::enrolment::Enrolment;

/// The number of requests of each priority level. The operator needs `get` on both non-resource URLs.
const COUNTS_PATH: &str = "/debug/api_priority_and_fairness/dump_priority_levels";
/// A server starts no request while it sends its list. This many rows with ordinary paths fit into its socket's
/// buffer, so that an operator that stalls or loses its network does not stop the server.
const MAX_REQUESTS: usize = 64;
const PATH: &str = "/debug/api_priority_and_fairness/dump_requests";
const READ_VERBS: [&str; 3] = ["get", "list", "watch"];

/// Requests, each identified by its time of arrival in nanoseconds.
pub(super) type Requests = BTreeSet<String>;

/// The reason that a list shows nothing about the account's writes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ListError {
    #[error("the operator may not get {0}: apply the chart again (helm upgrade)")]
    Forbidden(&'static str),
    #[error("it answers with status {0}, as it does without API Priority and Fairness")]
    Status(u16),
    #[error("it does not answer")]
    NoAnswer,
    #[error("it has more than {MAX_REQUESTS}, and listing them could delay its other clients")]
    TooLong,
    #[error("its answer has an unknown format")]
    UnknownFormat,
    #[error("it omits the operator's own request, so it may omit others")]
    Incomplete,
}

/// The account's requests at one server, except those that only read.
pub(super) async fn running_writes(
    server: &Client,
    account: &Enrolment,
) -> Result<Requests, ListError> {
    if request_count(&get(server, COUNTS_PATH).await?)? > MAX_REQUESTS {
        return Err(ListError::TooLong);
    }

    writes_in(
        &get(server, PATH).await?,
        &account.user(),
        &account.operator_user,
    )
}

async fn get(server: &Client, path: &'static str) -> Result<String, ListError> {
    let request = Request::get(format!("{path}?includeRequestDetails=1"))
        .body(Vec::new().into())
        .map_err(|_| ListError::NoAnswer)?;

    // The client's other methods would log the text of a response that fails.
    let response = server
        .send(request)
        .await
        .map_err(|_| ListError::NoAnswer)?;
    match response.status().as_u16() {
        200 => {}
        403 => return Err(ListError::Forbidden(path)),
        status => return Err(ListError::Status(status)),
    }

    let body = response.into_body().collect_bytes().await;
    let body = body.map_err(|_| ListError::NoAnswer)?;
    Ok(String::from_utf8_lossy(&body).into_owned())
}

/// The number of requests that wait or run, in the table of the priority levels.
fn request_count(levels: &str) -> Result<usize, ListError> {
    let mut lines = levels.lines();
    let header = fields(lines.next().unwrap_or_default());
    let columns = [
        column(&header, "WaitingRequests")?,
        column(&header, "ExecutingRequests")?,
    ];

    let counts = lines.flat_map(|line| {
        let row = fields(line);
        columns.map(|column| row.get(column)?.parse::<usize>().ok())
    });
    counts
        .sum::<Option<usize>>()
        .ok_or(ListError::UnknownFormat)
}

/// The writes of `account` in a list that `reader` has requested.
fn writes_in(list: &str, account: &str, reader: &str) -> Result<Requests, ListError> {
    let mut lines = list.lines();
    let header = fields(lines.next().unwrap_or_default());
    let (arrival, user) = (column(&header, "ArriveTime")?, column(&header, "UserName")?);
    let (verb, path) = (column(&header, "Verb")?, column(&header, "APIPath")?);

    let mut writes = Requests::new();
    let mut has_own_request = false;
    for line in lines {
        let row = fields(line);
        let has = |column: usize, value: &str| row.get(column) == Some(&value);

        // Nothing is quoted, so a comma in a name moves the later columns. Only a row of the account must be understood.
        if has(user, account) && row.len() >= header.len() {
            if !READ_VERBS.contains(&row[verb]) {
                writes.insert(row[arrival].to_owned());
            }
        } else if row.contains(&account) {
            return Err(ListError::UnknownFormat);
        }
        has_own_request |= has(user, reader) && has(path, PATH);
    }

    has_own_request
        .then_some(writes)
        .ok_or(ListError::Incomplete)
}

fn column(header: &[&str], name: &str) -> Result<usize, ListError> {
    let position = header.iter().position(|column| *column == name);
    position.ok_or(ListError::UnknownFormat)
}

fn fields(line: &str) -> Vec<&str> {
    line.split(',').map(str::trim).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "FlowDistingsher, ArriveTime, UserName,  Verb, APIPath, Name";

    fn writes(header: &str, rows: &[&str]) -> Result<Vec<String>, ListError> {
        let list = format!("{header}\n{}\n", rows.join("\n"));
        writes_in(&list, "shop:web", "operator").map(Vec::from_iter)
    }

    fn own_request() -> String {
        format!("operator, 0, operator, get, {PATH}, ")
    }

    #[test]
    fn every_request_of_the_account_counts_unless_it_only_reads() {
        for (verb, counts) in [
            ("get", false),
            ("list", false),
            ("watch", false),
            ("create", true),
            ("deletecollection", true),
            ("unknown", true),
            ("", true),
        ] {
            let row = format!("shop:web, 1, shop:web, {verb}, /api/v1/secrets, ");

            let found = writes(HEADER, &[&row, &own_request()]).unwrap();

            assert_eq!(found == ["1"], counts, "{verb}");
        }
    }

    #[test]
    fn odd_names_of_other_users_and_of_objects_change_nothing() {
        let rows = [
            "shop:web-2, 1, shop:web-2, create, /api/v1/secrets, ",
            "CN=a,O=b, 2, CN=a,O=b, create, /api/v1/secrets, ",
            "other, 3, other, get, /two\nlines, ",
            "shop:web, 4, shop:web, update, /roles/a,b, a,b",
            &own_request(),
        ];

        assert_eq!(writes(HEADER, &rows).unwrap(), ["4"]);
    }

    #[test]
    fn the_requests_of_all_priority_levels_are_counted() {
        let header = "PriorityLevelName, WaitingRequests, ExecutingRequests, DispatchedRequests";

        assert_eq!(
            request_count(&format!(
                "{header}\nexempt, 0, 1, 900\nsystem, 20, 3, 900\n"
            )),
            Ok(24)
        );
        assert_eq!(
            request_count(&format!("{header}\nexempt, <none>, 1, 900\n")),
            Err(ListError::UnknownFormat)
        );
    }

    #[test]
    fn columns_are_found_by_name() {
        let own_request = format!("{PATH}, get, operator, , 0");
        let rows = ["/api, patch, shop:web, , 1", &own_request];

        let found = writes("APIPath, Verb, UserName, New, ArriveTime", &rows);

        assert_eq!(found.unwrap(), ["1"]);
    }

    #[test]
    fn a_surprise_is_never_taken_for_an_idle_account() {
        let own = own_request();
        for (case, header, rows, expected) in [
            ("no text", "", vec![], ListError::UnknownFormat),
            (
                "no details",
                "ArriveTime, StartTime",
                vec![],
                ListError::UnknownFormat,
            ),
            (
                "a moved row",
                HEADER,
                vec![&own, "a,b, 1, shop:web, create, /api, "],
                ListError::UnknownFormat,
            ),
            (
                "a short row",
                HEADER,
                vec![&own, "a, 1, shop:web"],
                ListError::UnknownFormat,
            ),
            ("no rows", HEADER, vec![], ListError::Incomplete),
            (
                "another request of the reader",
                HEADER,
                vec!["operator, 0, operator, get, /api, "],
                ListError::Incomplete,
            ),
        ] {
            assert_eq!(writes(header, &rows), Err(expected), "{case}");
        }
    }
}
