package main

// This file executes the programs with which the cases use durable steps.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math"
	"reflect"
	"sync"
	"time"

	"corvo.dev/corvo"
)

type instruction struct {
	Step, Sleep, WaitFor, Approval, Start, Call, CallAll, First, Patched, Wait, Write, Log string

	SleepUntilStored, Edge, Returns string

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

var logger = slog.New(corvo.NewLogHandler(nil))

// interpreter executes programs for one run of a handler.
type interpreter struct {
	driver   *driver
	worker   string
	job      *corvo.Delivery
	children *sync.Map
	// writer is the enclosing step, or else the job.
	writer interface {
		Write(string)
		Data(any) error
	}
}

func (d *driver) addProgramHandler(worker *corvo.Worker, name, queue string, program []instruction, options ...corvo.HandlerOption) {
	corvo.HandleQueue(worker, queue, func(ctx context.Context, job *corvo.Job[any]) error {
		d.begin(ctx, name, job.Delivery)
		result, err := interpreter{d, name, job.Delivery, new(sync.Map), job}.run(ctx, program)
		return cmp.Or(err, job.SetResult(result))
	}, options...)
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
		do := func(ctx context.Context, step *corvo.StepRun) (any, error) {
			p.driver.write(object{"event": "ran", "worker": p.worker, "step": step.Name, "key": step.Key})
			p.writer = step
			return p.run(ctx, i.Program)
		}
		if i.Returns == "" {
			return corvo.Step(ctx, i.Step, do, corvo.WithReserveUSD(i.ReserveUsd))
		}
		return corvo.Step(ctx, i.Step, func(ctx context.Context, step *corvo.StepRun) (integer, error) {
			result, err := do(ctx, step)
			return integer{result}, err
		}, corvo.WithReserveUSD(i.ReserveUsd))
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
		result, arrived, err := corvo.WaitFor[any](ctx, i.WaitFor, i.timeout(), i.Signals...)
		if !arrived {
			result = value(i.OrElse)
		}
		return result, err
	case i.Approval != "":
		answer, err := corvo.Approval(ctx, i.Approval, i.Question, i.timeout())
		return encoded(answer), err
	case i.Start != "":
		return p.start(ctx, i)
	case i.Call != "":
		return corvo.Call[any](ctx, i.Call, payload(i.Queue, i.Payload), i.Options.list()...)
	case i.CallAll != "":
		var payloads []corvo.Payload
		for _, one := range i.Payloads {
			payloads = append(payloads, payload(i.Queue, one))
		}
		return corvo.CallAll[any](ctx, i.CallAll, payloads)
	case i.First != "":
		return p.first(ctx, i)
	case i.Patched != "":
		if isPatched, err := corvo.Patched(ctx, i.Patched); !isPatched {
			return false, err
		}
		return p.run(ctx, i.Program)
	case i.Parallel != nil:
		return p.parallel(ctx, i.Parallel)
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

func (p interpreter) start(ctx context.Context, i instruction) (any, error) {
	start := corvo.Start[any]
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

func (p interpreter) parallel(ctx context.Context, programs [][]instruction) (any, error) {
	values, errs := make([]any, len(programs)), make([]error, len(programs))
	var branches sync.WaitGroup
	branches.Add(len(programs))
	for n, program := range programs {
		go func() {
			defer branches.Done()
			values[n], errs[n] = p.run(ctx, program)
		}()
	}
	branches.Wait()
	return values, errors.Join(errs...)
}

func (p interpreter) try(ctx context.Context, i instruction) (any, error) {
	result, err := p.run(ctx, i.Try)
	var failed *corvo.StepError
	if !errors.As(err, &failed) {
		return result, err
	}
	result, err = p.run(ctx, i.Catch)
	return object{"failed": failed.Step, "value": result}, err
}
