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
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"corvo.dev/corvo"
)

type instruction struct {
	Step, Sleep, WaitFor, Approval, Start, Call, CallAll, First, Patched, All, Map, Wait, Write, Log string

	SleepUntilStored, Edge, Returns, Result, Label, Suffix, Except, UndoCaught, KeepCaught string

	Program, Else, Outer, Background, Try, Catch, CatchAll, Finally []instruction

	Parallel, Switch             [][]instruction
	Branches                     map[string][]instruction
	Undo                         *newJob
	Pause, TimeoutMs             *float64
	Attempts, FailFirst, Text    *int
	Concurrency                  int
	Rethrow                      any
	Item, Details, Stubborn      bool
	Attached, Detached           bool
	Irreversible                 bool
	Data, Payload, Default, Push json.RawMessage
	Payloads, Items              []json.RawMessage
	Usage                        *stepUsage
	ReserveUsd, Ms               float64
	Until, Time                  time.Time
	Queue, Question              string
	Options                      jobOptions
	Children                     []string
	Signal                       corvo.Signal
	Signals                      []corvo.Signal
	outcome
}

func (i instruction) timeout() time.Duration {
	if i.TimeoutMs == nil {
		return corvo.MaxWait
	}
	return ms(*i.TimeoutMs)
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

// shared is what all branches of one run of a handler share. Only the SDK's turns protect the list, as in an application.
type shared struct {
	driver   *driver
	worker   string
	job      *corvo.Delivery
	outer    context.Context
	children sync.Map
	counter  atomic.Int64
	list     []json.RawMessage
}

// interpreter executes programs for one branch or function.
type interpreter struct {
	*shared
	item json.RawMessage // of the enclosing map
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

func (d *driver) addAskingHandler(worker *corvo.Worker, name, queue string, options ...corvo.HandlerOption) {
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		r := d.begin(ctx, name, job.Delivery)
		defer d.write(object{"event": "ended", "worker": r.name})
		var program []instruction
		if err := json.Unmarshal(d.outcomeOf(name, r).Return, &program); err != nil {
			return err
		}
		return d.runProgram(ctx, r.name, job, program)
	}, options...)
}

