#!/usr/bin/env bash
# Measures each log store with a server of its own. Reports: bench-results/COMMIT/modes-*.json
#
#   ./scripts/bench-modes.sh
#   STORES=segments SHARDS="1 4" JOBS=50000 ./scripts/bench-modes.sh
#   COMBINED=true JOBS=100000 ./scripts/bench-modes.sh
#
# STORES       log stores (default: segments level; bolt, badger and pebble mean segments)
# SHARDS       numbers of shards (default: 1). The load uses one namespace in each shard, and each result is compared with
#              that of the first number. On one node this shows what shards cost. For what they gain on three nodes,
#              run: npm run bench -- --corvo-only --only "three shards"
# PRESET       single-node, failure or cluster: settings of corvo bench; cluster measures three nodes
# JOBS, CONCURRENCY, WORKERS, PROTOCOL, COMBINED, WORKER_QUEUES: as the flags of corvo bench
# DURABLE, DATA_BASE: see scripts/server.sh
set -euo pipefail
[ $# -eq 0 ] || { sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; exit; }
# shellcheck source=scripts/server.sh
. "$(dirname "$0")/server.sh"

read -ra numbers <<<"${SHARDS:-1}"
most=$(printf '%s\n' "${numbers[@]}" | sort -n | tail -1)
[ "$most" -eq 1 ] || [ "${PRESET:-}" != cluster ] || { echo "error: PRESET=cluster measures only one shard" >&2; exit 2; }

flags=()
for name in PRESET JOBS CONCURRENCY WORKERS PROTOCOL; do
  [ -z "${!name:-}" ] || flags+=("--$(echo "$name" | tr '[:upper:]' '[:lower:]')" "${!name}")
done
[ "${COMBINED:-false}" = false ] || flags+=(--combined)
[ "${WORKER_QUEUES:-false}" = false ] || flags+=(--worker-queues)

# Reports of other loads must not replace those of the usual one.
load=${PRESET:+-$PRESET}
[ "${COMBINED:-false}" = false ] || load+=-combined

for store in ${STORES:-segments level}; do
  for shards in "${numbers[@]}"; do
    echo "== store $store, shards: $shards"
    if [ "${PRESET:-}" = cluster ]; then start_cluster --raft-store "$store"
    else start_server --raft-store "$store" --raft-shards "$shards"; fi
    bin/corvo bench --server "$SERVER_URL" "${flags[@]}" --save "$results/modes-$store-s$shards$load.json"
    echo "report: $results/modes-$store-s$shards$load.json"
    stop_servers
  done
  for shards in "${numbers[@]:1}"; do
    echo "== store $store: from ${numbers[0]} to $shards shards"
    bin/corvo bench --compare "$results/modes-$store-s${numbers[0]}$load.json" --with "$results/modes-$store-s$shards$load.json"
  done
done
