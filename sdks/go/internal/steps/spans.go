package steps

// This file lets package corvootel see an execution's steps, so that this module need not depend on OpenTelemetry.

import (
	"context"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Spans records the spans of one attempt's steps. It must be safe for concurrent use.
type Spans interface {
	// NewTraceparent is the trace context for a job that has none to keep, so that its later executions continue the trace.
	NewTraceparent() string
	// Function begins the span of one attempt of a step's function. The error that ends it is nil unless the attempt has failed.
	Function(context.Context, *Record) (_ context.Context, end func(error))
	// Child begins the span of a step that enqueues a child. The caller ends it when the server has confirmed the step.
	Child(context.Context, *Start) (_ context.Context, end func(*Record))
	// Wait records a wait of whose end this execution is the first to learn.
	Wait(*Record)
}

// SpansKey is the key under which middleware adds [Spans] to a handler's context.
type SpansKey struct{}

// tracing is the part of an execution that serves its spans.
type tracing struct {
	spans      Spans
	endedWaits []*Record                // wait for spans, because the records are read before the middleware runs
	children   map[string]func(*Record) // end the spans of the children that the server has yet to confirm
}

// Trace gives the execution its spans.
func (e *Execution) Trace(spans Spans) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.spans, e.children = spans, make(map[string]func(*Record))
	e.traceRecords(nil, nil)
}

// TraceChild returns the context whose trace a step's child continues. Only a step without a record gets a span.
func (b *Branch) TraceChild(ctx context.Context, start *Start) context.Context {
	e := b.e
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.spans != nil && e.history.byName[start.Name] == nil {
		ctx, e.children[start.Name] = e.spans.Child(ctx, start)
	}
	return ctx
}

// traceRecords takes the records of a reply. Earlier executions have seen the outcomes up to tracedVersion.
func (e *Execution) traceRecords(records []*Record, tracedVersion *uint32) {
	for _, record := range records {
		if end := e.children[record.Name]; end != nil {
			delete(e.children, record.Name)
			end(record)
		}
		switch record.Kind {
		case corvov1.StepKind_STEP_KIND_SLEEP, corvov1.StepKind_STEP_KIND_WAIT, corvov1.StepKind_STEP_KIND_QUESTION:
			if tracedVersion != nil && record.FinishedVersion > *tracedVersion {
				e.endedWaits = append(e.endedWaits, record)
			}
		}
	}
	if e.spans != nil {
		for _, record := range e.endedWaits {
			e.spans.Wait(record)
		}
		e.endedWaits = nil
	}
}
