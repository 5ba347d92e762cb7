package steps

// This file is a worker's connection to the server's StepService. The updates of all its jobs share requests.

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
	"corvo.dev/corvo/internal/worker"
	"google.golang.org/protobuf/proto"
)

// Link is what the executions of one worker share.
type Link struct {
	client  *transport.Client
	worker  *worker.Worker
	cache   cache
	updates core.Batcher[*corvov1.StepUpdate, *corvov1.StepUpdateResult]

	featuresMu    sync.Mutex // is held while the server is asked
	features      []string
	featuresUntil time.Time
}

// featuresTime is how long a list of the server's features is good for. It grows when a cluster has been upgraded.
const featuresTime = 10 * time.Second

// NewLink returns the link of a worker.
func NewLink(client *transport.Client, w *worker.Worker) *Link {
	l := &Link{client: client, worker: w}
	l.updates.Send, l.updates.InFlightMax = l.write, 2
	return l
}

// Supports reports whether the server lists a feature. It waits for the end of an outage.
func (l *Link) Supports(feature string) bool {
	l.featuresMu.Lock()
	defer l.featuresMu.Unlock()
	if !slices.Contains(l.features, feature) && time.Now().After(l.featuresUntil) {
		info, err := transport.CallUntilDone(l.worker.Over, l.client, l.client.Worker.GetServerInfo, &corvov1.GetServerInfoRequest{})
		if err == nil {
			l.features = info.Features
		}
		l.featuresUntil = time.Now().Add(featuresTime)
	}
	return slices.Contains(l.features, feature)
}

// write sends the updates of many jobs, and keeps retrying during an outage.
func (l *Link) write(updates []*corvov1.StepUpdate) ([]*corvov1.StepUpdateResult, *core.Error) {
	response, err := transport.CallUntilDone(l.worker.Over, l.client, l.client.Step.WriteSteps, &corvov1.WriteStepsRequest{Updates: updates})
	if err != nil {
		return nil, transport.ToError(l.worker.Over, err)
	}
	return response.Results, nil
}

// update sends one job's update, and sends it again for as long as that may help. The result has an action even after an error.
func (l *Link) update(ctx context.Context, update *corvov1.StepUpdate) (*corvov1.StepUpdateResult, *core.Error) {
	if l.client.Coder == nil {
		return l.updateUnchanged(ctx, update)
	}
	update = proto.CloneOf(update) // the execution compares its own messages with the records
	owner, err := l.encodeFinishes(ctx, update)
	if !core.MayEncodeLater(err) {
		return &corvov1.StepUpdateResult{Action: corvov1.StepAction_STEP_ACTION_PARK}, transport.ToError(ctx, err)
	}
	if err != nil {
		return new(corvov1.StepUpdateResult), transport.ToError(ctx, err)
	}
	for _, start := range update.Start {
		if err := l.client.Coder.EncodeStart(ctx, start, owner); err != nil { // The attempt fails, but keeps its results.
			update.Start, update.Suspend = nil, nil
			result, other := l.updateUnchanged(ctx, update)
			return result, cmp.Or(other, transport.ToError(ctx, err))
		}
	}
	return l.updateUnchanged(ctx, update)
}

// encodeFinishes retries while the lease lasts, because another attempt would repeat the work of the functions.
func (l *Link) encodeFinishes(ctx context.Context, update *corvov1.StepUpdate) (core.Owner, error) {
	for failures := 0; ; failures++ {
		owner, err := l.client.OwnerOf(ctx, update.JobId)
		for i := 0; err == nil && i < len(update.Finish); i++ {
			err = l.client.Coder.EncodeValues(ctx, update.Finish[i], owner, "")
		}
		if err == nil || !core.MayEncodeLater(err) || !l.worker.RetryLater(ctx, "codec", transport.ToError(ctx, err), failures) {
			return owner, err
		}
	}
}

