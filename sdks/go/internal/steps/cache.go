package steps

// This file keeps the step records of jobs that may return to this worker, so that a replay reads only what is new.

import (
	"container/list"
	"sync"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const cacheBytesMax = 64 << 20

// Record is the server's record of one call. It is replaced when it changes, so any goroutine may read it.
type Record = corvov1.StepRecord

// history is a copy of one job's records, as they were at the cursor.
type history struct {
	jobID  string
	byName map[string]*Record
	cursor string
	bytes  int
}

func newHistory(jobID string) *history {
	return &history{jobID: jobID, byName: make(map[string]*Record)}
}

func (h *history) put(record *Record) {
	if old := h.byName[record.Name]; old != nil {
		h.bytes -= recordBytes(old)
	}
	h.byName[record.Name] = record
	h.bytes += recordBytes(record)
}

// recordBytes estimates the memory that a record takes.
func recordBytes(r *Record) int {
	texts := len(r.Name) + len(r.Key) + len(r.ResultJson) + len(r.Error) + len(r.Question) + len(r.Note)
	return 600 + texts + 64*(len(r.Children)+len(r.Signals)) + 200*len(r.Undos)
}

func hasOutcome(record *Record) bool {
	state := record.GetState()
	return state == corvov1.StepState_STEP_STATE_COMPLETED || state == corvov1.StepState_STEP_STATE_FAILED
}

// cache evicts the least recently used jobs. A running job takes its records out, so no two deliveries share them.
type cache struct {
	mu    sync.Mutex
	byJob map[string]*list.Element
	order list.List // of *history, oldest first
	bytes int
}

// take removes and returns a job's records, which are empty if the job is not cached.
func (c *cache) take(jobID string) *history {
	c.mu.Lock()
	defer c.mu.Unlock()
	if element := c.byJob[jobID]; element != nil {
		return c.remove(element)
	}
	return newHistory(jobID)
}

func (c *cache) put(records *history) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byJob == nil {
		c.byJob = make(map[string]*list.Element)
	}
	if element := c.byJob[records.jobID]; element != nil {
		c.remove(element)
	}
	c.byJob[records.jobID] = c.order.PushBack(records)
	for c.bytes += records.bytes; c.bytes > cacheBytesMax; {
		c.remove(c.order.Front())
	}
}

func (c *cache) remove(element *list.Element) *history {
	records := c.order.Remove(element).(*history)
	delete(c.byJob, records.jobID)
	c.bytes -= records.bytes
	return records
}
