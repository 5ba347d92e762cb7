package main

// This file executes the programs with which the cases use durable steps.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"corvo.dev/corvo"
)

type instruction struct {
	Step, Sleep, WaitFor, Approval, Start, Call, CallAll, First, Patched, Wait, Write, Log string

	SleepUntilStored, Edge, Returns, Result, Label, Suffix string

	Group, Settle, Race, Then [][]instruction
	Finally, Undo             []instruction
	Pause                     *float64
	Attempts, FailFirst, Text *int

	Cancellable, Rethrow, Details, Stubborn, PayloadMayVary, Shuffle, Uncancellable bool

	Program, Try, Catch   []instruction
	CatchAll              []instruction
	Parallel              [][]instruction
	Data, Payload, OrElse json.RawMessage
	Payloads              []json.RawMessage
	Usage                 *corvo.Usage
	ReserveUsd, Ms        float64
	TimeoutMs             *float64
	Until, Time           time.Time
	Queue, Question       string
	Options               jobOptions
	Detached              bool
	Children              []string
	Signal                corvo.Signal
	Signals               []corvo.Signal
	outcome
}

func (i instruction) timeout() time.Duration {
	if i.TimeoutMs == nil {
		return corvo.MaxWait
	}
	return ms(*i.TimeoutMs)
}

func (p interpreter) undo(i instruction) corvo.UndoOption {
	return corvo.WithUndo(func(ctx context.Context, undo *corvo.UndoRun[any]) error {
		event := object{
			"event": "undid", "worker": p.worker, "step": cmp.Or(i.Step, i.Start, i.Call, i.CallAll), "label": i.Label,
			"key": undo.Key, "originalKey": undo.OriginalKey, "completed": undo.Completed, "result": undo.Result,
		}
		if undo.ChildID != "" {
			event["childId"], event["payload"] = undo.ChildID, undo.Payload
		}
		p.driver.write(event)
		p.writer = undo.StepRun
		_, err := p.run(ctx, i.Undo)
		return err
	})
}

func (p interpreter) childOptions(i instruction) []corvo.EnqueueOption {
	options := i.Options.list()
	if i.Undo != nil {
		options = append(options, p.undo(i))
	}
	if i.PayloadMayVary {
		options = append(options, corvo.WithPayloadMayVary())
	}
	if i.Uncancellable {
		options = append(options, corvo.WithUncancellableChild())
	}
	return options
}

var edgeValues = map[string]any{
	"nan": math.NaN(), "infinity": math.Inf(1), "opaque": struct{ hidden int }{1}, "odd keys": map[[1]int]int{{1}: 1}, "function": func() {},
}

// integer encodes any value, and decodes only an integer.
type integer struct{ value any }

func (i integer) MarshalJSON() ([]byte, error) { return json.Marshal(i.value) }

func (i *integer) UnmarshalJSON(text []byte) error {
	i.value = new(int)
	return json.Unmarshal(text, i.value)
}

// plannedFailures counts how often the instruction failFirst was reached, by the key of its step.
var plannedFailures sync.Map

var logger = slog.New(corvo.NewLogHandler(nil))

// interpreter executes programs for one run of a handler.
type interpreter struct {
	driver   *driver
	worker   string
	job      *corvo.Delivery
	children *sync.Map
	counter  *atomic.Int64
	// writer is the enclosing step, or else the job.
	writer interface {
		Write(string)
		Data(any) error
	}
}

func (d *driver) addProgramHandler(worker *corvo.Worker, name, queue string, program []instruction, options ...corvo.HandlerOption) {
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		d.begin(ctx, name, job.Delivery)
		return d.runProgram(ctx, name, job, program)
	}, options...)
}

func (d *driver) runProgram(ctx context.Context, worker string, job *corvo.Job[any], program []instruction) error {
	result, err := interpreter{d, worker, job.Delivery, new(sync.Map), new(atomic.Int64), job}.run(ctx, program)
	return cmp.Or(err, job.SetResult(result))
}

func (p interpreter) run(ctx context.Context, program []instruction) (any, error) {
	values := []any{}
	for _, i := range program {
		if i.Wait != "" {
			r := p.driver.newRun(ctx, p.job)
			p.driver.write(object{"event": "waiting", "worker": p.worker, "label": i.Wait, "run": r.name})
			i.outcome = p.driver.outcomeOf(p.worker, r)
		}
		if i.Return != nil {
			return i.Return, nil
		}
		if !reflect.ValueOf(i.outcome).IsZero() {
			return nil, i.end(ctx, p.job)
		}
		result, err := p.execute(ctx, i)
		if err != nil {
			return nil, err
		}
		values = append(values, result)
	}
	return values, nil
}

