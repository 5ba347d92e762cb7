package main

import (
	"context"
	"encoding/json"
	"slices"

	"corvo.dev/corvo"
)

func connect(urls string) func(string, []byte) queue {
	client := must(corvo.Connect(corvo.WithURL(urls)))
	return func(name string, payload []byte) queue {
		job := corvo.To(name, json.RawMessage(payload))
		return queue{
			add: func() { must(client.Enqueue(ctx, job)) },
			addMany: func(jobs int) {
				must(client.EnqueueMany(ctx, slices.Repeat([]corvo.NewJob{corvo.Add(job)}, jobs)...))
			},
			work: func(slots int, handler func()) func() {
				worker := corvo.NewWorker(client, corvo.WithConcurrency(slots))
				corvo.HandleQueue(worker, name, func(context.Context, *corvo.Job[json.RawMessage]) error {
					handler()
					return nil
				})
				stopped := make(chan struct{})
				go func() { check(worker.Run(ctx)); close(stopped) }()
				return func() { worker.Stop(); <-stopped }
			},
			unfinished: func() int {
				info := must(client.Queue(ctx, name))
				return int(info.Pending + info.Active + info.Retrying + info.Dead)
			},
			close: func() {},
		}
	}
}
