#!/usr/bin/env bash
# Runs each make target that this machine can run, even after a failure, and ends with the output of each failed test and a table of
# results. Fails if a suite failed, or, with CI set, if a suite could not run. The logs stay in target/suites.
#
# usage: hack/run-suites.sh [--resume] [--background=TARGET]… STEP…
#   STEP           a target, or lanes that run side by side: `a+b,c` runs b and then c beside a. Only the first lane's output is shown
#   --resume       leaves out the suites that passed on exactly these sources, since the last green run with this option
#   --background   runs this suite beside the others, with the CPU time that they leave unused
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

target=${CARGO_TARGET_DIR:-target}
logs=$target/suites resume='' steps=() background=()

# Identifies what is tested: the commit, the uncommitted changes, the new files, and the settings that leave tests out.
sources_id() {
  { git rev-parse HEAD && git diff HEAD && git ls-files -z --others --exclude-standard | xargs -0 -r sha256sum &&
    echo "${TESTS:-} ${SKIP_LONG_TESTS:-} ${MIN_KUBERNETES:-}"; } | sha256sum | cut -c1-16
}
# Has the result of each suite that passed. Outside a Git checkout, a run cannot be resumed.
id=$(sources_id 2> /dev/null) || id=$$
passed_before=$logs/passed-$id

for argument in "$@"; do
  case $argument in
    --resume) resume=yes ;;
    --background=*) background+=("${argument#*=}") ;;
    *) steps+=("$argument") ;;
  esac
done
read -ra suites <<< "${background[*]} ${steps[*]//[+,]/ }"

# Prints why a suite cannot run here, or nothing.
obstacle() {
  local missing
  if [ "$1" != test-fast ] && [ "$(uname -s)" != Linux ]; then echo "needs Linux" && return; fi
  missing=$(hack/deps.sh --list "$1")
  if [ -n "$missing" ]; then echo "missing: $missing" && return; fi
  case $1,${E2E_CONTEXT:-} in
    e2e, | e2e-release, | test-dist,*) hack/node/able.sh 2>&1 | sed 's/^node: //' || true ;;
  esac
}

# Runs a suite, and writes its log and its row of the table. usage: run SUITE [COMMAND_PREFIX…]
run() {
  local suite=$1 reason result=FAILED started=$SECONDS
  if [ -n "$resume" ] && [ -e "$passed_before/$suite" ]; then
    echo "$(< "$passed_before/$suite"), in an earlier run" > "$logs/$suite.result"
    return
  fi
  reason=$(obstacle "$suite")
  if [ -n "$reason" ]; then
    echo "COULD NOT RUN|$reason" > "$logs/$suite.result"
    return
  fi
  printf '\n=== make %s\n' "$suite"
  rm -f "$passed_before/$suite"
  if "${@:2}" make --no-print-directory "$suite" 2>&1 | tee "$logs/$suite.log"; then result=passed; fi
  echo "$result|$(((SECONDS - started) / 60)) min $(((SECONDS - started) % 60)) s" > "$logs/$suite.result"
  if [ $result = passed ]; then cp "$logs/$suite.result" "$passed_before/$suite"; fi
}

mkdir -p "$passed_before"
for suite in "${suites[@]}"; do rm -f "$logs/$suite".{log,result}; done
# Whatever is still missing afterwards appears in the table.
hack/deps.sh "${suites[@]}" || true

# Starts suites, one after another, without output. Job control gives them a process group, because they would ignore Ctrl-C.
# usage: start_lane 'SUITE…' [COMMAND_PREFIX…]
start_lane() {
  set -m
  for suite in $1; do run "$suite" "${@:2}"; done < /dev/null > /dev/null &
  set +m
}
# shellcheck disable=SC2329  # called by the trap
stop_lanes() {
  local group
  for group in $(jobs -p); do kill -- "-$group" 2> /dev/null || true; done
}
trap 'stop_lanes; exit 130' INT TERM

# The background suites have their own build directory, because cargo locks it.
start_lane "${background[*]}" nice -n 19 env CARGO_TARGET_DIR="$target/background"
for step in "${steps[@]}"; do
  # Pods have cgroups of their own, against which a low priority does not count.
  [[ $step != *e2e* ]] || wait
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
[ ${#background[@]} = 0 ] || printf '\n=== waiting for %s; their logs are in %s\n' "${background[*]}" "$logs"
wait

table=$(printf '%-24s %-14s %s' SUITE RESULT DETAILS)
passed=0 failed=0 not_run=0
for suite in "${suites[@]}"; do
  IFS='|' read -r result details < "$logs/$suite.result"
  case $result in
    passed) passed=$((passed + 1)) ;;
    FAILED) failed=$((failed + 1)) && awk -v suite="$suite" -f hack/failures.awk "$logs/$suite.log" ;;
    *) not_run=$((not_run + 1)) ;;
  esac
  [[ " ${background[*]} " != *" $suite "* ]] || details+=', in the background'
  table+=$(printf '\n%-24s %-14s %s' "$suite" "$result" "$details")
done
if [[ " ${suites[*]} " == *' test-cluster '* && -e $logs/test-cluster.log ]]; then report_older_kubernetes; fi
[ -z "${SKIP_LONG_TESTS:-}" ] || printf '\nThe long tests did not run (docs/development/testing.md). To include them: make test SKIP_LONG_TESTS=\n'

printf '\n%s\n\nsuites: %d passed, %d failed, %d skipped, in %d min\n' "$table" "$passed" "$failed" "$not_run" $((SECONDS / 60))
if [ "$not_run" != 0 ] && [ -n "${CI:-}" ]; then
  echo "CI is set, so every suite must run." >&2
  exit 1
fi
[ "$failed" = 0 ] || exit 1
[ -z "$resume" ] || rm -r "$logs"/passed-*
