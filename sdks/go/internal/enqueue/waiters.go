package enqueue

// This file wakes the callers of corvo.Client.Finished from one shared event stream.

import (
	"context"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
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

// Waiter is one call of Finished.
type Waiter struct {
	id string
	// wake is notified when the job may have changed.
	wake core.Notifier
	// queue is the job's queue when it was last read, or empty before that. Waiters.mu guards it.
	queue string
}

// Waiters waits for jobs to finish, for all callers of one client. A shared event stream tells each caller when to
// read its job again. The stream filters by event type rather than by job, because its filter cannot be changed.
type Waiters struct {
	client *transport.Client
	// These fields default to the package's values. Tests override them.
	withEvents, withoutEvents readPace
	foreignEventsMax          int
	watchLinger               time.Duration

	mu     sync.Mutex
	byJob  map[string]map[*Waiter]struct{}
	stop   context.CancelFunc // stops watch, and is nil while watch is not running
	live   bool               // every end from now on comes as an event
	linger *time.Timer
}

// NewWaiters returns the waiters of a client.
func NewWaiters(c *transport.Client) *Waiters {
	return &Waiters{
		client: c, byJob: make(map[string]map[*Waiter]struct{}),
		withEvents: withEvents, withoutEvents: withoutEvents, foreignEventsMax: foreignEventsMax, watchLinger: watchLinger,
	}
}

// Add registers a waiter for a job. Call Remove afterwards.
func (ws *Waiters) Add(id string) *Waiter {
	w := &Waiter{id: id, wake: core.NewNotifier()}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.linger != nil {
		ws.linger.Stop()
	}
	if ws.byJob[id] == nil {
		ws.byJob[id] = make(map[*Waiter]struct{})
	}
	ws.byJob[id][w] = struct{}{}
	return w
}

func (ws *Waiters) Remove(w *Waiter) {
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

func (ws *Waiters) stopIfUnused() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if len(ws.byJob) == 0 && ws.stop != nil {
		ws.stop()
		ws.stop, ws.live = nil, false
	}
}

// Sleep returns when the job should be read again. queue is from the last read, or empty if that read failed.
func (ws *Waiters) Sleep(ctx context.Context, w *Waiter, queue string) error {
	ws.mu.Lock()
	if ws.stop == nil {
		var watching context.Context
		watching, ws.stop = context.WithCancel(ws.client.Life)
		go ws.watch(watching)
	}
	pace := ws.withoutEvents
	if queue != "" {
		w.queue = queue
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
		return core.ContextError(ctx)
	case <-ws.client.Life.Done():
		return core.ContextError(ws.client.Life)
	}
	return nil
}

// watch runs until its context ends. Without events, for example without the right to read them, waiters read more often.
func (ws *Waiters) watch(ctx context.Context) {
	for {
		rest := watchRest
		if core.IsTemporary(ws.follow(ctx)) {
			rest = watchRetry
		}
		ws.setLive(ctx, false)
		if !core.Pause(ctx, rest) {
			return
		}
	}
}

// follow wakes waiters by events, until the context ends or there are too many.
func (ws *Waiters) follow(ctx context.Context) error {
	page, err := transport.Call(ctx, ws.client, ws.client.Events.ListEvents, &corvov1.ListEventsRequest{Limit: 1})
	if err != nil {
		return err
	}
	ws.setLive(ctx, true)
	foreign, since := 0, time.Now()
	request := &corvov1.SubscribeRequest{Types: endEvents, LastEventId: page.LastSeq}
	return ws.client.Subscribe(ctx, request, func(event *corvov1.SubscribeEvent) bool {
		woke, jobs := ws.wakeFor(event)
		if woke {
			return true
		}
		if time.Since(since) > time.Second {
			foreign, since = 0, time.Now()
		}
		foreign++
		return foreign <= ws.foreignEventsMax+jobs
	})
}

// setLive wakes all waiters when the stream opens or closes, because they may have missed an event or must now poll.
func (ws *Waiters) setLive(watching context.Context, live bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if watching.Err() == nil && ws.live != live { // a stopped watch may have a successor
		ws.live = live
		ws.wakeQueue("")
	}
}

// wakeFor reports whether an event concerns a waiter, and how many jobs are awaited.
func (ws *Waiters) wakeFor(event *corvov1.SubscribeEvent) (woke bool, jobs int) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if event.JobId == "" { // of a queue, or a gap
		return ws.wakeQueue(event.Queue), len(ws.byJob)
	}
	for w := range ws.byJob[event.JobId] {
		w.wake.Notify()
		woke = true
	}
	return woke, len(ws.byJob)
}

// wakeQueue wakes the waiters whose job may be in a queue, or all waiters if the name is empty. The caller holds ws.mu.
func (ws *Waiters) wakeQueue(queue string) (woke bool) {
	for _, ofJob := range ws.byJob {
		for w := range ofJob {
			if queue == "" || w.queue == "" || w.queue == queue {
				w.wake.Notify()
				woke = true
			}
		}
	}
	return woke
}
