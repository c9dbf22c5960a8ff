#!/usr/bin/env bash
# Tests the chart's alerts, firing and silent, with Prometheus' own promtool.
set -euo pipefail
cd "$(dirname "$0")/../.."

promtool=$(hack/setup/prometheus.sh promtool)
# Whoever is called by an alert finds what to do, and that it fires is tested.
sed -n 's/^ *- alert: //p' charts/fencedlock/files/rules.yaml | while read -r alert; do
  grep -qx "## $alert" docs/runbooks.md || { echo "test-alerts: docs/runbooks.md has no section about $alert" >&2; exit 1; }
  [ "$(grep -c "alertname: $alert\$" hack/test/alerts.yaml)" -ge 2 ] || { echo "test-alerts: $alert needs a firing and a silent case in hack/test/alerts.yaml" >&2; exit 1; }
done

tests=$(mktemp -d)
trap 'rm -rf "$tests"' EXIT
cp charts/fencedlock/files/rules.yaml "$tests"
# One case runs a query of the dashboard, over ten minutes.
share=$(sed -n 's/\\"/"/g; s/[$]__range/10m/g; s/[$]__interval/1m/g; s/^ *"expr": "\(.*fencedlock_lock_verdict.*\)",$/\1/p' charts/fencedlock/files/dashboard.json)
sed "s|@SHARE_ENFORCED@|$share|" hack/test/alerts.yaml > "$tests/alerts.yaml"
"$promtool" check rules "$tests/rules.yaml" > /dev/null
"$promtool" test rules "$tests/alerts.yaml"
