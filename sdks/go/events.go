package corvo

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// EventFilter selects events. Empty lists mean all.
type EventFilter struct {
	Queues []string
	JobIDs []string
	Types  []string
	// After selects events behind this sequence number. 0: from the oldest stored event.
	After uint64
	// FromNow selects only new events, if After is 0.
	FromNow bool
}

// Event is something that happened to a job or a queue.
type Event struct {
	// Seq rises by one with each event. Filters leave gaps. Resume after it with EventFilter.After.
	Seq uint64
	// Type of an event of a job: "enqueued", "started", "completed", "failed", "retrying", "dead", "retried",
	// "cancelled", "held", "approved", "rejected", "progress", "continued", "moved", "deleted", "promoted", "reclaimed",
	// "expired", "released", … Others: "queue_paused", "batch_completed", "schedule_fired", … and "gap": this reader
	// missed events, and Data has {"from", "to", "missed"}.
	Type  string
	JobID string
	Queue string
	At    time.Time
	// Data has details as JSON. nil: none.
	Data json.RawMessage
	// LogIndex is the log index of the cause. See [Client.AtLeast].
	LogIndex uint64
	// Actor is who caused it. "": unknown, or a timer of the server.
	Actor string
	// Reason is the error of "failed", or what held a job.
	Reason string
	// Attempt of the job. 0: not about an attempt.
	Attempt  int
	WorkerID string
}

func eventOf(e *corvov1.SubscribeEvent) Event {
	return Event{
		Seq: e.Seq, Type: e.Type, JobID: e.JobId, Queue: e.Queue, At: time.Unix(0, int64(e.AtNs)).UTC(),
		Data: rawJSON(e.DataJson), LogIndex: e.Index, Actor: e.Actor, Reason: e.Reason, Attempt: int(e.Attempt),
		WorkerID: e.WorkerId,
	}
}

// Subscribe streams events until the loop is left or the context ends. It reconnects by itself and goes on where it was.
// The last pair has an error if the server refuses, or if the client is closed; the end of the context is no error.
//
//	for event, err := range client.Subscribe(ctx, corvo.EventFilter{Queues: []string{"mail"}}) {
//		if err != nil {
//			return err
//		}
//		log.Print(event.Type, " ", event.JobID)
//	}
func (c *Client) Subscribe(ctx context.Context, filter EventFilter) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for failures := 0; ctx.Err() == nil; failures++ {
			target := c.servers.pick()
			err := tryAt(ctx, target, func(ctx context.Context) error {
				return c.stream(ctx, target, &filter, func(event Event) bool {
					failures = 0
					return yield(event, nil)
				})
			})
			if err == errLeft || ctx.Err() != nil {
				return
			}
			if e := toError(ctx, err); c.life.Err() != nil || !(e.Retryable() || e.OutcomeUnknown()) {
				if c.life.Err() != nil {
					e = contextError(c.life)
				}
				yield(Event{}, e)
				return
			} else {
				c.servers.failed(target, e)
			}
			pause(ctx, c.backoff.wait(failures))
		}
	}
}

// eventSilenceMax is how long a stream of events may be silent before the client reconnects.
const eventSilenceMax = 40 * time.Second

// errLeft: the reader has enough.
var errLeft = &Error{Reason: Cancelled, Message: "the loop was left"}

// stream reads one stream until it breaks, and moves the filter behind what it has read.
func (c *Client) stream(ctx context.Context, t target, filter *EventFilter, each func(Event) bool) error {
	t.kind = requestWait
	ctx, cancelWith := context.WithCancelCause(onto(ctx, t))
	cancel := func() { cancelWith(nil) }
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	// The server sends a keep-alive every 15 s. Over HTTP/1.1, nothing else shows that it has gone silent.
	silence := time.AfterFunc(eventSilenceMax, func() { cancelWith(errNoResponse) })
	defer silence.Stop()
	stream, err := c.rpc.worker.Subscribe(ctx, connect.NewRequest(&corvov1.SubscribeRequest{
		Queues: filter.Queues, JobIds: filter.JobIDs, Types: filter.Types, LastEventId: filter.After,
		FromNow: filter.FromNow,
	}))
	if err != nil {
		return toError(ctx, err)
	}
	defer stream.Close()
	defer cancel() // before Close, which would wait for the end of the stream
	for ; stream.Receive(); silence.Reset(eventSilenceMax) {
		silence.Stop()                            // the reader may take its time
		if event := stream.Msg(); event.Seq > 0 { // 0: a keep-alive
			filter.After = event.Seq
			if !each(eventOf(event)) {
				return errLeft
			}
		}
	}
	if err := stream.Err(); err != nil {
		return toError(ctx, err)
	}
	return &Error{Reason: Unavailable, Code: "unavailable", Message: "the server ended the stream"}
}

// Events returns stored events, oldest first, at most limit: 1 to 1,000, 0: 100. next is the value of EventFilter.After
// for the next call, newest the sequence number of the latest event.
func (c *Client) Events(ctx context.Context, filter EventFilter, limit int) (events []Event, next, newest uint64, err error) {
	answer, err := call(ctx, c, c.rpc.events.ListEvents, &corvov1.ListEventsRequest{
		AfterSeq: filter.After, Limit: int32(min(limit, 1000)), Queues: filter.Queues, JobIds: filter.JobIDs,
		Types: filter.Types,
	})
	if err != nil {
		return nil, 0, 0, err
	}
	for _, event := range answer.Events {
		events = append(events, eventOf(event))
	}
	return events, answer.NextAfterSeq, answer.LastSeq, nil
}
