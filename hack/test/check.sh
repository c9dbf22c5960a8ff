#!/usr/bin/env bash
# `make check`: formatting, clippy, the unit tests, and the server tests of one part.
#
# usage: hack/test/check.sh PART
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh
part=$1

# `suite` names the one or two make targets with the part's tests. `filters` selects some of them.
case $part in
  audit) suite=test-helm filters='audit::' ;;
  operator) suite=test-cluster filters='epochs:: boundaries:: faults::' ;;
  objects) suite=test-cluster filters='objects::backend:: objects::evidence::' ;;
  service-account) suite=test-cluster filters='service_account::handover:: service_account::proof::' ;;
  chart) suite='test-helm test-cluster' filters='chart:: admission_fields::' ;;
  postgres) suite=test-postgres filters='--skip servers:: --skip ledger:: --skip conditional:: --skip fleet:: --skip shared:: --skip recovery:: --skip replication:: --skip tools:: --skip compat::' ;;
  postgres-shared) suite=test-postgres filters='shared:: --skip compat::' ;;
  mysql | redis | drill | clients) suite=test-$part filters='' ;;
  *)
    echo "usage: make check PART=audit|operator|objects|service-account|chart|postgres|postgres-shared|mysql|redis|drill|clients" >&2
    exit 2
    ;;
esac

hack/lint/run.sh rust
"${CARGO:-cargo}" test --locked --workspace --lib --test cli --test layout
for target in $suite; do make --no-print-directory "$target" TESTS="$filters"; done

printf '\ncheck: passed in %d min %d s. Of the server tests, it ran only: make %s%s\n' \
  $((SECONDS / 60)) $((SECONDS % 60)) "$suite" "${filters:+ TESTS=\"$filters\"}"
if [[ $suite == *test-cluster ]]; then report_older_kubernetes; fi
