package corvo

// This file keeps jobs away from a Corvo 0.3, which would accept them and ignore the options that it does not know.

import (
	"context"
	"fmt"
	"sync/atomic"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// versionCheck remembers only a success, because an old server may be upgraded.
type versionCheck struct {
	passed atomic.Bool
	// lookup is full while a call asks the server, so that a burst of calls shares one request.
	lookup chan struct{}
}

// checkVersion fails with [Unsupported] if the server is too old. Call it before a request that creates jobs.
func (c *Client) checkVersion(ctx context.Context) error {
	if c.version.passed.Load() {
		return nil
	}
	ctx, cancel := c.withTimeLimit(ctx)
	defer cancel()
	select {
	case c.version.lookup <- struct{}{}:
		defer func() { <-c.version.lookup }()
	case <-ctx.Done():
		return contextError(ctx)
	}
	if c.version.passed.Load() {
		return nil
	}
	info, err := call(ctx, c, c.rpc.worker.GetServerInfo, &corvov1.GetServerInfoRequest{})
	if err != nil {
		return err
	}
	if len(info.Features) == 0 {
		message := fmt.Sprintf("this SDK needs Corvo 0.5 or newer, but the server is version %s; upgrade the server", info.ServerVersion)
		return &Error{Reason: Unsupported, Code: "unimplemented", Message: message}
	}
	c.version.passed.Store(true)
	return nil
}
