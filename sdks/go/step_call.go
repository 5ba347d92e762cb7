package corvo

// This file has the durable steps that enqueue child jobs and take their results.

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"reflect"
	"slices"
	"strconv"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// Child is a job that [Start] has enqueued. R is the type of its result.
type Child[R any] struct {
	// ID is the child's job ID.
	ID   string
	step string
}

func (c *Child[R]) addTo(wait *corvov1.StepWait) { wait.Steps = append(wait.Steps, c.step) }

// Result waits for the child without occupying a worker, and returns its result. It returns a [*StepError] if the child is
// dead, cancelled or deleted. If you cancel the context, the child keeps running.
func (c *Child[R]) Result(ctx context.Context) (result R, err error) {
	call, err := awaitChild(ctx, c.step)
	if err == nil {
		err = call.receive(func() error { return call.decode(call.decisive, &result) })
	}
	return result, err
}

// WithPayloadMayVary lets [Call], [CallAll], [Start] and [StartDetached] continue with their recorded children although a
// replay passes other payloads, for example because they contain the current time. CallAll then matches its children by
// their position in the list. By default, another queue or payload fails the attempt with [StepChanged].
//
// Pass it directly to one of those functions. Anywhere else, it fails with [InvalidArgument].
func WithPayloadMayVary() EnqueueOption { return payloadMayVary }

// WithUncancellableChild lets the children of [Call], [CallAll], [Start] and [StartDetached] start and finish although their
// parent has been asked to cancel, unless that is forced. Set it for children that undo work, such as a refund.
//
// Pass it directly to one of those functions. Anywhere else, it fails with [InvalidArgument].
func WithUncancellableChild() EnqueueOption { return uncancellableChild }

// callOption is an option of the step that enqueues a job, and not of that job. Its value is the name of its function.
type callOption string

const (
	payloadMayVary     callOption = "WithPayloadMayVary"
	uncancellableChild callOption = "WithUncancellableChild"
)

func (o callOption) isAmong(options []EnqueueOption) bool {
	return slices.Contains(options, EnqueueOption(o))
}

func (o callOption) applyToJob(*corvov1.EnqueueRequest) error {
	return invalid("options", "can have "+string(o)+" only if you pass it directly to Call, CallAll, Start or StartDetached")
}

