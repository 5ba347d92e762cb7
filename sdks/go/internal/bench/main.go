// Command bench measures one thing for `npm run bench:sdks`, and prints it as a line of JSON.
//
//	go run ./internal/bench work 100000      (with as many jobs in the queue bench.worker)
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"corvo.dev/corvo"
)

var payload = json.RawMessage("{}")

func main() {
	if text := os.Getenv("BENCH_PAYLOAD"); text != "" {
		payload = json.RawMessage(text)
	}
	client, err := corvo.Connect()
	must(err)
	defer client.Close()
	jobs := 0
	if len(os.Args) > 2 {
		jobs, err = strconv.Atoi(os.Args[2])
		must(err)
	}
	switch os.Args[1] {
	case "work":
		work(client, jobs)
	case "enqueue":
		enqueue(client, jobs)
	case "latency":
		latency(client, jobs)
	case "idle":
		idle(client)
	case "produce":
		produce(client)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// stopwatch starts measuring. The function that it returns prints how many jobs were done a second, and the processor time
// of each.
func stopwatch() (printed func(jobs int)) {
	start, cpu := time.Now(), processorTime()
	return func(jobs int) {
		perSecond := float64(jobs) / time.Since(start).Seconds()
		each := (processorTime() - cpu).Seconds() * 1e6 / float64(jobs)
		fmt.Printf(`{"perSecond":%f,"cpuUs":%f}`+"\n", perSecond, each)
	}
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// work does jobs with a handler that does nothing. The first fifth warms up.
func work(client *corvo.Client, jobs int) {
	var done atomic.Int64
	// Handlers run side by side: the last one can overtake the one that starts the stopwatch.
	measured := make(chan func(int), 1)
	worker := corvo.NewWorker(client, corvo.WithConcurrency(100))
	corvo.HandleQueue(worker, "bench.worker", func(context.Context, *corvo.Job[json.RawMessage]) error {
		switch int(done.Add(1)) {
		case jobs / 5:
			measured <- stopwatch()
		case jobs:
			(<-measured)(jobs - jobs/5)
			worker.Stop()
		}
		return nil
	})
	must(worker.Run(context.Background()))
}

// enqueue adds jobs in lists of 100, 16 at a time. The first fifth warms up.
func enqueue(client *corvo.Client, jobs int) {
	list := make([]corvo.NewJob, 100)
	for i := range list {
		list[i] = corvo.Add(corvo.To("bench.enqueue", payload))
	}
	add := func(lists int) {
		var left atomic.Int64
		left.Store(int64(lists))
		var lanes sync.WaitGroup
		lanes.Add(16)
		for range 16 {
			go func() {
				defer lanes.Done()
				for left.Add(-1) >= 0 {
					_, err := client.EnqueueMany(context.Background(), list...)
					must(err)
				}
			}()
		}
		lanes.Wait()
	}
	add(jobs / 500)
	measured := stopwatch()
	add(jobs / 125)
	measured(jobs / 125 * 100)
}

// latency is the time from the call of Enqueue to the start of the handler, one job at a time. The first fifth warms up.
func latency(client *corvo.Client, jobs int) {
	var start time.Time
	latencies := make([]time.Duration, 0, jobs)
	acked := make(chan struct{})
	worker := corvo.NewWorker(client, corvo.WithOnEvent(func(event corvo.WorkerEvent) {
		if event.Type == corvo.EventAcked {
			acked <- struct{}{}
		}
	}))
	corvo.HandleQueue(worker, "bench.latency", func(context.Context, *corvo.Job[json.RawMessage]) error {
		latencies = append(latencies, time.Since(start))
		return nil
	})
	over := make(chan error)
	go func() { over <- worker.Run(context.Background()) }()
	for range jobs {
		start = time.Now()
		_, err := client.Enqueue(context.Background(), corvo.To("bench.latency", payload))
		must(err)
		<-acked
		time.Sleep(5 * time.Millisecond)
	}
	worker.Stop()
	must(<-over)
	sorted := slices.Sorted(slices.Values(latencies[jobs/5:]))
	at := func(percent int) float64 { return sorted[(len(sorted)*percent+99)/100-1].Seconds() * 1000 }
	fmt.Printf(`{"p50Ms":%f,"p99Ms":%f}`+"\n", at(50), at(99))
}

// idle does a job, says so, and waits for others until stdin ends.
func idle(client *corvo.Client) {
	worker := corvo.NewWorker(client, corvo.WithOnEvent(func(event corvo.WorkerEvent) {
		if event.Type == corvo.EventAcked {
			fmt.Println("{}")
		}
	}))
	corvo.HandleQueue(worker, "bench.idle", func(context.Context, *corvo.Job[json.RawMessage]) error { return nil })
	_, err := client.Enqueue(context.Background(), corvo.To("bench.idle", payload))
	must(err)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		worker.Stop()
	}()
	must(worker.Run(context.Background()))
}

// produce adds a job for each line of stdin, and prints a line when it is acknowledged.
func produce(client *corvo.Client) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		_, err := client.Enqueue(context.Background(), corvo.To("bench.failover", payload))
		must(err)
		fmt.Println("{}")
	}
}
