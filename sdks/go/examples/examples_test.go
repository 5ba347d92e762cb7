// Package examples runs the examples against a server.
package examples

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/examples/book"
	"corvo.dev/corvo/internal/servertest"
)

func TestMain(m *testing.M) { servertest.Main(m) }

func TestPrograms(t *testing.T) {
	dir := t.TempDir()
	if out, err := exec.Command("go", "build", "-o", dir, "./first", "./mail").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Setenv("CORVO_SERVER", servertest.Shared(t).URL)
	t.Run("first", func(t *testing.T) {
		out, err := exec.Command(filepath.Join(dir, "first")).Output()
		if err != nil || string(out) != "64-cat.png\n" {
			t.Fatalf("%v: %s", err, out)
		}
	})
	t.Run("mail", func(t *testing.T) {
		program := exec.Command(filepath.Join(dir, "mail"))
		program.Stderr = os.Stderr
		if err := program.Start(); err != nil {
			t.Fatal(err)
		}
		client, ctx := connect(t)
		added, err := client.Enqueue(ctx, corvo.To("mail", map[string]string{"To": "ada@example.com"}))
		if err != nil {
			t.Fatal(err)
		}
		// The mail arrives if there is a mail server, and is tried again if not.
		filter := corvo.EventFilter{JobIDs: []string{added.ID}, Types: []string{"completed", "failed"}}
		for _, err := range client.Subscribe(ctx, filter) {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		if err := program.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		if err := program.Wait(); err != nil {
			t.Fatal("the program did not end by itself:", err)
		}
	})
}

func TestBookIsSplitAtOnce(t *testing.T) {
	t.Setenv("CORVO_SERVER", servertest.Shared(t).URL)
	client, ctx := connect(t)
	worker := corvo.NewWorker(client, corvo.WithSignals(false))
	corvo.Handle(worker, book.Split)
	ended := make(chan error, 1)
	go func() { ended <- worker.Run(ctx) }()
	added, err := client.Enqueue(ctx, book.Book{Pages: 3})
	if err != nil {
		t.Fatal(err)
	}
	job, err := client.Finished(ctx, added.ID)
	if err != nil || string(job.Result) != "3" {
		t.Fatal(job, err)
	}
	children, err := client.Batches.Children(ctx, added.ID)
	if err != nil || children.Total != 3 {
		t.Fatal(children, err)
	}
	worker.Stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T) (*corvo.Client, context.Context) {
	client, err := corvo.Connect()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(func() {
		cancel()
		client.Close()
	})
	return client, ctx
}
