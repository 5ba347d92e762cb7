package corvo

// This file declares the schedules of a worker's handlers as one named set. The worker repeats the declaration for as long
// as it runs, which is how the server knows which versions of the application are alive during a deploy or a rollback.

import (
	"cmp"
	"fmt"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// declareRetryTime is the wait after a declaration has failed.
const declareRetryTime = 5 * time.Second

// WithSchedule makes the server add a job at the given times, for as long as this option stays in your code. The arguments
// are those of [Schedules.Put]. A handler can have several schedules with different names. The worker needs
// [WithScheduleSet]. WithSchedule panics if the payload or an option is invalid.
func WithSchedule(name, cron string, payload Payload, schedule Schedule) HandlerOption {
	request, err := scheduleRequest(name, cron, payload, schedule)
	if err != nil {
		panic(fmt.Sprintf("corvo: WithSchedule %q: %v", name, err))
	}
	return handlerOption(func(h *handler) { h.schedules = append(h.schedules, request) })
}

// WithScheduleSet sets the name under which the worker declares the schedules of its handlers, usually that of your
// application. The server deletes the schedules of this set that are no longer declared. The option is required if a
// handler has [WithSchedule], and "" declares nothing. Run returns an error if the server rejects a schedule or the key.
func WithScheduleSet(name string) WorkerOption {
	return workerOption(func(o *workerOptions) { o.scheduleSet = &name })
}

// addSchedules adds the schedules of a handler to the set. It panics if they could never be declared.
func (w *Worker) addSchedules(queue string, h *handler, hasRun bool) {
	switch {
	case len(h.schedules) == 0:
	case w.o.scheduleSet == nil:
		panic(fmt.Sprintf("corvo: queue %q has a schedule, so the worker needs WithScheduleSet; "+
			`pass the name of your application, or "" if this worker should not declare schedules`, queue))
	case *w.o.scheduleSet == "":
	case hasRun:
		panic(fmt.Sprintf("corvo: queue %q has a schedule, so add its handler before you call Run", queue))
	default:
		w.schedules = append(w.schedules, h.schedules...)
	}
}

// declareSchedules declares the set until the worker stops. It stops the worker if the first declaration is rejected for good.
func (w *Worker) declareSchedules() {
	if w.o.scheduleSet == nil || *w.o.scheduleSet == "" {
		return
	}
	for wasAccepted := false; w.inner.Stopping.Err() == nil; {
		response, err := w.declare()
		if err == nil {
			wasAccepted = true
			// An empty response, whose body a proxy has lost, must not make this loop spin.
			core.Pause(w.inner.Stopping, cmp.Or(time.Duration(response.RepeatAfterMs)*time.Millisecond, declareRetryTime))
		} else if e := transport.ToError(w.inner.Stopping, err); !wasAccepted && core.IsFinal(e) {
			w.inner.Abort(e)
		} else if w.inner.Stopping.Err() == nil {
			w.emit(WorkerEvent{Type: EventConnectionLost, During: "schedules", Err: e, RetryIn: declareRetryTime})
			core.Pause(w.inner.Stopping, declareRetryTime)
		}
	}
}

func (w *Worker) declare() (*corvov1.DeclareSchedulesResponse, error) {
	request := &corvov1.DeclareSchedulesRequest{Name: *w.o.scheduleSet, Schedules: w.schedules, AllowEmpty: true}
	return call(w.inner.Stopping, w.client, w.client.rpc.schedule.DeclareSchedules, request)
}
