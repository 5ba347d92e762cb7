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

// AwaitPendingAcks waits until n acknowledgements wait for the next frame. Call it while a frame of them is under way.
func (w *Worker) AwaitPendingAcks(ctx context.Context, n int) {
	defer w.acks.bell.ring()
	for {
		w.acks.mu.Lock()
		pending := len(w.acks.pending)
		w.acks.mu.Unlock()
		if pending >= n || !w.acks.bell.wait(ctx) {
			return
		}
	}
}

// OnNoRoom sets what the worker calls before it waits for room to fetch. Call it before Run.
func (w *Worker) OnNoRoom(tell func()) { w.onNoRoom = tell }

// Introduce tells the server what the next heartbeat would tell about the worker.
func (w *Worker) Introduce(ctx context.Context) {
	_, _ = call(ctx, w.client, w.client.rpc.worker.Heartbeat, &corvov1.HeartbeatRequest{Worker: w.facts()})
}

// Stopping is closed by Stop.
func (w *Worker) Stopping() <-chan struct{} { return w.stopping.Done() }

// Room is how many jobs the worker would fetch now.
func (w *Worker) Room() int { return w.room() }

// InHand is the number of jobs whose handlers run, and of those that wait for a slot.
func (w *Worker) InHand() (running, waiting int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running, len(w.ready)
}
