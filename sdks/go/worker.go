package corvo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	// lastAnswerTime is how long Stop lets a fetch under way return: what the server has granted is done.
	lastAnswerTime = 250 * time.Millisecond
	// graceTime is for handlers after the end of their contexts, to store a last checkpoint.
	graceTime = 2 * time.Second
	// lastWordsTime is for releasing what still runs after that.
	lastWordsTime = 2 * time.Second
	// gatherTime is how long after an answer a fetch waits for handlers that end at once.
	gatherTime = 2 * time.Millisecond
	// fetchCountMax is the server's limit for one fetch.
	fetchCountMax = 10_000
	// triesPerLease is how many waits between the tries of a frame fit into a lease at least. With the default lease,
	// that is the largest back-off.
	triesPerLease = 12
)

// Worker processes jobs. Register handlers with [Handle], then call Run.
//
// A worker survives restarts, outages and leader changes of the server: it repeats what was not answered, and each
// acknowledgement counts once. Delivery is at least once; [Delivery].Fence tells a late attempt from the current one.
type Worker struct {
	client     *Client
	o          workerOptions
	handlers   map[string]*handler
	queues     []string // in the order of their handlers
	middleware []func(HandlerFunc) HandlerFunc

	stopping context.Context // ends with Stop
	stop     context.CancelFunc
	over     context.Context // ends when Run has nothing more to tell the server
	bell     bell            // rings when room came free or a job has ended
	tasks    sync.WaitGroup  // goroutines of Run, without handlers
	acks     *ackSender
	health   *health
	values   context.Context // of the handlers: the values of Run's context
	onNoRoom func()          // for tests: the worker is about to wait for room

	mu      sync.Mutex
	ran     bool
	closed  bool                 // no more tasks
	order   string               // of an operator
	held    map[string]*Delivery // leased, and the server has not confirmed their end
	ready   []*Delivery          // of these: waiting for a free slot
	running int                  // jobs with a slot: their handlers have not returned
	starts  []slotted            // of these: waiting for a goroutine
	// hasSpare: a goroutine has been started that has not looked for a job yet.
	hasSpare bool
	// abandoned is the number of handlers that Run does not wait for any more.
	abandoned int
	turn      int
}

// NewWorker returns a worker that gets its jobs by a client.
func NewWorker(client *Client, options ...WorkerOption) *Worker {
	w := &Worker{
		client: client, o: defaultWorkerOptions(), handlers: make(map[string]*handler), held: make(map[string]*Delivery),
		bell: newBell(), health: newHealth(),
	}
	for _, option := range options {
		option.applyToWorker(&w.o)
	}
	w.acks = &ackSender{worker: w, stream: frameStream{client: client}, bell: newBell()}
	w.stopping, w.stop = context.WithCancel(context.Background())
	return w
}

// Client returns the client of the worker.
func (w *Worker) Client() *Client { return w.client }

// Use adds middleware around the handlers of all queues. The first one is the outermost. Call it before Run.
func (w *Worker) Use(middleware ...func(next HandlerFunc) HandlerFunc) {
	w.middleware = append(w.middleware, middleware...)
}

func (w *Worker) handle(queue string, h *handler) {
	if _, err := checkedQueue(queue); err != nil {
		panic(err.Error())
	}
	if w.handlers[queue] != nil {
		panic(fmt.Sprintf("corvo: queue %q has a handler already", queue))
	}
	if len(w.queues) == 100 {
		panic("corvo: a worker serves at most 100 queues")
	}
	w.handlers[queue] = h
	w.queues = append(w.queues, queue)
}

