# shellcheck shell=bash disable=SC2154
# The step of hack/e2e/run.sh that runs the commands of docs/quickstart.md as they are printed, and compares their output with the page's.
# Sourced there; uses the image of init.sh.

# usage: quickstart_blocks LANGUAGE
quickstart_blocks() { awk -v start="\`\`\`$1" '/^```/ { is_wanted = $0 == start; next } is_wanted' docs/quickstart.md; }
# Removes what differs between runs: ages, the widths of columns, and the random suffixes of names. A line … stands for omitted ones.
comparable() { sed -E '/^…$/d; s/\b([0-9]+[ms])+\b/AGE/g; s/(worker-[ab])_[^ ]+/\1/g; s/^(cache|report)-\w{5} /\1-SUFFIX /; s/ +/ /g; s/ $//'; }

test_quickstart() {
  local missing
  step "The commands of docs/quickstart.md, on an empty cluster"
  # A cluster in E2E_CONTEXT pulls the real image.
  [ -n "${E2E_CONTEXT:-}" ] ||
    inside ctr --namespace k8s.io images tag localhost/postgres:1 "$(sed -n 's/^ *image: //p' docs/quickstart/database.yaml)" > /dev/null
  quickstart_blocks sh > "$work/quickstart.sh"
  as_admin env IMAGE=localhost/fencedlock timeout 600 bash -euo pipefail "$work/quickstart.sh" > "$work/output" 2>&1 || fail "it failed: $(cat "$work/output")"
  grep -q 'does not own the lock' "$work/output" || fail "no write was refused: $(cat "$work/output")"
  missing=$(diff --minimal <(quickstart_blocks text | comparable) <(comparable < "$work/output") | sed -n 's/^< //p' || true)
  [ -z "$missing" ] || fail "$(printf 'the page shows these lines:\n%s\nbut the commands printed:\n%s' "$missing" "$(cat "$work/output")")"
  is "what the quickstart left behind" "" \
    "$(kubectl get namespaces,crds,clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings -o name | grep -E 'fencedlock|quickstart' || true)"
}
