// Package enqueue has the machinery of a producer. It merges concurrent enqueues, encodes and splits lists of jobs, and
// waits for jobs to finish.
package enqueue

// This file merges concurrent calls of Enqueue into frames, in the way a database groups commits.
//
// If no frame is in flight, a caller sends its job at once from its own goroutine. Otherwise it joins a group, which is
// sent as soon as the frame before it has been answered. Nothing waits for a timer. A "turn" is the permission to have one
// frame in flight.

import (
	"context"
	"slices"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

const (
	// A group is full when it has this many jobs or bytes.
	groupJobsMax  = 50
	groupBytesMax = 64 << 10
	// A group does not wait for the frames in flight if it is full, or if the last of them was sent longer ago than
	// slowFrameTime, as happens with a distant server. Even then, no more than enqueueFramesMax frames are in flight.
	slowFrameTime    = 5 * time.Millisecond
	enqueueFramesMax = 4
)

// Enqueuer sends the single jobs of one client.
type Enqueuer struct {
	client *transport.Client

	mu sync.Mutex
	// inFlight counts the frames that are on their first try. A frame that is being retried does not hold up others.
	inFlight int
	sentAt   time.Time
	waiting  []*enqueueGroup // oldest first, and empty while inFlight is 0
}

// NewEnqueuer returns the enqueuer of a client.
func NewEnqueuer(client *transport.Client) *Enqueuer {
	return &Enqueuer{client: client}
}

// enqueueCall is the job of one caller, and its result.
type enqueueCall struct {
	item  []byte // an encoded EnqueueRequest
	added core.Enqueued
	err   *core.Error
}

// enqueueGroup has the calls that share a frame. The enqueuer's mutex guards its fields.
type enqueueGroup struct {
	calls []*enqueueCall
	bytes int
	done  chan struct{} // is closed when all calls have their results
	// callers counts the goroutines that have joined the group and have not woken up yet.
	callers sync.WaitGroup

	// These fields are used once the group has been sent.
	cancel    context.CancelFunc
	gaveUp    int // callers that no longer wait
	lastError *core.Error
}

// Enqueue adds one job. It retries errors that say that the job was not added, and send retries unknown outcomes.
func (e *Enqueuer) Enqueue(ctx context.Context, item []byte) (core.Enqueued, error) {
	ctx, cancel := e.client.WithTimeLimit(ctx)
	defer cancel()
	for try := 1; ; try++ {
		added, err := e.submit(ctx, &enqueueCall{item: item})
		if err == nil {
			e.client.NoteResponse()
			return added, nil
		}
		if !err.Retryable() || !e.client.AwaitRetry(ctx, err, try, e.client.Tries) {
			own := *err // other callers may have the same error
			return core.Enqueued{}, &own
		}
	}
}

func (e *Enqueuer) submit(ctx context.Context, call *enqueueCall) (core.Enqueued, *core.Error) {
	if ctx.Err() != nil {
		return core.Enqueued{}, core.ContextError(ctx)
	}
	e.mu.Lock()
	if e.inFlight == 0 {
		e.inFlight, e.sentAt = 1, time.Now()
		e.mu.Unlock()
		if e.sendInTurn(ctx, []*enqueueCall{call}, nil) {
			e.passTurn()
		}
		return call.added, call.err
	}
	group := e.join(call)
	defer group.callers.Done()
	if e.takeTurn() {
		go e.sendWaiting()
	}
	e.mu.Unlock()
	select {
	case <-group.done:
		return call.added, call.err
	case <-ctx.Done():
		return core.Enqueued{}, e.giveUp(ctx, group, call)
	}
}

// join adds a call to the newest group that waits, or to a new one. The caller holds e.mu.
func (e *Enqueuer) join(call *enqueueCall) *enqueueGroup {
	var group *enqueueGroup
	if len(e.waiting) > 0 {
		group = e.waiting[len(e.waiting)-1]
	}
	if group == nil || len(group.calls) == groupJobsMax || group.bytes+len(call.item) > groupBytesMax {
		group = &enqueueGroup{done: make(chan struct{})}
		e.waiting = append(e.waiting, group)
	}
	group.calls = append(group.calls, call)
	group.bytes += len(call.item)
	group.callers.Add(1)
	return group
}

// giveUp returns the error of a caller whose context has ended. Its job is withdrawn unless it has been sent.
func (e *Enqueuer) giveUp(ctx context.Context, group *enqueueGroup, call *enqueueCall) *core.Error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if group.cancel == nil {
		group.calls = slices.DeleteFunc(group.calls, func(other *enqueueCall) bool { return other == call })
		group.bytes -= len(call.item)
		e.waiting = slices.DeleteFunc(e.waiting, func(other *enqueueGroup) bool { return len(other.calls) == 0 })
	} else if group.gaveUp++; group.gaveUp == len(group.calls) {
		group.cancel()
	}
	if group.lastError != nil && group.lastError.OutcomeUnknown() && ctx.Err() == context.DeadlineExceeded {
		return group.lastError // it says more than a timeout
	}
	return core.ContextError(ctx)
}

