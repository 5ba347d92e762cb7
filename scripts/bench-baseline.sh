#!/usr/bin/env bash
# Measures a series of loads, each with a fresh server, and keeps the reports for bench-compare.sh.
#
#   ./scripts/bench-baseline.sh            50,000 jobs in 12 loads, some minutes
#   ./scripts/bench-baseline.sh quick      10,000 jobs in 2 loads
#   ./scripts/bench-baseline.sh full       100,000 and 500,000 jobs in 32 loads
#   CI=true ./scripts/bench-baseline.sh    at most 10,000 jobs, 8 workers, concurrency 16
#
# STORE: log store (default: segments). SHARDS: number of shards (default: 1). DURABLE, DATA_BASE: see scripts/server.sh
# A report is bench-results/COMMIT/MODE-LOAD-wWORKERS-cCONCURRENCY-sSHARDS-nNODES-jJOBS.json, with -STORE if that is set.
set -euo pipefail
mode=${1:-standard}
case $mode in
  quick) jobs="10000" workers="2" concurrency="8" ;;
  standard) jobs="50000" workers="2 8 32" concurrency="8 32" ;;
  full) jobs="100000 500000" workers="2 8 32 128" concurrency="8 32" ;;
  *) echo "error: \"$mode\" is not quick, standard or full" >&2; exit 2 ;;
esac
if [ "${CI:-false}" = true ]; then
  jobs=10000 concurrency="8 16"
  [ "$mode" = quick ] || workers="2 8"
fi
# shellcheck source=scripts/server.sh
. "$(dirname "$0")/server.sh"

for j in $jobs; do
  for w in $workers; do
    for c in $concurrency; do
      for load in separate combined; do
        report=$results/$mode-$load-w$w-c$c-s${SHARDS:-1}-n1-j$j${STORE:+-$STORE}.json
        flags=(--jobs "$j" --workers "$w" --concurrency "$c" --save "$report")
        [ $load = separate ] || flags+=(--combined)
        echo "== $report"
        start_server --raft-shards "${SHARDS:-1}" --raft-store "${STORE:-segments}"
        bin/corvo bench --server "$SERVER_URL" "${flags[@]}"
        stop_servers
      done
    done
  done
done
echo "reports: $results"
