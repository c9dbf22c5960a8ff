#!/usr/bin/env bash
# Checks that fault injection finds the known faults of earlier releases, and none in this code.
set -euo pipefail
cd "$(dirname "$0")/../.."

mysql=(hack/test/campaign.sh --locks 'f,i' --faults 'steal,steal,steal,forget-mysql' --steps 7)
controller=(hack/test/campaign.sh --locks d --faults 'foreign-holder,restart-unseen' --steps 2)
standby=(hack/test/campaign.sh --locks i --faults promote-lost-replica --steps 1)
cascade=(hack/test/campaign.sh --locks 'a,e' --faults promote-cascade --steps 1)
network=(hack/test/campaign.sh --locks d --faults 'lose-network,delete-cut-off' --steps 2)

older=$(hack/setup/older-release.sh 5c6c9cb)
"${mysql[@]}" --release "$older" --expect f:update-lost i:update-lost i:false-green i:epoch-repeated
"${controller[@]}" --release "$older" --expect d:still-admitted d:kept-out

older=$(hack/setup/older-release.sh 812825b)
"${standby[@]}" --release "$older" --expect i:false-green
"${network[@]}" --release "$older" --expect d:false-green

older=$(hack/setup/older-release.sh 92b3672)
"${cascade[@]}" --release "$older" --expect e:promotion-unnoticed

"${standby[@]}"
"${mysql[@]}"
"${controller[@]}"
"${network[@]}"
"${cascade[@]}"
