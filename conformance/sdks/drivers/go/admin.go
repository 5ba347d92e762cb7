package main

import (
	"context"

	"corvo.dev/corvo"
)

func init() {
	for name, verb := range adminVerbs {
		clientVerbs[name] = verb
	}
}

// adminVerbs are about queues, batches, schedules and many jobs.
var adminVerbs = map[string]clientVerb{
	"queue": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		queues, err := c.Queues(ctx)
		for _, q := range queues {
			if q.Name == a.Queue {
				return object{
					"name": q.Name, "paused": q.Paused, "pending": q.Pending, "active": q.Active, "held": q.Held,
					"scheduled": q.Scheduled, "retrying": q.Retrying, "completed": q.Completed, "dead": q.Dead,
					"cancelled": q.Cancelled, "failed": q.Failed, "maxConcurrency": q.MaxConcurrency,
				}, nil
			}
		}
		if err == nil {
			err = &corvo.Error{Reason: corvo.NotFound, Code: "not_found", Message: "there is no queue " + a.Queue}
		}
		return nil, err
	},
	"pauseQueue":   nothing(func(ctx context.Context, c *corvo.Client, a args) error { return c.PauseQueue(ctx, a.Queue) }),
	"resumeQueue":  nothing(func(ctx context.Context, c *corvo.Client, a args) error { return c.ResumeQueue(ctx, a.Queue) }),
	"clearQueue":   nothing(func(ctx context.Context, c *corvo.Client, a args) error { return c.ClearQueue(ctx, a.Queue) }),
	"destroyQueue": nothing(func(ctx context.Context, c *corvo.Client, a args) error { return c.DestroyQueue(ctx, a.Queue) }),
	"setConcurrency": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		return c.SetConcurrency(ctx, a.Queue, a.Max)
	}),
	"setDepthLimit": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		return c.SetDepthLimit(ctx, a.Queue, a.Max)
	}),
	"setThrottle": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		if a.Rate == 0 && a.WindowMs == 0 {
			return c.RemoveThrottle(ctx, a.Queue)
		}
		return c.SetThrottle(ctx, a.Queue, a.Rate, ms(a.WindowMs))
	}),
	"batches.create": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		id, err := c.Batches.Create(ctx, step(a.Callback), a.options()...)
		return object{"batchId": id}, err
	},
	"batches.seal": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		_, err := c.Batches.Seal(ctx, a.BatchID, a.options()...)
		return err
	}),
	"batches.get": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		b, err := c.Batches.Get(ctx, a.BatchID)
		o := object{
			"state": b.State, "total": b.Total, "pending": b.Pending, "succeeded": b.Succeeded, "failed": b.Failed,
			"cancelled": b.Cancelled,
		}
		if b.CallbackJobID != "" {
			o["callbackJobId"] = b.CallbackJobID
		}
		return o, err
	},
	"schedules.put": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		_, err := c.Schedules.Put(ctx, a.Name, a.Cron, payload(a.Queue, a.Payload), corvo.Schedule{
			Timezone: a.Timezone, Overlap: corvo.Overlap(a.Overlap), CatchUp: corvo.CatchUp(a.CatchUp), Paused: a.Paused,
			Job: a.Options.list(),
		})
		if err != nil {
			return nil, err
		}
		s, err := c.Schedules.Get(ctx, a.Name)
		return clean(object{"nextRunAt": s.NextRunAt}), err
	},
	"schedules.get": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		s, err := c.Schedules.Get(ctx, a.Name)
		o := clean(object{
			"name": s.Name, "set": s.Set, "cron": s.Cron, "queue": s.Queue, "nextRunAt": s.NextRunAt, "lastJobId": s.LastJobID, "runs": s.Runs,
		})
		o["paused"] = s.Paused
		return o, err
	},
	"schedules.delete": nothing(func(ctx context.Context, c *corvo.Client, a args) error { return c.Schedules.Delete(ctx, a.Name) }),
	"schedules.pause":  nothing(func(ctx context.Context, c *corvo.Client, a args) error { return c.Schedules.Pause(ctx, a.Name) }),
	"schedules.resume": nothing(func(ctx context.Context, c *corvo.Client, a args) error { return c.Schedules.Resume(ctx, a.Name) }),
	"schedules.run": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		run, err := c.Schedules.Run(ctx, a.Name)
		return object{"jobId": run.ID}, err
	},
	"search": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		ids := []string{}
		for job, err := range c.Search.Jobs(ctx, a.Filter.sdk()) {
			if err != nil {
				return nil, err
			}
			ids = append(ids, job.ID)
		}
		return object{"ids": ids}, nil
	},
	"bulk": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		done, err := c.Search.Bulk(ctx, corvo.BulkAction(a.Action), corvo.BulkTarget{
			JobIDs: a.IDs, Filter: a.Filter.sdk(), MoveTo: a.MoveToQueue, Priority: a.Priority,
		})
		return object{"affected": done.Affected}, err
	},
	"agents.iterations": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		list, err := c.Agents.Iterations(ctx, a.ID)
		iterations := []object{}
		for _, i := range list {
			iterations = append(iterations, object{"iteration": i.Iteration, "status": i.Status, "costUsd": i.Usage.CostUSD})
		}
		return object{"iterations": iterations}, err
	},
	"agents.addPolicy": func(ctx context.Context, c *corvo.Client, a args) (any, error) {
		policy, err := c.Agents.AddPolicy(ctx, corvo.Policy{Name: a.Name, Queue: a.Queue, All: a.Mode == "all"})
		return object{"id": policy.ID}, err
	},
	"agents.deletePolicy": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		return c.Agents.DeletePolicy(ctx, a.ID)
	}),
	"budgets.set": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		budget := corvo.Budget{DailyUSD: a.DailyUsd, PerJobUSD: a.PerJobUsd, OnExceed: corvo.OnExceed(a.OnExceed)}
		return c.Budgets.Set(ctx, corvo.QueueBudget(a.Queue), budget)
	}),
	"budgets.delete": nothing(func(ctx context.Context, c *corvo.Client, a args) error {
		return c.Budgets.Delete(ctx, corvo.QueueBudget(a.Queue))
	}),
}
