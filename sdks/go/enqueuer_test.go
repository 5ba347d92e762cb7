package corvo_test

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
	"google.golang.org/protobuf/proto"
)

// added is the response to a frame whose jobs get these IDs.
func added(ids ...string) *frameAnswer {
	answer := &frameAnswer{EnqueuedJobIds: ids}
	for range ids {
		answer.EnqueueOutcomes = append(answer.EnqueueOutcomes, corvov1.EnqueueOutcome_ENQUEUE_OUTCOME_PENDING)
	}
	return answer
}

// addedByPayload gives each job its payload as its ID.
func addedByPayload(f *frame) *frameAnswer {
	var ids []string
	for _, item := range f.Enqueues {
		ids = append(ids, item.PayloadJson)
	}
	return added(ids...)
}

type enqueueResult struct {
	corvo.Enqueued
	err error
}

// joinGroup starts a call of Enqueue on a client whose enqueues are held, and returns when the call waits for its frame.
func joinGroup(
	t *testing.T, ctx context.Context, client *corvo.Client, payload corvo.Payload, options ...corvo.EnqueueOption,
) <-chan enqueueResult {
	t.Helper()
	result, before := make(chan enqueueResult, 1), client.Enqueuer().Waiting()
	go func() {
		job, err := client.Enqueue(ctx, payload, options...)
		result <- enqueueResult{job, err}
	}()
	for limit := within(t); client.Enqueuer().Waiting() == before; runtime.Gosched() {
		if len(result) > 0 || limit.Err() != nil {
			t.Fatal("the call does not wait for a frame")
		}
	}
	return result
}

func TestEachCallerInAFrameGetsItsOwnResult(t *testing.T) {
	client, queue := connect(t, corvo.WithTries(1))
	ctx := within(t)
	const missing = "job_18000000000000000000000001"
	_, alone := client.Enqueue(ctx, corvo.To(queue, 0), corvo.WithDependsOn(missing), corvo.WithRequestID(queue))
	resume := client.Enqueuer().Hold()
	first := joinGroup(t, ctx, client, corvo.To(queue, 1), corvo.WithUniqueKey("k"))
	rejected := joinGroup(t, ctx, client, corvo.To(queue, 2), corvo.WithDependsOn(missing))
	malformed := joinGroup(t, ctx, client, corvo.To(queue, json.RawMessage("{")))
	duplicate := joinGroup(t, ctx, client, corvo.To(queue, 3), corvo.WithUniqueKey("k"))
	scheduled := joinGroup(t, ctx, client, corvo.To(queue, 4), corvo.WithDelay(time.Hour))
	resume()
	one := receive(t, first)
	must(t, one.err)
	var inFrame, inCall *corvo.Error
	if !errors.As(receive(t, rejected).err, &inFrame) || !errors.As(alone, &inCall) || inFrame.Reason != corvo.NotFound ||
		inFrame.Code != inCall.Code || inFrame.Field != inCall.Field || inFrame.Message != inCall.Message {
		t.Errorf("%#v in a frame, but %#v in a call", inFrame, inCall)
	}
	if got := receive(t, malformed); !errors.Is(got.err, corvo.InvalidArgument) {
		t.Error(got)
	}
	if got := receive(t, duplicate); got.err != nil || got.ID != one.ID || !got.Duplicate {
		t.Error(got)
	}
	if got := receive(t, scheduled); got.err != nil || got.ID == one.ID || !got.Scheduled {
		t.Error(got)
	}
}

func TestACallerThatGivesUpDoesNotAffectTheOthers(t *testing.T) {
	frames, respond := make(chan *frame, 10), make(chan struct{})
	client := connectToFake(t, func(f *frame) *frameAnswer {
		frames <- f
		<-respond
		return addedByPayload(f)
	})
	defer close(respond)
	early, giveUpEarly := context.WithCancel(within(t))
	late, giveUpLate := context.WithCancel(within(t))
	resume := client.Enqueuer().Hold()
	unsent := joinGroup(t, early, client, corvo.To("q", 1))
	sent := joinGroup(t, late, client, corvo.To("q", 2))
	patient := joinGroup(t, within(t), client, corvo.To("q", 3))
	giveUpEarly()
	if got := receive(t, unsent); !errors.Is(got.err, context.Canceled) {
		t.Error(got)
	}
	resume()
	if f := receive(t, frames); len(f.Enqueues) != 2 || f.Enqueues[0].PayloadJson != "2" {
		t.Error(f)
	}
	giveUpLate()
	if got := receive(t, sent); !errors.Is(got.err, context.Canceled) {
		t.Error(got)
	}
	respond <- struct{}{}
	if got := receive(t, patient); got.err != nil || got.ID != "3" {
		t.Error(got)
	}
}

