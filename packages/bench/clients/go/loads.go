// The loads of the benchmark's Go clients. This file is built together with one product's file, which supplies the
// function connect. src/program.ts defines the commands, which arrive as lines of JSON.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// queue has the calls that differ between products. They end the process if they fail.
type queue struct {
	add        func()
	addMany    func(jobs int)
	work       func(slots int, handler func()) (stop func())
	unfinished func() int
	close      func()
	// store adds a job, and returns a function that reads the job's payload from the server.
	store func(payload []byte) (read func() []byte)
	// call adds a job and returns its result, and answer starts a worker that returns each job's payload.
	call   func(payload []byte) []byte
	answer func(slots int) (stop func())
}

type command struct {
	Do, Queue                string
	Payloads                 []string
	Concurrency, Batch, Jobs int
	Ms                       float64
	KeepRunning              bool
}

type answer struct {
	Jobs  int     `json:"jobs"`
	Ms    float64 `json:"ms"`
	P50Ms float64 `json:"p50Ms,omitempty"`
	P99Ms float64 `json:"p99Ms,omitempty"`
}

var ctx = context.Background()

func main() {
	open := connect(os.Getenv("BENCH_SERVER"))
	var q queue
	var payload func() []byte
	var reads []func()
	for input := json.NewDecoder(os.Stdin); input.More(); {
		c := command{Batch: 1, Jobs: 1e9}
		var a answer
		check(input.Decode(&c))
		switch c.Do {
		case "open":
			var sent atomic.Int64
			payload = func() []byte { return []byte(c.Payloads[int(sent.Add(1))%len(c.Payloads)]) }
			q, reads = open(c.Queue, payload), nil
		case "enqueue":
			a = enqueue(q, c)
		case "store":
			for range c.Jobs {
				sent := payload()
				read := q.store(sent)
				reads = append(reads, func() { expect(read(), sent) })
			}
		case "read":
			var next atomic.Int64
			a = repeat(c, func(int) { reads[int(next.Add(1))%len(reads)]() })
		case "call":
			a = repeat(c, func(int) {
				sent := payload()
				expect(q.call(sent), sent)
			})
		case "answer":
			q.close = q.answer(c.Concurrency)
		case "work":
			a = work(q, c)
		case "count":
			a.Jobs = q.unfinished()
		case "close":
			q.close()
		default:
			log.Fatalf("unknown command %q", c.Do)
		}
		check(json.NewEncoder(os.Stdout).Encode(a))
	}
}

func enqueue(q queue, c command) answer {
	if c.Batch == 1 {
		return repeat(c, func(int) { q.add() })
	}
	return repeat(c, q.addMany)
}

// repeat lets each caller run one operation after another. An operation counts as up to c.Batch jobs.
func repeat(c command, operation func(jobs int)) answer {
	var jobs atomic.Int64
	var callers sync.WaitGroup
	start := time.Now()
	latencies := make([][]float64, c.Concurrency)
	for i := range c.Concurrency {
		callers.Go(func() {
			for more := true; more; more = msSince(start) < c.Ms {
				size := min(c.Batch, c.Jobs+c.Batch-int(jobs.Add(int64(c.Batch))))
				called := time.Now()
				if size <= 0 {
					return
				}
				operation(size)
				latencies[i] = append(latencies[i], msSince(called))
			}
		})
	}
	callers.Wait()
	ms, all := msSince(start), slices.Concat(latencies...)
	slices.Sort(all)
	return answer{min(c.Jobs, int(jobs.Load())), ms, all[len(all)/2], all[len(all)*99/100]}
}

func work(q queue, c command) answer {
	var jobs atomic.Int64
	started, handled := make(chan time.Time, 1), make(chan struct{})
	stop := q.work(c.Concurrency, func() {
		n := int(jobs.Add(1))
		if n == 1 {
			started <- time.Now()
		}
		if n == c.Jobs {
			close(handled)
		}
	})
	<-handled
	for q.unfinished() > 0 {
		time.Sleep(time.Millisecond)
	}
	ms := msSince(<-started)
	if !c.KeepRunning {
		stop()
	}
	return answer{Jobs: int(jobs.Load()), Ms: ms}
}

func msSince(start time.Time) float64 { return time.Since(start).Seconds() * 1000 }

func expect(got, sent []byte) {
	if string(got) != string(sent) {
		log.Fatalf("got %s instead of %s", got, sent)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
