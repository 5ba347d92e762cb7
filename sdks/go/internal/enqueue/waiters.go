package enqueue

// This file waits for jobs to finish. The callers of a client wait in groups, and each group has one AwaitJobs call open.

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
	"google.golang.org/protobuf/proto"
)

const (
	// groupSizeMax is the most job IDs that one call takes.
	groupSizeMax = 1_000
	// The server waits for awaitTime, and a call may take awaitCallTime. The difference allows for an election.
	awaitTime     = 10 * time.Second
	awaitCallTime = 25 * time.Second
	// awaitRetry is the pause after a call has used up its tries.
	awaitRetry = 250 * time.Millisecond
)

// Arbitrary text in place of a job ID could make the server reject the call that other callers share.
var plausibleID = regexp.MustCompile(`^\w{1,64}$`)

// Waiters waits for jobs to finish, for all callers of one client.
type Waiters struct {
	client *transport.Client
	mu     sync.Mutex // guards the groups and their fields
	groups []*callerGroup
}

// callerGroup holds callers that share a call. When one joins, the group sends a new call with the same wait ID, which makes
// the server respond to the previous one. Cancelling that one instead would cost a connection over HTTP/1.1, and over
// HTTP/2 the server closes a connection that cancels too many calls.
type callerGroup struct {
	waitID  string
	waiters map[*waiter]struct{}
	// At most two calls are open: the newest, and the one that it is replacing.
	open, sent int
	// isOutdated is true if the group needs a new call.
	isOutdated bool
}

type waiter struct {
	id   string
	done chan waitOutcome
}

type waitOutcome struct {
	job *corvov1.Job
	err error
}

// NewWaiters returns the waiters of a client.
func NewWaiters(c *transport.Client) *Waiters { return &Waiters{client: c} }

// Finished implements corvo.Client.Finished.
func (ws *Waiters) Finished(ctx context.Context, id string) (*corvov1.Job, error) {
	if !plausibleID.MatchString(id) {
		return nil, &core.Error{Reason: "NOT_FOUND", Code: "not_found", Message: "job " + strconv.Quote(id) + " not found"}
	}
	w := &waiter{id: id, done: make(chan waitOutcome, 1)}
	g := ws.add(w)
	select {
	case outcome := <-w.done:
		return proto.CloneOf(outcome.job), outcome.err // Several callers may have got the same job.
	case <-ctx.Done():
		ws.mu.Lock()
		defer ws.mu.Unlock()
		delete(g.waiters, w)
		return nil, core.ContextError(ctx)
	}
}

func (ws *Waiters) add(w *waiter) *callerGroup {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	at := slices.IndexFunc(ws.groups, func(g *callerGroup) bool { return len(g.waiters) < groupSizeMax })
	if at < 0 {
		at = len(ws.groups)
		ws.groups = append(ws.groups, &callerGroup{waitID: transport.NewRequestID(), waiters: map[*waiter]struct{}{}})
	}
	g := ws.groups[at]
	g.waiters[w] = struct{}{}
	g.isOutdated = true
	ws.send(g)
	return g
}

// send starts a call if the group needs one and has room for it. The caller holds ws.mu.
func (ws *Waiters) send(g *callerGroup) {
	if !g.isOutdated || g.open == 2 || len(g.waiters) == 0 {
		return
	}
	g.isOutdated = false
	g.open++
	g.sent++
	// A response is only for the callers that were there before its request, because their job may have been retried.
	number, waiters := g.sent, slices.Collect(maps.Keys(g.waiters))
	go func() {
		outcomes := ws.call(g.waitID, waiters)
		ws.mu.Lock()
		defer ws.mu.Unlock()
		for _, w := range waiters {
			outcome, isOver := outcomes[w.id]
			if _, waits := g.waiters[w]; waits && isOver {
				delete(g.waiters, w)
				w.done <- outcome
			}
		}
		g.open--
		g.isOutdated = g.isOutdated || number == g.sent
		ws.send(g)
	}()
}

// call returns the outcomes of the jobs whose wait is over, by their IDs.
func (ws *Waiters) call(waitID string, waiters []*waiter) map[string]waitOutcome {
	request := &corvov1.AwaitJobsRequest{WaitId: waitID, TimeoutMs: new(uint32(awaitTime.Milliseconds()))}
	for _, w := range waiters {
		request.JobIds = append(request.JobIds, w.id)
	}
	ctx, cancel := context.WithTimeout(context.Background(), awaitCallTime)
	defer cancel()
	response, err := transport.Call(ctx, ws.client, ws.client.AwaitJobs, request)
	outcomes := map[string]waitOutcome{}
	switch {
	case core.IsTemporary(err) && ws.client.Life.Err() == nil:
		core.Pause(ws.client.Life, max(awaitRetry, transport.ToError(ctx, err).RetryAfter))
	case err != nil:
		for _, id := range request.JobIds {
			outcomes[id] = waitOutcome{err: err}
		}
	}
	for _, job := range response.GetJobs() {
		outcomes[job.Id] = waitOutcome{job: job}
	}
	for _, e := range response.GetErrors() {
		outcomes[e.JobId] = waitOutcome{err: &core.Error{Reason: core.Reason(e.Reason), Code: e.Code, Message: e.Message}}
	}
	return outcomes
}
