package corvo

// This file wakes the callers of [Client.Finished] from one shared event stream.

import (
	"context"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	// Above foreignEventsMax events per second about other jobs, polling is cheaper than the stream.
	foreignEventsMax = 2_000
	// Callers poll for watchRest after the stream was too busy or was rejected, and for watchRetry after an outage.
	watchRest  = 30 * time.Second
	watchRetry = time.Second
	// watchLinger lets calls that follow each other keep the stream: a server ends a connection that cancels over 30
	// streams a second.
	watchLinger = 250 * time.Millisecond
)

// endEvents are the types of events after which a job may have ended or gone.
var endEvents = []string{"completed", "dead", "cancelled", "deleted", "queue_cleared", "queue_deleted"}

// readPace is how often an awaited job is polled: least, or perJob times the number of awaited jobs if that is longer.
type readPace struct{ least, perJob time.Duration }

var (
	withEvents    = readPace{5 * time.Second, 10 * time.Millisecond} // a restore replaces jobs without events
	withoutEvents = readPace{100 * time.Millisecond, 2 * time.Millisecond}
)

// waiter is one call of Finished.
type waiter struct {
	id string
	// wake is notified when the job may have changed.
	wake notifier
	// queue is the job's queue when it was last read, or empty before that. jobWaiters.mu guards it.
	queue string
}

// jobWaiters waits for jobs to finish, for all callers of one client. A shared event stream tells each caller when to
// read its job again. The stream filters by event type rather than by job, because its filter cannot be changed.
type jobWaiters struct {
	client *Client
	// These fields default to the package's values. Tests override them.
	withEvents, withoutEvents readPace
	foreignEventsMax          int
	watchLinger               time.Duration

	mu     sync.Mutex
	byJob  map[string]map[*waiter]struct{}
	stop   context.CancelFunc // stops watch, and is nil while watch is not running
	live   bool               // every end from now on comes as an event
	linger *time.Timer
}

func newJobWaiters(c *Client) *jobWaiters {
	return &jobWaiters{
		client: c, byJob: make(map[string]map[*waiter]struct{}),
		withEvents: withEvents, withoutEvents: withoutEvents, foreignEventsMax: foreignEventsMax, watchLinger: watchLinger,
	}
}

func (ws *jobWaiters) add(id string) *waiter {
	w := &waiter{id: id, wake: newNotifier()}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.linger != nil {
		ws.linger.Stop()
	}
	if ws.byJob[id] == nil {
		ws.byJob[id] = make(map[*waiter]struct{})
	}
	ws.byJob[id][w] = struct{}{}
	return w
}

func (ws *jobWaiters) remove(w *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	delete(ws.byJob[w.id], w)
	if len(ws.byJob[w.id]) == 0 {
		delete(ws.byJob, w.id)
	}
	if len(ws.byJob) == 0 && ws.stop != nil {
		ws.linger = time.AfterFunc(ws.watchLinger, ws.stopIfUnused)
	}
}

func (ws *jobWaiters) stopIfUnused() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if len(ws.byJob) == 0 && ws.stop != nil {
		ws.stop()
		ws.stop, ws.live = nil, false
	}
}

// sleep returns when the job should be read again. job is the result of the last read, or nil if that read failed.
func (ws *jobWaiters) sleep(ctx context.Context, w *waiter, job *JobInfo) error {
	ws.mu.Lock()
	if ws.stop == nil {
		var watching context.Context
		watching, ws.stop = context.WithCancel(ws.client.life)
		go ws.watch(watching)
	}
	pace := ws.withoutEvents
	if job != nil {
		w.queue = job.Queue
		if ws.live {
			pace = ws.withEvents
		}
	}
	timer := time.NewTimer(max(pace.least, pace.perJob*time.Duration(len(ws.byJob))))
	ws.mu.Unlock()
	defer timer.Stop()
	select {
	case <-w.wake:
	case <-timer.C:
	case <-ctx.Done():
		return contextError(ctx)
	case <-ws.client.life.Done():
		return contextError(ws.client.life)
	}
	return nil
}

// watch runs until its context ends. Without events, for example without the right to read them, waiters read more often.
func (ws *jobWaiters) watch(ctx context.Context) {
	for {
		rest := watchRest
		if isTemporary(ws.follow(ctx)) {
			rest = watchRetry
		}
		ws.setLive(ctx, false)
		if !pause(ctx, rest) {
			return
		}
	}
}

// follow wakes waiters by events, until the context ends or there are too many.
func (ws *jobWaiters) follow(ctx context.Context) error {
	page, err := call(ctx, ws.client, ws.client.rpc.event.ListEvents, &corvov1.ListEventsRequest{Limit: 1})
	if err != nil {
		return err
	}
	ws.setLive(ctx, true)
	foreign, since := 0, time.Now()
	for event, err := range ws.client.Subscribe(ctx, EventFilter{Types: endEvents, After: page.LastSeq}) {
		if err != nil {
			return err
		}
		woke, jobs := ws.wakeFor(event)
		if woke {
			continue
		}
		if time.Since(since) > time.Second {
			foreign, since = 0, time.Now()
		}
		if foreign++; foreign > ws.foreignEventsMax+jobs {
			break
		}
	}
	return nil
}

// setLive wakes all waiters when the stream opens or closes, because they may have missed an event or must now poll.
func (ws *jobWaiters) setLive(watching context.Context, live bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if watching.Err() == nil && ws.live != live { // a stopped watch may have a successor
		ws.live = live
		ws.wakeQueue("")
	}
}

// wakeFor reports whether an event concerns a waiter, and how many jobs are awaited.
func (ws *jobWaiters) wakeFor(event Event) (woke bool, jobs int) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if event.JobID == "" { // of a queue, or a gap
		return ws.wakeQueue(event.Queue), len(ws.byJob)
	}
	for w := range ws.byJob[event.JobID] {
		w.wake.notify()
		woke = true
	}
	return woke, len(ws.byJob)
}

// wakeQueue wakes the waiters whose job may be in a queue, or all waiters if the name is empty. The caller holds ws.mu.
func (ws *jobWaiters) wakeQueue(queue string) (woke bool) {
	for _, ofJob := range ws.byJob {
		for w := range ofJob {
			if queue == "" || w.queue == "" || w.queue == queue {
				w.wake.notify()
				woke = true
			}
		}
	}
	return woke
}

// isTemporary reports whether a call failed because the server is down or busy.
func isTemporary(err error) bool {
	e, ok := err.(*Error)
	return ok && (e.Retryable() || e.OutcomeUnknown())
}
