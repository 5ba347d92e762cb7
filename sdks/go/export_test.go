package corvo

import (
	"context"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// WithPing sets after which silence a connection is checked, and how long the answer may take.
func WithPing(after, timeout time.Duration) ClientOption {
	return func(o *clientOptions) { o.pingAfter, o.pingTimeout = after, timeout }
}

// WithAnswerTime sets how long the answer to a frame may take beyond its wait.
func WithAnswerTime(d time.Duration) ClientOption {
	return func(o *clientOptions) { o.answerTime = d }
}

// OnlyEventsWake keeps Finished from reading a job by the clock while it has a stream, and keeps that stream for linger
// after the last call. foreign is how many events of other jobs in a second end it.
func (c *Client) OnlyEventsWake(linger time.Duration, foreign int) {
	c.waiters.withEvents, c.waiters.watchLinger, c.waiters.foreignEventsMax = readPace{least: time.Hour}, linger, foreign
}

// NeverPoll keeps Finished from reading a job by the clock while it has no stream.
func (c *Client) NeverPoll() { c.waiters.withoutEvents = readPace{least: time.Hour} }

// WorkerState is what a test can see of a worker.
type WorkerState struct{ Running, Waiting, PendingAcks, Polls int }

// AwaitState waits until the worker's state meets a condition, and reports false if the context ends first. Only one
// goroutine may wait, and only before the shutdown.
func (w *Worker) AwaitState(ctx context.Context, holds func(WorkerState) bool) bool {
	for {
		w.mu.Lock()
		state := WorkerState{w.running, len(w.ready), len(w.acks), w.polls}
		w.mu.Unlock()
		if holds(state) {
			return true
		}
		select {
		case <-w.drained:
		case <-time.After(gatherTime): // the start of a handler wakes nobody
		case <-ctx.Done():
			return false
		}
	}
}

// AssumeHandlerTime replaces the worker's measurement of its handlers.
func (w *Worker) AssumeHandlerTime(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prefetch.handlerTime = d
}

// WaitingEnqueues is the number of calls of Enqueue that wait for a frame.
func (c *Client) WaitingEnqueues() (calls int) {
	c.enqueuer.mu.Lock()
	defer c.enqueuer.mu.Unlock()
	for _, group := range c.enqueuer.waiting {
		calls += len(group.calls)
	}
	return calls
}

// HoldEnqueues makes calls of Enqueue wait, as if the largest number of frames were in flight, until resume is called.
func (c *Client) HoldEnqueues() (resume func()) {
	e := c.enqueuer
	e.mu.Lock()
	defer e.mu.Unlock()
	e.inFlight = enqueueFramesMax
	return func() {
		e.mu.Lock()
		e.inFlight = 1
		e.mu.Unlock()
		e.passTurn()
	}
}

// Introduce tells the server what the next heartbeat would tell about the worker.
func (w *Worker) Introduce(ctx context.Context) {
	_, _ = call(ctx, w.client, w.client.rpc.worker.Heartbeat, &corvov1.HeartbeatRequest{Worker: w.facts(false)})
}

// Stopping is closed by Stop.
func (w *Worker) Stopping() <-chan struct{} { return w.stopping.Done() }

// SkipVersionCheck makes an enqueue the client's first request.
func (c *Client) SkipVersionCheck() *Client {
	c.version.passed.Store(true)
	return c
}
