// Command asynq does jobs with Asynq for `npm run bench:sdks`, which copies this file into a module of its own.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
)

func main() {
	redis := asynq.RedisClientOpt{Addr: "127.0.0.1:" + os.Getenv("REDIS_PORT")}
	jobs, err := strconv.Atoi(os.Args[2])
	must(err)
	if os.Args[1] == "fill" {
		fill(redis, jobs)
	} else {
		work(redis, jobs)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func fill(redis asynq.RedisClientOpt, jobs int) {
	client := asynq.NewClient(redis)
	defer client.Close()
	var lanes sync.WaitGroup
	for range 16 {
		lanes.Go(func() {
			for range jobs/16 + 1 {
				_, err := client.Enqueue(asynq.NewTask("bench", []byte(os.Getenv("BENCH_PAYLOAD"))))
				must(err)
			}
		})
	}
	lanes.Wait()
}

func work(redis asynq.RedisClientOpt, jobs int) {
	var done atomic.Int64
	start := make(chan time.Time, 1)
	handler := func(context.Context, *asynq.Task) error {
		switch int(done.Add(1)) {
		case jobs / 5:
			start <- time.Now()
		case jobs:
			fmt.Printf(`{"perSecond":%f}`+"\n", float64(jobs-jobs/5)/time.Since(<-start).Seconds())
			os.Exit(0)
		}
		return nil
	}
	server := asynq.NewServer(redis, asynq.Config{Concurrency: 100, LogLevel: asynq.ErrorLevel})
	must(server.Run(asynq.HandlerFunc(handler)))
}
