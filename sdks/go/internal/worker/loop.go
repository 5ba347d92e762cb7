package worker

// This file fetches and acknowledges a worker's jobs.
//
// While the queues have a backlog, the loop sends one frame after the other, each with the acknowledgements of finished
// jobs and a fetch for new ones. The server answers such a frame at once. When the queues run dry, the fetch becomes a
// long poll in a goroutine of its own, so that the loop can keep acknowledging.

import (
	"context"
	"slices"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

const (
	// gatherTime is how long the loop lets fast handlers finish before it sends the next frame. A frame for one job costs
	// the server almost as much as a frame for a hundred.
	gatherTime = time.Millisecond
	// fetchCountMax is the server's limit for one fetch.
	fetchCountMax = 10_000
	// A frame has at most this many acknowledgements and bytes, which nginx's default limit of 1 MiB allows.
	acksPerFrame     = 2_000
	ackBytesPerFrame = 450_000
	// Nothing is fetched while this many outcomes, or bytes of results, wait for the server's confirmation.
	unackedMax      = 2_000
	unackedBytesMax = 64 << 20
	// triesPerLease is how many retries of a frame fit into a lease at least. No heartbeat renews the leases in a response
	// that was lost, and after a leader change, several tries may fail before one reaches the leader.
	triesPerLease = 12
	// stoppingBackoffMax is the largest back-off during a shutdown. After a longer one, Run might return without another try.
	stoppingBackoffMax = 250 * time.Millisecond
)

// loopState is the loop's part of a worker. The worker's mutex guards it.
type loopState struct {
	acks         []pendingAck // wait for a frame
	unackedBytes int          // of these and of those in flight
	// fetching is the frame in flight that has a fetch. While there is one, no other frame fetches.
	fetching *transport.Frame
	polls    int // goroutines that long-poll
	// hasBacklog is true if the last fetch got a job for each free slot, so more jobs probably wait.
	hasBacklog  bool
	gatherUntil time.Time
	isGathering bool
}

type pendingAck struct {
	job   *Job
	item  *corvov1.AckBatchItem
	bytes int
}

func (p pendingAck) wire() *corvov1.AckBatchItem { return p.item }

// freesLimits reports whether the job uses limits. A fetch in the same frame would always get the freed units back, and
// the workers of other queues that share the limit would starve.
func (p pendingAck) freesLimits() bool { return p.job.usesLimits }

// loop runs until the worker is over. Its long polls end with the given context.
func (w *Worker) loop(polls context.Context) {
	gathered := time.NewTimer(gatherTime)
	defer gathered.Stop()
	for w.Over.Err() == nil {
		w.mu.Lock()
		wait := time.Until(w.gatherUntil)
		w.isGathering = wait > 0 && w.running+len(w.ready) > 0
		if w.isGathering {
			w.mu.Unlock()
			gathered.Reset(wait)
			select {
			case <-w.wake:
			case <-gathered.C:
			}
			gathered.Stop()
			continue
		}
		acks := w.takeAcks()
		sharesFrame := len(acks) > 0 && w.hasBacklog && !slices.ContainsFunc(acks, pendingAck.freesLimits)
		if !sharesFrame {
			if poll := w.nextPoll(); poll != nil {
				w.polls++
				w.taskLocked(func() { w.longPoll(polls, poll) })
			}
		}
		if len(acks) == 0 {
			w.mu.Unlock()
			select {
			case <-w.wake:
			case <-w.Over.Done():
			}
			continue
		}
		f := w.ackFrame(acks)
		if sharesFrame {
			if count, free := w.fetchCapacity(w.prefetch.count(), len(acks)); count > 0 && w.prefetch.allowsFetch(free) {
				w.addFetch(f, count, free)
			}
		}
		w.mu.Unlock()
		w.sendAcks(f, acks)
	}
}

// takeAcks removes the acknowledgements for the next frame. The caller holds w.mu.
func (w *Worker) takeAcks() []pendingAck {
	count, bytes := 0, 0
	for count < min(len(w.acks), acksPerFrame) {
		if bytes += w.acks[count].bytes; count > 0 && bytes > ackBytesPerFrame {
			break
		}
		count++
	}
	acks := w.acks[:count:count]
	w.acks = w.acks[count:]
	return acks
}

func (w *Worker) ackFrame(acks []pendingAck) *transport.Frame {
	f := transport.NewFrame()
	f.WorkerId, f.Acks = w.o.WorkerID, convert.MapList(acks, pendingAck.wire)
	return f
}

// fetchCapacity returns how many jobs a frame with this many acknowledgements may fetch, and how many could start at once.
// The caller holds w.mu.
func (w *Worker) fetchCapacity(ahead, acks int) (count, free int) {
	occupied := w.running + len(w.ready)
	isBehind := len(w.held)-occupied-acks >= unackedMax || w.unackedBytes >= unackedBytesMax
	if w.fetching != nil || isBehind || w.order != "" || w.Stopping.Err() != nil {
		return 0, 0
	}
	free = w.o.Concurrency - occupied
	return min(free+ahead, fetchCountMax), max(free, 0)
}

// addFetch makes a frame the one that fetches. The caller holds w.mu.
func (w *Worker) addFetch(f *transport.Frame, count, free int) {
	w.queues.fill(f)
	f.WorkerId, f.Hostname, f.LeaseDuration = w.o.WorkerID, w.o.Hostname, core.Seconds(w.o.Lease)
	f.FetchCount, f.FreeSlots = int32(count), new(uint32(free))
	f.StopGraceMs = new(uint32(core.Milliseconds(w.o.StuckGrace)))
	f.CanDecode = w.client.Coder != nil
	w.fetching = f
}

// nextPoll returns the frame of a long poll, or nil if there should be none now. The caller holds w.mu.
//
// A long poll needs a free slot. Otherwise the server would keep back the jobs that must start at once, even after a
// slot had become free.
func (w *Worker) nextPoll() *transport.Frame {
	count, free := w.fetchCapacity(w.prefetch.countForPoll(), 0)
	if free == 0 {
		return nil
	}
	f := transport.NewFrame()
	f.WaitMs = uint32(core.Milliseconds(w.o.Wait))
	w.addFetch(f, count, free)
	return f
}

// longPoll sends one long poll after the other, until there is a backlog or no free slot.
func (w *Worker) longPoll(ctx context.Context, f *transport.Frame) {
	for f != nil {
		response, err := w.deliver(ctx, f)
		if err != nil && w.Stopping.Err() != nil {
			w.cancelFetch(f)
		} else if err != nil {
			w.Abort(err)
		}
		w.take(f, response)
		w.mu.Lock()
		if f = nil; !w.hasBacklog {
			f = w.nextPoll()
		}
		if f == nil {
			w.polls--
			w.changed()
		}
		w.mu.Unlock()
	}
}

// cancelFetch returns the jobs that the server may have leased to a long poll whose response was not read.
func (w *Worker) cancelFetch(poll *transport.Frame) {
	ctx, cancel := context.WithTimeout(w.values, lastReleaseTime)
	defer cancel()
	f := transport.NewFrame()
	f.CancelFetch = poll.RetryId
	_, _ = w.client.Exchange(ctx, f) // without a server, their leases expire
}

// sendAcks sends a frame with acknowledgements and perhaps a fetch. If it is rejected for its size or content, it is
// halved until the result that causes it is alone, so that only that job fails.
func (w *Worker) sendAcks(f *transport.Frame, acks []pendingAck) {
	response, err := w.deliver(w.Over, f)
	if f.FetchCount > 0 {
		w.take(f, response)
	}
	if err != nil && core.RejectsContent(err) && (len(acks) > 1 || f.FetchCount > 0) {
		for part := range slices.Chunk(acks, (len(acks)+1)/2) {
			w.sendAcks(w.ackFrame(part), part)
		}
		return
	}
	w.mu.Lock()
	for _, ack := range acks {
		w.unackedBytes -= ack.bytes
	}
	w.mu.Unlock()
	switch {
	case err == nil:
		w.acknowledged(acks, response)
	case core.RejectsContent(err):
		w.task(func() { acks[0].job.Attempt.FailResult(acks[0].item, err.Message, true) })
	case w.Over.Err() == nil:
		w.Abort(err)
		for _, ack := range acks {
			w.Forget(ack.job)
			w.emit(Event{Type: eventAckRefused, Job: ack.job, Err: err})
		}
	}
}

// deliver sends a frame until it is answered or rejected for good. The frame stays unchanged, so if a response was lost,
// the server returns the jobs that it has already granted. A long poll is not retried during the shutdown.
func (w *Worker) deliver(ctx context.Context, f *transport.Frame) (*transport.FrameResponse, *core.Error) {
	retrying, during := ctx, "ack"
	if len(f.Acks) == 0 {
		retrying, during = w.Stopping, "fetch"
	}
	sentAt := time.Now()
	for failures := 0; ; failures++ {
		response, err := w.client.Exchange(ctx, f)
		if err == nil {
			w.health.heard()
			if response.FetchError != nil && len(f.Acks) == 0 {
				err, f.RetryId = transport.FrameError(response.FetchError), transport.NewRequestID()
			} else if time.Since(sentAt) > w.o.Lease/3 {
				response.Jobs, err = w.confirmed(ctx, response.Jobs)
			}
		}
		if err == nil {
			return response, nil
		}
		if core.IsFinal(err) || core.RejectsContent(err) || w.client.Life.Err() != nil || !w.RetryLater(retrying, during, err, failures) {
			return nil, err
		}
	}
}

// RetryLater reports an error and waits before the next try. It returns false if the context has ended.
func (w *Worker) RetryLater(ctx context.Context, during string, err *core.Error, failures int) bool {
	if ctx.Err() != nil {
		return false
	}
	longest := w.o.Lease / triesPerLease
	if w.Stopping.Err() != nil {
		longest = stoppingBackoffMax
	}
	wait := max(err.RetryAfter, min(longest, w.client.Backoff.Wait(failures)))
	w.emit(Event{Type: eventConnectionLost, During: during, Err: err, RetryIn: wait})
	return core.Pause(ctx, wait)
}

// take ends a fetch. It starts the jobs, queues them for a slot, or releases those that must not wait.
func (w *Worker) take(f *transport.Frame, response *transport.FrameResponse) {
	jobs, now := response.GetJobs(), time.Now()
	var earlier []*Job
	w.mu.Lock()
	// A fetch that another one has replaced asked for slots that may be taken by now.
	isCurrent := w.fetching == f
	if isCurrent {
		w.fetching = nil
		if w.hasBacklog = len(jobs) >= max(1, int(f.GetFreeSlots())); w.hasBacklog {
			w.gatherUntil = now.Add(gatherTime)
		}
	}
	w.queues.recordID(f, response.GetQueueSetId())
	urgent := 0
	for _, job := range jobs {
		j := w.newJob(job, now)
		if other := w.held[j.id]; other != nil {
			earlier = append(earlier, other)
		}
		w.held[j.id] = j
		if job.StartNow {
			w.prefetch.sawStartNow(now)
		}
		switch {
		case w.Stopping.Err() != nil:
			w.releaseUnstarted(j)
		case job.StartNow && w.running+urgent < w.o.Concurrency:
			w.ready = slices.Insert(w.ready, urgent, j)
			urgent++
		case job.StartNow || (!isCurrent && w.running+len(w.ready) >= w.o.Concurrency):
			w.releaseUnstarted(j)
		default:
			w.ready = append(w.ready, j)
		}
	}
	w.watchPrefetched()
	w.ensureRunner()
	w.mu.Unlock()
	if len(jobs) > 0 {
		w.fetched.Notify()
	}
	for _, j := range earlier { // the job has been delivered again, so its earlier lease is gone
		j.Attempt.Lose()
	}
}

// acknowledged handles the outcomes of a frame's acknowledgements.
func (w *Worker) acknowledged(acks []pendingAck, response *transport.FrameResponse) {
	done := make([]*Job, 0, len(acks))
	rejections := response.AckErrors
	for i, outcome := range response.Outcomes {
		j := acks[i].job
		switch outcome {
		case corvov1.AckOutcome_ACK_OUTCOME_ACKED, corvov1.AckOutcome_ACK_OUTCOME_CONTINUED,
			corvov1.AckOutcome_ACK_OUTCOME_HELD:
			done = append(done, j)
		case corvov1.AckOutcome_ACK_OUTCOME_REFUSED, corvov1.AckOutcome_ACK_OUTCOME_BUDGET_EXCEEDED:
			why := strings.TrimPrefix(outcome.String(), "ACK_OUTCOME_")
			if outcome == corvov1.AckOutcome_ACK_OUTCOME_REFUSED && len(rejections) > 0 {
				why, rejections = rejections[0].Message, rejections[1:]
			}
			w.task(func() { j.Attempt.FailResult(acks[i].item, why, outcome == corvov1.AckOutcome_ACK_OUTCOME_REFUSED) })
		default:
			w.Forget(j)
			w.emit(Event{Type: eventAckRefused, Job: j, Err: ackReason(outcome)})
		}
	}
	w.Forget(done...)
	for _, j := range done {
		w.emit(Event{Type: eventAcked, Job: j})
	}
}

func ackReason(outcome corvov1.AckOutcome) core.Reason {
	switch outcome {
	case corvov1.AckOutcome_ACK_OUTCOME_NOT_FOUND:
		return core.NotFound
	case corvov1.AckOutcome_ACK_OUTCOME_STALE_FENCE:
		return core.StaleFence
	}
	return core.WrongState
}
