queues:
  # A running job holds its file in memory, so only a few run at once.
  - name: documents.index
    max_concurrency: 4
    retention:
      dead_ms: 2592000000 # 30 days
  - name: documents.extract
    max_concurrency: 2
