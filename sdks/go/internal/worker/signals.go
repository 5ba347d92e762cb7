package worker

// This file lets SIGTERM and SIGINT shut workers down without taking the signal away from the rest of the program.
//
// While Go delivers a signal to a channel, the signal no longer ends the process. A program that runs a worker beside an
// HTTP server would therefore keep serving after its worker has stopped. To prevent that, the process sends the signal to
// itself again after its last worker has drained, unless there are signs that the program is ending by itself.

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// signalRepeatTime is how long further signals count as the first. A signal to a process group arrives twice if a
	// parent such as timeout passes it on.
	signalRepeatTime = time.Second
	// exitTime is how long a program has to end by itself after its last worker has drained.
	exitTime = time.Second
)

// signalRelay sends a signal to the process again when the workers that it has stopped have drained.
type signalRelay struct {
	mu       sync.Mutex
	draining int // workers that a signal has stopped
	// takenOver has a function for each worker that has drained. It reports whether the program is handling the signal.
	takenOver []func() bool
}

// relay is shared by all workers of the process.
var relay signalRelay

// watchSignals stops the worker on the first signal and ends the process on the second. Run calls it before it fetches a
// job, and calls the returned function when it has drained.
func (w *Worker) watchSignals(ctx context.Context) (drained func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	received := make(chan os.Signal)
	go func() {
		var first os.Signal
		var firstAt time.Time
		for next := range signals {
			if first == nil {
				first, firstAt = next, time.Now()
				relay.beginDrain()
				w.stop()
			} else if time.Since(firstAt) >= signalRepeatTime {
				exitBy(next)
			}
		}
		received <- first
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
		if first := <-received; first != nil {
			isAwaited := isMainGoroutine()
			relay.endDrain(first, func() bool { return isAwaited || ctx.Err() != nil || w.isStoppedByProgram.Load() })
		}
	}
}

func (r *signalRelay) beginDrain() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.draining++
}

// endDrain raises the signal after exitTime, unless another worker drains later and does so. A worker that was started
// after the signal is not waited for: it gets the raised signal as its first.
func (r *signalRelay) endDrain(sig os.Signal, takenOver func() bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.takenOver = append(r.takenOver, takenOver)
	r.draining--
	drained := len(r.takenOver)
	time.AfterFunc(exitTime, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.draining > 0 || len(r.takenOver) != drained {
			return
		}
		if !slices.ContainsFunc(r.takenOver, func(isTrue func() bool) bool { return isTrue() }) {
			raise(sig)
		}
		r.takenOver = nil
	})
}

// exitBy ends the process at once, whoever else handles the signal.
func exitBy(sig os.Signal) {
	if os.Getpid() != 1 { // the kernel does not end PID 1 for a signal without a handler
		signal.Reset(sig)
		raise(sig)
		time.Sleep(100 * time.Millisecond) // the signal may have been ignored when the process started
	}
	os.Exit(exitCode(sig))
}

// raise sends a signal to this process. Where that is impossible, as on Windows, it exits.
func raise(sig os.Signal) {
	self, err := os.FindProcess(os.Getpid())
	if err != nil || self.Signal(sig) != nil {
		os.Exit(exitCode(sig))
	}
}

// exitCode is what a shell reports for a process that the signal has ended.
func exitCode(sig os.Signal) int {
	number, _ := sig.(syscall.Signal)
	return 128 + int(number)
}

// isMainGoroutine reports whether the function main is waiting for the caller.
func isMainGoroutine() bool {
	callers := make([]uintptr, 256)
	for frames, more := runtime.CallersFrames(callers[:runtime.Callers(0, callers)]), true; more; {
		var caller runtime.Frame
		if caller, more = frames.Next(); caller.Function == "runtime.main" {
			return true
		}
	}
	return false
}
