package corvo

// This file gives this module's other packages access to unexported code, through package bridge.

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/bridge"
	"corvo.dev/corvo/internal/convert"
	"google.golang.org/protobuf/proto"
)

func init() {
	bridge.Transport = func(client any) http.RoundTripper { return client.(*Client).o.roundTripper }
	bridge.Lenient = func(payload any) any {
		if text, err := marshal(payload); err == nil && payload != nil {
			return json.RawMessage(validText(string(text)))
		}
		return payload
	}
	bridge.Request = func(job any) (*corvov1.EnqueueRequest, error) { return job.(NewJob).request() }
	bridge.Flow = func(flow *corvov1.Flow) any { return convert.DecodeIfSet(flow, decodeFlow) }
	bridge.OpenStream = func(ctx context.Context, client any, url string) *bridge.Stream {
		c := client.(*Client)
		t := c.servers.pick()
		if url != "" {
			t = target{url: strings.TrimRight(url, "/")}
		}
		t.kind = requestStream
		return c.rpc.worker.StreamLifecycle(onto(ctx, t))
	}
	bridge.Connect = func(client any) bridge.Connection {
		c := client.(*Client)
		return bridge.Connection{
			HTTPClient: c.connector, URL: anyServer, SendLimit: sendLimit, ValidateOnly: c.reads.validateOnly, Lasting: c.lasting,
			Send: func(ctx context.Context, request proto.Message, options any, try bridge.Try) (any, error) {
				return c.send(ctx, request, options.([]CallOption), try)
			},
		}
	}
	bridge.Invalid = func(field, problem string) error { return invalid(field, problem) }
	bridge.ToError = func(ctx context.Context, err error) error { return toError(ctx, err) }
	bridge.CheckPriority = func(priority string) error { return Priority(priority).check() }
	bridge.CheckedQueue, bridge.JSONText, bridge.DamagedError = checkedQueue, jsonText, damagedError
	bridge.Run = func(ctx context.Context, worker any, job *corvov1.FetchBatchJob) bridge.Attempt {
		return worker.(*Worker).try(ctx, job)
	}
}

// try runs one attempt for corvotest.Work: as for a fetched job, but the server is not told.
func (w *Worker) try(ctx context.Context, job *corvov1.FetchBatchJob) bridge.Attempt {
	w.mu.Lock()
	h := w.handlerFor(job.Queue)
	w.mu.Unlock()
	if h == nil {
		return bridge.Attempt{Err: errors.New(`corvo: the worker has no handler for queue "` + job.Queue + `"`)}
	}
	d := newDelivery(w.client, job)
	d.worker, d.handler = w, h
	ctx, d.cancel = context.WithCancelCause(ctx)
	defer d.cancel(nil)
	d.fetchedAt = time.Now()
	if h.timeout > 0 {
		defer time.AfterFunc(h.timeout, func() { d.end(handlerTimeout(h.timeout)) }).Stop()
	}
	if d.TimeLimit > 0 {
		defer time.AfterFunc(d.TimeLimit, func() { d.end(d.lossReason()) }).Stop()
	}
	err := w.execute(ctx, d)
	d.closeOutput()
	d.flushOutput(w.over)
	if d.endedBy(Timeout) {
		err = d.lostError()
	}
	o := d.checkedOutcome(err)
	if o.kind == outcomeFail {
		err = o.cause
	}
	if o.kind == outcomeSuspend {
		_ = w.sendSuspension(d, o) // the fake server accepts every suspension
	}
	attempt := bridge.Attempt{Outcome: string(o.kind), Err: err, Delay: o.delay, Limit: o.limit}
	for _, report := range d.limitReports(o) {
		if attempt.Charges == nil {
			attempt.Charges = make(map[string]int)
		}
		attempt.Charges[report.Name] = *report.Cost
	}
	switch o.kind {
	case outcomeComplete, outcomeContinue, outcomeHold:
		if attempt.Ack, err = ackOf(d, o); err != nil {
			attempt.Outcome, attempt.Err, attempt.Ack = string(outcomeFail), err, nil
		}
	}
	return attempt
}
