package enqueue_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/servertest"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// spy is a transport that tells what Finished does.
type spy struct {
	http.Transport
	// before is called with the method of each request. An answer replaces that of the server.
	before func(method string) *http.Response
	// reads has an item for each answer to GetJob; streams one for each subscription, which is closed at its end.
	reads   chan struct{}
	streams chan (<-chan struct{})
}

func (s *spy) RoundTrip(request *http.Request) (*http.Response, error) {
	method := path.Base(request.URL.Path)
	if s.before != nil {
		if answer := s.before(method); answer != nil {
			return answer, nil
		}
	}
	if method == "Subscribe" {
		s.streams <- request.Context().Done()
	}
	answer, err := s.Transport.RoundTrip(request)
	if method == "GetJob" {
		select {
		case s.reads <- struct{}{}:
		default:
		}
	}
	return answer, err
}

// spied returns a client in which only events end a wait while it has a stream.
func spied(t *testing.T, url string) (*corvo.Client, *spy) {
	s := &spy{reads: make(chan struct{}, 100), streams: make(chan (<-chan struct{}), 10_000)}
	s.Protocols = new(http.Protocols)
	s.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(s.CloseIdleConnections)
	client := ConnectTo(t, url, corvo.WithRoundTripper(s))
	core.Reveal(client).Waiters.OnlyEventsWake(time.Hour, 1<<30)
	return client, s
}

// waiting returns when the only waiter has read its job before and after the start of the stream. It returns the stream's end.
func (s *spy) waiting(t *testing.T) <-chan struct{} {
	t.Helper()
	Receive(t, s.reads)
	Receive(t, s.reads)
	return Receive(t, s.streams)
}

func awaitJob(ctx context.Context, client *corvo.Client, id string) <-chan error {
	ended := make(chan error, 1)
	go func() {
		job, err := client.Finished(ctx, id)
		if err == nil && !job.State.Ended() {
			err = errors.New("the job is " + string(job.State))
		}
		ended <- err
	}()
	return ended
}

func doubling(t *testing.T, client *corvo.Client, queue string) {
	worker := corvo.NewWorker(client, corvo.WithConcurrency(100))
	corvo.HandleQueue(worker, queue, func(_ context.Context, job *corvo.Job[int]) error {
		return job.SetResult(2 * job.Payload)
	})
	Start(t, worker)
}

// In a proof, there are more calls than a connection has streams.
func TestManyCallsAtOnce(t *testing.T) {
	calls := Scaled(100, 5_000)
	other, queue := Connect(t)
	client := ConnectTo(t, servertest.Shared(t).URL, corvo.WithRequestTimeout(10*time.Minute))
	ctx := t.Context()
	var all sync.WaitGroup
	var failed atomic.Int64
	for n := range calls {
		all.Add(1)
		go func() {
			defer all.Done()
			var result int
			if err := client.Call(ctx, corvo.To(queue, n), &result); (err != nil || result != 2*n) && failed.Add(1) == 1 {
				t.Errorf("%d gives %d: %v", n, result, err)
			}
		}()
	}
	added := 0
	for _, err := range other.Subscribe(ctx, corvo.EventFilter{Queues: []string{queue}, Types: []string{"enqueued"}}) {
		if added++; err != nil || added == calls {
			break
		}
	}
	doubling(t, other, queue)
	all.Wait()
	if failed.Load() > 0 {
		t.Errorf("%d calls have failed", failed.Load())
	}
}

func TestCallsShareOneStream(t *testing.T) {
	other, queue := Connect(t)
	client, seen := spied(t, servertest.Shared(t).URL)
	var ends []<-chan error
	for range 20 {
		ends = append(ends, awaitJob(Within(t), client.AtLeast(1), AddJob(t, other, queue)))
	}
	Receive(t, seen.streams)
	doubling(t, other, queue)
	for _, ended := range ends {
		Must(t, Receive(t, ended))
	}
	for n := range 20 { // one after the other
		Must(t, client.Call(Within(t), corvo.To(queue, n), nil))
	}
	if len(seen.streams) > 0 {
		t.Errorf("%d more streams", len(seen.streams))
	}
}

func TestAnEndBetweenTheFirstReadAndTheStreamIsSeen(t *testing.T) {
	other, queue := Connect(t)
	client, seen := spied(t, servertest.Shared(t).URL)
	core.Reveal(client).Waiters.NeverPoll()
	id := AddJob(t, other, queue)
	seen.before = func(method string) *http.Response {
		if method == "ListEvents" {
			CancelJob(t, other, id)
		}
		return nil
	}
	Must(t, Receive(t, awaitJob(Within(t), client, id)))
}

func TestAWaiterThatLeavesDisturbsNoOtherAndTheLastEndsTheStream(t *testing.T) {
	other, queue := Connect(t)
	client, seen := spied(t, servertest.Shared(t).URL)
	core.Reveal(client).Waiters.OnlyEventsWake(0, 1<<30)
	id := AddJob(t, other, queue)
	ctx, leave := context.WithCancel(Within(t))
	first := awaitJob(ctx, client, id)
	streamEnd := seen.waiting(t)
	second := awaitJob(Within(t), client, id)
	Receive(t, seen.reads)
	leave()
	if err := Receive(t, first); !errors.Is(err, corvo.Cancelled) {
		t.Error(err)
	}
	CancelJob(t, other, id)
	Must(t, Receive(t, second))
	Receive(t, streamEnd)
}

