package worker

// This file serves a worker's liveness, readiness and metrics over HTTP.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// readyFor is how long a worker counts as ready after a response from the server.
const readyFor = time.Minute

// health is what probes and metrics of a worker show.
type health struct {
	mu      sync.Mutex
	answer  time.Time
	started time.Time
	events  map[string]int64
}

func newHealth() *health {
	return &health{started: time.Now(), events: make(map[string]int64)}
}

// heard records a response from the server.
func (h *health) heard() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answer = time.Now()
}

func (h *health) wasHeard() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.answer.IsZero()
}

func (h *health) isReady() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.answer) < readyFor
}

// CountEvent counts an event for the metrics, if the worker serves them.
func (w *Worker) CountEvent(eventType string) {
	if w.o.Health == "" {
		return
	}
	w.health.mu.Lock()
	defer w.health.mu.Unlock()
	w.health.events[eventType]++
}

// serveHealth serves /livez, /readyz and /metrics until Run is over.
func (w *Worker) serveHealth() error {
	if w.o.Health == "" {
		return nil
	}
	listener, err := net.Listen("tcp", w.o.Health)
	if err != nil {
		return fmt.Errorf("corvo: cannot serve health checks at the address given to WithHealth: %w", err)
	}
	mux := http.NewServeMux()
	// A worker without a server is alive: a restart would not help.
	mux.HandleFunc("GET /livez", func(out http.ResponseWriter, _ *http.Request) {
		w.mu.Lock()
		stuck := w.stuck
		w.mu.Unlock()
		if stuck >= w.o.Concurrency {
			message := fmt.Sprintf("%d handlers are still running long after they were cancelled; restart the worker", stuck)
			http.Error(out, message, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(out, "ok")
	})
	mux.HandleFunc("GET /readyz", func(out http.ResponseWriter, _ *http.Request) {
		if !w.health.isReady() {
			http.Error(out, "the server has not responded within the last minute", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(out, "ok")
	})
	mux.HandleFunc("GET /metrics", func(out http.ResponseWriter, _ *http.Request) {
		out.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		w.writeMetrics(out)
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	w.task(func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			w.emit(Event{Type: eventConnectionLost, During: "health", Err: err})
		}
	})
	context.AfterFunc(w.Over, func() { _ = server.Close() })
	return nil
}

func (w *Worker) writeMetrics(out io.Writer) {
	w.mu.Lock()
	running, waiting, stuck := w.running, len(w.ready), w.stuck
	w.mu.Unlock()
	fmt.Fprintf(out, "# TYPE corvo_worker_running gauge\ncorvo_worker_running %d\n", running)
	fmt.Fprintf(out, "# TYPE corvo_worker_waiting gauge\ncorvo_worker_waiting %d\n", waiting)
	fmt.Fprintf(out, "# TYPE corvo_worker_stuck gauge\ncorvo_worker_stuck %d\n", stuck)
	fmt.Fprintf(out, "# TYPE corvo_worker_slots gauge\ncorvo_worker_slots %d\n", w.o.Concurrency)
	fmt.Fprintln(out, "# TYPE corvo_worker_events_total counter")
	w.health.mu.Lock()
	events := maps.Clone(w.health.events)
	w.health.mu.Unlock()
	for _, event := range slices.Sorted(maps.Keys(events)) {
		fmt.Fprintf(out, "corvo_worker_events_total{event=%q} %d\n", event, events[event])
	}
}
