#!/usr/bin/env bash
# Tests the demo as a user runs it: it ends by itself with the promised verdicts, and leaves no process behind, also when it
# is interrupted.
set -euo pipefail
cd "$(dirname "$0")/../.."

tmp=$(mktemp -d)
chmod 755 "$tmp"
trap 'jobs -p | xargs -r kill 2> /dev/null || true; wait; rm -rf "$tmp"' EXIT
fail() { echo "demo-test: $1" >&2; cat "$tmp"/out* >&2; exit 1; }

# Processes that name the demo's folder, or are in the given process group. Dead ones that nobody has reaped yet (state Z) do not
# count.
left() {
  local pid state
  for pid in $(pgrep -f "$tmp/fencedlock-demo" || true) $([ $# -eq 0 ] || pgrep -g "$1" || true); do
    state=$(ps -o stat= -p "$pid" || true)
    case $state in '' | Z*) ;; *) ps -o pid,args -p "$pid" ;; esac
  done
}

for name in rights writers; do
  hack/demo/render.sh "$name" | diff -u "hack/demo/$name.yaml" - || fail "hack/demo/$name.yaml is out of date: run make generate"
done
for file in hack/demo/*.yaml; do
  [ "$(grep -c '^kind: WriteBoundary' "$file")" = "$(grep -c '^  deletionPolicy:' "$file")" ] || fail "a boundary in $file sets no deletionPolicy"
done
hack/demo/build.sh > "$tmp/out0" 2>&1 || fail "the demo's build failed"

# The demo mostly waits, so the complete run overlaps with the interrupted ones.
mkdir -m 755 "$tmp/complete"
TMPDIR=$tmp/complete hack/demo/stories.sh > "$tmp/out1" 2>&1 &
complete=$!

# Runs the demo until it prints a line, then does something, then interrupts it as Ctrl-C does: the signal goes to the whole
# process group. usage: interrupted NUMBER PATTERN COMMAND…
interrupted() {
  local number=$1 pattern=$2 demo line
  shift 2
  mkfifo "$tmp/lines$number"
  # As in a terminal, the demo gets a process group of its own, and does not ignore SIGINT even if this script's caller does.
  set -m
  TMPDIR=$tmp env --default-signal=INT hack/demo/stories.sh > "$tmp/lines$number" 2>&1 &
  demo=$!
  set +m
  while read -r line; do
    echo "$line" >> "$tmp/out$number"
    if [[ $line == *$pattern* ]]; then
      "$@" "$line" || fail "$* failed"
      kill -INT -- "-$demo"
    fi
  done < "$tmp/lines$number"
  wait "$demo" && fail "an interrupted demo exited with status 0"
  [ -z "$(left "$demo")" ] || fail "an interrupted demo left behind: $(left "$demo")"
}

# The lines that KEEP=1 ends with have the address of a page that opens, and a kubeconfig that works.
kept() {
  local address
  address=$(grep -o 'http://127.0.0.1:.*' "$tmp/out3") || return
  curl --max-time 180 --silent --fail --location --cookie '' "$address" | grep ledger-import > /dev/null || return
  # Not grep -q: it ends at its match, and kubectl would be told so by a signal.
  env "${1#*export }" "$FENCEDLOCK_TOOLS/kubectl" get fencedlocks | grep ledger-import > /dev/null
}

settings=$(hack/setup/build-tools.sh --for-demo) && eval "$settings"
interrupted 2 'takes the lock' true
KEEP=1 interrupted 3 'export KUBECONFIG=' kept

wait "$complete" || fail "the demo failed"
grep -m 1 -A 1 '^NAME ' "$tmp/out1" | grep -Eq '^payouts-\w+ +Unclassified' || fail "the demo did not begin with the locks that it found"
for row in 'payouts-\w+ +CorrectnessCritical +Unenforced' '^error\[critical-lock-without-boundary\]' \
  'cache-rebuild +EfficiencyOnly +NotRequired' 'card-charges +CorrectnessCritical +RiskAccepted' \
  'ledger-import +CorrectnessCritical +Unproven +No +Observing' '1\. SecretForbidden at write boundary ledger-db' \
  '^kubectl --kubeconfig \S+ --context demo create rolebinding .*--serviceaccount=fencedlock:fencedlock' 'ledger-db +ledger-import +Postgres +Enforce +Proven' \
  'ledger-import +CorrectnessCritical +Enforced +Yes +1 +[0-9]+s' 'statement 7 \| worker-b' \
  'worker-a: ERROR: +fencedlock: demo/ledger-import=1@worker-a does not own the lock' 'WritesRefused +ledger-db +1 write was refused' \
  'coupon-redlock .* Unenforced +No +TokenNotOrdered' 'dunning-mail .* Unenforced +No +CannotEnforce' '^The data is protected: ' \
  'report-writer .* Unenforced +No +NoBoundaryRegistered' 'web-controller +CorrectnessCritical +Enforced +Yes +2 +[0-9]+[sm]' \
  'api-writes +web-controller +ServiceAccount +Enforce +Proven' 'web-0: .*has no active grant for /configmaps:demo:web' '"owner":"web-1"' \
  'has no active grant for /services:demo:web' 'configmap/web annotated' \
  '^7 \| worker-d' '^42 \| worker-e' 'worker-c: ERROR: +fencedlock: demo/report=[0-9]+@[^ ]+ does not own' '^report +CorrectnessCritical +Enforced +Yes' \
  '^  invoices: 2$' '^FAILED: a stall damaged the data' '^Passed: the data held' '^invoice +CorrectnessCritical +RiskAccepted +Partly'; do
  grep -Eq "$row" "$tmp/out1" || fail "the demo did not show: $row"
done
! grep -Eq '(statement 7 \| worker-a|^42 \| worker-c)' "$tmp/out1" || fail "a former owner's write took effect"
[ "$(awk -F' [|] ' '$1 == 42 && $3 > views { views = $3; rises++ } END { print rises }' "$tmp/out1")" = 3 ] ||
  fail "the web tier did not write during each step of the takeover"
[ -z "$(tmp=$tmp/complete left)" ] || fail "the demo left behind: $(tmp=$tmp/complete left)"
echo "demo-test: 3 passed, 0 failed"