// Run processes jobs until the context ends, Stop is called, or the process gets SIGTERM or SIGINT. Then it fetches no
// more, finishes what it has, and returns nil: the end of the context stops gracefully. See [WithShutdownTimeout].
//
// It returns an error if the server refuses this worker for good, for example for its credential, and if the client is
// closed; an outage is no error.
// A worker runs once. No goroutine stays behind, except those of handlers that ignore the end of their contexts.
func (w *Worker) Run(ctx context.Context) error {
	if len(w.handlers) == 0 {
		return errors.New("corvo: a worker needs a handler: corvo.Handle(worker, …)")
	}
	w.mu.Lock()
	ran := w.ran
	w.ran = true
	w.mu.Unlock()
	if ran {
		return errors.New("corvo: a worker runs once; make another one")
	}
	w.values = context.WithoutCancel(ctx)
	over, end := context.WithCancel(w.values)
	defer end()
	w.over = over
	if err := w.serveHealth(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, w.Stop)()
	w.stopOnSignal()
	w.task(func() { w.acks.run(over) })
	w.task(func() { w.heartbeats(over) })

	err := w.fetch(over)
	w.Stop()
	w.finish()
	end()
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.tasks.Wait()
	w.leave(ctx)
	return err
}

// Stop makes Run fetch no more jobs, finish those in hand and return. It does not wait.
func (w *Worker) Stop() { w.stop() }

// task runs something that Run waits for. After Run, it does nothing.
func (w *Worker) task(do func()) {
	w.mu.Lock()
	closed := w.closed
	if !closed {
		w.tasks.Add(1)
	}
	w.mu.Unlock()
	if closed {
		return
	}
	go func() {
		defer w.tasks.Done()
		do()
	}()
}

// signalRepeatTime is how long further signals count as the first. A signal to a process group comes twice where a parent
// like timeout hands it on.
const signalRepeatTime = time.Second

// stopOnSignal listens before it returns: a signal must not end the process once a job can be in hand.
func (w *Worker) stopOnSignal() {
	if !w.o.signals {
		return
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	w.task(func() {
		defer signal.Stop(signals) // the next one ends the process
		select {
		case <-signals:
			w.Stop()
		case <-w.over.Done():
		}
		select {
		case <-time.After(signalRepeatTime):
		case <-w.over.Done():
		}
	})
}

// fetch leases jobs until Stop. It returns an error if the server will not change its mind.
func (w *Worker) fetch(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.stopping, func() { time.AfterFunc(lastAnswerTime, cancel) })()
	stream := frameStream{client: w.client}
	defer stream.end()
	// A frame whose answer was lost goes out again as it was: the server returns the jobs that it has granted.
	var unanswered *frame
	var sent, answered time.Time
	backlog := false // the last answer had all jobs that were asked for
	for failures := 0; w.stopping.Err() == nil; {
		room := w.gatheredRoom(answered, backlog)
		if room <= 0 {
			if w.onNoRoom != nil {
				w.onNoRoom()
			}
			w.bell.wait(w.stopping)
			continue
		}
		repeated := unanswered != nil
		if !repeated {
			unanswered, sent = w.frame(room), time.Now()
			stream.takeTurns(backlog)
		}
		jobs, err := w.granted(stream.exchange(ctx, unanswered))
		if err == nil && (repeated || stream.isUnary()) && time.Since(sent) > w.o.lease/3 {
			jobs, err = w.confirmed(ctx, jobs)
		}
		if err == nil {
			backlog = len(jobs) == int(unanswered.FetchCount)
			unanswered, answered, failures = nil, time.Now(), 0
			w.take(jobs)
			continue
		}
		if e := toError(ctx, err); w.stopping.Err() == nil && e.final() {
			return e
		}
		if w.client.life.Err() != nil && w.stopping.Err() == nil {
			return contextError(w.client.life)
		}
		w.retryLater(w.stopping, "fetch", err, failures)
		failures++
	}
	return nil
}

// granted returns the jobs of an answer, or why the server could not take its frame.
func (w *Worker) granted(answer *frameAnswer, err error) ([]*corvov1.FetchBatchJob, error) {
	if err != nil {
		return nil, err
	}
	w.health.heard()
	if answer.Error != "" && len(answer.Jobs) == 0 {
		return nil, overloaded(answer.Error)
	}
	return answer.Jobs, nil
}

