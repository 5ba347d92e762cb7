package corvo

// This file merges concurrent writes into shared requests, like the group commit of a database. A write is sent at once
// unless too many requests are in flight, and otherwise travels with the next request.

import (
	"context"
	"sync"

	"corvo.dev/corvo/internal/convert"
)

const (
	// A request has at most this many items and bytes, which the server and nginx's default limit of 1 MiB allow.
	batchItemsMax = 1_000
	batchBytesMax = 450_000
	// bytesPerElement is added to the size of each step or output entry, so that a request has fewer than 10,000 of them.
	bytesPerElement = 50
)

type batcher[Item, Result any] struct {
	// send returns one result for each item.
	send        func(items []Item) ([]Result, *Error)
	inFlightMax int

	mu       sync.Mutex
	waiting  []*batchedCall[Item, Result]
	inFlight int
}

type batchedCall[Item, Result any] struct {
	item   Item
	bytes  int
	done   chan struct{}
	result Result
	err    *Error
}

// do sends an item and returns its result. If the context is done first, the item may still be sent.
func (b *batcher[Item, Result]) do(ctx context.Context, item Item, bytes int) (none Result, _ *Error) {
	if ctx.Err() != nil {
		return none, contextError(ctx)
	}
	call := &batchedCall[Item, Result]{item: item, bytes: bytes, done: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, call)
	if b.inFlight < b.inFlightMax {
		b.inFlight++
		go func() {
			for calls := b.take(); len(calls) > 0; calls = b.take() {
				b.deliver(calls)
			}
		}()
	}
	b.mu.Unlock()
	select {
	case <-call.done:
		return call.result, call.err
	case <-ctx.Done():
		return none, contextError(ctx)
	}
}

// take removes the calls for the next request. If there are none, the sending goroutine must exit.
func (b *batcher[Item, Result]) take() []*batchedCall[Item, Result] {
	b.mu.Lock()
	defer b.mu.Unlock()
	count, _ := batchPrefix(b.waiting, func(call *batchedCall[Item, Result]) int { return call.bytes })
	calls := b.waiting[:count]
	if b.waiting = b.waiting[count:]; count == 0 {
		b.waiting = nil
		b.inFlight--
	}
	return calls
}

// deliver sends one request. If one of its items may have caused a rejection, it is halved until only that item fails.
func (b *batcher[Item, Result]) deliver(calls []*batchedCall[Item, Result]) {
	results, err := b.send(convert.MapList(calls, func(call *batchedCall[Item, Result]) Item { return call.item }))
	if err != nil && len(calls) > 1 && !err.OutcomeUnknown() {
		b.deliver(calls[:len(calls)/2])
		b.deliver(calls[len(calls)/2:])
		return
	}
	if err == nil && len(results) != len(calls) {
		err = errIncomplete
	}
	for i, call := range calls {
		if call.err = err; err == nil {
			call.result = results[i]
		}
		close(call.done)
	}
}

// batchPrefix returns how many items at the start of a list fit into one request, and their size. The first always fits.
func batchPrefix[Item any](items []Item, size func(Item) int) (count, bytes int) {
	for ; count < min(len(items), batchItemsMax); count++ {
		next := bytes + size(items[count])
		if count > 0 && next > batchBytesMax {
			break
		}
		bytes = next
	}
	return count, bytes
}
