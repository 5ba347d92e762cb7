// The Go version of worker.mjs. It is built with the module of the last release's conformance driver.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"time"

	"corvo.dev/corvo"
)

type workflow struct {
	N          int    `json:"n"`
	SleepMs    int    `json:"sleepMs"`
	ChildQueue string `json:"childQueue"`
}

func run(ctx context.Context, client *corvo.Client, job *corvo.Job[workflow]) error {
	n := job.Payload.N
	_, err := corvo.Step(ctx, "first", func(ctx context.Context, _ *corvo.StepRun) (any, error) {
		fmt.Printf("step %d/first\n", n)
		enqueued, err := client.Enqueue(ctx, corvo.To("double", n))
		if err == nil {
			fmt.Println("enqueued", enqueued.ID)
		}
		return nil, err
	})
	if err != nil {
		return err
	}
	if err := corvo.Sleep(ctx, "sleep", time.Duration(job.Payload.SleepMs)*time.Millisecond); err != nil {
		return err
	}
	message, err := corvo.WaitFor[string](ctx, "message", time.Hour)
	if err != nil {
		return err
	}
	doubled, err := corvo.Call[int](ctx, "child", corvo.To(job.Payload.ChildQueue, n))
	if err != nil {
		return err
	}
	result, err := corvo.Step(ctx, "last", func(context.Context, *corvo.StepRun) (string, error) {
		fmt.Printf("step %d/last\n", n)
		return fmt.Sprint(message, " ", doubled), nil
	})
	if err != nil {
		return err
	}
	return job.SetResult(result)
}

func main() {
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	worker := corvo.NewWorker(client, corvo.WithConcurrency(20), corvo.WithOnEvent(func(event corvo.WorkerEvent) {
		job := cmp.Or(event.Job, new(corvo.Delivery))
		fmt.Printf("event %s %s %q\n", event.Type, job.ID, fmt.Sprint(event.Err))
	}))
	for _, queue := range []string{"double", "double-later"} {
		corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
			return job.SetResult(2 * job.Payload)
		})
	}
	corvo.HandleQueue(worker, "workflows", func(ctx context.Context, job *corvo.Job[workflow]) error {
		return run(ctx, client, job)
	})
	if err := worker.RunUntilSignal(context.Background()); err != nil {
		log.Fatal(err)
	}
}
