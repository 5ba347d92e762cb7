// Package admin manages a Corvo server or cluster: its queues, limits, budgets, webhooks, keys and backups. It also
// searches jobs, changes many jobs at once, and explains why a job is waiting. To enqueue and process jobs, you need only
// package corvo.
//
// [New] wraps a client that you already have:
//
//	client, err := corvo.Connect()
//	adminClient := admin.New(client)
//
//	err = adminClient.PauseQueue(ctx, "mail")
//	_, err = adminClient.Limits.Put(ctx, "crm", admin.LimitOptions{Queues: []string{"sync"}, Concurrency: 5})
//
// The package grants no rights. The server checks each call against the role of the client's API key.
package admin

import (
	"context"

	"corvo.dev/corvo"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
)

// New returns the administrative calls of a client. They use the client's connections, credentials, namespace and retry
// settings, and fail after it is closed. For dry runs, pass the result of [corvo.Client.ValidateOnly]. To read what
// another process has just written, pass the result of [corvo.Client.AtLeast].
func New(client *corvo.Client) *Client {
	c := &Client{connection: connection{client, transport.Service(core.Reveal(client).Client, newStubs)}}
	c.addGroups()
	return c
}

// connection holds the private fields of the generated [Client].
type connection struct {
	client *corvo.Client
	rpc    stubs
}

// checkedCall sends a request and retries it, unless one of the call's arguments is invalid.
func checkedCall[Request, Response any](
	ctx context.Context, c *Client, check *convert.Check, method transport.Method[Request, Response],
	request *Request, options ...corvo.CallOption,
) (*Response, error) {
	if check.Err != nil {
		return nil, check.Err
	}
	if err := core.Reveal(c.client).Prepare(any(request).(proto.Message), options); err != nil {
		return nil, err
	}
	return transport.Call(ctx, core.Reveal(c.client).Client, method, request)
}
