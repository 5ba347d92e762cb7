// Command first adds a job, does it and prints its result.
package main

import (
	"context"
	"fmt"
	"log"

	"corvo.dev/corvo"
)

type Resize struct {
	Image string `json:"image"`
	Width int    `json:"width"`
}

func (Resize) Queue() string { return "resize" }

func main() {
	ctx := context.Background()
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	worker := corvo.NewWorker(client)
	corvo.Handle(worker, func(_ context.Context, job *corvo.Job[Resize]) error {
		return job.SetResult(fmt.Sprintf("%d-%s", job.Payload.Width, job.Payload.Image))
	})
	go worker.Run(ctx)
	var file string
	if err := client.Call(ctx, Resize{"cat.png", 64}, &file); err != nil {
		log.Fatal(err)
	}
	fmt.Println(file) // 64-cat.png
}
