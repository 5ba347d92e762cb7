package enqueue

// This file keeps jobs away from a Corvo 0.3, which would accept them and ignore the options that it does not know.

import (
	"context"
	"fmt"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// CheckVersion fails if the server is too old. Call it before a request that creates jobs.
func (e *Enqueuer) CheckVersion(ctx context.Context) error {
	if e.IsServerNew.Load() {
		return nil
	}
	ctx, cancel := e.client.WithTimeLimit(ctx)
	defer cancel()
	select {
	case e.lookup <- struct{}{}:
		defer func() { <-e.lookup }()
	case <-ctx.Done():
		return core.ContextError(ctx)
	}
	if e.IsServerNew.Load() {
		return nil
	}
	info, err := transport.Call(ctx, e.client, e.client.Worker.GetServerInfo, &corvov1.GetServerInfoRequest{})
	if err != nil {
		return err
	}
	if len(info.Features) == 0 {
		message := fmt.Sprintf("this SDK needs Corvo 0.5 or newer, but the server is version %s; upgrade the server", info.ServerVersion)
		return &core.Error{Reason: core.Unsupported, Code: "unimplemented", Message: message}
	}
	e.IsServerNew.Store(true)
	return nil
}
