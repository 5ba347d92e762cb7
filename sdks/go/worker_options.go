package corvo

// This file defines a worker's options and the events that it reports.

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"corvo.dev/corvo/internal/worker"
)

// WorkerOption is an option of [NewWorker]. Options panic if their value is out of range.
type WorkerOption interface{ applyToWorker(*workerOptions) }

type workerOption func(*workerOptions)

func (set workerOption) applyToWorker(o *workerOptions) { set(o) }

type workerOptions struct {
	worker.Options
	scheduleSet *string
	onEvent     func(WorkerEvent)
	onError     func(error) error
}

func defaultWorkerOptions() workerOptions {
	hostname, _ := os.Hostname()
	return workerOptions{
		Concurrency:     10,
		Prefetch:        worker.AdaptivePrefetch,
		StuckGrace:      30 * time.Second,
		Lease:           time.Minute,
		Wait:            20 * time.Second,
		ShutdownTimeout: 25 * time.Second,
		WorkerID:        defaultWorkerID(hostname),
		Hostname:        hostname,
		onEvent:         warnings(),
	}
}

// workers numbers the workers of this process, so that their default names differ.
var workers atomic.Int64

func defaultWorkerID(hostname string) string {
	id := fmt.Sprintf("%s:%d", hostname, os.Getpid())
	if n := workers.Add(1); n > 1 {
		id = fmt.Sprintf("%s:%d", id, n)
	}
	return id
}

// WithConcurrency sets the maximum number of jobs that this worker runs at the same time, 1 to 10,000. Default: 10.
func WithConcurrency(n int) WorkerOption {
	mustBeWithin("WithConcurrency", n, 1, 10_000)
	return workerOption(func(o *workerOptions) { o.Concurrency = n })
}

// WithPrefetch sets a fixed number of jobs that the worker fetches beyond its free slots, 0 to 10,000. They wait in this
// worker even if another one is idle. 0 turns prefetching off.
//
// By default, the worker measures its handlers and fetches ahead only what it can start within 5 ms, at most 100 jobs. It
// releases such a job if it has not started after 250 ms. Jobs on their last attempt are never fetched ahead.
//
// With any setting, nothing is fetched ahead for a minute after a job with limits, a group, a time limit or a throttled
// queue, because such a job must start when the server grants it.
func WithPrefetch(n int) WorkerOption {
	mustBeWithin("WithPrefetch", n, 0, 10_000)
	return workerOption(func(o *workerOptions) { o.Prefetch = n })
}

// WithStuckGrace sets how long a handler may go on after it was asked to stop, for example at its time limit or because its job
// was cancelled, 0 to 24h. Until then, it keeps its slot and its lease. The worker then fails the attempt, gives the slot to another
// job, and reports [EventStuck]. While as many handlers are stuck as the worker has slots, /livez fails. Default: 30s.
func WithStuckGrace(d time.Duration) WorkerOption {
	mustBeWithin("WithStuckGrace", d, 0, 24*time.Hour)
	return workerOption(func(o *workerOptions) { o.StuckGrace = d })
}

// WithLease sets how long a job stays reserved for this worker without a heartbeat, 3s to 24h. If the worker crashes,
// its jobs are retried after this time. It does not limit how long a handler can run, because the worker renews each
// lease after a third of its duration. Default: 60s.
func WithLease(d time.Duration) WorkerOption {
	mustBeWithin("WithLease", d, 3*time.Second, 24*time.Hour)
	return workerOption(func(o *workerOptions) { o.Lease = d })
}

// WithWait sets how long each fetch request waits for a job when the queues are empty, 1ms to 60s. Default: 20s.
func WithWait(d time.Duration) WorkerOption {
	mustBeWithin("WithWait", d, time.Millisecond, time.Minute)
	return workerOption(func(o *workerOptions) { o.Wait = d })
}

