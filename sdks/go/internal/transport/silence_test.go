package transport_test

import (
	"context"
	"net"
	"testing"
	"time"

	rpc "connectrpc.com/connect"
	"corvo.dev/corvo"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// namedNode gives its jobs its name as their ID.
type namedNode struct {
	FakeServer
	name  string
	delay time.Duration // of each enqueue
	// cutOff: it answers PINGs, but serves no read.
	cutOff bool
}

func (n namedNode) GetServerInfo(
	ctx context.Context, _ *rpc.Request[corvov1.GetServerInfoRequest],
) (*rpc.Response[corvov1.GetServerInfoResponse], error) {
	if n.cutOff {
		<-ctx.Done()
	}
	return rpc.NewResponse(&corvov1.GetServerInfoResponse{Features: []string{"flow"}}), ctx.Err()
}

func (n namedNode) start(t *testing.T) string {
	if n.Answer == nil {
		n.Answer = func(*Frame) *FrameAnswer {
			time.Sleep(n.delay)
			return Added(n.name)
		}
	}
	return Listen(t, n.Serve(n))
}

// frozenNode accepts connections and never reads them, like a process that has been suspended.
func frozenNode(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Must(t, err)
	t.Cleanup(func() { listener.Close() })
	return "http://" + listener.Addr().String()
}

func enqueuedAt(t *testing.T, urls string) string {
	client := ConnectTo(t, urls)
	core.Reveal(client).NeverPing()
	added, err := client.Enqueue(t.Context(), corvo.To("q", 1))
	Must(t, err)
	return added.ID
}

func TestACallMovesFromASilentNodeToOneThatServes(t *testing.T) {
	t.Parallel()
	if at := enqueuedAt(t, frozenNode(t)+","+frozenNode(t)+","+namedNode{name: "c"}.start(t)); at != "c" {
		t.Error(at)
	}
}

func TestASlowCallStaysWithANodeThatServes(t *testing.T) {
	t.Parallel()
	slow := namedNode{name: "a", delay: 1500 * time.Millisecond}
	if at := enqueuedAt(t, slow.start(t)+","+namedNode{name: "b"}.start(t)); at != "a" {
		t.Error(at)
	}
}

func TestAnAcknowledgementMovesFromANodeThatIsCutOff(t *testing.T) {
	t.Parallel()
	jobs := make(chan *FrameAnswer, 1)
	jobs <- Leased(1)
	close(jobs)
	cutOff := namedNode{cutOff: true, Answer: func(*Frame) *FrameAnswer { return <-jobs }}
	other := namedNode{Answer: func(f *Frame) *FrameAnswer {
		if len(f.Acks) == 0 {
			return nil
		}
		return Acked(f)
	}}
	done := make(chan struct{})
	worker := corvo.NewWorker(ConnectTo(t, cutOff.start(t)+","+other.start(t)), corvo.WithOnEvent(func(event corvo.WorkerEvent) {
		if event.Type == corvo.EventAcked {
			close(done)
		}
	}))
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	over := make(chan error)
	go func() { over <- worker.Run(t.Context()) }()
	select {
	case <-done:
	case <-time.After(25 * time.Second): // a frame without a response is sent again after 30 s in any case
		t.Error("the acknowledgement stays with the node that is cut off")
	}
	worker.Stop(t.Context())
	Must(t, <-over)
}
