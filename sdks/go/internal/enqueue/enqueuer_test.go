package enqueue_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	. "corvo.dev/corvo/internal/servertest/sdktest"
	"google.golang.org/protobuf/proto"
)

type enqueueResult struct {
	corvo.Enqueued
	err error
}

// joinGroup starts a call of Enqueue on a client whose enqueues are held, and returns when the call waits for its frame.
func joinGroup(
	t *testing.T, ctx context.Context, client *corvo.Client, payload corvo.Payload, options ...corvo.EnqueueOption,
) <-chan enqueueResult {
	t.Helper()
	result, before := make(chan enqueueResult, 1), core.Reveal(client).Enqueuer.Waiting()
	go func() {
		job, err := client.Enqueue(ctx, payload, options...)
		result <- enqueueResult{job, err}
	}()
	for limit := Within(t); core.Reveal(client).Enqueuer.Waiting() == before; runtime.Gosched() {
		if len(result) > 0 || limit.Err() != nil {
			t.Fatal("the call does not wait for a frame")
		}
	}
	return result
}

func TestEachCallerInAFrameGetsItsOwnResult(t *testing.T) {
	client, queue := Connect(t, corvo.WithTries(1))
	ctx := Within(t)
	const missing = "job_18000000000000000000000001"
	_, alone := client.Enqueue(ctx, corvo.To(queue, 0), corvo.WithDependsOn(missing), corvo.WithRequestID(queue))
	resume := core.Reveal(client).Enqueuer.Hold()
	first := joinGroup(t, ctx, client, corvo.To(queue, 1), corvo.WithUniqueKey("k"))
	rejected := joinGroup(t, ctx, client, corvo.To(queue, 2), corvo.WithDependsOn(missing))
	malformed := joinGroup(t, ctx, client, corvo.To(queue, json.RawMessage("{")))
	duplicate := joinGroup(t, ctx, client, corvo.To(queue, 3), corvo.WithUniqueKey("k"))
	scheduled := joinGroup(t, ctx, client, corvo.To(queue, 4), corvo.WithDelay(time.Hour))
	resume()
	one := Receive(t, first)
	Must(t, one.err)
	var inFrame, inCall *corvo.Error
	if !errors.As(Receive(t, rejected).err, &inFrame) || !errors.As(alone, &inCall) || inFrame.Reason != corvo.NotFound ||
		inFrame.Code != inCall.Code || inFrame.Field != inCall.Field || inFrame.Message != inCall.Message {
		t.Errorf("%#v in a frame, but %#v in a call", inFrame, inCall)
	}
	if got := Receive(t, malformed); !errors.Is(got.err, corvo.InvalidArgument) {
		t.Error(got)
	}
	if got := Receive(t, duplicate); got.err != nil || got.ID != one.ID || !got.Duplicate {
		t.Error(got)
	}
	if got := Receive(t, scheduled); got.err != nil || got.ID == one.ID || !got.Scheduled {
		t.Error(got)
	}
}

func TestACallerThatGivesUpDoesNotAffectTheOthers(t *testing.T) {
	frames, respond := make(chan *Frame, 10), make(chan struct{})
	client := ConnectToFake(t, func(f *Frame) *FrameAnswer {
		frames <- f
		<-respond
		return AddedByPayload(f)
	})
	defer close(respond)
	early, giveUpEarly := context.WithCancel(Within(t))
	late, giveUpLate := context.WithCancel(Within(t))
	resume := core.Reveal(client).Enqueuer.Hold()
	unsent := joinGroup(t, early, client, corvo.To("q", 1))
	sent := joinGroup(t, late, client, corvo.To("q", 2))
	patient := joinGroup(t, Within(t), client, corvo.To("q", 3))
	giveUpEarly()
	if got := Receive(t, unsent); !errors.Is(got.err, context.Canceled) {
		t.Error(got)
	}
	resume()
	if f := Receive(t, frames); len(f.Enqueues) != 2 || f.Enqueues[0].PayloadJson != "2" {
		t.Error(f)
	}
	giveUpLate()
	if got := Receive(t, sent); !errors.Is(got.err, context.Canceled) {
		t.Error(got)
	}
	respond <- struct{}{}
	if got := Receive(t, patient); got.err != nil || got.ID != "3" {
		t.Error(got)
	}
}

func TestAFrameWithAnUnknownOutcomeIsResentUnchanged(t *testing.T) {
	frames := make(chan *Frame, 10)
	client := ConnectToFake(t, func(f *Frame) *FrameAnswer {
		switch frames <- f; len(frames) {
		case 1:
			panic(http.ErrAbortHandler)
		case 2: // this says nothing about the first try
			return &FrameAnswer{FrameError: &corvov1.FrameError{Code: "resource_exhausted", Reason: "OVERLOADED"}}
		}
		return AddedByPayload(f)
	})
	resume := core.Reveal(client).Enqueuer.Hold()
	one, two := joinGroup(t, Within(t), client, corvo.To("q", 1)), joinGroup(t, Within(t), client, corvo.To("q", 2))
	resume()
	if a, b := Receive(t, one), Receive(t, two); a.ID != "1" || b.ID != "2" {
		t.Fatal(a, b)
	}
	first := Receive(t, frames)
	for range 2 {
		if again := Receive(t, frames); first.RetryId == "" || !proto.Equal(first, again) {
			t.Errorf("%v became %v", first, again)
		}
	}
}

