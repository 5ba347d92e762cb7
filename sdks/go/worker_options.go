package corvo

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// WorkerOption is an option of [NewWorker]. Options panic if their value is out of range.
type WorkerOption interface{ applyToWorker(*workerOptions) }

type workerOption func(*workerOptions)

func (set workerOption) applyToWorker(o *workerOptions) { set(o) }

type workerOptions struct {
	concurrency     int
	prefetch        int
	stuckGrace      time.Duration
	lease           time.Duration
	wait            time.Duration
	strict          bool
	shutdownTimeout time.Duration
	signals         bool
	workerID        string
	hostname        string
	version         string
	health          string
	scheduleSet     *string
	onEvent         func(WorkerEvent)
	onError         func(error) error
}

func defaultWorkerOptions() workerOptions {
	hostname, _ := os.Hostname()
	return workerOptions{
		concurrency:     10,
		prefetch:        adaptivePrefetch,
		stuckGrace:      30 * time.Second,
		lease:           time.Minute,
		wait:            20 * time.Second,
		shutdownTimeout: 25 * time.Second,
		signals:         true,
		workerID:        defaultWorkerID(hostname),
		hostname:        hostname,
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

// WithConcurrency sets how many handlers run at a time, 1 to 10,000. Default: 10.
func WithConcurrency(n int) WorkerOption {
	mustBeWithin("WithConcurrency", n, 1, 10_000)
	return workerOption(func(o *workerOptions) { o.concurrency = n })
}

// WithPrefetch sets a fixed number of jobs that the worker fetches beyond its free slots, 0 to 10,000. They wait in this
// worker even if another one is idle. 0 turns prefetching off.
//
// By default, the worker measures its handlers and fetches ahead only what it can start within 5 ms, at most 100 jobs. It
// releases such a job if it has not started after 250 ms. Jobs on their last attempt and jobs of a throttled queue are
// never fetched ahead.
func WithPrefetch(n int) WorkerOption {
	mustBeWithin("WithPrefetch", n, 0, 10_000)
	return workerOption(func(o *workerOptions) { o.prefetch = n })
}

// WithStuckGrace sets how long a handler may keep its slot after its time limit or the cancellation of its job, 0 to 24h.
// The worker then gives the slot to another job and reports [EventStuck]. While as many handlers are stuck as the worker
// has slots, /livez fails. Default: 30s.
func WithStuckGrace(d time.Duration) WorkerOption {
	mustBeWithin("WithStuckGrace", d, 0, 24*time.Hour)
	return workerOption(func(o *workerOptions) { o.stuckGrace = d })
}

// WithLease sets after which time another worker gets the jobs of a worker that has died, 3s to 24h. The worker renews
// leases at a third of it. Default: 60s.
func WithLease(d time.Duration) WorkerOption {
	mustBeWithin("WithLease", d, 3*time.Second, 24*time.Hour)
	return workerOption(func(o *workerOptions) { o.lease = d })
}

// WithWait sets how long a fetch waits on the server for a job, 1ms to 60s. Default: 20s.
func WithWait(d time.Duration) WorkerOption {
	mustBeWithin("WithWait", d, time.Millisecond, time.Minute)
	return workerOption(func(o *workerOptions) { o.wait = d })
}

// WithStrictOrder serves queues in the order of their handlers: each only when those before it have no jobs. Default:
// every queue is first in turn.
func WithStrictOrder() WorkerOption {
	return workerOption(func(o *workerOptions) { o.strict = true })
}

// WithShutdownTimeout sets how long running jobs may finish after Stop, 0 to 24h. Then their contexts end, and 2 s later
// other workers get them. Default: 25s, because Kubernetes kills after 30 s.
func WithShutdownTimeout(d time.Duration) WorkerOption {
	mustBeWithin("WithShutdownTimeout", d, 0, 24*time.Hour)
	return workerOption(func(o *workerOptions) { o.shutdownTimeout = d })
}

// WithSignals sets whether SIGTERM and SIGINT shut the worker down. A second signal, at least 1 s later, ends the process
// at once. Default: true.
//
// If Run was called in the main goroutine, it returns and your program carries on. Otherwise the process gets the signal
// again 1 s after its last worker has drained, so that it ends as it would have without a worker. That does not happen if
// your program has cancelled Run's context or called Stop by then. If your program handles these signals itself, do one of
// those, or pass false.
func WithSignals(on bool) WorkerOption {
	return workerOption(func(o *workerOptions) { o.signals = on })
}

// WithWorkerID sets the name of the worker in lists, at most 255 bytes. Default: host and process ID.
func WithWorkerID(id string) WorkerOption {
	mustBeWithin("WithWorkerID: length", len(id), 1, 255)
	return workerOption(func(o *workerOptions) { o.workerID = id })
}

// WithHostname sets the host of the worker in lists, at most 255 bytes. Default: that of the system.
func WithHostname(name string) WorkerOption {
	mustBeWithin("WithHostname: length", len(name), 0, 255)
	return workerOption(func(o *workerOptions) { o.hostname = name })
}

// WithVersion sets the version of your program in lists of workers, for example "1.9.2", at most 64 bytes. Default: none.
func WithVersion(version string) WorkerOption {
	mustBeWithin("WithVersion: length", len(version), 0, 64)
	return workerOption(func(o *workerOptions) { o.version = version })
}

// WithHealth serves /livez, /readyz and /metrics over HTTP at an address like ":9090" while the worker runs. Default: off.
func WithHealth(address string) WorkerOption {
	return workerOption(func(o *workerOptions) { o.health = address })
}

// WithOnEvent sets a function that is told what the worker does. It is called from several goroutines and must be quick.
// A panic in it is logged. Default: warnings go to slog.Default(), those of an outage once a minute.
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
	// Job that it is about. nil: none.
	Job *Delivery
	// Err is the error of the handler, or what the server or the connection said.
	Err error
	// State of the job after EventFailed: retrying or dead.
	State JobState
	// Order of EventOrdered: "quiet", "stop", or "" to work again.
	Order string
	// During says what EventConnectionLost interrupted: "fetch", "ack", "heartbeat" or "schedules".
	During string
	// RetryIn is the wait before the next try after EventConnectionLost.
	RetryIn time.Duration
}

// WorkerEventType is the type of a WorkerEvent.
type WorkerEventType string

// Types of a WorkerEvent.
const (
	EventStarted        WorkerEventType = "started"         // A handler begins.
	EventAcked          WorkerEventType = "acked"           // The job is completed, or its iteration has ended; on disk.
	EventFailed         WorkerEventType = "failed"          // The attempt failed, and the server knows.
	EventFailRefused    WorkerEventType = "fail_refused"    // The attempt failed, but the job is no longer this worker's.
	EventReleased       WorkerEventType = "released"        // The job was released or snoozed.
	EventCancelled      WorkerEventType = "cancelled"       // The handler has cancelled the job.
	EventReleaseRefused WorkerEventType = "release_refused" // The server could not be told. The lease ends by itself.
	EventLeaseLost      WorkerEventType = "lease_lost"      // The job is no longer this worker's. Its context has ended.
	EventAckRefused     WorkerEventType = "ack_refused"     // The result came too late. Another worker has the job.
	EventGivenUp        WorkerEventType = "given_up"        // The job still ran when the time to finish was over.
	EventStuck          WorkerEventType = "stuck"           // The handler has ignored its cancellation and lost its slot.
	EventOrdered        WorkerEventType = "ordered"         // An operator wants the worker to be quiet or to stop.
	EventConnectionLost WorkerEventType = "connection_lost" // Something did not reach the server. It is tried again.
)

// warnings logs what an operator should know. An outage is one line a minute.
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

func logEvent(e WorkerEvent) {
	level := slog.LevelWarn
	switch e.Type {
	case EventStarted, EventAcked, EventReleased, EventCancelled:
		return
	case EventOrdered:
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
	slog.LogAttrs(context.Background(), level, "corvo worker", attributes...)
}
