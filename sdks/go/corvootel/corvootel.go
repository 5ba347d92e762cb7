// Package corvootel continues OpenTelemetry traces across jobs:
//
//	client, err := corvo.Connect(
//		corvo.WithTraceContext(corvootel.Traceparent),
//		corvo.WithTracestateFrom(corvootel.Tracestate),
//	)
//	worker := corvo.NewWorker(client)
//	worker.Use(corvootel.Middleware())
//
// The span of a handler is a child of the span that was active when the job was added.
package corvootel

import (
	"context"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/steps"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Traceparent returns the W3C trace context of the active span, or an empty string. Pass it to
// [corvo.WithTraceContext].
func Traceparent(ctx context.Context) string {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier["traceparent"]
}

// Tracestate returns the W3C tracestate of the active span, or an empty string. Pass it to
// [corvo.WithTracestateFrom].
func Tracestate(ctx context.Context) string {
	return trace.SpanContextFromContext(ctx).TraceState().String()
}

// Option is an option of [Middleware].
type Option func(*options)

type options struct{ provider trace.TracerProvider }

// WithTracerProvider sets the provider that creates the spans. Default: the global provider.
func WithTracerProvider(provider trace.TracerProvider) Option {
	return func(o *options) { o.provider = provider }
}

// Middleware runs each handler in a consumer span that is named after the queue and continues the producer's trace. If
// the handler fails, the span records the error. Each step, wait and child of a workflow also gets a span with its name.
func Middleware(given ...Option) func(next corvo.HandlerFunc) corvo.HandlerFunc {
	o := options{provider: otel.GetTracerProvider()}
	for _, option := range given {
		option(&o)
	}
	tracer := o.provider.Tracer("corvo.dev/corvo/corvootel")
	return func(next corvo.HandlerFunc) corvo.HandlerFunc {
		return func(ctx context.Context, delivery *corvo.Delivery) error {
			carrier := propagation.MapCarrier{"traceparent": delivery.Traceparent, "tracestate": delivery.Tracestate}
			ctx = propagation.TraceContext{}.Extract(ctx, carrier)
			stepSpans := &spans{tracer: tracer, jobID: delivery.ID, root: ctx}
			ctx, span := tracer.Start(ctx, delivery.Queue+" process", trace.WithSpanKind(trace.SpanKindConsumer),
				trace.WithAttributes(
					attribute.String("messaging.system", "corvo"),
					attribute.String("messaging.destination.name", delivery.Queue),
					attribute.String("messaging.message.id", delivery.ID),
					attribute.Int("corvo.attempt", delivery.Attempt),
				))
			defer span.End()
			if delivery.Traceparent == "" {
				stepSpans.root, stepSpans.newTraceparent = ctx, Traceparent(ctx)
			}
			err := next(context.WithValue(ctx, steps.SpansKey{}, stepSpans), delivery)
			if corvo.IsFailure(err) {
				fail(span, err)
			}
			return err
		}
	}
}

func fail(span trace.Span, err error) {
	span.RecordError(err)
	span.SetStatus(codes.Error, err.Error())
}