func TestAFrameWithAnUnknownOutcomeIsResentUnchanged(t *testing.T) {
	frames := make(chan *frame, 10)
	client := connectToFake(t, func(f *frame) *frameAnswer {
		switch frames <- f; len(frames) {
		case 1:
			panic(http.ErrAbortHandler)
		case 2: // this says nothing about the first try
			return &frameAnswer{FrameError: &corvov1.FrameError{Code: "resource_exhausted", Reason: "OVERLOADED"}}
		}
		return addedByPayload(f)
	})
	resume := client.Enqueuer().Hold()
	one, two := joinGroup(t, within(t), client, corvo.To("q", 1)), joinGroup(t, within(t), client, corvo.To("q", 2))
	resume()
	if a, b := receive(t, one), receive(t, two); a.ID != "1" || b.ID != "2" {
		t.Fatal(a, b)
	}
	first := receive(t, frames)
	for range 2 {
		if again := receive(t, frames); first.RetryId == "" || !proto.Equal(first, again) {
			t.Errorf("%v became %v", first, again)
		}
	}
}

func TestAFrameThatIsTooLargeForAProxyIsSplit(t *testing.T) {
	client, queue := connectToHandler(t, limitingProxy(t, 10_000), corvo.WithTransport(corvo.TransportHTTP1)), queueName(t)
	resume := client.Enqueuer().Hold()
	results := make(map[int]<-chan enqueueResult)
	for _, bytes := range []int{6_000, 6_001, 12_000, 1} {
		results[bytes] = joinGroup(t, within(t), client, corvo.To(queue, strings.Repeat("x", bytes)))
	}
	resume()
	for bytes, result := range results {
		var refused *corvo.Error
		if got := receive(t, result); bytes < 10_000 {
			must(t, got.err)
		} else if !errors.As(got.err, &refused) || refused.Reason != corvo.TooLarge || refused.OutcomeUnknown() {
			t.Errorf("%#v", got.err)
		}
	}
	if info, err := admin.New(client).Queue(within(t), queue); err != nil || info.Pending != 3 {
		t.Error(info, err)
	}
}

// connectWithStream returns a client that has an idle stream. From then on, reject answers all its calls, and a frame with
// several jobs breaks its stream.
func connectWithStream(t *testing.T, reject http.Handler) *corvo.Client {
	var calls atomic.Int64
	var hasStream atomic.Bool
	server := fakeHandler(func(f *frame) *frameAnswer {
		if len(f.Enqueues) > 1 {
			panic(http.ErrAbortHandler)
		}
		return addedByPayload(f)
	})
	client := connectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isStream(r) {
			if calls.Add(1); hasStream.Load() {
				reject.ServeHTTP(w, r)
				return
			}
		}
		server.ServeHTTP(w, r)
	}), corvo.WithTries(1))
	for ctx := within(t); !hasStream.Load(); {
		before := calls.Load()
		_, err := client.Enqueue(ctx, corvo.To("q", 0))
		must(t, err)
		hasStream.Store(calls.Load() == before)
	}
	return client
}

func TestAFrameWhoseStreamBrokeIsNotSplit(t *testing.T) {
	for reason, reject := range map[corvo.Reason]http.Handler{
		corvo.TooLarge: limitingProxy(t, 0),
		corvo.RequestIDReused: fakeHandler(func(*frame) *frameAnswer {
			return &frameAnswer{FrameError: &corvov1.FrameError{Code: "invalid_argument", Reason: "REQUEST_ID_REUSED"}}
		}),
	} {
		client := connectWithStream(t, reject)
		resume := client.Enqueuer().Hold()
		one, two := joinGroup(t, within(t), client, corvo.To("q", 1)), joinGroup(t, within(t), client, corvo.To("q", 2))
		resume()
		for _, got := range []enqueueResult{receive(t, one), receive(t, two)} {
			var failed *corvo.Error
			if !errors.As(got.err, &failed) || failed.Reason != reason || !failed.OutcomeUnknown() {
				t.Errorf("%s: %#v", reason, got.err)
			}
		}
	}
}

func TestAFrameTakesNoStreamUntilACallOfItsSizeHasPassed(t *testing.T) {
	client := connectWithStream(t, limitingProxy(t, 0))
	for range 2 {
		var failed *corvo.Error
		_, err := client.Enqueue(within(t), corvo.To("q", strings.Repeat("x", 20_000)))
		if !errors.As(err, &failed) || failed.Reason != corvo.TooLarge || failed.OutcomeUnknown() {
			t.Errorf("%#v", err)
		}
	}
}

func TestEachEnqueueHasTheBearerTokenOfItsOwnContext(t *testing.T) {
	type tenant struct{}
	var last atomic.Value
	server := sharedServer(t)
	client := connectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last.Store(r.Header.Get("Authorization"))
		r.Header.Del("Authorization")
		server.ServeHTTP(w, r)
	}), corvo.WithBearerToken(func(ctx context.Context) (string, error) { return ctx.Value(tenant{}).(string), nil }))
	client.Enqueuer().Hold() // a shared frame would never be sent
	for _, name := range []string{"ada", "bob"} {
		_, err := client.Enqueue(context.WithValue(within(t), tenant{}, name), corvo.To(queueName(t), 1))
		if must(t, err); last.Load() != "Bearer "+name {
			t.Error(last.Load())
		}
	}
}
