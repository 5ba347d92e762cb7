//go:build unix

package worker_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/core"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

// stuckQueue names the variable that turns the test program into stuckWorker.
const stuckQueue = "CORVO_TEST_STUCK_QUEUE"

// stuckWorker has a handler that never returns, and prints how far it is.
func stuckWorker(queue string) {
	client, err := corvo.Connect()
	if err != nil {
		panic(err)
	}
	worker := corvo.NewWorker(client, corvo.WithShutdownTimeout(time.Hour))
	corvo.HandleQueue(worker, queue, func(context.Context, *corvo.Job[any]) error {
		fmt.Println("working")
		<-core.Reveal(worker).Stopping.Done()
		fmt.Println("stopping")
		select {}
	})
	fmt.Println("It returned", worker.RunUntilSignal(context.Background()))
}

func init() {
	if queue := os.Getenv(stuckQueue); queue != "" {
		program = func() { stuckWorker(queue) }
	}
	if shape := os.Getenv(programShape); shape != "" {
		program = func() { programWithWorker(shape) }
	}
}

func TestARepeatedSignalEndsTheProcessOnlyAfterASecond(t *testing.T) {
	t.Parallel()
	client, queue := Connect(t)
	AddJob(t, client, queue)
	process := exec.CommandContext(Within(t), os.Args[0])
	process.Env = append(os.Environ(), stuckQueue+"="+queue)
	out, err := process.StdoutPipe()
	Must(t, err)
	Must(t, process.Start())
	lines := bufio.NewScanner(out)
	var first time.Time
	for _, wanted := range []string{"working", "stopping"} {
		if lines.Scan(); lines.Text() != wanted {
			t.Fatalf("%q, not %q", lines.Text(), wanted)
		}
		if first.IsZero() {
			first = time.Now()
		}
		Must(t, process.Process.Signal(syscall.SIGTERM))
	}
	go func() {
		for process.Process.Signal(syscall.SIGTERM) == nil {
			time.Sleep(20 * time.Millisecond)
		}
	}()
	err = process.Wait()
	if lived := time.Since(first); lived < time.Second {
		t.Error("it ended after", lived)
	}
	if process.ProcessState.ExitCode() != 143 {
		t.Error(err)
	}
}

// programShape names the variable that turns the test program into programWithWorker.
const programShape = "CORVO_TEST_PROGRAM_SHAPE"

// programWithWorker runs a worker in one of the ways in which programs do. It prints a line when it wants a signal.
func programWithWorker(shape string) {
	client, err := corvo.Connect(corvo.WithURL("http://127.0.0.1:1"))
	if err != nil {
		panic(err)
	}
	ready := sync.OnceFunc(func() { fmt.Println("ready") })
	worker := corvo.NewWorker(client, corvo.WithOnEvent(func(corvo.WorkerEvent) { ready() }))
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	switch shape {
	case "Run":
		err = worker.Run(context.Background())
	case "Run with NotifyContext":
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		err = worker.Run(ctx)
	case "RunUntilSignal":
		err = worker.RunUntilSignal(context.Background())
	case "after RunUntilSignal":
		ready = func() {}
		worker.Stop(context.Background())
		err = worker.RunUntilSignal(context.Background())
		fmt.Println("ready")
		time.Sleep(time.Hour)
	}
	if err != nil {
		panic(err)
	}
}

func TestAWorkerTakesSignalsOnlyDuringRunUntilSignal(t *testing.T) {
	t.Parallel()
	for shape, wanted := range map[string]string{
		"Run": "signal: terminated", "Run with NotifyContext": "exit status 0",
		"RunUntilSignal": "exit status 0", "after RunUntilSignal": "signal: terminated",
	} {
		process := exec.CommandContext(Within(t), os.Args[0])
		process.Env = append(os.Environ(), programShape+"="+shape)
		out, err := process.StdoutPipe()
		Must(t, err)
		Must(t, process.Start())
		bufio.NewScanner(out).Scan()
		Must(t, process.Process.Signal(syscall.SIGTERM))
		defer func() { // the programs end side by side
			if _ = process.Wait(); process.ProcessState.String() != wanted {
				t.Errorf("%s: %s", shape, process.ProcessState)
			}
		}()
	}
}
