#!/usr/bin/env bash
# Checks that fault injection finds injected defects, and nothing without them. Every run gets the arguments, such as --binary FILE.
set -euo pipefail
cd "$(dirname "$0")/../.."

campaign=(hack/test/campaign.sh "$@")
detects() { hack/test/detects.sh "$1" "$2" "${campaign[@]}" "${@:3}"; }

detects snapshot-not-compared 'f:update-lost i:update-lost' --locks f,i --faults steal --steps 6
detects timeout-taken-for-infinite 'i:false-green i:epoch-repeated' --locks i --faults forget-mysql --steps 1
detects replicas-overlooked i:false-green --locks i --faults promote-lost-replica --steps 1

detects fence-not-writable d:still-admitted --locks d --faults foreign-holder --steps 1
detects restart-not-reported d:kept-out --locks d --faults restart-unseen --steps 1
detects exit-looks-orderly d:false-green --locks d --faults lose-network,delete-cut-off --steps 2

detects promotion-overlooked e:promotion-unnoticed --locks a,e --faults promote-cascade --steps 1
