#!/usr/bin/env bash
# Checks that the differential suite finds injected defects, and nothing without them. Every run gets the arguments, such as --binary FILE.
set -euo pipefail
cd "$(dirname "$0")/../.."

differential=(hack/test/differential.sh --stores mysql "$@")
detects() { hack/test/detects.sh "$1" "$2" "${differential[@]}" "${@:3}"; }

detects fresh-claim-ignored wrong-result --seeds 15
detects replicas-not-prepared replica-stops --seeds 1 --steps 3
detects role-withheld failure-after-login-change --seeds 61 --steps 80
detects trigger-granted-per-table failure-after-rename --seeds 49 --steps 130
