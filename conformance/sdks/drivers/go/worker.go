package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync/atomic"

	"corvo.dev/corvo"
)

// run is a delivery whose handler waits for the runner.
type run struct {
	name     string
	ctx      context.Context
	delivery *corvo.Delivery
	outcome  chan outcome
}

// runsKept is after how many more a run is forgotten.
const runsKept = 10_000

// workerArgs has the arguments of all verbs of a worker.
type workerArgs struct {
	Client, Worker, Run, Queue string
	Options                    workerOptions
	Handlers                   []struct {
		Queue            string
		HandlerTimeoutMs *float64
		Schedules        []struct {
			Name, Cron string
			Payload    json.RawMessage
		}
		Defined jobOptions
		Pattern string
		Echo    bool
		Ask     bool
		Program []instruction
		Weight  *float64
	}
	Outcome outcome
	Value   json.RawMessage
	Edge    string
	Limit   string
	Cost    float64
	Usage   corvo.Usage
	commitArgs
}

func (a workerArgs) valueOrEdge() any {
	if a.Edge != "" {
		return edgeValues[a.Edge]
	}
	return value(a.Value)
}

type workerOptions struct {
	Concurrency, Prefetch                   *float64
	LeaseSeconds, WaitMs, ShutdownTimeoutMs *float64
	StuckGraceMs                            *float64
	ScheduleSet                             *string
	Order, WorkerID, Hostname, Health       *string
	ShutdownSignals                         bool
}

func (o workerOptions) list() []corvo.WorkerOption {
	var list []corvo.WorkerOption
	if o.StuckGraceMs != nil {
		list = append(list, corvo.WithStuckGrace(ms(*o.StuckGraceMs)))
	}
	if o.Health != nil {
		list = append(list, corvo.WithHealth(*o.Health))
	}
	if o.ScheduleSet != nil {
		list = append(list, corvo.WithScheduleSet(*o.ScheduleSet))
	}
	if o.Concurrency != nil {
		list = append(list, corvo.WithConcurrency(whole("concurrency", *o.Concurrency)))
	}
	if o.Prefetch != nil {
		list = append(list, corvo.WithPrefetch(whole("prefetch", *o.Prefetch)))
	}
	if o.LeaseSeconds != nil {
		list = append(list, corvo.WithLease(ms(*o.LeaseSeconds*1000)))
	}
	if o.WaitMs != nil {
		list = append(list, corvo.WithWait(ms(*o.WaitMs)))
	}
	if o.ShutdownTimeoutMs != nil {
		list = append(list, corvo.WithShutdownTimeout(ms(*o.ShutdownTimeoutMs)))
	}
	if o.Order != nil && *o.Order == "strict" {
		list = append(list, corvo.WithStrictOrder())
	}
	if o.WorkerID != nil {
		list = append(list, corvo.WithWorkerID(*o.WorkerID))
	}
	if o.Hostname != nil {
		list = append(list, corvo.WithHostname(*o.Hostname))
	}
	return list
}

type outcome struct {
	Return     json.RawMessage
	ReturnEdge string
	Throw      *string
	Crash      *string
	Retry      *struct {
		AfterMs float64
		Cause   string
	}
	Snooze      *struct{ DelayMs float64 }
	Discard     *struct{ Cause string }
	Cancel      *struct{ Reason string }
	Release     *struct{}
	RateLimited *struct {
		Limit   string
		PauseMs float64
	}
	Continue *iteration
	Hold     *struct {
		Reason string
		iteration
	}
	Done *iteration
}

type iteration struct {
	Checkpoint, Result json.RawMessage
	Usage              corvo.Usage
}

func (i iteration) sdk() corvo.Iteration {
	return corvo.Iteration{Checkpoint: value(i.Checkpoint), Result: value(i.Result), Usage: i.Usage}
}

// end is what the handler returns.
func (o outcome) end(ctx context.Context, delivery *corvo.Delivery) error {
	switch {
	case o.ReturnEdge != "":
		return delivery.SetResult(edgeValues[o.ReturnEdge])
	case o.Throw != nil:
		return errors.New(*o.Throw)
	case o.Crash != nil:
		panic(*o.Crash)
	case o.Retry != nil:
		return corvo.RetryAfter(ms(o.Retry.AfterMs), errors.New(o.Retry.Cause))
	case o.Snooze != nil:
		return corvo.Snooze(ms(o.Snooze.DelayMs))
	case o.Discard != nil:
		return corvo.Discard(errors.New(o.Discard.Cause))
	case o.Cancel != nil:
		return corvo.Cancel(o.Cancel.Reason)
	case o.Release != nil:
		return corvo.Release()
	case o.RateLimited != nil:
		return corvo.RateLimited(o.RateLimited.Limit, ms(o.RateLimited.PauseMs))
	case o.Continue != nil:
		return corvo.Continue(o.Continue.sdk())
	case o.Hold != nil:
		return corvo.Hold(o.Hold.Reason, o.Hold.iteration.sdk())
	case o.Done != nil:
		_, err := delivery.Commit(ctx, corvo.Commit{Result: value(o.Done.Result), Usage: o.Done.Usage})
		return err
	}
	return delivery.SetResult(value(o.Return))
}

