package core

// This file merges concurrent writes into shared requests, like the group commit of a database. A write is sent at once
// unless too many requests are in flight, and otherwise travels with the next request.

import (
	"context"
	"sync"
)

const (
	// A request has at most this many items and bytes, which the server and nginx's default limit of 1 MiB allow.
	batchItemsMax = 1_000
	batchBytesMax = 450_000
	// BytesPerElement is added to the size of each step or output entry, so that a request has fewer than 10,000 of them.
	BytesPerElement = 50
)

// Batcher is ready for use once Send and InFlightMax are set.
type Batcher[Item, Result any] struct {
	// Send returns one result for each item.
	Send        func(items []Item) ([]Result, *Error)
	InFlightMax int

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

// Do sends an item and returns its result. If the context is done first, the item may still be sent.
func (b *Batcher[Item, Result]) Do(ctx context.Context, item Item, bytes int) (none Result, _ *Error) {
	if ctx.Err() != nil {
		return none, ContextError(ctx)
	}
	call := &batchedCall[Item, Result]{item: item, bytes: bytes, done: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, call)
	if b.inFlight < b.InFlightMax {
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
		return none, ContextError(ctx)
	}
}

// take removes the calls for the next request. If there are none, the sending goroutine must exit.
func (b *Batcher[Item, Result]) take() []*batchedCall[Item, Result] {
	b.mu.Lock()
	defer b.mu.Unlock()
	count, _ := BatchPrefix(b.waiting, func(call *batchedCall[Item, Result]) int { return call.bytes })
	calls := b.waiting[:count]
	if b.waiting = b.waiting[count:]; count == 0 {
		b.waiting = nil
		b.inFlight--
	}
	return calls
}

// deliver sends one request. If one of its items may have caused a rejection, it is halved until only that item fails.
func (b *Batcher[Item, Result]) deliver(calls []*batchedCall[Item, Result]) {
	items := make([]Item, len(calls))
	for i, call := range calls {
		items[i] = call.item
	}
	results, err := b.Send(items)
	if err != nil && len(calls) > 1 && !err.OutcomeUnknown() {
		b.deliver(calls[:len(calls)/2])
		b.deliver(calls[len(calls)/2:])
		return
	}
	if err == nil && len(results) != len(calls) {
		err = ErrIncomplete
	}
	for i, call := range calls {
		if call.err = err; err == nil {
			call.result = results[i]
		}
		close(call.done)
	}
}

// BatchPrefix returns how many items at the start of a list fit into one request, and their size. The first always fits.
func BatchPrefix[Item any](items []Item, size func(Item) int) (count, bytes int) {
	for ; count < min(len(items), batchItemsMax); count++ {
		next := bytes + size(items[count])
		if count > 0 && next > batchBytesMax {
			break
		}
		bytes = next
	}
	return count, bytes
}