func TestAFrameThatIsTooLargeForAProxyIsSplit(t *testing.T) {
	client, queue := ConnectToHandler(t, LimitingProxy(t, 10_000), corvo.WithTransport(corvo.TransportHTTP1)), QueueName(t)
	resume := core.Reveal(client).Enqueuer.Hold()
	results := make(map[int]<-chan enqueueResult)
	for _, bytes := range []int{6_000, 6_001, 12_000, 1} {
		results[bytes] = joinGroup(t, Within(t), client, corvo.To(queue, strings.Repeat("x", bytes)))
	}
	resume()
	for bytes, result := range results {
		var refused *corvo.Error
		if got := Receive(t, result); bytes < 10_000 {
			Must(t, got.err)
		} else if !errors.As(got.err, &refused) || refused.Reason != corvo.TooLarge || refused.OutcomeUnknown() {
			t.Errorf("%#v", got.err)
		}
	}
	if info, err := admin.New(client).Queue(Within(t), queue); err != nil || info.Pending != 3 {
		t.Error(info, err)
	}
}

// connectWithStream returns a client that has an idle stream. From then on, reject answers all its calls, and a frame with
// several jobs breaks its stream.
func connectWithStream(t *testing.T, reject http.Handler) *corvo.Client {
	var calls atomic.Int64
	var hasStream atomic.Bool
	server := FakeHandler(func(f *Frame) *FrameAnswer {
		if len(f.Enqueues) > 1 {
			panic(http.ErrAbortHandler)
		}
		return AddedByPayload(f)
	})
	client := ConnectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !IsStream(r) {
			if calls.Add(1); hasStream.Load() {
				reject.ServeHTTP(w, r)
				return
			}
		}
		server.ServeHTTP(w, r)
	}), corvo.WithTries(1))
	for ctx := Within(t); !hasStream.Load(); {
		before := calls.Load()
		_, err := client.Enqueue(ctx, corvo.To("q", 0))
		Must(t, err)
		hasStream.Store(calls.Load() == before)
	}
	return client
}

func TestAFrameWhoseStreamBrokeIsNotSplit(t *testing.T) {
	for reason, reject := range map[corvo.Reason]http.Handler{
		corvo.TooLarge: LimitingProxy(t, 0),
		corvo.RequestIDReused: FakeHandler(func(*Frame) *FrameAnswer {
			return &FrameAnswer{FrameError: &corvov1.FrameError{Code: "invalid_argument", Reason: "REQUEST_ID_REUSED"}}
		}),
	} {
		client := connectWithStream(t, reject)
		resume := core.Reveal(client).Enqueuer.Hold()
		one, two := joinGroup(t, Within(t), client, corvo.To("q", 1)), joinGroup(t, Within(t), client, corvo.To("q", 2))
		resume()
		for _, got := range []enqueueResult{Receive(t, one), Receive(t, two)} {
			if failed, ok := errors.AsType[*corvo.Error](got.err); !ok || failed.Reason != corvo.OutcomeUnknown || !failed.OutcomeUnknown() {
				t.Errorf("%s: %#v", reason, got.err)
			}
		}
	}
}

func TestAFrameTakesNoStreamUntilACallOfItsSizeHasPassed(t *testing.T) {
	client := connectWithStream(t, LimitingProxy(t, 0))
	for range 2 {
		var failed *corvo.Error
		_, err := client.Enqueue(Within(t), corvo.To("q", strings.Repeat("x", 20_000)))
		if !errors.As(err, &failed) || failed.Reason != corvo.TooLarge || failed.OutcomeUnknown() {
			t.Errorf("%#v", err)
		}
	}
}

func TestEachEnqueueHasTheBearerTokenOfItsOwnContext(t *testing.T) {
	type tenant struct{}
	var last atomic.Value
	server := SharedServer(t)
	client := ConnectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last.Store(r.Header.Get("Authorization"))
		r.Header.Del("Authorization")
		server.ServeHTTP(w, r)
	}), corvo.WithBearerToken(func(ctx context.Context) (string, error) { return ctx.Value(tenant{}).(string), nil }))
	core.Reveal(client).Enqueuer.Hold() // a shared frame would never be sent
	for _, name := range []string{"ada", "bob"} {
		_, err := client.Enqueue(context.WithValue(Within(t), tenant{}, name), corvo.To(QueueName(t), 1))
		if Must(t, err); last.Load() != "Bearer "+name {
			t.Error(last.Load())
		}
	}
}
