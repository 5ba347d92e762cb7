package corvo

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"corvo.dev/corvo/gen/go/corvo/v1/corvov1connect"
)

// numberedStreams answers each frame with the number of its stream, from 1, in Acked. It refuses those beyond its room.
type numberedStreams struct {
	corvov1connect.UnimplementedWorkerServiceHandler
	room   int32
	opened atomic.Int32
	ended  chan int32
}

func (s *numberedStreams) StreamLifecycle(_ context.Context, stream *connect.BidiStream[frame, frameAnswer]) error {
	number := s.opened.Add(1)
	if number > s.room {
		return connect.NewError(connect.CodeResourceExhausted, errors.New("too many streams"))
	}
	for {
		f, err := stream.Receive()
		if err != nil || stream.Send(&frameAnswer{RequestId: f.RequestId, Acked: number}) != nil {
			s.ended <- number
			return nil
		}
	}
}

func streamTo(t *testing.T, room int32) (*frameStream, *numberedStreams) {
	streams := &numberedStreams{room: room, ended: make(chan int32, room)}
	_, handler := corvov1connect.NewWorkerServiceHandler(streams)
	server := httptest.NewUnstartedServer(handler)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	client, err := Connect(WithURL(server.URL))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	s := &frameStream{client: client}
	t.Cleanup(s.end)
	return s, streams
}

// expectStreams sends one frame for each expected stream, as if each followed the one before it at once.
func expectStreams(t *testing.T, s *frameStream, backlog bool, expected ...int32) {
	t.Helper()
	var used []int32
	for range expected {
		s.takeTurns(backlog)
		answer, err := s.exchange(t.Context(), new(frame))
		if err != nil {
			t.Fatal(err)
		}
		s.open.sentAt = time.Now().Add(time.Hour)
		used = append(used, answer.Acked)
	}
	if !slices.Equal(used, expected) {
		t.Fatalf("streams %v, not %v", used, expected)
	}
}

func TestQuickFetchesWithABacklogTakeTurnsOnTwoStreams(t *testing.T) {
	s, streams := streamTo(t, 2)
	expectStreams(t, s, false, 1, 1)
	s.open.sentAt = time.Now().Add(-frameSpacing)
	expectStreams(t, s, true, 1, 2, 1, 2)
	s.resting.sentAt = time.Now().Add(-2 * restMax)
	expectStreams(t, s, false, 2)
	if ended := <-streams.ended; ended != 1 {
		t.Fatalf("stream %d has ended", ended)
	}
}

func TestAServerWithoutRoomForASecondStreamIsNoError(t *testing.T) {
	s, streams := streamTo(t, 1)
	expectStreams(t, s, true, 1, 1, 1, 1)
	if opened := streams.opened.Load(); opened != 2 {
		t.Fatalf("%d streams were tried", opened)
	}
}
