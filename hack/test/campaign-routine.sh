#!/usr/bin/env bash
# Checks that routine operations show the false alarms of an earlier release, and none in this code.
set -euo pipefail
cd "$(dirname "$0")/../.."

routine=(hack/test/campaign.sh --routine)

older=$(hack/setup/older-release.sh 92b3672)
"${routine[@]}" --release "$older" --locks a --operations restart-postgres --steps 1 --expect a:RecoveryRequired
"${routine[@]}" --release "$older" --locks a --operations add-standby,add-standby,switch-postgres --steps 3 --expect a:verdict-lost
"${routine[@]}" --release "$older" --locks d --operations reset-connections --steps 8 --expect d:NotAPod
"${routine[@]}" --release "$older" --locks e --operations idle-jobs --steps 1 --expect e:NoClaimSeen
"${routine[@]}" --release "$older" --locks d --operations toggle-neighbour --steps 1 --expect d:BypassFound

"${routine[@]}" --seed 1 --steps 100
