package main

import (
	"context"

	"github.com/hibiken/asynq"
)

func connect(address string) func(string, func() []byte) queue {
	// The default pool has ten connections for each core, for which 100 callers would have to wait.
	redis := asynq.RedisClientOpt{Addr: address, PoolSize: 100}
	client, inspector := asynq.NewClient(redis), asynq.NewInspector(redis)
	return func(name string, payload func() []byte) queue {
		add := func() { must(client.Enqueue(asynq.NewTask("job", payload()), asynq.Queue(name))) }
		return queue{
			add: add,
			addMany: func(jobs int) {
				for range jobs {
					add()
				}
			},
			work: func(slots int, handler func()) func() {
				config := asynq.Config{Concurrency: slots, Queues: map[string]int{name: 1}, LogLevel: asynq.ErrorLevel}
				server := asynq.NewServer(redis, config)
				check(server.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
					handler()
					return nil
				})))
				// Shutdown waits until the worker wakes up, which takes about a second on an empty queue.
				return func() { go server.Shutdown() }
			},
			store: func(payload []byte) func() []byte {
				id := must(client.Enqueue(asynq.NewTask("job", payload), asynq.Queue(name))).ID
				return func() []byte { return must(inspector.GetTaskInfo(name, id)).Payload }
			},
			unfinished: func() int { return must(inspector.GetQueueInfo(name)).Size },
			close:      func() {},
		}
	}
}