var workerVerbs map[string]func(d *driver, raw json.RawMessage) (any, error)

func init() {
	workerVerbs = map[string]func(d *driver, raw json.RawMessage) (any, error){
		"connect": (*driver).connect,
		"work":    withArgs((*driver).work),
		"stop":    withWorker(func(_ *driver, worker *corvo.Worker, _ workerArgs) { go worker.Stop(context.Background()) }),
		"handle":  withWorker(func(d *driver, worker *corvo.Worker, a workerArgs) { d.addHandler(worker, a.Worker, a.Queue) }),
		"finish":  withRun(func(r *run, a workerArgs) (any, error) { r.outcome <- a.Outcome; return object{}, nil }),
		"checkpoint": withRun(func(r *run, a workerArgs) (any, error) {
			return object{}, r.delivery.Checkpoint(r.ctx, a.valueOrEdge())
		}),
		"progress": withRun(func(r *run, a workerArgs) (any, error) {
			return object{}, r.delivery.Progress(r.ctx, a.valueOrEdge())
		}),
		"usage": withRun(func(r *run, a workerArgs) (any, error) {
			over, err := r.delivery.Usage(r.ctx, a.Usage)
			return object{"over": over}, err
		}),
		"charge": withRun(func(r *run, a workerArgs) (any, error) {
			return object{}, r.delivery.Charge(a.Limit, int(math.Ceil(a.Cost)))
		}),
		"block": withRun(func(r *run, a workerArgs) (any, error) {
			return object{}, nil // the handler waits already, and holds up no other goroutine
		}),
	}
	// `commit` of a client has an ID, that of a worker a run.
	byID := clientVerbs["commit"]
	workerVerbs["commit"] = func(d *driver, raw json.RawMessage) (any, error) {
		var which struct{ Run string }
		if err := json.Unmarshal(raw, &which); err != nil {
			return nil, err
		}
		if which.Run != "" {
			return withRun(func(r *run, a workerArgs) (any, error) {
				a.commitArgs.Usage = a.Usage
				committed, err := r.delivery.Commit(r.ctx, a.commitArgs.sdk())
				return committedOf(committed), err
			})(d, raw)
		}
		var a args
		if err := json.Unmarshal(raw, &a); err != nil {
			return nil, err
		}
		client, err := d.client(a.Client)
		if err != nil {
			return nil, err
		}
		return byID(context.Background(), client, a)
	}
}

func withArgs(do func(d *driver, a workerArgs) (any, error)) func(d *driver, raw json.RawMessage) (any, error) {
	return func(d *driver, raw json.RawMessage) (any, error) {
		var a workerArgs
		if err := json.Unmarshal(raw, &a); err != nil {
			return nil, err
		}
		return do(d, a)
	}
}

func withWorker(do func(d *driver, worker *corvo.Worker, a workerArgs)) func(d *driver, raw json.RawMessage) (any, error) {
	return withArgs(func(d *driver, a workerArgs) (any, error) {
		d.mu.Lock()
		worker := d.workers[a.Worker]
		d.mu.Unlock()
		if worker == nil {
			return nil, fmt.Errorf("there is no worker %q", a.Worker)
		}
		do(d, worker, a)
		return object{}, nil
	})
}

func withRun(do func(r *run, a workerArgs) (any, error)) func(d *driver, raw json.RawMessage) (any, error) {
	return withArgs(func(d *driver, a workerArgs) (any, error) {
		d.mu.Lock()
		r := d.runs[a.Run]
		d.mu.Unlock()
		if r == nil {
			return nil, fmt.Errorf("there is no run %q", a.Run)
		}
		return do(r, a)
	})
}

