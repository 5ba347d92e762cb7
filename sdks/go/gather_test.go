package corvo

import (
	"testing"
	"time"
)

func TestWithABacklogAFetchWaitsForAllSlots(t *testing.T) {
	w := NewWorker(nil, WithConcurrency(10))
	w.running = 5
	answered := time.Now().Add(time.Hour) // the time for gathering does not end
	if room := w.gatheredRoom(answered, false); room != 5 {
		t.Fatalf("without a backlog it asks for %d jobs", room)
	}
	room := make(chan int, 1)
	w.bell.ring()
	go func() { room <- w.gatheredRoom(answered, true) }()
	select {
	case early := <-room:
		t.Fatalf("it asks for %d jobs", early)
	case w.bell <- struct{}{}: // it has taken the first ring, so it waits
	}
	w.mu.Lock()
	w.running = 0
	w.mu.Unlock()
	w.bell.ring()
	if all := <-room; all != 10 {
		t.Fatalf("it asks for %d jobs", all)
	}
}
