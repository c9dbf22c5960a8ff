#!/usr/bin/env bash
# Runs the campaign of faults (docs/development/campaign.md) with what it needs: usage: campaign.sh --seed N --steps M [--all] [--routine] [--locks LIST] [--faults LIST] [--defect NAME]
set -euo pipefail
cd "$(dirname "$0")/../.."

hack/setup/deps.sh campaign
case " $* " in *" --all "* | *" --locks"* | *[\ =]mysql-*) hack/setup/deps.sh campaign-mysql ;; esac
case " $* " in *reuse-timeline*) hack/setup/deps.sh campaign-routine ;; esac
if [[ " $* " = *" --routine "* ]]; then
  hack/setup/deps.sh campaign-routine campaign-mysql
  CAMPAIGN_PROMETHEUS=$(hack/setup/prometheus.sh prometheus) && export CAMPAIGN_PROMETHEUS
fi
hack/setup/build-tools.sh > /dev/null
hack/setup/build-clients.sh python
export PYTHONPATH=$PWD/tests
campaign=(.cache/clients/python/bin/python -m campaign run --binary "${CARGO_TARGET_DIR:-target}/debug/fencedlock" "$@")
[ "$(id -u)" = 0 ] || exec "${campaign[@]}"
# Disks that get full and ports whose packets are dropped are in namespaces that nobody else sees. They are gone with the last process.
# shellcheck disable=SC2016 # the inner shell expands these
exec unshare --mount --net sh -euc '
  ip link set lo up
  if nft "$1"; then
    export CAMPAIGN_CUT="inet campaign cut"
  else
    echo "campaign: nftables is unavailable, so partitions delay packets instead of dropping them" >&2
  fi
  shift
  exec "$@"' campaign '
  add table inet campaign; add set inet campaign cut { type inet_service; }
  add chain inet campaign arrives { type filter hook input priority 0; }
  add rule inet campaign arrives tcp dport @cut drop; add rule inet campaign arrives tcp sport @cut drop' "${campaign[@]}"