func (d *driver) runProgram(ctx context.Context, worker string, job *corvo.Job[any], program []instruction) error {
	result, err := interpreter{shared: &shared{driver: d, worker: worker, job: job.Delivery, outer: ctx}, writer: job}.run(ctx, program)
	if err != nil {
		return err
	}
	return job.SetResult(result)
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
		if i.ReturnEdge != "" {
			return edgeValues[i.ReturnEdge], nil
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
		until, err := corvo.Step(ctx, i.SleepUntilStored+"-time", func(context.Context, *corvo.StepRun) (time.Time, error) { return i.Time, nil })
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
		return corvo.Call[any](ctx, i.Call, payload(i.Queue, i.Payload), i.Options.list()...)
	case i.CallAll != "":
		payloads := make([]corvo.Payload, len(i.Payloads))
		for n, one := range i.Payloads {
			payloads[n] = payload(i.Queue, one)
		}
		return corvo.CallAll[any](ctx, i.CallAll, payloads, i.Options.list()...)
	case i.First != "":
		return p.first(ctx, i)
	case i.UndoCaught != "":
		return nil, corvo.Undo(ctx, i.UndoCaught, caughtIn(ctx))
	case i.KeepCaught != "":
		return nil, corvo.Keep(ctx, i.KeepCaught, caughtIn(ctx))
	case i.Patched != "":
		return p.patched(ctx, i)
	case i.All != "":
		return p.all(ctx, i)
	case i.Map != "":
		return corvo.Map(ctx, i.Map, i.Items, i.Concurrency, func(ctx context.Context, item json.RawMessage) (any, error) {
			return interpreter{p.shared, item, p.writer}.run(ctx, i.Program)
		})
	case i.Item:
		return p.item, nil
	case i.Switch != nil:
		return p.run(ctx, i.Switch[parse[int]("item", p.item)])
	case i.Push != nil:
		p.list = append(p.list, i.Push)
		return slices.Clone(p.list), nil
	case i.Parallel != nil:
		return p.parallel(ctx, i.Parallel)
	case i.Outer != nil:
		return p.run(p.outer, i.Outer)
	case i.Background != nil:
		p.begin(context.WithoutCancel(ctx), i.Background)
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
		p.writer.(*corvo.StepRun).Usage(i.Usage.value())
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
	if i.Irreversible {
		options = append(options, corvo.Irreversible())
	}
	if i.Undo != nil {
		options = append(options, corvo.WithUndo(step(i.Undo), i.Undo.Options.list()...))
	}
	if i.Attempts != nil {
		options = append(options, corvo.WithStepAttempts(*i.Attempts))
	}
	if i.TimeoutMs != nil {
		options = append(options, corvo.WithStepTimeout(i.timeout()))
	}
	do := func(ctx context.Context, step *corvo.StepRun) (any, error) {
		p.driver.write(clean(object{"event": "ran", "worker": p.worker, "step": i.Step, "key": step.Key, "attempt": step.Attempt, "label": i.Label}))
		return interpreter{p.shared, p.item, step}.run(ctx, i.Program)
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
	if i.Default != nil {
		return corvo.WaitForOr(ctx, i.WaitFor, i.timeout(), parse[T]("default", i.Default), i.Signals...)
	}
	return corvo.WaitFor[T](ctx, i.WaitFor, i.timeout(), i.Signals...)
}

func pause(ctx context.Context, i instruction) error {
	done := ctx.Done()
	if i.Stubborn {
		done = nil
	}
	select {
	case <-time.After(ms(*i.Pause)):
		return nil
	case <-done:
		return ctx.Err()
	}
}

func (p interpreter) patched(ctx context.Context, i instruction) (any, error) {
	isPatched, err := corvo.Patched(ctx, i.Patched)
	switch {
	case isPatched:
		return p.run(ctx, i.Program)
	case err == nil && i.Else != nil:
		return p.run(ctx, i.Else)
	}
	return false, err
}

func (p interpreter) all(ctx context.Context, i instruction) (any, error) {
	values, branches := object{}, corvo.Branches{}
	for key, program := range i.Branches {
		branches[key] = func(ctx context.Context) error {
			value, err := p.run(ctx, program)
			values[key] = value
			return err
		}
	}
	err := corvo.All(ctx, i.All, branches)
	return values, err
}

func (p interpreter) start(ctx context.Context, i instruction) (any, error) {
	start := corvo.Start[any]
	if i.Attached {
		start = corvo.StartAttached[any]
	}
	if i.Detached {
		start = corvo.StartDetached[any]
	}
	child, err := start(ctx, i.Start, payload(i.Queue, i.Payload), i.Options.list()...)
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

// watchedContext says when somebody begins to wait for it.
type watchedContext struct {
	context.Context
	isWaiting func()
}

func (c watchedContext) Done() <-chan struct{} {
	c.isWaiting()
	return c.Context.Done()
}

// begin runs a program in a goroutine, and returns a function that waits for its end. Like the call of an asynchronous function
// in other languages, it first lets the program run until it has to wait.
func (p interpreter) begin(ctx context.Context, program []instruction) (wait func() (any, error)) {
	waiting, isWaiting := context.WithCancel(context.Background())
	wait = sync.OnceValues(func() (any, error) {
		defer isWaiting()
		return p.run(watchedContext{ctx, isWaiting}, program)
	})
	go wait()
	<-waiting.Done()
	return wait
}

func (p interpreter) parallel(ctx context.Context, programs [][]instruction) (any, error) {
	var waits []func() (any, error)
	for _, program := range programs {
		waits = append(waits, p.begin(ctx, program))
	}
	values, errs := make([]any, len(waits)), make([]error, len(waits))
	for n, wait := range waits {
		values[n], errs[n] = wait()
	}
	return values, errors.Join(errs...)
}

// caughtKey is the key of the enclosing catch's error in a context.
type caughtKey struct{}

func caughtIn(ctx context.Context) error {
	caught, _ := ctx.Value(caughtKey{}).(error)
	return caught
}

func (p interpreter) try(ctx context.Context, i instruction) (result any, err error) {
	defer func() {
		_, finallyErr := p.run(ctx, i.Finally)
		err = cmp.Or(finallyErr, err)
	}()
	result, caught := p.run(ctx, i.Try)
	var failed *corvo.StepFailed
	if !errors.As(caught, &failed) || string(failed.Reason) == i.Except {
		return result, caught
	}
	switch result, err = p.run(context.WithValue(ctx, caughtKey{}, caught), i.Catch); {
	case err != nil:
		return nil, err
	case i.Rethrow == true:
		return nil, caught
	case i.Rethrow == "wrapped":
		return nil, fmt.Errorf("wrapped: %w", caught)
	case i.Rethrow == "retry":
		return nil, corvo.RetryAfter(0, caught)
	}
	if i.Details {
		return object{"failed": failed.Step, "value": result, "reason": string(failed.Reason), "key": failed.Key}, nil
	}
	return object{"failed": failed.Step, "value": result}, nil
}
