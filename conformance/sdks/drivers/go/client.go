package main

import (
	"context"
	"encoding/json"
	"reflect"
	"sync"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
)

// args has the arguments of all verbs of a client.
type args struct {
	Client string
	newJob
	Callback  *newJob
	TimeoutMs float64

	ID, Name, Note, Reason, Action, Cron, OnExceed string
	IDs                                            []string

	Jobs json.RawMessage

	HoldID *string

	UniqueKey string
	Value     json.RawMessage
	After     uint64
	Follow    *bool

	Fence        uint64 `json:",string"`
	RequestID    string
	Result       json.RawMessage
	Checkpoint   json.RawMessage
	Usage        corvo.Usage
	ExitChain    bool
	Artifacts    []corvo.Artifact
	AgentStatus  string
	HoldReason   string
	Keep         bool
	Error        string
	RetryAfterMs *float64
	Final        bool
	DelayMs      float64
	Cancel       bool
	Limits       limitReports

	Queues       []string
	JobIDs       []string
	Types        []string
	Count        int
	LeaseSeconds *float64
	WaitMs       *float64
	WorkerID     string

	Args []struct {
		Name  string
		Value json.RawMessage
	}

	Timezone         string
	Overlap, CatchUp string
	Paused           *bool
	Filter           json.RawMessage
	MoveToQueue      string
	ExpectedCount    *int64
	Priority         corvo.Priority
	DailyUsd         *float64
	PerJobUsd        *float64
}

func (a args) filter() admin.JobFilter {
	return decode("filter", a.Filter, reflect.TypeFor[admin.JobFilter]()).Interface().(admin.JobFilter)
}

func (a args) options() []corvo.CallOption {
	if a.RequestID == "" {
		return nil
	}
	return []corvo.CallOption{corvo.WithRequestID(a.RequestID)}
}

// list reads `jobs` of verbs that add a list.
func (a args) list() ([]corvo.NewJob, error) {
	var list []newJob
	if err := json.Unmarshal(a.Jobs, &list); err != nil {
		return nil, err
	}
	return jobs(list), nil
}

type clientVerb = func(ctx context.Context, c *corvo.Client, a args) (any, error)

// nothing is a verb without a result.
func nothing(do func(ctx context.Context, c *corvo.Client, a args) error) clientVerb {
	return func(ctx context.Context, c *corvo.Client, a args) (any, error) { return object{}, do(ctx, c, a) }
}

// listedJob is a job of enqueueEach, jobEach or cancelEach.
type listedJob struct {
	newJob
	ID               string
	MinIndex         uint64
	RequestTimeoutMs float64
	AbortAfterMs     *float64
}

type oneCall func(context.Context) (any, error)

// each makes one call for each job, all at once.
func each(ctx context.Context, a args, prepare func(listedJob) oneCall) (any, error) {
	var list []listedJob
	if err := json.Unmarshal(a.Jobs, &list); err != nil {
		return nil, err
	}
	outcomes := make([]any, len(list))
	var calls sync.WaitGroup
	calls.Add(len(list))
	for i, job := range list {
		call := prepare(job)
		go func() {
			defer calls.Done()
			outcomes[i] = callOutcome(ctx, job, call)
		}()
	}
	calls.Wait()
	return object{"outcomes": outcomes}, nil
}

func callOutcome(ctx context.Context, job listedJob, call oneCall) any {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if job.AbortAfterMs != nil {
		defer time.AfterFunc(ms(*job.AbortAfterMs), cancel).Stop()
	}
	if job.RequestTimeoutMs > 0 {
		ctx, cancel = context.WithTimeout(ctx, ms(job.RequestTimeoutMs))
		defer cancel()
	}
	result, err := call(ctx)
	if err != nil {
		return object{"error": errorOf(err)}
	}
	return encoded(result)
}

