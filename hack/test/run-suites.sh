#!/usr/bin/env bash
# Runs each suite that this machine can run, even after a failure, and ends with the output of each failed test and a table of
# results. Fails if a suite failed, or, with CI set, if a suite lacks a program. The logs stay in target/suites.
#
# usage: hack/test/run-suites.sh STEP…
#   STEP   a suite, or lanes that run side by side: `a+b,c` runs b and then c beside a. Only the first lane's output is shown
#
# A suite is a make target, or TARGET.VARIANT for `make TARGET VARIANT=…`.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

logs=${CARGO_TARGET_DIR:-target}/suites
read -ra suites <<< "${*//[+,]/ }"

# Prints what a suite needs and this machine lacks, or nothing.
missing_programs() {
  if [ "$1" != test-fast ] && [ "$(uname -s)" != Linux ]; then echo Linux; else hack/setup/deps.sh --list "$1"; fi
}

# Prints why this machine cannot run the node that a suite needs, or nothing.
node_obstacle() {
  case $1,${E2E_CONTEXT:-} in
    test-pods, | e2e, | e2e.release, | test-dist,*) hack/servers/node/able.sh 2>&1 | sed 's/^node: //' || true ;;
  esac
}

# Prints the arguments with which make runs a suite.
make_arguments() { echo "${1/./ VARIANT=}"; }

duration() { echo "$(($1 / 60)) min $(($1 % 60)) s"; }

# Runs a suite, and writes its log and its row of the table: the outcome, and the details.
run() {
  local suite=$1 reason details outcome=failed started=$SECONDS measure=() arguments
  reason=$(node_obstacle "$suite")
  if [ -n "$reason" ]; then echo "no-node|$reason" > "$logs/$suite.result" && return; fi
  reason=$(missing_programs "$suite")
  if [ -n "$reason" ]; then echo "missing|missing: $reason" > "$logs/$suite.result" && return; fi

  read -ra arguments <<< "$(make_arguments "$suite")"
  printf '\n=== make %s\n' "${arguments[*]}"
  if has python3 && [ "$(uname -s)" = Linux ]; then measure=(python3 hack/test/supervise.py "$logs/$suite.cpu"); fi
  if "${measure[@]}" make --no-print-directory "${arguments[@]}" 2>&1 | tee "$logs/$suite.log"; then outcome=passed; fi

  details=$(duration $((SECONDS - started)))
  [ ! -s "$logs/$suite.cpu" ] || details=$(printf '%-13s CPU: %s' "$details" "$(duration "$(< "$logs/$suite.cpu")")")
  echo "$outcome|$details" > "$logs/$suite.result"
}

mkdir -p "$logs"
for suite in "${suites[@]}"; do rm -f "$logs/$suite".{cpu,log,result}; done
# Whatever is still missing afterwards appears in the table.
hack/setup/deps.sh "${suites[@]}" || true

# Starts suites, one after another, without output. Job control gives them a process group, because they would ignore Ctrl-C.
# usage: start_lane 'SUITE…'
start_lane() {
  set -m
  for suite in $1; do run "$suite"; done < /dev/null > /dev/null &
  set +m
}
# shellcheck disable=SC2329  # called by the trap
stop_lanes() {
  local group
  for group in $(jobs -p); do kill -- "-$group" 2> /dev/null || true; done
}
trap 'stop_lanes; exit 130' INT TERM

for step in "$@"; do
  IFS=+ read -ra lanes <<< "${step//,/ }"
  beside=()
  for lane in "${lanes[@]:1}"; do
    printf '\n=== starting %s; the logs are in %s\n' "$lane" "$logs"
    start_lane "$lane"
    beside+=($!)
  done
  for suite in ${lanes[0]}; do run "$suite"; done
  [ ${#beside[@]} = 0 ] || wait "${beside[@]}"
done

table=$(printf '%-28s %-14s %s' SUITE RESULT DETAILS)
passed=0 failed=0 not_run=0 lacks_program=''
for suite in "${suites[@]}"; do
  IFS='|' read -r outcome details < "$logs/$suite.result"
  case $outcome in
    passed) result=passed passed=$((passed + 1)) ;;
    failed)
      result=FAILED failed=$((failed + 1))
      awk -v suite="$suite" -v rerun="make $(make_arguments "$suite")" -f hack/test/failures.awk "$logs/$suite.log"
      ;;
    *) result='COULD NOT RUN' not_run=$((not_run + 1)) ;;
  esac
  [ "$outcome" != missing ] || lacks_program=yes
  table+=$(printf '\n%-28s %-14s %s' "$suite" "$result" "$details")
done
if [[ " ${suites[*]} " == *' test-cluster '* && -e $logs/test-cluster.log ]]; then report_older_kubernetes; fi

printf '\n%s\n\nsuites: %d passed, %d failed, %d skipped, in %d min\n' "$table" "$passed" "$failed" "$not_run" $((SECONDS / 60))
if [ -n "$lacks_program" ] && [ -n "${CI:-}" ]; then
  echo "CI is set, so a missing program is a failure." >&2
  exit 1
fi
[ "$failed" = 0 ]
