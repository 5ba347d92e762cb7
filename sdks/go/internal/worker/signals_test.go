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
	fmt.Println("Run returned", worker.Run(context.Background()))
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
	if process.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
		t.Error(err)
	}
}

// programShape names the variable that turns the test program into programWithWorker.
const programShape = "CORVO_TEST_PROGRAM_SHAPE"

// programWithWorker runs a worker in one of the ways in which programs do. It prints a line when the worker is running.
func programWithWorker(shape string) {
	client, err := corvo.Connect(corvo.WithURL("http://127.0.0.1:1"))
	if err != nil {
		panic(err)
	}
	running := sync.OnceFunc(func() { fmt.Println("running") })
	var worker *corvo.Worker
	worker = corvo.NewWorker(client, corvo.WithOnEvent(func(corvo.WorkerEvent) {
		running()
		<-core.Reveal(worker).Stopping.Done()
		time.Sleep(100 * time.Millisecond) // makes the shutdown take a while
	}))
	corvo.HandleQueue(worker, "q", func(context.Context, *corvo.Job[any]) error { return nil })
	cleanUp := func() { time.Sleep(1500 * time.Millisecond) } // takes longer than the worker waits for the program
	switch shape {
	case "beside a server":
		go worker.Run(context.Background())
		time.Sleep(time.Hour)
	case "beside a worker that starts during the shutdown":
		late := corvo.NewWorker(client, corvo.WithOnEvent(nil))
		corvo.HandleQueue(late, "q", func(context.Context, *corvo.Job[any]) error { return nil })
		go worker.Run(context.Background())
		<-core.Reveal(worker).Stopping.Done()
		go late.Run(context.Background())
		time.Sleep(time.Hour)
	case "in main":
		_ = worker.Run(context.Background())
		cleanUp()
	case "with its own handler":
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		go worker.Run(ctx)
		<-ctx.Done()
		stop()
		cleanUp()
	}
}

func TestAfterDrainingAProgramReactsToTheSignalAsItWouldWithoutAWorker(t *testing.T) {
	t.Parallel()
	for shape, wanted := range map[string]string{
		"beside a server": "signal: terminated", "in main": "exit status 0", "with its own handler": "exit status 0",
		"beside a worker that starts during the shutdown": "signal: terminated",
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
