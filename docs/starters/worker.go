// A worker for the queue "mail". It adds a job of its own, and works until Ctrl-C.
package main

import (
	"context"
	"errors"
	"log"

	"corvo.dev/corvo"
)

type Mail struct {
	To string `json:"to"`
}

func (Mail) Queue() string { return "mail" }

func send(_ context.Context, job *corvo.Job[Mail]) error {
	if job.Payload.To == "" {
		return corvo.Discard(errors.New("nobody to send it to")) // another error is tried again
	}
	return job.SetResult(map[string]bool{"sent": true})
}

func main() {
	ctx := context.Background()
	client, err := corvo.Connect() // CORVO_SERVER and CORVO_API_KEY, or http://localhost:8080
	if err != nil {
		log.Fatal(err)
	}
	added, err := client.Enqueue(ctx, Mail{To: "ada@example.com"})
	if err != nil {
		log.Fatal(err)
	}
	log.Print("added ", added.ID)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(func(event corvo.WorkerEvent) {
		if event.Type == corvo.EventAcked {
			log.Print("finished ", event.Job.ID)
		} else if event.Err != nil {
			log.Print(event.Type, ": ", event.Err)
		}
	}))
	corvo.Handle(worker, send)
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
