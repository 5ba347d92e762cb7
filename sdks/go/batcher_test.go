package corvo

import (
	"slices"
	"strings"
	"testing"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

func TestABadItemFailsNoOtherItemOfItsRequest(t *testing.T) {
	b := batcher[int, int]{send: func(items []int) ([]int, *Error) {
		if slices.Contains(items, 3) {
			return nil, invalid("item", "is bad")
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

func TestTheStepCacheEvictsTheLeastRecentlyUsedJob(t *testing.T) {
	var cache stepCache
	result := strings.Repeat("x", stepCacheBytesMax/3)
	for _, id := range []string{"a", "b", "a", "c"} {
		records := cache.take(id)
		records.put(&corvov1.StepRecord{Name: "step", ResultJson: result})
		cache.put(records)
	}
	if got := convert.MapList([]string{"a", "b", "c", "a"}, func(id string) int { return len(cache.take(id).byName) }); !slices.Equal(got, []int{1, 0, 1, 0}) {
		t.Fatal(got)
	}
}
