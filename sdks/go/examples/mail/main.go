// Command mail sends the mails of a queue until it gets SIGTERM.
package main

import (
	"context"
	"log"
	"net/smtp"

	"corvo.dev/corvo"
)

type Mail struct{ To, Text string }

func (Mail) Queue() string { return "mail" }

type Mailer struct{ Host, From string }

func (m Mailer) Send(_ context.Context, job *corvo.Job[Mail]) error {
	return smtp.SendMail(m.Host, nil, m.From, []string{job.Payload.To}, []byte(job.Payload.Text))
}

func main() {
	client, err := corvo.Connect()
	if err != nil {
		log.Fatal(err)
	}
	worker := corvo.NewWorker(client, corvo.WithConcurrency(20))
	corvo.Handle(worker, Mailer{"localhost:25", "me@example.com"}.Send)
	if err := worker.Run(context.Background()); err != nil {
		log.Fatal(err)
	}
}
