package steps

import (
	"slices"
	"strings"
	"testing"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
)

func TestTheStepCacheEvictsTheLeastRecentlyUsedJob(t *testing.T) {
	var cache cache
	result := strings.Repeat("x", cacheBytesMax/3)
	for _, id := range []string{"a", "b", "a", "c"} {
		records := cache.take(id)
		records.put(&corvov1.StepRecord{Name: "step", ResultJson: result})
		cache.put(records)
	}
	if got := convert.MapList([]string{"a", "b", "c", "a"}, func(id string) int { return len(cache.take(id).byName) }); !slices.Equal(got, []int{1, 0, 1, 0}) {
		t.Fatal(got)
	}
}
