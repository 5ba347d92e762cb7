# shellcheck shell=bash
# Sourced by the other scripts: starts servers on free ports with data that is deleted afterwards, and names the folder for results.
# Variables of the caller: DATA_BASE, where the data is written (default: a temporary folder); DURABLE=false saves the fsync of each write.

cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
results=bench-results/$(git rev-parse --short HEAD 2>/dev/null || echo unknown)
mkdir -p "$results"
data=$(mktemp -d "${DATA_BASE:-${TMPDIR:-/tmp}}/corvo-bench.XXXXXX")
server_pids=()
SERVER_URL=

# start_server [flags of corvo server]: sets SERVER_URL.
start_server() {
  local name=server-${#server_pids[@]}
  : >"$data/$name.log"
  bin/corvo server --bind 127.0.0.1:0 --data-dir "$data/$name" --durable="${DURABLE:-true}" "$@" 2>"$data/$name.log" &
  server_pids+=($!)
  until SERVER_URL=$(sed -n 's/.*corvo server ready.* bind=\([^ ]*\).*/http:\/\/\1/p' "$data/$name.log") && [ -n "$SERVER_URL" ]; do
    kill -0 $! 2>/dev/null || { cat "$data/$name.log" >&2; exit 1; }
    sleep 0.1
  done
}

# start_cluster [flags of corvo server]: three nodes. SERVER_URL is that of the first one, which leads.
start_cluster() {
  local ports first
  read -ra ports <<<"$(node scripts/free-ports.mjs 3)"
  start_server --node-id node-1 --bootstrap --raft-bind "127.0.0.1:${ports[0]}" "$@"
  first=$SERVER_URL
  start_server --node-id node-2 --bootstrap=false --join "$first" --raft-bind "127.0.0.1:${ports[1]}" "$@"
  start_server --node-id node-3 --bootstrap=false --join "$first" --raft-bind "127.0.0.1:${ports[2]}" "$@"
  SERVER_URL=$first
  bin/corvo cluster status --wait --voters 3 --server "$first"
}

# stop_servers: all that run, with their data.
stop_servers() {
  local pid
  for pid in "${server_pids[@]}"; do kill "$pid" 2>/dev/null || true; done
  for pid in "${server_pids[@]}"; do wait "$pid" || true; done
  server_pids=()
  rm -rf "$data"/server-*
}

trap 'stop_servers; rm -rf "$data"' EXIT
trap 'exit 130' INT TERM
