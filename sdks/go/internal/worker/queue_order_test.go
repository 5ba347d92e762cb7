package worker

import (
	"slices"
	"testing"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

func TestQueuesShareAWorkerByWeightAndSaveUpNoCredit(t *testing.T) {
	order := newQueueOrder(false)
	order.add("a", 3, nil)
	order.add("b", 0, nil)
	serve := func(fetches int, busy ...string) map[string]int {
		served := make(map[string]int)
		for range fetches {
			queue := slices.DeleteFunc(order.next(), func(name string) bool { return !slices.Contains(busy, name) })[0]
			order.count([]*corvov1.FetchBatchJob{{Queue: queue}})
			served[queue]++
		}
		return served
	}
	if served := serve(400, "a", "b"); served["b"] != 100 {
		t.Errorf("got %v", served)
	}
	serve(1000, "a")
	if served := serve(40, "a", "b"); served["b"] != 10 && served["b"] != 11 {
		t.Errorf("got %v after b was idle", served)
	}
}
