// Package servertest runs `corvo server` for the tests of this module, which kill it and start it again.
package servertest

import (
	"bufio"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

// Server is a running server on a free port.
type Server struct {
	URL string

	fail    func(...any)
	dir     string
	bind    string
	flags   []string
	command *exec.Cmd
	ended   chan struct{}
}

var readyLine = regexp.MustCompile(`corvo server ready.* bind=(\S+)`)

// Start starts a server with an empty data directory and further flags. It ends with the test.
func Start(t testing.TB, flags ...string) *Server {
	t.Helper()
	s := &Server{fail: t.Fatal, dir: t.TempDir(), bind: "127.0.0.1:0", flags: flags}
	s.Start()
	t.Cleanup(s.Kill)
	return s
}

// Start starts the server again, at the same address with the same data.
func (s *Server) Start() {
	s.command = exec.Command(Program(), "server", "--data-dir", s.dir, "--bind", s.bind, "--log-segment-size", "1MiB")
	s.command.Args = append(s.command.Args, s.flags...)
	stderr, err := s.command.StderrPipe()
	if err != nil {
		s.fail(err)
	}
	if err := s.command.Start(); err != nil {
		s.fail(err)
	}
	ready := make(chan string, 1)
	s.ended = make(chan struct{})
	go func() {
		defer close(s.ended)
		var lines strings.Builder
		isReady := false
		for scanner := bufio.NewScanner(stderr); scanner.Scan(); {
			lines.WriteString(scanner.Text() + "\n")
			if strings.Contains(scanner.Text(), "level=ERROR") {
				log.Print(scanner.Text())
			}
			if found := readyLine.FindStringSubmatch(scanner.Text()); found != nil {
				isReady = true
				ready <- found[1]
			}
		}
		_ = s.command.Wait()
		if !isReady {
			ready <- ""
			log.Print(lines.String())
		}
	}()
	select {
	case s.bind = <-ready:
	case <-time.After(60 * time.Second):
	}
	if s.bind == "" || s.bind == "127.0.0.1:0" {
		s.fail("the server did not start")
	}
	s.URL = "http://" + s.bind
}

// Kill ends the server as a crash would.
func (s *Server) Kill() {
	_ = s.command.Process.Kill()
	<-s.ended
}

// Process is the process of the server.
func (s *Server) Process() *os.Process { return s.command.Process }

// Program is CORVO_BIN or, in the repository, its own program.
func Program() string {
	if program := os.Getenv("CORVO_BIN"); program != "" {
		return program
	}
	_, file, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(file), "../../../../bin/corvo")
}

var shared *Server

// Shared returns the server of Main.
func Shared(t testing.TB) *Server {
	t.Helper()
	if shared == nil {
		t.Fatal("the package needs: func TestMain(m *testing.M) { servertest.Main(m) }")
	}
	return shared
}

// Main runs the tests of a package with a server that all of them share. CORVO_SERVER names it, for examples.
func Main(m *testing.M) {
	dir, err := os.MkdirTemp("", "corvo-go-")
	if err != nil {
		log.Fatal(err)
	}
	shared = &Server{fail: log.Fatal, dir: dir, bind: "127.0.0.1:0"}
	shared.Start()
	os.Setenv("CORVO_SERVER", shared.URL)
	code := m.Run()
	shared.Kill()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}