// takeTurn reports whether the oldest group may be sent now, and if so counts its frame. The caller holds e.mu.
func (e *Enqueuer) takeTurn() bool {
	if len(e.waiting) == 0 || e.inFlight == enqueueFramesMax {
		return false
	}
	isFull := len(e.waiting) > 1 || e.waiting[0].bytes >= groupBytesMax
	if e.inFlight > 0 && !isFull && time.Since(e.sentAt) < slowFrameTime {
		return false
	}
	e.inFlight++
	e.sentAt = time.Now()
	return true
}

// passTurn stops counting a frame, and lets a new goroutine send the next group.
func (e *Enqueuer) passTurn() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.inFlight--
	if e.takeTurn() {
		go e.sendWaiting()
	}
}

// sendWaiting sends one group after the other. It is started with a turn.
func (e *Enqueuer) sendWaiting() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.waiting) > 0 {
		group := e.waiting[0]
		e.waiting = slices.Delete(e.waiting, 0, 1)
		ctx, cancel := context.WithCancel(context.Background())
		group.cancel = cancel
		e.mu.Unlock()
		hasTurn := e.sendInTurn(ctx, group.calls, group)
		cancel()
		close(group.done)
		// The turn is kept until all callers have woken up. Those that enqueue in a loop then share the next frame, too.
		// Otherwise the first of them would send alone, and a frame costs the server much more than a job does.
		group.callers.Wait()
		e.mu.Lock()
		if hasTurn {
			e.inFlight--
		}
		if !e.takeTurn() {
			return
		}
	}
	e.inFlight--
}

// sendInTurn sends calls for a sender that has a turn, and reports whether it still has it. A failed try passes the turn on,
// so that retries hold up no other frame. The group is nil for a caller that sends alone.
func (e *Enqueuer) sendInTurn(ctx context.Context, calls []*enqueueCall, group *enqueueGroup) (hasTurn bool) {
	hasTurn = true
	e.send(ctx, calls, func(err *core.Error) {
		if hasTurn {
			hasTurn = false
			e.passTurn()
		}
		if group != nil {
			e.mu.Lock()
			defer e.mu.Unlock()
			group.lastError = err
		}
	})
	return hasTurn
}

// send gives each call its result. A frame whose outcome is unknown is resent unchanged, and one that is rejected for its
// size or content is halved until the job that causes it is alone.
func (e *Enqueuer) send(ctx context.Context, calls []*enqueueCall, onFailedTry func(*core.Error)) {
	f := transport.NewFrame()
	size := 0
	for _, call := range calls {
		size += len(call.item) + 4 // with its tag and length
	}
	items := make([]byte, 0, size)
	for _, call := range calls {
		items = appendField(items, enqueuesField, call.item)
	}
	f.ProtoReflect().SetUnknown(items)
	for try := 1; ; try++ {
		response, err := e.client.Exchange(ctx, f)
		if err == nil {
			if setResults(calls, response) {
				return
			}
			err = core.ErrIncomplete
		}
		onFailedTry(err)
		mayRetry := err.OutcomeUnknown() || (try > 1 && err.Retryable())
		if try > 1 { // an earlier try may have added the jobs, so they must not go into another frame
			err = core.AfterUnknown(err)
		}
		if mayRetry && e.client.AwaitRetry(ctx, err, try, e.client.Tries) {
			continue
		}
		if half := len(calls) / 2; half > 0 && core.RejectsContent(err) {
			e.send(ctx, calls[:half], onFailedTry)
			e.send(ctx, calls[half:], onFailedTry)
			return
		}
		for _, call := range calls {
			call.added, call.err = core.Enqueued{}, err
		}
		return
	}
}

// setResults reports false if the response does not have a result for each call.
func setResults(calls []*enqueueCall, response *transport.FrameResponse) bool {
	if len(response.EnqueueOutcomes) != len(calls) {
		return false
	}
	ids, errors := response.EnqueuedJobIds, response.EnqueueErrors
	for i, outcome := range response.EnqueueOutcomes {
		switch isRefused := outcome == corvov1.EnqueueOutcome_ENQUEUE_OUTCOME_REFUSED; {
		case isRefused && len(errors) > 0:
			calls[i].err, errors = transport.FrameError(errors[0]), errors[1:]
		case !isRefused && len(ids) > 0:
			calls[i].added, calls[i].err, ids = Result(ids[0], outcome), nil, ids[1:]
		default:
			return false
		}
	}
	return true
}

// Result converts the server's response to one job.
func Result(id string, outcome corvov1.EnqueueOutcome) core.Enqueued {
	return core.Enqueued{
		ID:        id,
		Scheduled: outcome == corvov1.EnqueueOutcome_ENQUEUE_OUTCOME_SCHEDULED,
		Duplicate: outcome == corvov1.EnqueueOutcome_ENQUEUE_OUTCOME_DUPLICATE,
		Merged:    outcome == corvov1.EnqueueOutcome_ENQUEUE_OUTCOME_MERGED,
	}
}