func (p interpreter) execute(ctx context.Context, i instruction) (any, error) {
	switch {
	case i.Step != "":
		return p.step(ctx, i)
	case i.SleepUntilStored != "":
		until, err := corvo.Step(ctx, i.SleepUntilStored+"/time", func(context.Context, *corvo.StepRun) (time.Time, error) { return i.Time, nil })
		if err != nil {
			return nil, err
		}
		return nil, corvo.SleepUntil(ctx, i.SleepUntilStored, until)
	case i.Edge != "":
		return edgeValues[i.Edge], nil
	case i.Sleep != "" && i.Until.IsZero():
		return nil, corvo.Sleep(ctx, i.Sleep, ms(i.Ms))
	case i.Sleep != "":
		return nil, corvo.SleepUntil(ctx, i.Sleep, i.Until)
	case i.WaitFor != "":
		if i.Signal != "" {
			i.Signals = []corvo.Signal{i.Signal}
		}
		if i.Returns != "" {
			return waitFor[int](ctx, i)
		}
		return waitFor[any](ctx, i)
	case i.Approval != "":
		answer, err := corvo.Approval(ctx, i.Approval, i.Question, i.timeout())
		return encoded(answer), err
	case i.Start != "":
		return p.start(ctx, i)
	case i.Call != "":
		return corvo.Call[any](ctx, i.Call, payload(i.Queue, i.Payload), p.childOptions(i)...)
	case i.CallAll != "":
		return p.callAll(ctx, i)
	case i.First != "":
		return p.first(ctx, i)
	case i.Patched != "":
		if isPatched, err := corvo.Patched(ctx, i.Patched); !isPatched {
			return false, err
		}
		return p.run(ctx, i.Program)
	case i.Parallel != nil:
		values, errs := p.settle(ctx, i.Parallel)
		return values, errors.Join(errs...)
	case i.Settle != nil:
		values, errs := p.settle(ctx, i.Settle)
		return values, cmp.Or(errs...)
	case i.Group != nil:
		return p.group(ctx, i.Group)
	case i.Race != nil:
		return p.race(ctx, i)
	case i.Result != "":
		child, _ := p.children.Load(i.Result)
		return child.(*corvo.Child[any]).Result(ctx)
	case i.Pause != nil:
		return nil, pause(ctx, i)
	case i.FailFirst != nil:
		count, _ := plannedFailures.LoadOrStore(p.writer.(*corvo.StepRun).Key, new(atomic.Int64))
		if count.(*atomic.Int64).Add(1) <= int64(*i.FailFirst) {
			return nil, errors.New("planned failure")
		}
	case i.Text != nil:
		return strings.Repeat("x", *i.Text), nil
	case i.Try != nil:
		return p.try(ctx, i)
	case i.CatchAll != nil:
		defer p.driver.write(object{"event": "finally", "worker": p.worker})
		result, err := p.run(ctx, i.CatchAll)
		if err != nil {
			result, _ = p.run(ctx, i.Catch)
		}
		return result, nil
	case i.Write != "":
		p.writer.Write(i.Write)
	case i.Data != nil:
		return nil, p.writer.Data(i.Data)
	case i.Usage != nil:
		p.writer.(*corvo.StepRun).Usage(*i.Usage)
	case i.Log != "":
		logger.WarnContext(ctx, i.Log)
	default:
		return nil, errUnsupported("an unknown instruction")
	}
	return nil, nil
}

func (p interpreter) step(ctx context.Context, i instruction) (any, error) {
	switch i.Suffix {
	case "counter":
		i.Step += fmt.Sprint("-", p.counter.Add(1)-1)
	case "random":
		i.Step += fmt.Sprint("-", rand.Uint64())
	}
	options := []corvo.StepOption{corvo.WithReserveUSD(i.ReserveUsd)}
	if i.Uncancellable {
		options = append(options, corvo.WithUncancellableStep())
	}
	if i.Undo != nil {
		options = append(options, p.undo(i))
	}
	if i.Attempts != nil {
		options = append(options, corvo.WithStepAttempts(*i.Attempts))
	}
	if i.TimeoutMs != nil {
		options = append(options, corvo.WithStepTimeout(i.timeout()))
	}
	do := func(ctx context.Context, step *corvo.StepRun) (any, error) {
		p.driver.write(object{"event": "ran", "worker": p.worker, "step": step.Name, "key": step.Key, "label": i.Label})
		p.writer = step
		return p.run(ctx, i.Program)
	}
	if i.Returns == "" {
		return corvo.Step(ctx, i.Step, do, options...)
	}
	return corvo.Step(ctx, i.Step, func(ctx context.Context, step *corvo.StepRun) (integer, error) {
		result, err := do(ctx, step)
		return integer{result}, err
	}, options...)
}

