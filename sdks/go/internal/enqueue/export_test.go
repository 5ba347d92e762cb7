package enqueue

// This file lets tests take the clock out of enqueuing.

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
