package enqueue

// This file streams events, and resumes the stream after a lost connection.

import (
	"context"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/transport"
)

// Subscribe passes on each event. It returns nil when each returns false or the context is done.
func Subscribe(ctx context.Context, c *transport.Client, request *corvov1.SubscribeRequest, each func(*corvov1.SubscribeEvent) bool) error {
	stream := transport.ResumableStream[corvov1.SubscribeRequest, corvov1.SubscribeEvent]{
		Client: c, Open: c.Worker.Subscribe, Request: request, IsEndless: true,
	}
	err := stream.Read(ctx, func(event *corvov1.SubscribeEvent) bool {
		if event.Seq == 0 { // a keep-alive message
			return true
		}
		request.LastEventId = event.Seq
		return each(event)
	})
	if err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}