// WithStrictOrder makes the worker serve a queue only when all queues whose handlers were registered earlier are empty.
// By default, the queues take turns, or share the worker by [WithWeight].
func WithStrictOrder() WorkerOption {
	return workerOption(func(o *workerOptions) { o.Strict = true })
}

// WithShutdownTimeout sets how long running jobs may take to finish during a shutdown, up to 24h. After that, their
// contexts are cancelled, and 2 seconds later the jobs are released to other workers. Default: 25s, which fits into
// Kubernetes' grace period of 30 seconds.
func WithShutdownTimeout(d time.Duration) WorkerOption {
	mustBeWithin("WithShutdownTimeout", d, 0, 24*time.Hour)
	return workerOption(func(o *workerOptions) { o.ShutdownTimeout = d })
}

// WithWorkerID sets the worker's name in the dashboard and in "corvo worker list", 1 to 255 bytes. Default: host:pid.
func WithWorkerID(id string) WorkerOption {
	mustBeWithin("the length of the ID in WithWorkerID", len(id), 1, 255)
	return workerOption(func(o *workerOptions) { o.WorkerID = id })
}

// WithHostname sets the host name that is shown for this worker, at most 255 bytes. Default: this machine's name.
func WithHostname(name string) WorkerOption {
	mustBeWithin("the length of the name in WithHostname", len(name), 0, 255)
	return workerOption(func(o *workerOptions) { o.Hostname = name })
}

// WithVersion sets your application's version, such as "1.9.2", which is shown in the list of workers. It may have 64
// bytes.
func WithVersion(version string) WorkerOption {
	mustBeWithin("the length of the version in WithVersion", len(version), 0, 64)
	return workerOption(func(o *workerOptions) { o.Version = version })
}

// WithHealth serves /livez, /readyz and /metrics over HTTP at an address like ":9090" while the worker runs. Default: off.
func WithHealth(address string) WorkerOption {
	return workerOption(func(o *workerOptions) { o.Health = address })
}

// WithOnEvent sets a function that is called with each [WorkerEvent], for your logs and metrics. It must be fast and
// safe for concurrent use. By default, problems are logged to slog.Default(), and an outage is logged once a minute.
func WithOnEvent(f func(WorkerEvent)) WorkerOption {
	return workerOption(func(o *workerOptions) { o.onEvent = f })
}

func mustBeWithin[N int | time.Duration](option string, n, least, most N) {
	if n < least || n > most {
		panic(fmt.Sprintf("corvo: %s must be %v to %v, not %v", option, least, most, n))
	}
}

// WorkerEvent is something that a worker did or noticed.
type WorkerEvent struct {
	Type WorkerEventType
	// Job is the job that the event is about, or nil.
	Job *Delivery
	// Err is the handler's error, or the error of a failed request.
	Err error
	// State is the job's new state for EventFailed, such as retrying, dead or parked.
	State JobState
	// Order is the operator's command for EventOrdered: "quiet", "stop", or an empty string to resume.
	Order string
	// During names the failed request for EventConnectionLost: "fetch", "ack", "heartbeat", "step", "schedules" or "codec".
	During string
	// RetryIn is the wait before the next try after EventConnectionLost.
	RetryIn time.Duration
}

// WorkerEventType is the type of a WorkerEvent.
type WorkerEventType string