func (d *driver) connect(raw json.RawMessage) (any, error) {
	var a struct {
		Client, URL, APIKey string
		RequestTimeoutMs    *float64
		Tries               *float64
		Transport           *corvo.Transport
		FollowLeader        *bool
		Codec               *codecWords
	}
	if err := json.Unmarshal(raw, &a); err != nil {
		return nil, err
	}
	var options []corvo.ClientOption
	if a.URL != "" {
		options = append(options, corvo.WithURL(a.URL))
	}
	if a.APIKey != "" {
		options = append(options, corvo.WithAPIKey(a.APIKey))
	}
	if a.RequestTimeoutMs != nil {
		options = append(options, corvo.WithRequestTimeout(ms(*a.RequestTimeoutMs)))
	}
	if a.Tries != nil {
		options = append(options, corvo.WithTries(whole("tries", *a.Tries)))
	}
	if a.Transport != nil {
		options = append(options, corvo.WithTransport(*a.Transport))
	}
	if a.FollowLeader != nil {
		options = append(options, corvo.WithFollowLeader(*a.FollowLeader))
	}
	if a.Codec != nil {
		options = append(options, corvo.WithCodec(a.Codec.codecs()...))
	}
	client, err := corvo.Connect(options...)
	if err != nil {
		return nil, err
	}
	if a.Client == "" {
		a.Client = "main"
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.clients[a.Client] = client
	return object{}, nil
}

func (d *driver) work(a workerArgs) (any, error) {
	client, err := d.client(a.Client)
	if err != nil {
		return nil, err
	}
	told := corvo.WithOnEvent(func(e corvo.WorkerEvent) {
		line := object{"event": "told", "worker": a.Worker, "type": string(e.Type)}
		if e.Job != nil {
			line["jobId"] = e.Job.ID
		}
		d.write(line)
	})
	worker := corvo.NewWorker(client, append(a.Options.list(), told)...)
	for _, handler := range a.Handlers {
		var options []corvo.HandlerOption
		for _, one := range handler.Schedules {
			payload := corvo.To(handler.Queue, value(one.Payload))
			options = append(options, corvo.WithSchedule(cmp.Or(one.Name, handler.Queue), one.Cron, payload, corvo.Schedule{}))
		}
		if handler.HandlerTimeoutMs != nil {
			options = append(options, corvo.WithHandlerTimeout(ms(*handler.HandlerTimeoutMs)))
		}
		if handler.Weight != nil {
			options = append(options, corvo.WithWeight(whole("weight", *handler.Weight)))
		}
		if handler.Pattern != "" {
			corvo.HandlePattern(worker, handler.Pattern, func(_ context.Context, job *corvo.Job[any]) error {
				return job.SetResult(handler.Pattern)
			}, options...)
		} else if handler.Program != nil {
			d.addProgramHandler(worker, a.Worker, handler.Queue, handler.Program, options...)
		} else if handler.Defined != nil {
			d.addDefinedHandler(worker, a.Worker, handler.Queue, handler.Defined)
		} else if handler.Ask {
			d.addAskingHandler(worker, a.Worker, handler.Queue, options...)
		} else if handler.Echo {
			d.addEchoHandler(worker, a.Worker, handler.Queue, options...)
		} else {
			d.addHandler(worker, a.Worker, handler.Queue, options...)
		}
	}
	d.mu.Lock()
	d.workers[a.Worker] = worker
	d.mu.Unlock()
	d.working.Add(1)
	work := worker.Run
	if a.Options.ShutdownSignals {
		work = worker.RunUntilSignal
		d.exitAfterSignal()
	}
	go func() {
		defer d.working.Done()
		line := object{"event": "stopped", "worker": a.Worker}
		if err := work(context.Background()); err != nil {
			line["error"] = errorOf(err)
		}
		d.write(line)
	}()
	return object{}, nil
}

func (d *driver) addHandler(worker *corvo.Worker, name, queue string, options ...corvo.HandlerOption) {
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		return d.await(name, d.begin(ctx, name, job.Delivery))
	}, options...)
}

// latestDefinition has the options of definedPayload, because a type cannot be created at run time.
var latestDefinition atomic.Value

type definedPayload struct{}

func (definedPayload) Defaults() []corvo.EnqueueOption {
	return latestDefinition.Load().(jobOptions).list()
}

func (d *driver) addDefinedHandler(worker *corvo.Worker, name, queue string, definition jobOptions) {
	latestDefinition.Store(definition)
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[definedPayload]) error {
		return d.await(name, d.begin(ctx, name, job.Delivery))
	})
}

func (d *driver) addEchoHandler(worker *corvo.Worker, name, queue string, options ...corvo.HandlerOption) {
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[map[string]any]) error {
		r := d.begin(ctx, name, job.Delivery)
		if job.Payload["wait"] == true {
			return d.await(name, r)
		}
		return job.SetResult(job.Payload)
	}, options...)
}

// begin reports that a handler has started.
func (d *driver) begin(ctx context.Context, worker string, delivery *corvo.Delivery) *run {
	r := d.newRun(ctx, delivery)
	d.write(object{"event": "started", "worker": worker, "run": r.name, "job": deliveryOf(delivery)})
	return r
}

func (d *driver) newRun(ctx context.Context, delivery *corvo.Delivery) *run {
	r := &run{ctx: ctx, delivery: delivery, outcome: make(chan outcome, 1)}
	d.mu.Lock()
	d.started++
	r.name = strconv.Itoa(d.started)
	d.runs[r.name] = r
	delete(d.runs, strconv.Itoa(d.started-runsKept))
	d.mu.Unlock()
	return r
}

// await waits for a run's outcome, also after its context has ended.
func (d *driver) await(worker string, r *run) error {
	return d.outcomeOf(worker, r).end(r.ctx, r.delivery)
}

func (d *driver) outcomeOf(worker string, r *run) (o outcome) {
	select {
	case o = <-r.outcome:
	case <-r.ctx.Done():
		reason := object{"event": "cancelled", "worker": worker, "run": r.name, "reason": "LEASE_LOST"}
		if cause, ok := errors.AsType[*corvo.Error](context.Cause(r.ctx)); ok {
			reason["reason"] = string(cause.Reason)
		}
		d.write(reason)
		o = <-r.outcome
	}
	return o
}
