package corvotest

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"corvo.dev/corvo"
)

// startTime is how long a server may take to start on a busy machine.
const startTime = 60 * time.Second

// Server is a real server whose clock stands still until the test moves it.
type Server struct {
	// URL is its address, for [corvo.WithURL].
	URL string

	t testing.TB
}

// Option is an option of [Start].
type Option func(*options)

type options struct{ forcesReplay bool }

// WithoutForcedReplay lets a handler go on after each step, as it does in production.
func WithoutForcedReplay() Option { return func(o *options) { o.forcesReplay = false } }

// Start runs `corvo dev --virtual-clock` until the test ends, on a free port and with no data. The environment variable
// CORVO_BIN names the program. Default: corvo in the PATH, else that of the npm package @corvo/cli in a folder node_modules
// here or above.
//
// The server runs a handler again from the top after each of its steps, which exposes side effects outside of steps.
func Start(t testing.TB, given ...Option) *Server {
	t.Helper()
	o := options{forcesReplay: true}
	for _, option := range given {
		option(&o)
	}
	command := exec.Command(program(), "dev", "--virtual-clock", "--bind", "127.0.0.1:0", "-o", "json")
	if o.forcesReplay {
		command.Args = append(command.Args, "--force-replay")
	}
	errors := new(lockedBuffer)
	command.Stderr = errors
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatalf("corvotest: cannot start the corvo executable: %v. Copy it to a folder on the PATH, such as /usr/local/bin, "+
			"install it with pip (corvo-server) or npm (@corvo/cli), or set CORVO_BIN to its path.", err)
	}
	lines, ended := make(chan string, 1), make(chan struct{})
	go func() {
		defer close(ended)
		reader := bufio.NewReader(stdout)
		line, _ := reader.ReadString('\n')
		lines <- line
		_, _ = io.Copy(io.Discard, reader)
		_ = command.Wait()
	}()
	t.Cleanup(func() {
		_ = command.Process.Signal(os.Interrupt)
		select {
		case <-ended:
		case <-time.After(5 * time.Second):
			_ = command.Process.Kill()
			<-ended
		}
	})
	var ready struct{ URL string }
	select {
	case line := <-lines:
		if line == "" {
			<-ended // The process is exiting, and only then is its error message complete.
		}
		if err := json.Unmarshal([]byte(line), &ready); err != nil || ready.URL == "" {
			t.Fatalf("corvotest: the server did not start: %s%s", line, errors)
		}
	case <-time.After(startTime):
		t.Fatalf("corvotest: the server did not start within %v: %s", startTime, errors)
	}
	return &Server{URL: ready.URL, t: t}
}

// program finds the server. Tests download nothing.
func program() string {
	if path := os.Getenv("CORVO_BIN"); path != "" {
		return path
	}
	if path, err := exec.LookPath("corvo"); err == nil {
		return path
	}
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if path, err := exec.LookPath(filepath.Join(dir, "node_modules", ".bin", "corvo")); err == nil {
			return path
		}
	}
	return "corvo"
}

// Apply applies a file of settings, such as your corvo.yaml, as `corvo apply` does. A mistake in the file ends the test.
func (s *Server) Apply(file string) {
	s.t.Helper()
	command := exec.Command(program(), "apply", file, "--server", s.URL, "--yes")
	// The developer's own key and namespace are not meant for this server.
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "CORVO_") || strings.HasPrefix(variable, "CORVO_CACHE_DIR=") {
			command.Env = append(command.Env, variable)
		}
	}
	if output, err := command.CombinedOutput(); err != nil {
		s.t.Fatalf("corvotest: %v: %s", err, output)
	}
}

// Client returns a client of the server. It is closed when the test ends.
func (s *Server) Client(options ...corvo.ClientOption) *corvo.Client {
	s.t.Helper()
	client, err := corvo.Connect(append([]corvo.ClientOption{corvo.WithURL(s.URL)}, options...)...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(client.Close)
	return client
}

// Advance moves the clock forward, from one deadline to the next: delays, back-offs and schedules happen in their order.
// Before each step it waits until the workers are idle. If they still work after 5 s, the test fails with the names of
// their jobs.
func (s *Server) Advance(d time.Duration) {
	s.t.Helper()
	s.advance(d, true)
}

// AdvanceAnyway moves the clock without waiting for workers, so that leases of running jobs can end.
func (s *Server) AdvanceAnyway(d time.Duration) {
	s.t.Helper()
	s.advance(d, false)
}

func (s *Server) advance(d time.Duration, settle bool) {
	s.t.Helper()
	body, _ := json.Marshal(map[string]any{"duration_ms": d.Milliseconds(), "settle": settle}) // always has JSON
	ctx, cancel := context.WithTimeout(context.Background(), startTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+"/api/v1/dev/clock", bytes.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	var refused struct{ Error string }
	if answer.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(answer.Body)
		_ = json.Unmarshal(text, &refused)
		s.t.Fatal("corvotest: " + cmp.Or(refused.Error, fmt.Sprintf("%s: %s", answer.Status, text)))
	}
}

// lockedBuffer keeps what a process writes while a test reads it.
type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(text []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(text)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
