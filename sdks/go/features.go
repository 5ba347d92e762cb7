package corvo

// This file makes sure that the server supports a job's options, because an older server would accept the job and ignore
// them.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// featureSet has one bit for each optional feature of the server.
type featureSet uint32

const (
	featureFlow featureSet = 1 << iota
	featureTimeLimit
)

// features lists the server's name for each feature, and the field of a job that needs it.
var features = []struct {
	bit         featureSet
	name, field string
}{{featureFlow, "flow", "flow"}, {featureTimeLimit, "time_limit", "time_limit_ms"}}

// featureCache remembers the features that the server has listed. A missing feature is looked up again for each call,
// because the server may have been upgraded.
type featureCache struct {
	known atomic.Uint32
	// lookup is full while a call asks the server, so that a burst of calls shares one request.
	lookup chan struct{}
}

func newFeatureCache() *featureCache { return &featureCache{lookup: make(chan struct{}, 1)} }

func (f *featureCache) has(needed featureSet) bool { return needed&^featureSet(f.known.Load()) == 0 }

// featuresOf returns the features that a job and the steps of its chain need.
func featuresOf(job *corvov1.EnqueueRequest) featureSet {
	needed := featuresOfOptions(job)
	if chain := job.Chain; chain != nil {
		for _, step := range slices.Concat(chain.Steps, []*corvov1.ChainStep{chain.OnFailure, chain.OnExit}) {
			needed |= featuresOfOptions(step.GetOptions())
		}
	}
	return needed
}

func featuresOfOptions(options interface {
	GetFlow() *corvov1.Flow
	GetTimeLimitMs() int64
}) (needed featureSet) {
	if options.GetFlow() != nil {
		needed |= featureFlow
	}
	if options.GetTimeLimitMs() != 0 {
		needed |= featureTimeLimit
	}
	return needed
}

// requireFeatures fails with [Unsupported] unless the server has all these features.
func (c *Client) requireFeatures(ctx context.Context, needed featureSet) error {
	cache := c.features
	if cache.has(needed) {
		return nil
	}
	ctx, cancel := c.withTimeLimit(ctx)
	defer cancel()
	select {
	case cache.lookup <- struct{}{}:
		defer func() { <-cache.lookup }()
	case <-ctx.Done():
		return contextError(ctx)
	}
	if cache.has(needed) {
		return nil
	}
	info, err := call(ctx, c, c.rpc.worker.GetServerInfo, &corvov1.GetServerInfoRequest{})
	if err != nil {
		return err
	}
	for _, feature := range features {
		if slices.Contains(info.Features, feature.name) {
			cache.known.Or(uint32(feature.bit))
		} else if needed&feature.bit != 0 && err == nil {
			const message = "the server (version %s) does not support the option %s and would ignore it; upgrade the server, or remove the option"
			err = &Error{Reason: Unsupported, Code: "unimplemented", Field: feature.field,
				Message: fmt.Sprintf(message, cmp.Or(info.ServerVersion, "unknown"), feature.name)}
		}
	}
	return err
}
