package corvo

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

// signalWatch is shared by all workers of the process.
var signalWatch struct {
	mu      sync.Mutex
	workers int // that handle signals
	// isHandled has a function for each worker that a signal has stopped. It reports whether the program has taken over.
	isHandled []func() bool
}

// watchSignals stops the worker on the first signal and ends the process on the second. Run calls it before it fetches a
// job, and calls the returned function when it has drained.
func (w *Worker) watchSignals(ctx context.Context) (drained func()) {
	signals := make(chan os.Signal, 1)
	signalWatch.mu.Lock()
	signalWatch.workers++
	signalWatch.mu.Unlock()
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	received := make(chan os.Signal)
	go func() {
		var first os.Signal
		var firstAt time.Time
		for next := range signals {
			if first == nil {
				first, firstAt = next, time.Now()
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
		first, isAwaited := <-received, isMainGoroutine()
		signalWatch.mu.Lock()
		defer signalWatch.mu.Unlock()
		signalWatch.workers--
		if first == nil {
			return
		}
		signalWatch.isHandled = append(signalWatch.isHandled, func() bool {
			return isAwaited || ctx.Err() != nil || w.isStoppedByProgram.Load()
		})
		if signalWatch.workers > 0 {
			return
		}
		isHandled := signalWatch.isHandled
		signalWatch.isHandled = nil
		time.AfterFunc(exitTime, func() {
			if !slices.ContainsFunc(isHandled, func(handled func() bool) bool { return handled() }) {
				raise(first)
			}
		})
	}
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
