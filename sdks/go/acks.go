package corvo

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const (
	// acksPerFrame is several times what gathers at full speed while one frame is under way.
	acksPerFrame = 2_000
	// ackBytesPerFrame is the text of one frame; a message has at most 16 MiB.
	ackBytesPerFrame = 4 << 20
	// unackedMax and unackedBytesMax bound the results that wait for their acknowledgement. Beyond, nothing is fetched.
	unackedMax      = 2_000
	unackedBytesMax = 64 << 20
)

type pendingAck struct {
	delivery *Delivery
	item     *corvov1.AckBatchItem
}

func (p pendingAck) bytes() int { return textBytes(p.item) }

func textBytes(item *corvov1.AckBatchItem) int {
	return len(item.ResultJson) + len(item.CheckpointJson) + len(item.HoldReason)
}

// ackSender tells the server what is finished, as much as there is at a time, over a stream of its own. If an answer is
// lost, the same frame goes out again, also to another server; its ID makes it count once.
type ackSender struct {
	worker *Worker
	stream frameStream
	bell   bell

	mu      sync.Mutex
	pending []pendingAck
	unacked int // bytes, also of the frame under way
}

func (a *ackSender) add(d *Delivery, item *corvov1.AckBatchItem) {
	p := pendingAck{d, item}
	a.mu.Lock()
	a.pending = append(a.pending, p)
	a.unacked += p.bytes()
	a.mu.Unlock()
	a.bell.ring()
}

// isFull reports whether too much waits for its acknowledgement.
func (a *ackSender) isFull() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unacked >= unackedBytesMax
}

// run sends until the context ends. What is not acknowledged then is left to its lease.
func (a *ackSender) run(ctx context.Context) {
	defer a.stream.end()
	for a.bell.wait(ctx) {
		runtime.Gosched() // what finishes at the same time goes along
		for {
			batch := a.take()
			if len(batch) == 0 {
				break
			}
			if !a.send(ctx, batch) {
				return
			}
		}
	}
}

// send reports false if the context has ended. A batch that is refused as a whole is halved until the wrong result is
// alone, so that only its job fails.
func (a *ackSender) send(ctx context.Context, batch []pendingAck) bool {
	f := &frame{WorkerId: a.worker.o.workerID, RetryId: newRequestID()}
	for _, p := range batch {
		f.Acks = append(f.Acks, p.item)
	}
	answer, refusal := a.answered(ctx, f)
	switch {
	case refusal != nil && len(batch) > 1:
		return a.send(ctx, batch[:len(batch)/2]) && a.send(ctx, batch[len(batch)/2:])
	case refusal != nil:
		answer = &frameAnswer{Error: refusal.Message}
		answer.Outcomes = []corvov1.AckOutcome{corvov1.AckOutcome_ACK_OUTCOME_REFUSED}
	case answer == nil:
		return false
	}
	a.settle(batch, answer)
	return true
}

func (a *ackSender) take() []pendingAck {
	a.mu.Lock()
	defer a.mu.Unlock()
	count, bytes := 0, 0
	for count < len(a.pending) && count < acksPerFrame {
		bytes += a.pending[count].bytes()
		if count > 0 && bytes > ackBytesPerFrame {
			break
		}
		count++
	}
	batch := a.pending[:count:count]
	a.pending = a.pending[count:]
	return batch
}

// answered sends a frame until it is answered, or refused for its content. Neither: the context has ended. A server
// that could not take the frame has outcomes only for what is wrong in it, or none.
func (a *ackSender) answered(ctx context.Context, f *frame) (*frameAnswer, *Error) {
	for failures := 0; ctx.Err() == nil; failures++ {
		answer, err := a.stream.exchange(ctx, f)
		if err == nil && (answer.Error == "" || len(answer.Outcomes) == len(f.Acks)) {
			return answer, nil
		}
		if ctx.Err() != nil {
			return nil, nil
		}
		if err == nil {
			err = overloaded(answer.Error)
		}
		if e := toError(ctx, err); e.Code == "invalid_argument" && !e.OutcomeUnknown() {
			return nil, e
		}
		a.worker.retryLater(ctx, "ack", err, failures)
	}
	return nil, nil
}

func (a *ackSender) settle(batch []pendingAck, answer *frameAnswer) {
	for i, p := range batch {
		a.mu.Lock()
		a.unacked -= p.bytes()
		a.mu.Unlock()
		outcome := corvov1.AckOutcome_ACK_OUTCOME_UNSPECIFIED // of an old server
		if i < len(answer.Outcomes) {
			outcome = answer.Outcomes[i]
		}
		switch outcome {
		case corvov1.AckOutcome_ACK_OUTCOME_ACKED, corvov1.AckOutcome_ACK_OUTCOME_CONTINUED,
			corvov1.AckOutcome_ACK_OUTCOME_HELD:
			a.worker.forget(p.delivery)
			a.worker.tell(WorkerEvent{Type: EventAcked, Job: p.delivery})
		case corvov1.AckOutcome_ACK_OUTCOME_REFUSED, corvov1.AckOutcome_ACK_OUTCOME_BUDGET_EXCEEDED:
			a.worker.task(func() { a.worker.fail(p.delivery, refusedResult(answer.Error, outcome)) })
		default:
			a.worker.forget(p.delivery)
			a.worker.tell(WorkerEvent{Type: EventAckRefused, Job: p.delivery, Err: ackReason(outcome)})
		}
	}
}

// refusedResult fails an attempt because of its result. Unary calls have no sentence about it.
func refusedResult(message string, outcome corvov1.AckOutcome) *outcome {
	if message == "" {
		message = "the server refused the result: " + strings.TrimPrefix(outcome.String(), "ACK_OUTCOME_")
	}
	return outcomeOf(errors.New(message))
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

// overloaded is the error that a frame reports while the server cannot take it.
func overloaded(message string) *Error {
	return &Error{Reason: Overloaded, Code: "resource_exhausted", Message: message}
}

// bell wakes one goroutine. A ring while it is busy is kept; further ones are the same ring.
type bell chan struct{}

func newBell() bell { return make(bell, 1) }

func (b bell) ring() {
	select {
	case b <- struct{}{}:
	default:
	}
}

// wait reports false if the context has ended.
func (b bell) wait(ctx context.Context) bool {
	select {
	case <-b:
		return true
	case <-ctx.Done():
		return false
	}
}

// waitUntil reports false if the time is over.
func (b bell) waitUntil(timer <-chan time.Time) bool {
	select {
	case <-b:
		return true
	case <-timer:
		return false
	}
}
