// Package corvo is the Go client and worker for Corvo, a job queue.
//
// A payload type defines a kind of job. [Connect] returns a client, [Client.Enqueue] enqueues a job, and a [Worker]
// runs the handlers that you register with [Handle]:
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
//	err = worker.RunUntilSignal(ctx)
//
// When Enqueue returns, the job is stored on disk. A job can run more than once, for example after a worker crashes, so
// make your handlers idempotent.
//
// If a handler returns an error, the job is retried after a backoff. To choose another outcome, return [RetryAfter],
// [Discard], [Snooze], [Cancel] or [Release].
//
// A handler can record its progress with [Step], and wait without occupying a worker with [Sleep], [WaitFor], [Approval]
// and [Call]. [All] and [Map] run steps in parallel, and [WithUndo] reverses a step if its job gives up.
//
// The package [corvo.dev/corvo/admin] manages queues, limits, budgets and access, and searches jobs. The package
// [corvo.dev/corvo/corvotest] helps you test your code with or without a server.
package corvo
