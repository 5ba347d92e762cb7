package enqueue_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	rpc "connectrpc.com/connect"
	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// oldServer lists no features until it is upgraded, and counts how often it is asked.
type oldServer struct {
	FakeServer
	isUpgraded atomic.Bool
	lookups    atomic.Int64
}

func (s *oldServer) GetServerInfo(
	context.Context, *rpc.Request[corvov1.GetServerInfoRequest],
) (*rpc.Response[corvov1.GetServerInfoResponse], error) {
	s.lookups.Add(1)
	info := &corvov1.GetServerInfoResponse{ServerVersion: "0.3.0"}
	if s.isUpgraded.Load() {
		info.Features = []string{"flow"}
	}
	return rpc.NewResponse(info), nil
}

func TestAnOldServerGetsNoJobAndANewOneIsAskedOnce(t *testing.T) {
	server := new(oldServer)
	server.Answer = func(f *Frame) *FrameAnswer {
		if len(f.Enqueues) == 0 {
			return nil
		}
		if !server.isUpgraded.Load() {
			t.Error("a job was sent")
		}
		return AddedByPayload(f)
	}
	client, ctx := ConnectToHandler(t, server.Serve(server)), Within(t)
	job := corvo.To("q", 1)
	_, err := client.Enqueue(ctx, job)
	ExpectReason(t, err, corvo.Unsupported)
	server.isUpgraded.Store(true)
	server.lookups.Store(0)
	var calls sync.WaitGroup
	for range 20 {
		calls.Go(func() {
			if _, err := client.Enqueue(ctx, job); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	ExpectEqual(t, server.lookups.Load(), int64(1))
}

// cutOffServer is behind a proxy that loses the body of its first response to GetServerInfo.
type cutOffServer struct {
	FakeServer
	wasAsked atomic.Bool
}

func (s *cutOffServer) GetServerInfo(
	ctx context.Context, request *rpc.Request[corvov1.GetServerInfoRequest],
) (*rpc.Response[corvov1.GetServerInfoResponse], error) {
	if s.wasAsked.Swap(true) {
		return s.FakeServer.GetServerInfo(ctx, request)
	}
	return rpc.NewResponse(new(corvov1.GetServerInfoResponse)), nil
}

func TestAnEmptyResponseIsNotTakenForAnOldServer(t *testing.T) {
	enqueue := func(tries int) error {
		server := &cutOffServer{Answer: AddedByPayload}
		_, err := ConnectToHandler(t, server.Serve(server), corvo.WithTries(tries)).Enqueue(Within(t), corvo.To("q", 1))
		return err
	}
	ExpectReason(t, enqueue(1), corvo.Unavailable)
	Must(t, enqueue(2))
}
