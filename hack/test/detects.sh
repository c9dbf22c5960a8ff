#!/usr/bin/env bash
# Runs a scenario of campaign.sh or differential.sh twice. With the defect it must have all these findings, and without it none.
#
# usage: hack/test/detects.sh DEFECT 'FINDING…' COMMAND…
set -euo pipefail

defect=$1
read -ra findings <<< "$2"
shift 2

echo "detects: with the defect $defect: $*"
"$@" --defect "$defect" --expect "${findings[@]}"

echo "detects: without the defect $defect: $*"
"$@"
