// Package corvo adds jobs to a Corvo server and processes them.
//
// A payload type defines a kind of job. [Connect] returns a client, [Client.Enqueue] adds a job, and a [Worker] processes
// jobs with the functions that [Handle] registers:
//
//	type Mail struct{ To, Text string }
//
//	func (Mail) Queue() string { return "mail" }
//
//	client, err := corvo.Connect() // CORVO_SERVER, or http://localhost:8080
//	_, err = client.Enqueue(ctx, Mail{"ada@example.com", "Hello"})
//
//	worker := corvo.NewWorker(client)
//	corvo.Handle(worker, func(ctx context.Context, job *corvo.Job[Mail]) error {
//		return send(ctx, job.Payload)
//	})
//	err = worker.Run(ctx)
//
// An added job is on disk. Delivery is at least once: a worker that froze may still be at a job when the next one starts
// it. [Delivery].Fence tells them apart.
//
// A handler that returns an error is called again after the job's back-off. To decide otherwise, return [RetryAfter],
// [Discard], [Snooze], [Cancel] or [Release].
//
// Package corvotest tests programs with and without a server.
package corvo
