#!/usr/bin/env bash
# Checks that routine operations raise alarms with injected defects, and none without them. Every run gets the arguments, such as --binary FILE.
set -euo pipefail
cd "$(dirname "$0")/../.."

routine=(hack/test/campaign.sh --routine "$@")
detects() { hack/test/detects.sh "$1" "$2" "${routine[@]}" "${@:3}"; }

detects recover-after-restart e:hold-disturbed --locks e --operations restart-postgres --steps 1
detects holder-renamed d:NotAPod --locks d --operations reset-connections --steps 1
detects claims-expected-from-idle-job e:NoClaimSeen --locks e --operations idle-jobs --steps 1
detects workers-impersonate d:LimitNotAccepted --locks d --operations toggle-neighbour --steps 1

"${routine[@]}" --seed 1 --steps 100
