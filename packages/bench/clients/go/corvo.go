package main

import (
	"context"
	"encoding/json"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
)

func connect(urls string) func(string, func() []byte) queue {
	client := must(corvo.Connect(corvo.WithURL(urls)))
	adminClient := admin.New(client)
	return func(name string, payload func() []byte) queue {
		work := func(slots int, handler func(context.Context, *corvo.Job[json.RawMessage]) error) func() {
			worker := corvo.NewWorker(client, corvo.WithConcurrency(slots))
			corvo.HandleQueue(worker, name, handler)
			running, stop := context.WithCancel(ctx)
			stopped := make(chan struct{})
			go func() { check(worker.Run(running)); close(stopped) }()
			return func() { stop(); <-stopped }
		}
		return queue{
			add: func() { must(client.Enqueue(ctx, corvo.To(name, json.RawMessage(payload())))) },
			addMany: func(jobs int) {
				batch := make([]corvo.NewJob, jobs)
				for i := range batch {
					batch[i] = corvo.Add(corvo.To(name, json.RawMessage(payload())))
				}
				must(client.EnqueueMany(ctx, batch...))
			},
			work: func(slots int, handler func()) func() {
				return work(slots, func(context.Context, *corvo.Job[json.RawMessage]) error {
					handler()
					return nil
				})
			},
			store: func(payload []byte) func() []byte {
				id := must(client.Enqueue(ctx, corvo.To(name, json.RawMessage(payload)))).ID
				return func() []byte { return must(client.Job(ctx, id)).Payload }
			},
			call: func(payload []byte) []byte {
				var result json.RawMessage
				check(client.Call(ctx, corvo.To(name, json.RawMessage(payload)), &result))
				return result
			},
			answer: func(slots int) func() {
				return work(slots, func(_ context.Context, job *corvo.Job[json.RawMessage]) error {
					return job.SetResult(job.Payload)
				})
			},
			unfinished: func() int {
				info := must(adminClient.Queue(ctx, name))
				return int(info.Pending + info.Active + info.Retrying + info.Dead)
			},
			close: func() {},
		}
	}
}
