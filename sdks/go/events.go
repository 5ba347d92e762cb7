package corvo

// This file lets a program subscribe to events.

import (
	"context"
	"fmt"
	"iter"
	"strings"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// EventFilter selects events. An empty list does not restrict the selection.
type EventFilter struct {
	Queues []string
	JobIDs []string
	Types  []string
	// After selects the events that follow this sequence number. With 0, they start at the oldest stored event.
	After uint64
	// FromNow selects only new events, if After is 0.
	FromNow bool
}

// Subscribe streams events until you leave the loop or the context is done. After a lost connection, it resumes where
// it left off. It yields an error, and stops, if the server rejects the subscription or the client is closed.
//
//	for event, err := range client.Subscribe(ctx, corvo.EventFilter{Queues: []string{"mail"}}) {
//		if err != nil {
//			return err
//		}
//		log.Print(event.Type, " ", event.JobID)
//	}
func (c *Client) Subscribe(ctx context.Context, filter EventFilter) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for _, name := range filter.Types {
			if name != "gap" && corvov1.EventType_value["EVENT_TYPE_"+strings.ToUpper(name)] == 0 {
				yield(Event{}, invalid("types", fmt.Sprintf("cannot contain %.64q; use the values of EventType", name)))
				return
			}
		}
		request := &corvov1.SubscribeRequest{
			Queues: filter.Queues, JobIds: filter.JobIDs, Types: filter.Types, LastEventId: filter.After, FromNow: filter.FromNow,
		}
		err := c.conn.Subscribe(ctx, request, func(event *corvov1.SubscribeEvent) bool {
			filter.After = event.Seq
			return yield(decodeEvent(event), nil)
		})
		if err != nil {
			yield(Event{}, err)
		}
	}
}
