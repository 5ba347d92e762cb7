package corvootel

// This file creates the spans of a workflow's steps. The package internal/steps decides when, so that a replay adds none.

import (
	"cmp"
	"context"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/steps"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

// spans implements [steps.Spans].
type spans struct {
	tracer         trace.Tracer
	jobID          string
	root           context.Context // has the parent of the job's executions and waits
	newTraceparent string
}

var _ steps.Spans = (*spans)(nil)

func (s *spans) NewTraceparent() string { return s.newTraceparent }

func (s *spans) Function(ctx context.Context, record *steps.Record) (context.Context, func(error)) {
	ctx, span := s.start(ctx, record.Name, record.Kind, trace.WithAttributes(attribute.Int("corvo.attempt", int(record.Failures)+1)))
	return ctx, func(err error) {
		if err != nil {
			fail(span, err)
		}
		span.End()
	}
}

func (s *spans) Child(ctx context.Context, start *steps.Start) (context.Context, func(*steps.Record)) {
	ctx, span := s.start(ctx, start.Name, start.Kind, trace.WithSpanKind(trace.SpanKindProducer))
	span.SetAttributes(attribute.String("messaging.destination.name", start.Child.Queue))
	return ctx, func(record *steps.Record) {
		span.SetAttributes(attribute.String("corvo.child_job_id", record.ChildJobId))
		span.End()
	}
}

func (s *spans) Wait(record *steps.Record) {
	_, span := s.start(s.root, record.Name, record.Kind, trace.WithTimestamp(record.StartedAt.AsTime()))
	span.SetAttributes(attribute.String("corvo.outcome", cmp.Or(convert.EnumWord("FAILURE_REASON_", record.Reason), "completed")))
	span.End(trace.WithTimestamp(record.FinishedAt.AsTime()))
}

func (s *spans) start(
	ctx context.Context, name string, kind corvov1.StepKind, option trace.SpanStartOption,
) (context.Context, trace.Span) {
	return s.tracer.Start(ctx, name, option, trace.WithAttributes(
		attribute.String("corvo.job_id", s.jobID),
		attribute.String("corvo.step.kind", convert.EnumWord("STEP_KIND_", kind)),
	))
}
