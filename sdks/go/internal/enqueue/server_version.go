package enqueue

// This file keeps jobs away from a Corvo 0.3, which would accept them and ignore the options that it does not know.

import (
	"context"
	"fmt"
	"sync/atomic"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// VersionCheck remembers only a success, because an old server may be upgraded.
type VersionCheck struct {
	Passed atomic.Bool
	client *transport.Client
	// lookup is full while a call asks the server, so that a burst of calls shares one request.
	lookup chan struct{}
}

// Run fails if the server is too old. Call it before a request that creates jobs.
func (v *VersionCheck) Run(ctx context.Context) error {
	if v.Passed.Load() {
		return nil
	}
	ctx, cancel := v.client.WithTimeLimit(ctx)
	defer cancel()
	select {
	case v.lookup <- struct{}{}:
		defer func() { <-v.lookup }()
	case <-ctx.Done():
		return core.ContextError(ctx)
	}
	if v.Passed.Load() {
		return nil
	}
	info, err := transport.Call(ctx, v.client, v.client.Worker.GetServerInfo, &corvov1.GetServerInfoRequest{})
	if err != nil {
		return err
	}
	if len(info.Features) == 0 {
		message := fmt.Sprintf("this SDK needs Corvo 0.5 or newer, but the server is version %s; upgrade the server", info.ServerVersion)
		return &core.Error{Reason: core.Unsupported, Code: "unimplemented", Message: message}
	}
	v.Passed.Store(true)
	return nil
}
