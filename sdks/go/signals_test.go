//go:build unix

package corvo_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"corvo.dev/corvo"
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
		<-worker.Stopping()
		fmt.Println("stopping")
		select {}
	})
	fmt.Println("Run returned", worker.Run(context.Background()))
}

func init() {
	if queue := os.Getenv(stuckQueue); queue != "" {
		program = func() { stuckWorker(queue) }
	}
}

func TestARepeatedSignalEndsTheProcessOnlyAfterASecond(t *testing.T) {
	client, queue := connect(t)
	addJob(t, client, queue)
	process := exec.CommandContext(within(t), os.Args[0])
	process.Env = append(os.Environ(), stuckQueue+"="+queue)
	out, err := process.StdoutPipe()
	must(t, err)
	must(t, process.Start())
	lines := bufio.NewScanner(out)
	var first time.Time
	for _, wanted := range []string{"working", "stopping"} {
		if lines.Scan(); lines.Text() != wanted {
			t.Fatalf("%q, not %q", lines.Text(), wanted)
		}
		if first.IsZero() {
			first = time.Now()
		}
		must(t, process.Process.Signal(syscall.SIGTERM))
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
