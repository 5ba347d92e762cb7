package worker

// This file lets SIGTERM and SIGINT shut a worker down, for programs that ask for it with RunUntilSignal.

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// signalRepeatTime is how long further signals count as the first. A signal to a process group arrives twice if a parent
// such as timeout passes it on.
const signalRepeatTime = time.Second

// WatchSignals stops the worker on the first signal and ends the process on the second, until the returned function is
// called.
func (w *Worker) WatchSignals() (unwatch func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	done := make(chan struct{})
	go func() {
		defer close(done)
		var firstAt time.Time
		for next := range signals {
			if firstAt.IsZero() {
				firstAt = time.Now()
				w.Stop()
			} else if time.Since(firstAt) >= signalRepeatTime {
				// Raising the signal again would not end PID 1, so exit with the code that a shell reports for it.
				os.Exit(128 + int(next.(syscall.Signal)))
			}
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
		<-done
	}
}
