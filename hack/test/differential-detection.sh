#!/usr/bin/env bash
# Checks that the differential suite finds the known faults of an earlier release.
set -euo pipefail
cd "$(dirname "$0")/../.."

older=$(hack/setup/older-release.sh 812825b)
hack/test/differential.sh --release "$older" --stores mysql --seeds 1,15,49 \
  --expect wrong-result replica-stops failure-after-login-change failure-after-rename