// updateUnchanged is update without the codec.
func (l *Link) updateUnchanged(ctx context.Context, update *corvov1.StepUpdate) (*corvov1.StepUpdateResult, *core.Error) {
	encoded, invalidText := proto.Marshal(update)
	if invalidText != nil { // it would fail a request that other jobs share
		return &corvov1.StepUpdateResult{Action: corvov1.StepAction_STEP_ACTION_PARK}, core.Invalid("a name", "is not valid UTF-8")
	}
	bytes := len(encoded) + core.BytesPerElement*(len(update.Finish)+len(update.Start))
	for failures := 0; ; failures++ {
		result, err := l.updates.Do(ctx, update, bytes)
		if err != nil {
			result = &corvov1.StepUpdateResult{Action: actionAfter(err)}
		} else if result.Error != nil {
			err = transport.FrameError(result.Error)
			err.RetryAfter = time.Duration(result.RetryAfterMs) * time.Millisecond
		}
		mayResend := result.Action == corvov1.StepAction_STEP_ACTION_RESEND && l.client.Life.Err() == nil
		if err == nil || !mayResend || !l.worker.RetryLater(ctx, "step", err, failures) {
			return result, err
		}
	}
}

// actionAfter chooses the action for a request that has failed as a whole, so that the server has not named one.
func actionAfter(err *core.Error) corvov1.StepAction {
	switch {
	case err.Retryable() || err.OutcomeUnknown() || err.Reason == "MEMORY_FULL" || err.Reason == "DISK_FULL":
		return corvov1.StepAction_STEP_ACTION_RESEND
	case core.RejectsContent(err) || err.Reason == core.PayloadTooLarge:
		return corvov1.StepAction_STEP_ACTION_PARK
	}
	return corvov1.StepAction_STEP_ACTION_UNSPECIFIED
}

// reply is the server's complete answer to an update.
type reply struct {
	action      corvov1.StepAction
	err         *core.Error
	run         []string
	records     []*Record // in the order of their changes
	cursor      string
	isRestarted bool // the records replace all earlier ones

	tracedVersion *uint32
}

// exchange is exchangeEncoded with decoded records.
func (l *Link) exchange(ctx context.Context, update *corvov1.StepUpdate) reply {
	r := l.exchangeEncoded(ctx, update)
	if l.client.Coder == nil || r.err != nil {
		return r
	}
	err := core.DecodeValues(ctx, l.client.Coder, r.records...)
	switch {
	case err == nil:
		return r
	case r.action == corvov1.StepAction_STEP_ACTION_SUSPENDED: // The records are read again when the job wakes up.
		return reply{action: r.action, cursor: update.Cursor}
	}
	return reply{err: transport.ToError(ctx, err)}
}

// exchangeEncoded sends an update, and reads the records that did not fit into its result. A branch must see all of them or none,
// because the outcomes would otherwise reach it out of order.
func (l *Link) exchangeEncoded(ctx context.Context, update *corvov1.StepUpdate) reply {
	hasFields := func(start *Start) bool { return start.FingerprintFields != "" }
	if slices.ContainsFunc(update.Start, hasFields) && !l.Supports("fingerprint_fields") {
		for _, start := range update.Start {
			start.FingerprintFields = ""
		}
	}
	if update.Traceparent != "" && !l.Supports("step_traces") {
		update.Traceparent = ""
	}
	result, err := l.update(ctx, update)
	r := reply{action: result.Action, err: err, run: result.Run, records: result.Steps, cursor: result.Cursor}
	r.tracedVersion = result.TracedVersion
	if err != nil || !result.HasMore || r.action != corvov1.StepAction_STEP_ACTION_UNSPECIFIED {
		return r
	}
	for hasMore := true; hasMore; {
		request := &corvov1.ListStepsRequest{JobId: update.JobId, Cursor: r.cursor}
		page, err := transport.CallUntilDone(ctx, l.client, l.client.Step.ListSteps, request)
		if err != nil {
			return reply{err: transport.ToError(ctx, err)}
		}
		if page.Restarted {
			r.records, r.isRestarted = nil, true
		}
		r.records, r.cursor, hasMore = append(r.records, page.Steps...), page.Cursor, page.HasMore
	}
	// A read may come from a node that is behind, whereas an update always reflects every earlier write.
	rest := l.exchangeEncoded(ctx, &corvov1.StepUpdate{JobId: update.JobId, Fence: update.Fence, Cursor: r.cursor})
	if !rest.isRestarted {
		rest.records, rest.isRestarted = append(r.records, rest.records...), r.isRestarted
	}
	rest.run, rest.tracedVersion = r.run, r.tracedVersion
	return rest
}