// Start enqueues a child job once, and returns without waiting for it. The child is cancelled if its parent finishes first.
// It is always a new job, so it cannot have a unique key, an idempotency key, dependencies or a batch.
// A replay must pass the same payload, unless you set [WithPayloadMayVary].
func Start[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (*Child[R], error) {
	return startChild[R](ctx, name, payload, options, false)
}

// StartDetached is like [Start], but the child keeps running when its parent finishes.
func StartDetached[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (*Child[R], error) {
	return startChild[R](ctx, name, payload, options, true)
}

// Call enqueues a child job and waits for its result. It combines [Start] and [Child.Result], except that cancelling
// the context also cancels the child.
func Call[R any](ctx context.Context, name string, payload Payload, options ...EnqueueOption) (result R, err error) {
	c, err := newCall(ctx, kindCall, name)
	if err == nil {
		err = newChildren[R]([]Payload{payload}, options, false).start(c)
	}
	if err == nil {
		err = c.receive(func() error { return c.decode(c.decisive, &result) })
	}
	return result, err
}

// CallAll enqueues one child job for each payload, as the steps "name/0", "name/1" and so on. When all of them have finished,
// it returns their results in the same order, or the [*StepError] of the first child in the list that did not complete.
//
// A replay finds each child by its payload, so the list may have another order, as when you build it from a map. It may also
// gain or lose payloads. If it does both, the attempt fails with [StepChanged].
func CallAll[R any, P Payload](ctx context.Context, name string, payloads []P, options ...EnqueueOption) ([]R, error) {
	c, err := newCall(ctx, kindCall, name)
	if err != nil {
		return nil, err
	}
	results := make([]R, len(payloads))
	list := newChildren[R](convert.MapList(payloads, func(payload P) Payload { return payload }), options, false)
	if problem := list.assignNames(c); problem != nil {
		return nil, c.fail(problem)
	}
	c.skipsTurn = len(payloads) == 0
	if err = list.start(c); err == nil && !c.skipsTurn {
		err = c.receive(func() (err error) {
			for i := 0; i < len(results) && err == nil; i++ {
				err = c.decode(c.records[i], &results[i])
			}
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	return results, nil
}

// startChild returns a handle even after an error, so that a handler that ignores the error does not panic.
func startChild[R any](ctx context.Context, name string, payload Payload, options []EnqueueOption, detached bool) (*Child[R], error) {
	child, list := &Child[R]{step: name}, newChildren[R]([]Payload{payload}, options, detached)
	c, err := newCall(ctx, kindCall, name)
	if err != nil {
		return child, err
	}
	c.isStart = true
	if err = list.start(c); err == nil {
		err = c.receive(func() error { child.ID = c.decisive.ChildJobId; return nil })
	}
	return child, err
}

// awaitChild begins to wait for a child that an earlier call has started.
func awaitChild(ctx context.Context, name string) (*stepCall, error) {
	c, err := newCall(ctx, kindCall, name)
	if err != nil {
		return nil, err
	}
	c.isRepeated = true
	return c, c.start(nil)
}

// children are the jobs that one call asks for.
type children struct {
	calls           []*corvov1.StepCall
	isUncancellable bool
	undo            *declaredUndo
	problem         string // why one of them is invalid
}

func newChildren[R any](payloads []Payload, options []EnqueueOption, detached bool) *children {
	list := &children{isUncancellable: uncancellableChild.isAmong(options)}
	var jobOptions []EnqueueOption
	for _, option := range options {
		switch option := option.(type) {
		case callOption:
		case UndoOption:
			list.undo = &declaredUndo{UndoOption: option, resultType: reflect.TypeFor[R](), payloads: payloads}
		default:
			jobOptions = append(jobOptions, option)
		}
	}
	if detached && list.undo != nil {
		return &children{problem: "cannot have an undo, because its detached child could act after it; use Start, or remove WithUndo"}
	}
	for _, payload := range payloads {
		job, err := Add(payload, jobOptions...).request()
		switch {
		case err != nil:
			return &children{problem: "has an invalid child: " + transport.ToError(context.Background(), err).Message}
		case job.UniqueKey != "" || job.IdempotencyKey != "" || len(job.DependsOn) > 0 || job.Chain != nil || job.BatchId != "":
			return &children{problem: "enqueues a new job, which cannot have a unique key, an idempotency key, dependencies, a chain or a batch"}
		}
		call := &corvov1.StepCall{Job: job, Detached: detached}
		if !payloadMayVary.isAmong(options) {
			call.Fingerprint = fingerprintOf(job)
		}
		list.calls = append(list.calls, call)
	}
	return list
}

// fingerprintOf identifies a job's queue and payload, whatever the order of the payload's keys.
func fingerprintOf(job *corvov1.EnqueueRequest) string {
	var payload any
	_ = core.Unmarshal(cmp.Or(job.PayloadJson, "{}"), &payload) // it has just been encoded
	sorted, _ := core.Marshal(payload)
	hash := sha256.Sum256(append([]byte(job.Queue+"\n"), sorted...))
	return hex.EncodeToString(hash[:8])
}

// start enqueues the jobs whose steps are not recorded yet.
func (list *children) start(c *stepCall) error {
	if list.problem != "" {
		return c.fail(misuse(InvalidArgument, c.name, list.problem))
	}
	c.undo = list.undo
	c.mismatch = func(i int, record *corvov1.StepRecord) string {
		if own := list.calls[i].Fingerprint; own == "" || record.Fingerprint == "" || own == record.Fingerprint {
			return ""
		}
		return "was recorded with another queue or payload (compute the payload in an earlier step, or pass corvo.WithPayloadMayVary)"
	}
	return c.start(func() *outcome {
		var writes []*corvov1.StepWrite
		trace := c.e.job.client.traceparent(c.ctx)
		for i, call := range list.calls {
			if c.e.record(c.names[i]) == nil {
				call.Job.Traceparent = cmp.Or(call.Job.Traceparent, trace)
				writes = append(writes, c.placed(&corvov1.StepWrite{
					Name: c.names[i], Call: call, Uncancellable: list.isUncancellable, UndoKey: c.undoKey(c.names[i]),
				}))
			}
		}
		return c.e.write(c.name, writes...)
	})
}

// assignNames gives each job of a CallAll the name of the record with its fingerprint, or else the lowest free index.
func (list *children) assignNames(c *stepCall) *outcome {
	e := c.e
	e.mu.Lock()
	defer e.mu.Unlock()
	c.names = make([]string, len(list.calls))
	if e.outcome != nil || list.problem != "" {
		return nil
	}
	var recorded, free []string
	byFingerprint := make(map[string][]string)
	for i := 0; ; i++ {
		name := c.name + "/" + strconv.Itoa(i)
		record := e.records.byName[name]
		if i >= len(c.names) && (record == nil || record.Kind != kindCall || e.used[name]) {
			break
		}
		if record == nil {
			free = append(free, name)
		} else if i < len(c.names) && (record.Fingerprint == "" || list.calls[i].Fingerprint == "") {
			c.names[i] = name
		} else {
			recorded, byFingerprint[record.Fingerprint] = append(recorded, name), append(byFingerprint[record.Fingerprint], name)
		}
	}
	isMatched := make(map[string]bool)
	for i, call := range list.calls {
		if names := byFingerprint[call.Fingerprint]; c.names[i] == "" && len(names) > 0 {
			c.names[i], byFingerprint[call.Fingerprint], isMatched[names[0]] = names[0], names[1:], true
		}
	}
	unmatched := slices.DeleteFunc(recorded, func(name string) bool { return isMatched[name] })
	for i := range c.names {
		if c.names[i] == "" && len(unmatched) > 0 {
			const problem = "was recorded with a payload that is no longer in the list, which has a new payload instead " +
				"(compute the list in an earlier step, or pass corvo.WithPayloadMayVary)"
			return stepChanged(unmatched[0], problem)
		}
		if c.names[i] == "" {
			c.names[i], free = free[0], free[1:]
		}
	}
	for _, name := range unmatched { // the replay must not wait for the payloads that the list has lost
		e.reach(name)
	}
	return nil
}
