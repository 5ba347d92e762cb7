// Command driver does with the Go SDK what the runner of the conformance suite tells it. See conformance/sdks/DRIVER.md.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"

	"corvo.dev/corvo"
)

// request is a line of the runner.
type request struct {
	ID   int64
	Verb string
	Args json.RawMessage
}

// driver has everything that the runner has made.
type driver struct {
	out sync.Mutex

	mu      sync.Mutex
	clients map[string]*corvo.Client
	workers map[string]*corvo.Worker
	runs    map[string]*run
	started int
	working sync.WaitGroup // workers that have not stopped
	hasLeft atomic.Bool    // main only waits for the workers
}

// errUnsupported: the SDK, or this driver, has no such function.
type errUnsupported string

func (e errUnsupported) Error() string { return string(e) }

func main() {
	d := &driver{
		clients: make(map[string]*corvo.Client), workers: make(map[string]*corvo.Worker), runs: make(map[string]*run),
	}
	d.write(object{"event": "ready", "language": "go", "protocol": 1})
	lines := bufio.NewReader(os.Stdin)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var r request
		if err := json.Unmarshal(line, &r); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		if r.Verb == "leave" {
			d.hasLeft.Store(true)
			d.write(object{"id": r.ID, "result": object{}})
			d.working.Wait()
			return
		}
		go d.answer(r)
	}
}

// exitAfterSignal does what a Go application must do if it serves requests beside its workers: after a signal, it waits
// for them and exits. The SDK does not end the process on the first signal.
func (d *driver) exitAfterSignal() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		received := <-signals
		d.working.Wait()
		if !d.hasLeft.Load() {
			os.Exit(128 + int(received.(syscall.Signal)))
		}
	}()
}

func (d *driver) write(line any) {
	text, err := json.Marshal(line)
	if err != nil {
		panic(err)
	}
	d.out.Lock()
	defer d.out.Unlock()
	os.Stdout.Write(append(text, '\n'))
}

func (d *driver) answer(r request) {
	result, err := d.do(r)
	if err != nil {
		d.write(object{"id": r.ID, "error": errorOf(err)})
		return
	}
	d.write(object{"id": r.ID, "result": result})
}

// refusedOption is the panic of an option that the SDK refuses before sending.
type refusedOption string

func (e refusedOption) Error() string { return string(e) }

func (d *driver) do(r request) (result any, err error) {
	defer func() {
		switch value := recover().(type) {
		case nil:
		case string: // the SDK's options panic with a sentence
			err = refusedOption(value)
		case errUnsupported:
			err = value
		default:
			err = fmt.Errorf("%v\n%s", value, debug.Stack())
		}
	}()
	if verb := workerVerbs[r.Verb]; verb != nil {
		return verb(d, r.Args)
	}
	verb := clientVerbs[r.Verb]
	if verb == nil {
		return nil, errUnsupported("verb " + r.Verb)
	}
	var a args
	if err := json.Unmarshal(r.Args, &a); err != nil {
		return nil, err
	}
	client, err := d.client(a.Client)
	if err != nil {
		return nil, err
	}
	return verb(context.Background(), client, a)
}

func (d *driver) client(name string) (*corvo.Client, error) {
	if name == "" {
		name = "main"
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	client := d.clients[name]
	if client == nil {
		return nil, fmt.Errorf("there is no client %q", name)
	}
	return client, nil
}

func errorOf(err error) object {
	var (
		refused     *corvo.Error
		option      refusedOption
		unsupported errUnsupported
	)
	switch {
	case errors.Is(err, context.Canceled):
		return object{"reason": "ABORTED", "message": err.Error()}
	case errors.As(err, &refused):
		return clean(object{
			"reason": string(refused.Reason), "code": refused.Code, "field": refused.Field, "message": refused.Message,
			"retryAfterMs": refused.RetryAfter.Milliseconds(), "outcomeUnknown": refused.OutcomeUnknown(),
		})
	case errors.As(err, &option):
		return object{"reason": "INVALID_ARGUMENT", "message": err.Error()}
	case errors.As(err, &unsupported):
		return object{"reason": "UNSUPPORTED", "message": err.Error()}
	}
	return object{"reason": "CRASH", "message": err.Error()}
}
