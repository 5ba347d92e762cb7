package enqueue

// This file lets tests take the clock out of enqueuing and waiting.

import "time"

// Waiting returns the number of calls that wait for a frame.
func (e *Enqueuer) Waiting() (calls int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, group := range e.waiting {
		calls += len(group.calls)
	}
	return calls
}

// Hold makes calls of Enqueue wait, as if the largest number of frames were in flight, until resume is called.
func (e *Enqueuer) Hold() (resume func()) {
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

// OnlyEventsWake keeps Finished from reading a job by the clock while it has a stream, and keeps that stream for linger
// after the last call. foreign is how many events of other jobs in a second end it.
func (ws *Waiters) OnlyEventsWake(linger time.Duration, foreign int) {
	ws.withEvents, ws.watchLinger, ws.foreignEventsMax = readPace{least: time.Hour}, linger, foreign
}

// NeverPoll keeps Finished from reading a job by the clock while it has no stream.
func (ws *Waiters) NeverPoll() { ws.withoutEvents = readPace{least: time.Hour} }