// retryLater reports what did not reach the server, and waits. No heartbeat renews the leases of an answer that was
// lost, so many tries must fit into one lease: after a leader change, several may fail before one reaches the leader.
func (w *Worker) retryLater(ctx context.Context, during string, err error, failures int) {
	if ctx.Err() != nil {
		return
	}
	e := toError(ctx, err)
	wait := max(e.RetryAfter, min(w.o.lease/triesPerLease, w.client.backoff.wait(failures)))
	w.tell(WorkerEvent{Type: EventConnectionLost, During: during, Err: e, RetryIn: wait})
	pause(ctx, wait)
}

// gatheredRoom is room, after the first handlers of the last answer had a chance to end together: a fetch of one job costs the
// server as much as one of a hundred. With a backlog it waits for all slots; otherwise each fetch would get the half that
// the one before has left.
func (w *Worker) gatheredRoom(answered time.Time, backlog bool) int {
	wanted := w.o.concurrency + w.o.prefetch
	if !backlog {
		wanted = (wanted + 1) / 2
	}
	for {
		room := w.room()
		left := gatherTime - time.Since(answered)
		if left <= 0 || room >= min(wanted, fetchCountMax) {
			return room
		}
		timer := time.NewTimer(left)
		w.bell.waitUntil(timer.C)
		timer.Stop()
	}
}

// room is how many jobs may be fetched now.
func (w *Worker) room() int {
	if w.acks.isFull() {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	inHand := len(w.ready) + w.running
	if w.order != "" || len(w.held)-inHand >= unackedMax {
		return 0
	}
	return min(w.o.concurrency+w.o.prefetch-inHand, fetchCountMax)
}

func (w *Worker) frame(room int) *frame {
	queues := w.queues
	if !w.o.strict {
		first := w.turn % len(queues)
		w.turn++
		queues = slices.Concat(queues[first:], queues[:first])
	}
	return &frame{
		Queues: queues, WorkerId: w.o.workerID, Hostname: w.o.hostname, FetchCount: int32(room), RetryId: newRequestID(),
		LeaseDuration: int32(math.Ceil(w.o.lease.Seconds())), WaitMs: uint32(milliseconds(w.o.wait)),
	}
}

func (w *Worker) take(jobs []*corvov1.FetchBatchJob) {
	for _, job := range jobs {
		w.mu.Lock()
		earlier := w.held[job.JobId]
		w.mu.Unlock()
		if earlier != nil { // no heartbeat will ask for it any more
			w.lose(earlier)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, job := range jobs {
		d := newDelivery(w.client, job)
		w.held[d.ID] = d
		w.ready = append(w.ready, d)
	}
	w.startReady()
}

// lose ends the work on a job that is no longer this worker's. The acknowledgement of a finished job finds out by itself.
func (w *Worker) lose(d *Delivery) {
	if d.isAcknowledged() {
		return
	}
	w.mu.Lock()
	state := d.state
	if state == stateReady || state == stateRunning {
		d.state = stateLost
		w.ready = slices.DeleteFunc(w.ready, func(one *Delivery) bool { return one == d })
	}
	w.mu.Unlock()
	if state != stateReady && state != stateRunning {
		return
	}
	d.end(leaseLost())
	w.forget(d)
	w.tell(WorkerEvent{Type: EventLeaseLost, Job: d, Err: LeaseLost})
}

// forget removes a job whose end the server knows, or which is not this worker's any more.
func (w *Worker) forget(d *Delivery) {
	w.mu.Lock()
	if w.held[d.ID] == d { // not a later delivery of the same job
		delete(w.held, d.ID)
	}
	w.mu.Unlock()
	w.bell.ring()
}

func (w *Worker) tell(event WorkerEvent) {
	w.health.count(event)
	if w.o.onEvent == nil {
		return
	}
	if err := caught(func() error { w.o.onEvent(event); return nil }); err != nil {
		slog.Error("corvo: the function of WithOnEvent has panicked", "error", err, "stack", backtrace(err))
	}
}