var clientVerbs = map[string]clientVerb{
	"close": nothing(func(_ context.Context, c *corvo.Client, _ args) error { c.Close(); return nil }),
	"enqueue": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		added, err := c.Enqueue(ctx, step(&a.newJob), a.Options.list()...)
		return encoded(added), err
	},
	"enqueueEach": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		return each(ctx, a, func(job listedJob) oneCall {
			options := job.Options.list()
			return func(ctx context.Context) (any, error) {
				return c.Enqueue(ctx, payload(job.Queue, job.Payload), options...)
			}
		})
	},
	"jobEach": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		return each(ctx, a, func(job listedJob) oneCall {
			return func(ctx context.Context) (any, error) { return c.AtLeast(job.MinIndex).Job(ctx, job.ID) }
		})
	},
	"cancelEach": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		return each(ctx, a, func(job listedJob) oneCall {
			return func(ctx context.Context) (any, error) {
				status, err := c.Cancel(ctx, job.ID)
				return object{"status": status}, err
			}
		})
	},
	"validate": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		_, err := c.ValidateOnly().Enqueue(ctx, payload(a.Queue, a.Payload), a.Options.list()...)
		return err
	}),
	"enqueueMany": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		list, err := a.list()
		if err != nil {
			return nil, err
		}
		added, err := c.EnqueueManyWith(ctx, list, a.options()...)
		return object{"jobs": encoded(added)}, err
	},
	"enqueueBatch": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		list, err := a.list()
		if err != nil {
			return nil, err
		}
		id, added, err := c.EnqueueBatch(ctx, list, step(a.Callback), a.options()...)
		return object{"batchId": id, "jobs": encoded(added)}, err
	},
	"call": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		if a.TimeoutMs > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, ms(a.TimeoutMs))
			defer cancel()
		}
		var result json.RawMessage
		err := c.Call(ctx, payload(a.Queue, a.Payload), &result, a.Options.list()...)
		return clean(object{"value": result}), err
	},
	"finished": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		job, err := c.Finished(ctx, a.ID)
		return encoded(job), err
	},
	"job": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		job, err := c.Job(ctx, a.ID)
		return encoded(job), err
	},
	"fetch": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		o := corvo.FetchOptions{Queues: a.Queues, Count: a.Count, WorkerID: a.WorkerID}
		if a.LeaseSeconds != nil {
			o.Lease = ms(*a.LeaseSeconds * 1000)
		}
		if a.WaitMs != nil {
			if o.Wait = ms(*a.WaitMs); o.Wait == 0 {
				o.Wait = -1
			}
		}
		fetched, err := c.Fetch(ctx, o)
		list := []object{}
		for _, delivery := range fetched {
			list = append(list, deliveryOf(delivery))
		}
		return object{"jobs": list}, err
	},
	"ack": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		acked, err := c.Ack(ctx, a.ID, corvo.AckOptions{
			Fence: a.Fence, Result: value(a.Result), Checkpoint: value(a.Checkpoint), Usage: a.Usage,
			Artifacts: a.Artifacts, ExitChain: a.ExitChain, AgentStatus: a.AgentStatus, HoldReason: a.HoldReason,
			Limits: a.Limits.sdk(),
		}, a.options()...)
		return clean(object{"state": string(acked.State), "holdReason": acked.HoldReason}), err
	},
	"fail": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		o := corvo.FailOptions{Fence: a.Fence, Final: a.Final, Limits: a.Limits.sdk()}
		if a.RetryAfterMs != nil {
			after := ms(*a.RetryAfterMs)
			o.RetryAfter = &after
		}
		failed, err := c.Fail(ctx, a.ID, a.Error, o, a.options()...)
		return object{"status": string(failed.State), "attemptsRemaining": failed.AttemptsRemaining}, err
	},
	"release": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		return c.Release(ctx, a.ID, corvo.ReleaseOptions{
			Fence: a.Fence, Checkpoint: value(a.Checkpoint), Delay: ms(a.DelayMs), Cancel: a.Cancel, Reason: a.Reason,
			Limits: a.Limits.sdk(),
		}, a.options()...)
	}),
	"heartbeat": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		var given map[string]struct {
			Fence                uint64 `json:",string"`
			Progress, Checkpoint json.RawMessage
		}
		if err := json.Unmarshal(a.Jobs, &given); err != nil {
			return nil, err
		}
		beats := make(map[string]corvo.Heartbeat)
		for id, beat := range given {
			beats[id] = corvo.Heartbeat{Fence: beat.Fence, Progress: value(beat.Progress), Checkpoint: value(beat.Checkpoint)}
		}
		results, err := c.Heartbeat(ctx, beats)
		result := object{}
		for id, one := range results {
			result[id] = object{"status": map[bool]string{true: "cancel", false: "ok"}[one.Lost]}
		}
		return object{"jobs": result}, err
	},
	"commit": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		var list []newJob
		if len(a.Jobs) > 0 {
			if err := json.Unmarshal(a.Jobs, &list); err != nil {
				return nil, err
			}
		}
		given := commitArgs{list, a.Checkpoint, a.Usage, a.Keep, a.Result, a.AgentStatus, a.HoldReason, a.Limits}
		committed, err := c.Commit(ctx, a.ID, a.Fence, given.sdk(), a.options()...)
		return committedOf(committed), err
	},
	"signalJob": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		return c.Signal(ctx, a.ID, a.Name, value(a.Value))
	}),
	"steps": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		steps, err := c.Steps(ctx, a.ID)
		return encoded(steps), err
	},
	"output": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		options := []corvo.OutputOption{corvo.WithAfter(a.After)}
		if a.Follow != nil {
			options = append(options, corvo.WithFollow(*a.Follow))
		}
		entries := []any{}
		for entry, err := range c.Output(ctx, a.ID, options...) {
			if err != nil {
				return nil, err
			}
			entries = append(entries, encoded(entry))
		}
		return object{"entries": entries}, nil
	},
	"revise": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		var options []corvo.CallOption
		if a.HoldID != nil {
			options = append(options, corvo.WithHoldID(*a.HoldID))
		}
		return c.Revise(ctx, a.ID, corvo.Revision{Payload: value(a.Payload), Checkpoint: value(a.Checkpoint), Note: a.Note}, options...)
	}),
	"invoke": invoke,
	"batches.create": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		id, err := c.Batches.Create(ctx, step(a.Callback), a.options()...)
		return object{"batchId": id}, err
	},
	"schedules.put": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		_, err := c.Schedules.Put(ctx, a.Name, a.Cron, payload(a.Queue, a.Payload), corvo.Schedule{
			Timezone: a.Timezone, Overlap: corvo.Overlap(a.Overlap), CatchUp: corvo.CatchUp(a.CatchUp), Paused: a.Paused,
			Job: a.Options.list(),
		})
		return err
	}),
	"search": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		ids := []string{}
		for job, err := range admin.New(c).Search.Jobs(ctx, a.filter()) {
			if err != nil {
				return nil, err
			}
			ids = append(ids, job.ID)
		}
		return object{"ids": ids}, nil
	},
	"bulk": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		target := admin.BulkTarget{Jobs: a.filter(), MoveTo: a.MoveToQueue, Priority: a.Priority, ExpectedCount: a.ExpectedCount}
		if a.IDs != nil {
			target.Jobs = admin.JobIDs(a.IDs)
		}
		done, err := admin.New(c).Search.Bulk(ctx, admin.BulkAction(a.Action), target)
		return encoded(done), err
	},
	"budgets.set": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		budget := admin.Budget{DailyUSD: a.DailyUsd, PerJobUSD: a.PerJobUsd, OnExceed: admin.OnExceed(a.OnExceed)}
		return admin.New(c).Budgets.Set(ctx, admin.QueueBudget(a.Queue), budget)
	}),
	"budgets.delete": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		return admin.New(c).Budgets.Delete(ctx, admin.QueueBudget(a.Queue))
	}),
	"subscribe": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		events := []any{}
		for event, err := range c.Subscribe(ctx, corvo.EventFilter{Queues: a.Queues, JobIDs: a.JobIDs, Types: a.Types}) {
			if err != nil {
				return nil, err
			}
			events = append(events, encoded(event))
			if len(events) >= a.Count {
				break
			}
		}
		return object{"events": events}, nil
	},
}
