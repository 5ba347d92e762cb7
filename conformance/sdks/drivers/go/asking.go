package main

// This file has the handlers that ask the runner for their programs, and runs them in the SDK's test helper.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"corvo.dev/corvo"
	"corvo.dev/corvo/corvotest"
)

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

// testCase is as much of a test as the helper needs.
type testCase struct {
	testing.TB
	ctx context.Context
}

func (t testCase) Helper()                           {}
func (t testCase) Context() context.Context          { return t.ctx }
func (t testCase) Cleanup(do func())                 { context.AfterFunc(t.ctx, do) }
func (t testCase) Fatal(args ...any)                 { panic(errors.New(fmt.Sprint(args...))) }
func (t testCase) Fatalf(format string, args ...any) { panic(fmt.Errorf(format, args...)) }

func (d *driver) workInHelper(raw json.RawMessage) (any, error) {
	var a struct {
		Queue    string
		Payload  json.RawMessage
		Options  jobOptions
		Signals  map[string][]any
		Children map[string]struct {
			Result any
			Error  string
		}
	}
	if err := json.Unmarshal(raw, &a); err != nil {
		return nil, err
	}
	script := corvotest.Script{Signals: a.Signals, Children: map[string]any{}}
	for name, child := range a.Children {
		if script.Children[name] = child.Result; child.Error != "" {
			script.Children[name] = errors.New(child.Error)
		}
	}
	ctx, cleanUp := context.WithCancel(context.Background())
	defer cleanUp()
	t := testCase{ctx: ctx}
	worker := corvo.NewWorker(corvotest.Recorder(t))
	d.addAskingHandler(worker, "helper", a.Queue)
	done := corvotest.WorkWith(t, worker, payload(a.Queue, a.Payload), script, a.Options.list()...)
	message := cmp.Or(done.Err, errors.New("")).Error()
	stepErrors := object{}
	for _, step := range done.Steps {
		stepErrors[step.Name] = step.Error
	}
	return clean(object{"outcome": done.Outcome, "result": done.Result, "error": message, "stepErrors": stepErrors, "output": encoded(done.Output)}), nil
}