// Types of a WorkerEvent.
const (
	EventStarted        WorkerEventType = "started"         // A handler has started.
	EventAcked          WorkerEventType = "acked"           // The server has stored the job's result.
	EventFailed         WorkerEventType = "failed"          // The server has recorded a failed attempt.
	EventFailRefused    WorkerEventType = "fail_refused"    // A failed attempt could not be reported.
	EventReleased       WorkerEventType = "released"        // The job was released, snoozed or rate limited. With Err, its steps do not fit this code.
	EventSuspended      WorkerEventType = "suspended"       // The job has left the worker to wait for a step.
	EventOutputDropped  WorkerEventType = "output_dropped"  // Some of the job's output or progress could not be stored.
	EventResultDropped  WorkerEventType = "result_dropped"  // The job completes without its result, which cannot be stored.
	EventCancelled      WorkerEventType = "cancelled"       // The handler has cancelled the job.
	EventReleaseRefused WorkerEventType = "release_refused" // The job could not be released or cancelled.
	EventLeaseLost      WorkerEventType = "lease_lost"      // The job's lease has expired, or a budget has stopped the job.
	EventAskedToStop    WorkerEventType = "asked_to_stop"   // The job has reached a time limit, or was cancelled, held, retried or deleted.
	EventAckRefused     WorkerEventType = "ack_refused"     // The server has rejected the job's result.
	EventGivenUp        WorkerEventType = "given_up"        // The job was still running after the shutdown timeout.
	EventFlowMissing    WorkerEventType = "flow_missing"    // The job lacks a limit or the sequence of its type. It is reported once for each handler.
	EventStuck          WorkerEventType = "stuck"           // The handler has ignored its cancellation and lost its slot.
	EventOrdered        WorkerEventType = "ordered"         // An operator has sent the worker a command.
	EventConnectionLost WorkerEventType = "connection_lost" // A request has failed and will be retried.
)

// warnings returns the default event handler, which logs problems. It logs an outage once a minute.
func warnings() func(WorkerEvent) {
	var mu sync.Mutex
	var outage time.Time
	return func(e WorkerEvent) {
		if e.Type == EventConnectionLost {
			mu.Lock()
			known := time.Since(outage) < time.Minute
			if !known {
				outage = time.Now()
			}
			mu.Unlock()
			if known {
				return
			}
		}
		logEvent(e)
	}
}

var eventMessages = map[WorkerEventType]string{
	EventFlowMissing:    "a job runs without a limit or the sequence of its type; set its flow wherever you enqueue it",
	EventFailed:         "a job's attempt failed",
	EventFailRefused:    "could not report a failed attempt to the server",
	EventReleaseRefused: "could not release a job; it runs again when its lease expires",
	EventLeaseLost:      "lost a job's lease",
	EventAskedToStop:    "asked a handler to stop",
	EventAckRefused:     "the server rejected a job's result",
	EventOutputDropped:  "could not store a job's output or progress; the job continues without it",
	EventResultDropped:  "could not store a job's result; the job completes without it",
	EventGivenUp:        "a job did not finish within the shutdown timeout",
	EventStuck:          "a handler is still running long after it was cancelled, so another job gets its slot",
	EventOrdered:        "received a command from an operator",
	EventConnectionLost: "a request to the server failed and will be retried",
}

func logEvent(e WorkerEvent) {
	level := slog.LevelWarn
	switch e.Type {
	case EventStarted, EventAcked, EventSuspended, EventCancelled:
		return
	case EventReleased:
		if e.Err == nil {
			return
		}
	case EventAckRefused, EventFailRefused, EventReleaseRefused:
		if e.Job.endedBy(LeaseLost) { // the report has only ended the lease of a job that was taken away
			return
		}
	case EventOrdered, EventAskedToStop:
		level = slog.LevelInfo
	}
	attributes := []slog.Attr{slog.String("event", string(e.Type))}
	if e.Job != nil {
		attributes = append(attributes, slog.String("job", e.Job.ID), slog.String("queue", e.Job.Queue))
	}
	if e.Err != nil {
		attributes = append(attributes, slog.Any("error", e.Err))
	}
	if e.State != "" {
		attributes = append(attributes, slog.String("state", string(e.State)))
	}
	if e.Type == EventOrdered {
		attributes = append(attributes, slog.String("order", e.Order))
	}
	if e.During != "" {
		attributes = append(attributes, slog.String("during", e.During), slog.Duration("retry_in", e.RetryIn))
	}
	slog.LogAttrs(context.Background(), level, "corvo: "+eventMessages[e.Type], attributes...)
}