func waitFor[T any](ctx context.Context, i instruction) (any, error) {
	result, arrived, err := corvo.WaitFor[T](ctx, i.WaitFor, i.timeout(), i.Signals...)
	if !arrived {
		return value(i.OrElse), err
	}
	return result, err
}

func pause(ctx context.Context, i instruction) error {
	if i.Stubborn {
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-time.After(ms(*i.Pause)):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (p interpreter) callAll(ctx context.Context, i instruction) (any, error) {
	payloads, places := make([]corvo.Payload, len(i.Payloads)), rand.Perm(len(i.Payloads))
	for n, one := range i.Payloads {
		if !i.Shuffle {
			places[n] = n
		}
		payloads[places[n]] = payload(i.Queue, one)
	}
	results, err := corvo.CallAll[any](ctx, i.CallAll, payloads, p.childOptions(i)...)
	values := make([]any, len(results))
	for n := range results {
		values[n] = results[places[n]]
	}
	return values, err
}

func (p interpreter) start(ctx context.Context, i instruction) (any, error) {
	start := corvo.Start[any]
	if i.Detached {
		start = corvo.StartDetached[any]
	}
	child, err := start(ctx, i.Start, payload(i.Queue, i.Payload), p.childOptions(i)...)
	p.children.Store(i.Start, child)
	return child.ID, err
}

func (p interpreter) first(ctx context.Context, i instruction) (any, error) {
	var contenders []corvo.Contender
	for _, name := range i.Children {
		child, _ := p.children.Load(name)
		contenders = append(contenders, child.(corvo.Contender))
	}
	for _, signal := range i.Signals {
		contenders = append(contenders, signal)
	}
	winner, err := corvo.First(ctx, i.First, i.timeout(), contenders...)
	return encoded(winner), err
}

// branch is how one of several parallel programs has ended.
type branch struct {
	index int
	value any
	err   error
}

func (p interpreter) fork(ctx context.Context, programs [][]instruction) <-chan branch {
	ended := make(chan branch, len(programs))
	for n, program := range programs {
		go func() {
			value, err := p.run(ctx, program)
			ended <- branch{n, value, err}
		}()
	}
	return ended
}

func (p interpreter) settle(ctx context.Context, programs [][]instruction) ([]any, []error) {
	values, errs, ended := make([]any, len(programs)), make([]error, len(programs)), p.fork(ctx, programs)
	for range programs {
		b := <-ended
		values[b.index], errs[b.index] = b.value, b.err
	}
	return values, errs
}

// group works like errgroup.WithContext.
func (p interpreter) group(ctx context.Context, programs [][]instruction) (_ any, first error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	values, ended := make([]any, len(programs)), p.fork(ctx, programs)
	for range programs {
		b := <-ended
		if values[b.index] = b.value; b.err != nil && first == nil {
			first = b.err
			cancel(first)
		}
	}
	return values, first
}

func (p interpreter) race(ctx context.Context, i instruction) (any, error) {
	racing, cancel := context.WithCancel(ctx)
	winner := <-p.fork(racing, i.Race)
	cancel()
	result, err := object{"winner": winner.index, "value": winner.value}, winner.err
	if err == nil && winner.index < len(i.Then) {
		result["then"], err = p.run(ctx, i.Then[winner.index])
	}
	return result, err
}

func (p interpreter) try(ctx context.Context, i instruction) (result any, err error) {
	defer func() {
		_, finallyErr := p.run(ctx, i.Finally)
		err = cmp.Or(finallyErr, err)
	}()
	result, caught := p.run(ctx, i.Try)
	var failed *corvo.StepError
	var cancelled *corvo.CancelledError
	if i.Cancellable && errors.As(caught, &cancelled) {
		failed = &corvo.StepError{Step: cancelled.Step, Reason: corvo.JobCancelled, Key: cancelled.Key}
	} else if !errors.As(caught, &failed) {
		return result, caught
	}
	if result, err = p.run(ctx, i.Catch); err != nil || i.Rethrow {
		return nil, cmp.Or(err, caught)
	}
	if i.Details {
		return object{"failed": failed.Step, "value": result, "reason": string(failed.Reason), "key": failed.Key}, nil
	}
	return object{"failed": failed.Step, "value": result}, nil
}
