#!/usr/bin/env bash
# Prints the change between the reports that two folders have in common.
#
#   ./scripts/bench-compare.sh bench-results/abc1234 bench-results/def5678
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 BASELINE-FOLDER CURRENT-FOLDER" >&2; exit 2; }
for folder in "$@"; do
  [ -d "$folder" ] || { echo "error: there is no folder $folder; ./scripts/bench-baseline.sh makes one" >&2; exit 1; }
done
corvo=$(dirname "$0")/../bin/corvo
common=0
for baseline in "$1"/*.json; do
  current=$2/$(basename "$baseline")
  [ -e "$baseline" ] && [ -e "$current" ] || continue
  echo "== $(basename "$baseline" .json)"
  "$corvo" bench --compare "$baseline" --with "$current"
  common=$((common + 1))
done
[ $common -gt 0 ] || { echo "error: $1 and $2 have no report of the same name" >&2; exit 1; }
