package corvo

import (
	"context"
	"sync"
	"time"
)

const (
	// foreignEventsMax: with more events of other jobs in a second, it is cheaper to read the awaited ones again and again.
	foreignEventsMax = 2_000
	// watchRest is how long there is no stream after too many events or a refusal, watchRetry after an outage.
	watchRest  = 30 * time.Second
	watchRetry = time.Second
	// watchLinger lets calls that follow each other keep the stream: a server ends a connection that cancels over 30
	// streams a second.
	watchLinger = 250 * time.Millisecond
)

// endEvents are the types of events after which a job may have ended or gone.
var endEvents = []string{"completed", "dead", "cancelled", "deleted", "queue_cleared", "queue_deleted"}

// readPace is the time between two reads of a job without an event: at least, and for each awaited job.
type readPace struct{ least, perJob time.Duration }

var (
	withEvents    = readPace{5 * time.Second, 10 * time.Millisecond} // a restore replaces jobs without events
	withoutEvents = readPace{100 * time.Millisecond, 2 * time.Millisecond}
)

// waiter is one call of Finished.
type waiter struct {
	id string
	// bell rings when the job may have changed.
	bell bell
	// queue of the job at the last read. "": unknown. Guarded by jobWaiters.mu.
	queue string
}

// jobWaiters are all who wait for the end of a job on one client. Only a read of the job decides; one stream of events
// tells when to read. Its filter cannot be changed, so it names types and no jobs.
type jobWaiters struct {
	client *Client
	// The package has the values of these fields; tests set others.
	withEvents, withoutEvents readPace
	foreignEventsMax          int
	watchLinger               time.Duration

	mu     sync.Mutex
	byJob  map[string]map[*waiter]struct{}
	stop   context.CancelFunc // ends watch; nil: it does not run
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
	w := &waiter{id: id, bell: newBell()}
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

// sleep returns when the job should be read again. job is what the last read showed; nil: it got no answer.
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
	case <-w.bell:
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
		if isPassing(ws.follow(ctx)) {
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
	_, _, newest, err := ws.client.Events(ctx, EventFilter{}, 1)
	if err != nil {
		return err
	}
	ws.setLive(ctx, true)
	foreign, since := 0, time.Now()
	for event, err := range ws.client.Subscribe(ctx, EventFilter{Types: endEvents, After: newest}) {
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

// setLive wakes all at a change: their jobs may have ended before the stream began, or they have to read more often.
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
		w.bell.ring()
		woke = true
	}
	return woke, len(ws.byJob)
}

// wakeQueue wakes those whose job may be in a queue; "": all. The caller holds ws.mu.
func (ws *jobWaiters) wakeQueue(queue string) (woke bool) {
	for _, ofJob := range ws.byJob {
		for w := range ofJob {
			if queue == "" || w.queue == "" || w.queue == queue {
				w.bell.ring()
				woke = true
			}
		}
	}
	return woke
}

// isPassing reports whether a call failed because the server is away or busy.
func isPassing(err error) bool {
	e, ok := err.(*Error)
	return ok && (e.Retryable() || e.OutcomeUnknown())
}
