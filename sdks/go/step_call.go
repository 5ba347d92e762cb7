package corvo

// This file has the durable steps that enqueue child jobs and take their results.

import (
	"context"
	"fmt"
	"strconv"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// Child is a job that [Start] has enqueued. R is the type of its result.
type Child[R any] struct {
	// ID is the child's job ID.
	ID   string
	step string
}

func (c *Child[R]) addTo(wait *corvov1.StepWait) { wait.Steps = append(wait.Steps, c.step) }

// Result waits for the child without occupying a worker, and returns its result. It returns a [*StepError] if the child is
// dead, cancelled or deleted.
func (c *Child[R]) Result(ctx context.Context) (result R, err error) {
	results, err := childResults[R](ctx, c.step, []string{c.step})
	if err != nil {
		return result, err
	}
	return results[0], nil
}

// Start enqueues a child job once, and returns without waiting for it. The child is cancelled if its parent finishes first.
// It is always a new job, so it cannot have a unique key, an idempotency key, dependencies, a chain or a batch.
func Start[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (*Child[R], error) {
	return startChild[R](ctx, name, Add(payload, options...), false)
}

// StartDetached is like [Start], but the child keeps running when its parent finishes.
func StartDetached[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (*Child[R], error) {
	return startChild[R](ctx, name, Add(payload, options...), true)
}

// Call enqueues a child job and waits for its result. It combines [Start] and [Child.Result].
func Call[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (result R, err error) {
	child, err := Start[R](ctx, name, payload, options...)
	if err != nil {
		return result, err
	}
	return child.Result(ctx)
}

// CallAll enqueues one child job for each payload, as the steps "name/0", "name/1" and so on. When all of them have finished,
// it returns their results in the same order, or the [*StepError] of the first child in the list that did not complete.
func CallAll[R any, P Payload](ctx context.Context, name string, payloads []P, options ...EnqueueOption) ([]R, error) {
	names, jobs := make([]string, len(payloads)), make([]NewJob, len(payloads))
	for i, payload := range payloads {
		names[i], jobs[i] = name+"/"+strconv.Itoa(i), Add(payload, options...)
	}
	if _, err := startChildren(ctx, name, names, jobs, false); err != nil {
		return nil, err
	}
	return childResults[R](ctx, name, names)
}

// startChild returns a handle even after an error, so that a handler that ignores the error does not panic.
func startChild[R any](ctx context.Context, name string, job NewJob, detached bool) (*Child[R], error) {
	id, err := startChildren(ctx, name, []string{name}, []NewJob{job}, detached)
	return &Child[R]{id, name}, err
}

// startChildren enqueues the jobs whose steps are not recorded yet. For a single child, it returns the job ID.
func startChildren(ctx context.Context, name string, names []string, jobs []NewJob, detached bool) (id string, err error) {
	e, err := executionOf(ctx, name)
	if err != nil {
		return "", err
	}
	if len(jobs) > stepsMax {
		const problem = "has %d children, but a job can have only %d steps; give each child more work, or use a batch"
		return "", e.fail(ctx, misuse(TooLarge, name, fmt.Sprintf(problem, len(jobs), stepsMax)))
	}
	err = e.perform(ctx, corvov1.StepKind_STEP_KIND_CALL, names, func() *outcome {
		writes, o := e.callWrites(ctx, names, jobs, detached)
		if o == nil {
			_, o = e.write(name, writes...)
		}
		record, _ := e.record(name)
		id = record.GetChildJobId()
		return o
	})
	return id, err
}

func (e *execution) callWrites(ctx context.Context, names []string, jobs []NewJob, detached bool) (writes []*corvov1.StepWrite, _ *outcome) {
	trace := e.job.client.traceparent(ctx)
	for i, name := range names {
		record, version := e.record(name)
		if record != nil {
			continue
		}
		job, err := jobs[i].request()
		if err != nil {
			return nil, misuse(InvalidArgument, name, "has an invalid child: "+toError(ctx, err).Message)
		}
		if job.UniqueKey != "" || job.IdempotencyKey != "" || len(job.DependsOn) > 0 || job.Chain != nil || job.BatchId != "" {
			const problem = "enqueues a new job, which cannot have a unique key, an idempotency key, dependencies, a chain or a batch"
			return nil, misuse(InvalidArgument, name, problem)
		}
		if job.Traceparent == "" {
			job.Traceparent = trace
		}
		writes = append(writes, &corvov1.StepWrite{Name: name, AfterVersion: version, Call: &corvov1.StepCall{Job: job, Detached: detached}})
	}
	return writes, nil
}

func childResults[R any](ctx context.Context, name string, names []string) ([]R, error) {
	e, err := executionOf(ctx, name)
	if err != nil {
		return nil, err
	}
	records, err := e.await(ctx, names...)
	if err != nil {
		return nil, err
	}
	results := make([]R, len(records))
	for i, record := range records {
		if err := e.decode(ctx, record, &results[i]); err != nil {
			return nil, err
		}
	}
	return results, nil
}
