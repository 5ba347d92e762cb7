package corvo_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"corvo.dev/corvo"
)

type Thumbnail struct {
	Image string `json:"image"`
	Width int    `json:"width"`
}

func (Thumbnail) Queue() string { return "thumbnails" }

// Defaults are the options of all jobs of this kind.
func (Thumbnail) Defaults() []corvo.EnqueueOption {
	return []corvo.EnqueueOption{corvo.WithMaxAttempts(5), corvo.WithPriority(corvo.High)}
}

func Example() {
	ctx := context.Background()
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	worker := corvo.NewWorker(client, corvo.WithConcurrency(4))
	corvo.Handle(worker, func(_ context.Context, job *corvo.Job[Thumbnail]) error {
		return job.SetResult(fmt.Sprintf("%d-%s", job.Payload.Width, job.Payload.Image))
	})
	done := make(chan error)
	go func() { done <- worker.Run(ctx) }()

	var file string
	if err := client.Call(ctx, Thumbnail{"cat.png", 64}, &file); err != nil {
		log.Fatal(err)
	}
	fmt.Println(file)
	worker.Stop(ctx)
	fmt.Println(<-done)
	// Output:
	// 64-cat.png
	// <nil>
}

func ExampleClient_Enqueue() {
	ctx := context.Background()
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for range 2 {
		added, err := client.Enqueue(ctx, Thumbnail{"dog.png", 64},
			corvo.WithScheduledAt(time.Now().Add(time.Hour)),
			corvo.WithUniqueKey("dog.png"),
		)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("scheduled:", added.Scheduled, "duplicate:", added.Duplicate)
	}
	// Output:
	// scheduled: true duplicate: false
	// scheduled: false duplicate: true
}

func ExampleClient_Subscribe() {
	ctx := context.Background()
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Enqueue(ctx, corvo.To("news", map[string]int{"issue": 7})); err != nil {
		log.Fatal(err)
	}
	for event, err := range client.Subscribe(ctx, corvo.EventFilter{Queues: []string{"news"}, Types: []string{"enqueued"}}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(event.Type, event.Queue)
		break
	}
	// Output: enqueued news
}

func ExampleError() {
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	_, err = client.Job(context.Background(), "job_00000000000000000000000000")
	if refused, ok := errors.AsType[*corvo.Error](err); ok {
		fmt.Println(string(refused.Reason), errors.Is(err, corvo.NotFound), refused.OutcomeUnknown())
	}
	// Output: NOT_FOUND true false
}