func TestWhatEndsAWait(t *testing.T) {
	other, _ := Connect(t)
	for name, c := range map[string]struct {
		do     func(client *corvo.Client, queue, id string) error
		wanted error
	}{
		"deleted": {func(_ *corvo.Client, _, id string) error { return other.Delete(Within(t), id) }, corvo.NotFound},
		"cleared": {func(_ *corvo.Client, q, _ string) error {
			_, err := admin.New(other).ClearQueue(Within(t), q, admin.ClearQueueOptions{})
			return err
		}, corvo.NotFound},
		"destroyed": {func(_ *corvo.Client, q, _ string) error { return admin.New(other).DestroyQueue(Within(t), q) }, corvo.NotFound},
		"closed":    {func(client *corvo.Client, _, _ string) error { client.Close(); return nil }, corvo.Cancelled},
	} {
		t.Run(name, func(t *testing.T) {
			client, seen := spied(t, servertest.Shared(t).URL)
			queue := QueueName(t)
			id := AddJob(t, other, queue)
			ended := awaitJob(Within(t), client, id)
			seen.waiting(t)
			Must(t, c.do(client, queue, id))
			if err := Receive(t, ended); !errors.Is(err, c.wanted) {
				t.Error(err)
			}
		})
	}
}

func TestAWaitOutlastsARestart(t *testing.T) {
	t.Parallel()
	server := servertest.Start(t, "--read-view=false")
	client, seen := spied(t, server.URL)
	id := AddJob(t, client, "q")
	ended := awaitJob(Within(t), client, id)
	seen.waiting(t)
	server.Kill()
	server.Start()
	CancelJob(t, client, id)
	Must(t, Receive(t, ended))
}

func TestInABusyNamespaceAWaiterReadsInsteadOfListening(t *testing.T) {
	other, queue := Connect(t)
	client, seen := spied(t, servertest.Shared(t).URL)
	core.Reveal(client).Waiters.OnlyEventsWake(time.Hour, 10)
	id := AddJob(t, other, queue+"-awaited")
	ended := awaitJob(Within(t), client, id)
	streamEnd := seen.waiting(t)
	var jobs []corvo.NewJob
	for n := range 100 {
		jobs = append(jobs, corvo.Add(corvo.To(queue, n)))
	}
	_, err := other.EnqueueMany(Within(t), jobs...)
	Must(t, err)
	doubling(t, other, queue)
	Receive(t, streamEnd)
	CancelJob(t, other, id)
	Must(t, Receive(t, ended))
}

func TestAWaiterWithoutTheRightToReadEventsReadsItsJob(t *testing.T) {
	other, queue := Connect(t)
	client, seen := spied(t, servertest.Shared(t).URL)
	seen.before = func(method string) *http.Response {
		if method != "ListEvents" {
			return nil
		}
		return &http.Response{StatusCode: http.StatusForbidden, Body: io.NopCloser(strings.NewReader(""))}
	}
	id := AddJob(t, other, queue)
	ended := awaitJob(Within(t), client, id)
	Receive(t, seen.reads)
	Receive(t, seen.reads)
	CancelJob(t, other, id)
	Must(t, Receive(t, ended))
}

func TestCallTellsWhyAJobWasCancelled(t *testing.T) {
	client, queue := Connect(t)
	worker := corvo.NewWorker(client)
	corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[int]) error { return corvo.Cancel("sold out") })
	Start(t, worker)
	err := client.Call(Within(t), corvo.To(queue, 1), nil)
	if !errors.Is(err, corvo.JobFailed) || !strings.HasSuffix(err.Error(), "is cancelled: sold out") {
		t.Error(err)
	}
}

// awayAtFirstRead is a transport on which the first read of a job gets no answer.
type awayAtFirstRead struct {
	http.Transport
	reads atomic.Int32
}

func (a *awayAtFirstRead) RoundTrip(request *http.Request) (*http.Response, error) {
	if path.Base(request.URL.Path) == "GetJob" && a.reads.Add(1) == 1 {
		return nil, io.ErrUnexpectedEOF
	}
	return a.Transport.RoundTrip(request)
}

func TestFinishedOutlastsAnOutageAtItsFirstRead(t *testing.T) {
	client, queue := Connect(t, corvo.WithRoundTripper(new(awayAtFirstRead)), corvo.WithTries(1))
	added, err := client.Enqueue(Within(t), corvo.To(queue, 1))
	Must(t, err)
	_, err = client.Cancel(Within(t), added.ID)
	Must(t, err)
	if job, err := client.Finished(Within(t), added.ID); err != nil || job.State != corvo.StateCancelled {
		t.Fatal(job, err)
	}
}
