#!/usr/bin/env bash
# Measures each log store with a server of its own. Reports: bench-results/COMMIT/modes-*.json
#
#   ./scripts/bench-modes.sh
#   STORES=segments SHARDS="1 4" JOBS=50000 ./scripts/bench-modes.sh
#   COMBINED=true JOBS=100000 ./scripts/bench-modes.sh
#
# STORES       log stores (default: segments level; bolt, badger and pebble mean segments)
# SHARDS       numbers of shards (default: 1)
# PRESET       single-node, failure or cluster: settings of corvo bench; cluster measures three nodes
# JOBS, CONCURRENCY, WORKERS, PROTOCOL, COMBINED, WORKER_QUEUES: as the flags of corvo bench
# DURABLE, DATA_BASE: see scripts/server.sh
set -euo pipefail
# shellcheck source=scripts/server.sh
. "$(dirname "$0")/server.sh"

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
  for shards in ${SHARDS:-1}; do
    echo "== store $store, shards: $shards"
    if [ "${PRESET:-}" = cluster ]; then start_cluster --raft-store "$store"
    else start_server --raft-store "$store" --raft-shards "$shards"; fi
    bin/corvo bench --server "$SERVER_URL" "${flags[@]}" --save "$results/modes-$store-s$shards$load.json"
    stop_servers
  done
done
