package corvo

// This file fetches and acknowledges a worker's jobs.
//
// While the queues have a backlog, the loop sends one frame after the other, each with the acknowledgements of finished
// jobs and a fetch for new ones. The server answers such a frame at once. When the queues run dry, the fetch becomes a
// long poll in a goroutine of its own, so that the loop can keep acknowledging.

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"google.golang.org/protobuf/proto"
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
	fetching *frame
	polls    int // goroutines that long-poll
	// hasBacklog is true if the last fetch got a job for each free slot, so more jobs probably wait.
	hasBacklog  bool
	gatherUntil time.Time
	isGathering bool
}

type pendingAck struct {
	delivery *Delivery
	item     *corvov1.AckBatchItem
	bytes    int
}

func (p pendingAck) wire() *corvov1.AckBatchItem { return p.item }

// freesLimits reports whether the job uses limits. A fetch in the same frame would always get the freed units back, and
// the workers of other queues that share the limit would starve.
func (p pendingAck) freesLimits() bool {
	return p.delivery.Flow != nil && len(p.delivery.Flow.Limits) > 0
}

// loop runs until the worker is over. Its long polls end with the given context.
func (w *Worker) loop(polls context.Context) {
	gathered := time.NewTimer(gatherTime)
	defer gathered.Stop()
	for w.over.Err() == nil {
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
			case <-w.over.Done():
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

func (w *Worker) ackFrame(acks []pendingAck) *frame {
	f := newFrame()
	f.WorkerId, f.Acks = w.o.workerID, convert.MapList(acks, pendingAck.wire)
	return f
}

// fetchCapacity returns how many jobs a frame with this many acknowledgements may fetch, and how many could start at once.
// The caller holds w.mu.
func (w *Worker) fetchCapacity(ahead, acks int) (count, free int) {
	occupied := w.running + len(w.ready)
	isBehind := len(w.held)-occupied-acks >= unackedMax || w.unackedBytes >= unackedBytesMax
	if w.fetching != nil || isBehind || w.order != "" || w.stopping.Err() != nil {
		return 0, 0
	}
	free = w.o.concurrency - occupied
	return min(free+ahead, fetchCountMax), max(free, 0)
}

// addFetch makes a frame the one that fetches. The caller holds w.mu.
func (w *Worker) addFetch(f *frame, count, free int) {
	w.queues.fill(f)
	f.WorkerId, f.Hostname, f.LeaseDuration = w.o.workerID, w.o.hostname, seconds(w.o.lease)
	f.FetchCount, f.FreeSlots = int32(count), proto.Uint32(uint32(free))
	w.fetching = f
}

// nextPoll returns the frame of a long poll, or nil if there should be none now. The caller holds w.mu.
//
// A long poll needs a free slot. Otherwise the server would keep back the jobs that must start at once, even after a
// slot had become free.
func (w *Worker) nextPoll() *frame {
	count, free := w.fetchCapacity(w.prefetch.countForPoll(), 0)
	if free == 0 {
		return nil
	}
	f := newFrame()
	f.WaitMs = uint32(milliseconds(w.o.wait))
	w.addFetch(f, count, free)
	return f
}

// longPoll sends one long poll after the other, until there is a backlog or no free slot.
func (w *Worker) longPoll(ctx context.Context, f *frame) {
	for f != nil {
		response, err := w.deliver(ctx, f)
		if err != nil && w.stopping.Err() != nil {
			w.cancelFetch(f)
		} else if err != nil {
			w.abort(err)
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
func (w *Worker) cancelFetch(poll *frame) {
	ctx, cancel := context.WithTimeout(w.values, lastReleaseTime)
	defer cancel()
	f := newFrame()
	f.CancelFetch = poll.RetryId
	_, _ = w.client.exchange(ctx, f) // without a server, their leases expire
}

// sendAcks sends a frame with acknowledgements and perhaps a fetch. If it is rejected for its size or content, it is
// halved until the result that causes it is alone, so that only that job fails.
func (w *Worker) sendAcks(f *frame, acks []pendingAck) {
	response, err := w.deliver(w.over, f)
	if f.FetchCount > 0 {
		w.take(f, response)
	}
	if err != nil && err.rejectsContent() && (len(acks) > 1 || f.FetchCount > 0) {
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
	case err.rejectsContent():
		w.task(func() { w.fail(acks[0].delivery, rejectedResult(err.Message, true)) })
	case w.over.Err() == nil:
		w.abort(err)
		for _, ack := range acks {
			w.forget(ack.delivery)
			w.emit(WorkerEvent{Type: EventAckRefused, Job: ack.delivery, Err: err})
		}
	}
}

// deliver sends a frame until it is answered or rejected for good. The frame stays unchanged, so if a response was lost,
// the server returns the jobs that it has already granted. A long poll is not retried during the shutdown.
func (w *Worker) deliver(ctx context.Context, f *frame) (*frameResponse, *Error) {
	retrying, during := ctx, "ack"
	if len(f.Acks) == 0 {
		retrying, during = w.stopping, "fetch"
	}
	sentAt := time.Now()
	for failures := 0; ; failures++ {
		response, err := w.client.exchange(ctx, f)
		if err == nil {
			w.health.heard()
			if response.FetchError != nil && len(f.Acks) == 0 {
				err, f.RetryId = frameError(response.FetchError), newRequestID()
			} else if time.Since(sentAt) > w.o.lease/3 {
				response.Jobs, err = w.confirmed(ctx, response.Jobs)
			}
		}
		if err == nil {
			return response, nil
		}
		if err.final() || err.rejectsContent() || w.client.life.Err() != nil || !w.retryLater(retrying, during, err, failures) {
			return nil, err
		}
	}
}

// retryLater reports an error and waits before the next try. It returns false if the context has ended.
func (w *Worker) retryLater(ctx context.Context, during string, err *Error, failures int) bool {
	if ctx.Err() != nil {
		return false
	}
	longest := w.o.lease / triesPerLease
	if w.stopping.Err() != nil {
		longest = stoppingBackoffMax
	}
	wait := max(err.RetryAfter, min(longest, w.client.backoff.wait(failures)))
	w.emit(WorkerEvent{Type: EventConnectionLost, During: during, Err: err, RetryIn: wait})
	return pause(ctx, wait)
}

// take ends a fetch. It starts the jobs, queues them for a slot, or releases those that must not wait.
func (w *Worker) take(f *frame, response *frameResponse) {
	jobs, now := response.GetJobs(), time.Now()
	var earlier []*Delivery
	w.mu.Lock()
	// A fetch that another one has replaced asked for slots that may be taken by now.
	isCurrent := w.fetching == f
	if isCurrent {
		w.fetching = nil
		if w.hasBacklog = len(jobs) >= max(1, int(f.GetFreeSlots())); w.hasBacklog {
			w.gatherUntil = now.Add(gatherTime)
		}
	}
	w.queues.count(jobs)
	w.queues.recordSetID(f, response.GetQueueSetId())
	urgent := 0
	for _, job := range jobs {
		d := newDelivery(w.client, job)
		d.worker, d.handler, d.fetchedAt = w, w.handlerFor(d.Queue), now
		if other := w.held[d.ID]; other != nil {
			earlier = append(earlier, other)
		}
		w.held[d.ID] = d
		if job.StartNow {
			w.prefetch.sawStartNow(now)
		}
		switch {
		case w.stopping.Err() != nil:
			w.releaseUnstarted(d)
		case job.StartNow && w.running+urgent < w.o.concurrency:
			w.ready = slices.Insert(w.ready, urgent, d)
			urgent++
		case job.StartNow || (!isCurrent && w.running+len(w.ready) >= w.o.concurrency):
			w.releaseUnstarted(d)
		default:
			w.ready = append(w.ready, d)
		}
	}
	w.watchPrefetched()
	w.ensureRunner()
	w.mu.Unlock()
	if len(jobs) > 0 {
		w.fetched.notify()
	}
	for _, d := range earlier { // the job has been delivered again, so its earlier lease is gone
		w.lose(d)
	}
}

// acknowledged handles the outcomes of a frame's acknowledgements.
func (w *Worker) acknowledged(acks []pendingAck, response *frameResponse) {
	done := make([]*Delivery, 0, len(acks))
	rejections := response.AckErrors
	for i, outcome := range response.Outcomes {
		d := acks[i].delivery
		switch outcome {
		case corvov1.AckOutcome_ACK_OUTCOME_ACKED, corvov1.AckOutcome_ACK_OUTCOME_CONTINUED,
			corvov1.AckOutcome_ACK_OUTCOME_HELD:
			done = append(done, d)
		case corvov1.AckOutcome_ACK_OUTCOME_REFUSED, corvov1.AckOutcome_ACK_OUTCOME_BUDGET_EXCEEDED:
			why := strings.TrimPrefix(outcome.String(), "ACK_OUTCOME_")
			if outcome == corvov1.AckOutcome_ACK_OUTCOME_REFUSED && len(rejections) > 0 {
				why, rejections = rejections[0].Message, rejections[1:]
			}
			w.task(func() { w.fail(d, rejectedResult(why, outcome == corvov1.AckOutcome_ACK_OUTCOME_REFUSED)) })
		default:
			w.forget(d)
			w.emit(WorkerEvent{Type: EventAckRefused, Job: d, Err: ackReason(outcome)})
		}
	}
	w.forget(done...)
	for _, d := range done {
		w.emit(WorkerEvent{Type: EventAcked, Job: d})
	}
}

// rejectedResult fails an attempt. An invalid result ends the job, because another attempt would repeat the handler's
// work and fail in the same way.
func rejectedResult(why string, isInvalid bool) *outcome {
	err := errors.New("the result was rejected: " + why)
	if isInvalid {
		err = Discard(err)
	}
	return outcomeOf(err)
}

func ackReason(outcome corvov1.AckOutcome) Reason {
	switch outcome {
	case corvov1.AckOutcome_ACK_OUTCOME_NOT_FOUND:
		return NotFound
	case corvov1.AckOutcome_ACK_OUTCOME_STALE_FENCE:
		return StaleFence
	}
	return WrongState
}
