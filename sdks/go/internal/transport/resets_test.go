package transport_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// Types of frames and error codes of HTTP/2 (RFC 9113).
const (
	h2Data, h2Headers, h2Reset, h2Settings, h2GoAway = 0, 1, 3, 4, 7
	h2NoError, h2Cancel, h2EnhanceYourCalm           = 0, 8, 11
)

func h2Frame(kind, flags byte, stream uint32, payload ...byte) []byte {
	head := binary.BigEndian.AppendUint32([]byte{0, 0, byte(len(payload)), kind, flags}, stream)
	return append(head, payload...)
}

// h2OK is the head of an answer: status 200 and the content type, from the static table of HPACK.
func h2OK(stream uint32) []byte {
	const endHeaders, kind = 4, "application/proto"
	return h2Frame(h2Headers, endHeaders, stream, append([]byte{0x88, 0x0f, 0x10, byte(len(kind))}, kind...)...)
}

// serveFrames answers the first request of a connection with frames that no library writes, and ends the connection.
func serveFrames(t *testing.T, answer func(stream uint32) []byte) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		peer, err := listener.Accept()
		if err != nil {
			return
		}
		defer peer.Close()
		_, _ = peer.Write(h2Frame(h2Settings, 0, 0))
		const preface, endStream = 24, 1
		_, _ = io.CopyN(io.Discard, peer, preface)
		for head := make([]byte, 9); ; {
			if _, err := io.ReadFull(peer, head); err != nil {
				return
			}
			_, _ = io.CopyN(io.Discard, peer, int64(binary.BigEndian.Uint32(head)>>8))
			if head[3] <= h2Headers && head[4]&endStream != 0 {
				_, _ = peer.Write(answer(binary.BigEndian.Uint32(head[5:])))
				_ = peer.(*net.TCPConn).CloseWrite()
			}
		}
	}()
	return "http://" + listener.Addr().String()
}

func TestAResetIsNeitherASuccessNorARefusal(t *testing.T) {
	reset := func(stream uint32, code byte) []byte { return h2Frame(h2Reset, 0, stream, 0, 0, 0, code) }
	// The peer speaks only HTTP/2, and answers only the first request.
	connectTo := func(t *testing.T, url string, tries corvo.ClientOption) *corvo.Client {
		h2c := &http.Transport{Protocols: new(http.Protocols)}
		h2c.Protocols.SetUnencryptedHTTP2(true)
		t.Cleanup(h2c.CloseIdleConnections)
		return ConnectTo(t, url, tries, corvo.WithRoundTripper(h2c), corvo.WithTransport(corvo.TransportHTTP1))
	}
	for name, answer := range map[string]func(uint32) []byte{
		"ENHANCE_YOUR_CALM":      func(s uint32) []byte { return reset(s, h2EnhanceYourCalm) },
		"GOAWAY with it":         func(s uint32) []byte { return h2Frame(h2GoAway, 0, 0, 0, 0, 0, byte(s), 0, 0, 0, h2EnhanceYourCalm) },
		"200, ENHANCE_YOUR_CALM": func(s uint32) []byte { return slices.Concat(h2OK(s), reset(s, h2EnhanceYourCalm)) },
		"200, NO_ERROR":          func(s uint32) []byte { return slices.Concat(h2OK(s), reset(s, h2NoError)) },
		"200, CANCEL":            func(s uint32) []byte { return slices.Concat(h2OK(s), reset(s, h2Cancel)) },
		"200, end of connection": h2OK,
	} {
		for call, do := range map[string]func(*corvo.Client) error{
			"Enqueue": func(c *corvo.Client) error { _, err := c.Enqueue(Within(t), corvo.To("q", 1)); return err },
			"EnqueueMany": func(c *corvo.Client) error {
				_, err := c.EnqueueMany(Within(t), corvo.Add(corvo.To("q", 1)))
				return err
			},
			"Delete": func(c *corvo.Client) error { return c.Delete(Within(t), "job_1") },
		} {
			err := do(connectTo(t, serveFrames(t, answer), corvo.WithTries(1)))
			if e := new(corvo.Error); !errors.As(err, &e) || e.Reason != corvo.Unavailable || !e.OutcomeUnknown() {
				t.Errorf("%s, %s: %s, %v", name, call, e.Reason, err)
			}
		}
	}
	// The same head with an end is a success, so the cases above fail by their resets.
	whole := func(s uint32) []byte { return slices.Concat(h2OK(s), h2Frame(h2Data, 1, s)) }
	Must(t, connectTo(t, serveFrames(t, whole), corvo.WithTries(1)).Delete(Within(t), "job_1"))
	// Not for an enqueue, whose response is never empty.
	_, one := connectTo(t, serveFrames(t, whole), corvo.WithTries(1)).Enqueue(Within(t), corvo.To("q", 1))
	_, many := connectTo(t, serveFrames(t, whole), corvo.WithTries(1)).EnqueueMany(Within(t), corvo.Add(corvo.To("q", 1)))
	for _, err := range []error{one, many} {
		if e := new(corvo.Error); !errors.As(err, &e) || !e.OutcomeUnknown() {
			t.Error("an empty response:", err)
		}
	}
}

func TestAMissingServerIsNamed(t *testing.T) {
	client := ConnectTo(t, "http://127.0.0.1:1/queue", corvo.WithTries(1))
	_, ofCall := client.Enqueue(Within(t), corvo.To("q", 1))
	ofWorker := make(chan error, 100)
	worker := corvo.NewWorker(client, corvo.WithOnEvent(func(e corvo.WorkerEvent) {
		if e.During == "fetch" {
			ofWorker <- e.Err
		}
	}))
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	Start(t, worker)
	const wanted = "corvo: cannot reach Corvo at http://127.0.0.1:1/queue: no server is listening"
	for _, err := range []error{ofCall, Receive(t, ofWorker)} {
		if !errors.Is(err, corvo.Unavailable) || !strings.HasPrefix(err.Error(), wanted) {
			t.Error(err)
		}
	}
}

func TestAClientThatHasNeverConnectedWarnsOnce(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged) // The default logger of slog writes there.
	defer log.SetOutput(os.Stderr)
	_, err := ConnectTo(t, "http://127.0.0.1:1/never", corvo.WithTries(3)).Enqueue(Within(t), corvo.To("q", 1))
	if err == nil || strings.Count(logged.String(), "/never: no server is listening") != 1 {
		t.Error(err, logged.String())
	}
}

func TestWithoutAConfiguredServerTheErrorSaysHowToStartOne(t *testing.T) {
	t.Setenv("CORVO_SERVER", "")
	client, err := corvo.Connect(corvo.WithRoundTripper(lostHost{name: "localhost:8080"}), corvo.WithTries(1))
	Must(t, err)
	defer client.Close()
	if _, err := admin.New(client).ServerInfo(Within(t)); err == nil || !strings.Contains(err.Error(), `start one with "corvo dev"`) {
		t.Error(err)
	}
}

func TestACallIsTriedThirtyTimesByDefault(t *testing.T) {
	var tries atomic.Int32
	unavailable := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/GetServerInfo") {
			tries.Add(1)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	client := ConnectToHandler(t, unavailable, corvo.WithRetryWait(time.Millisecond, time.Millisecond))
	if _, err := admin.New(client).ServerInfo(t.Context()); err == nil || tries.Load() != 30 {
		t.Fatalf("%d tries ended with %v", tries.Load(), err)
	}
}
