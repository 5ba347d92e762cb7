# What a queue keeps on disk.
- name: a queue's retention is changed one setting at a time, can be zero, and can be removed
  steps:
    - make: { queue: =q, is: completed }
    - make: { queue: =q, is: dead }
    - setRetention: { queue: =q, completedMs: 60000, maxBytes: 10000000000 }
    - setRetention: { queue: =q, deadMs: 2592000000 }
    - queue: { queue: =q }
      gives: { completed: 1, dead: 1, retention: { completedMs: 60000, deadMs: 2592000000, maxBytes: 10000000000 } }
    - removeRetention: { queue: =q }
    - setRetention: { queue: =q, cancelledMs: 0 }
    - queue: { queue: =q }
      gives: { retention: { cancelledMs: 0, completedMs: null, deadMs: null } }

- name: a queue's text index is turned on and off
  steps:
    - setTextIndex: { queue: =q, enabled: true }
    - queue: { queue: =q }
      gives: { textIndex: true }
    - setTextIndex: { queue: =q, enabled: false }
    - queue: { queue: =q }
      gives: { textIndex: false }
