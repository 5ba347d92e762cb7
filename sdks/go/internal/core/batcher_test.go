package core

import (
	"slices"
	"testing"
)

func TestABadItemFailsNoOtherItemOfItsRequest(t *testing.T) {
	b := Batcher[int, int]{Send: func(items []int) ([]int, *Error) {
		if slices.Contains(items, 3) {
			return nil, Invalid("item", "is bad")
		}
		return items, nil
	}}
	for i := range 7 {
		b.waiting = append(b.waiting, &batchedCall[int, int]{item: i, bytes: batchBytesMax / 5, done: make(chan struct{})})
	}
	calls := b.take()
	if len(calls) != 5 {
		t.Fatalf("the request has %d items", len(calls))
	}
	b.deliver(calls)
	for i, call := range calls {
		if (call.err != nil) != (i == 3) || (i != 3 && call.result != i) {
			t.Errorf("item %d got %d, %v", i, call.result, call.err)
		}
	}
}
