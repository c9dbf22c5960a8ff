#!/usr/bin/env bash
# Checks that fault injection finds injected defects, and nothing without them. Every run gets the arguments, such as --binary FILE.
set -euo pipefail
cd "$(dirname "$0")/../.."

campaign=(hack/test/campaign.sh "$@")
detects() { hack/test/detects.sh "$1" "$2" "${campaign[@]}" "${@:3}"; }

detects snapshot-not-compared 'f:update-lost i:update-lost' --locks f,i --faults steal --steps 6

detects fence-not-writable d:still-admitted --locks d --faults foreign-holder --steps 1
detects restart-not-reported d:kept-out --locks d --faults restart-unseen --steps 1
detects drain-skipped d:stale-write --locks d --faults lose-network,delete-cut-off --steps 2
detects request-kept-too-long d:stale-write --locks d --faults keep-request --steps 1

detects incarnation-not-compared 'a:stale-write e:stale-write g:stale-write' --locks a,e,g --faults promote-cascade-unseen --steps 1
detects mysql-process-not-compared 'f:stale-write k:superseded' --locks f,k --faults snapshot-mysql-unseen --steps 1
detects earlier-epochs-admitted e:stale-write --locks e --faults dump-postgres-unseen --steps 1
detects ticket-not-masked e:superseded --locks e --faults reuse-timeline-unseen --steps 1
detects triggers-before-rows a:restore-broken --locks a --faults dump-postgres --steps 1
