package corvootel_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvootel"
	"corvo.dev/corvo/corvotest"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
)

func TestAHandlerContinuesTheTrace(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(spans))
	caller := propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{
		"traceparent": "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
		"tracestate":  "vendor=a,other=b",
	})
	ctx, producer := provider.Tracer("test").Start(caller, "producer")
	worker := corvo.NewWorker(corvotest.Recorder(t))
	worker.Use(corvootel.Middleware(corvootel.WithTracerProvider(provider)))
	corvo.HandleQueue(worker, "mail", func(context.Context, *corvo.Job[any]) error { return errors.New("boom") })
	traceparent := corvootel.Traceparent(ctx)
	corvotest.Work(t, worker, corvo.To("mail", nil), corvo.WithTraceparent(traceparent),
		corvo.WithTracestate(corvootel.Tracestate(ctx)))
	ended := spans.Ended()
	if len(ended) != 1 || ended[0].Name() != "mail process" || ended[0].Status().Code != codes.Error {
		t.Fatalf("%+v", ended)
	}
	if ended[0].Parent().SpanID() != producer.SpanContext().SpanID() {
		t.Fatal(ended[0].Parent(), traceparent)
	}
	if state := ended[0].SpanContext().TraceState().String(); state != "vendor=a,other=b" {
		t.Fatal(state)
	}
	if empty := corvootel.Traceparent(context.Background()); empty != "" {
		t.Fatal(empty)
	}
}

func TestEachStepWaitAndChildHasOneSpanInOneTrace(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder))
	server := corvotest.Start(t)
	client := server.Client(corvo.WithTraceContext(corvootel.Traceparent))
	worker := corvo.NewWorker(client)
	worker.Use(corvootel.Middleware(corvootel.WithTracerProvider(provider)))
	corvo.HandleQueue(worker, "page", func(context.Context, *corvo.Job[any]) error { return nil })
	corvo.HandleQueue(worker, "document", func(ctx context.Context, _ *corvo.Job[any]) error {
		_, downloaded := corvo.Step(ctx, "download", func(ctx context.Context, step *corvo.StepRun) (int, error) {
			if step.Attempt == 1 {
				return 0, errors.New("away")
			}
			_, span := provider.Tracer("test").Start(ctx, "GET")
			span.End()
			return 1, nil
		})
		_, called := corvo.CallAll[any](ctx, "pages", []corvo.Payload{corvo.To("page", 1), corvo.To("page", 2)})
		_, reviewed := corvo.WaitForOr(ctx, "review", 0, true)
		slept := corvo.Sleep(ctx, "nap", time.Minute)
		_, stored := corvo.Step(ctx, "store", func(context.Context, *corvo.StepRun) (int, error) { return 1, nil })
		return errors.Join(downloaded, called, reviewed, slept, stored)
	})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan error, 1)
	go func() { stopped <- worker.Run(ctx) }()
	added, err := client.Enqueue(ctx, corvo.To("document", nil), corvo.WithBackoff(corvo.NoBackoff))
	if err != nil {
		t.Fatal(err)
	}
	server.Advance(2 * time.Minute)
	_, err = client.Finished(ctx, added.ID)
	stop()
	if err := errors.Join(err, <-stopped); err != nil {
		t.Fatal(err)
	}

	spans, names := recorder.Ended(), make(map[trace.SpanID]string)
	for _, span := range spans {
		names[span.SpanContext().SpanID()] = span.Name()
	}
	var lines []string
	for _, span := range spans {
		if span.SpanContext().TraceID() != spans[0].SpanContext().TraceID() {
			t.Errorf("%s is in another trace", span.Name())
		}
		line := fmt.Sprintf("%s > %s %s", names[span.Parent().SpanID()], span.Name(), span.Status().Description)
		for _, attribute := range span.Attributes() {
			if attribute.Key == "corvo.outcome" {
				line += fmt.Sprint(attribute.Value.AsString(), " after ", span.EndTime().Sub(span.StartTime()))
			}
		}
		if line = strings.TrimSpace(line); !strings.HasSuffix(line, "> document process") {
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	if !slices.Equal(lines, []string{
		"document process > download",
		"document process > download away",
		"document process > nap completed after 1m0s",
		"document process > pages/0",
		"document process > pages/1",
		"document process > review timed_out after 0s",
		"document process > store",
		"download > GET",
		"pages/0 > page process",
		"pages/1 > page process",
	}) {
		t.Fatal(strings.Join(lines, "\n"))
	}
}
