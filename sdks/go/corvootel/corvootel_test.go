package corvootel_test

import (
	"context"
	"errors"
	"testing"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvootel"
	"corvo.dev/corvo/corvotest"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
)

func TestAHandlerContinuesTheTrace(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(spans))
	ctx, producer := provider.Tracer("test").Start(context.Background(), "producer")
	worker := corvo.NewWorker(corvotest.Recorder(t))
	worker.Use(corvootel.Middleware(corvootel.WithTracerProvider(provider)))
	corvo.HandleQueue(worker, "mail", func(context.Context, *corvo.Job[any]) error { return errors.New("boom") })
	traceparent := corvootel.Traceparent(ctx)
	corvotest.Work(t, worker, corvo.To("mail", nil), corvo.WithTraceparent(traceparent))
	ended := spans.Ended()
	if len(ended) != 1 || ended[0].Name() != "mail process" || ended[0].Status().Code != codes.Error {
		t.Fatalf("%+v", ended)
	}
	if ended[0].Parent().SpanID() != producer.SpanContext().SpanID() {
		t.Fatal(ended[0].Parent(), traceparent)
	}
	if empty := corvootel.Traceparent(context.Background()); empty != "" {
		t.Fatal(empty)
	}
}
