package corvo

// This file keeps the step records of jobs that may return to this worker, so that a replay reads only what is new.

import (
	"container/list"
	"sync"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

const stepCacheBytesMax = 64 << 20

const (
	kindRun      = corvov1.StepKind_STEP_KIND_RUN
	kindWait     = corvov1.StepKind_STEP_KIND_WAIT
	kindCall     = corvov1.StepKind_STEP_KIND_CALL
	kindQuestion = corvov1.StepKind_STEP_KIND_QUESTION
)

// stepRecords is a copy of one job's records, as they were at the cursor.
type stepRecords struct {
	jobID  string
	byName map[string]*corvov1.StepRecord
	keys   keyParts
	cursor string
	bytes  int
	// The server changes the cursor whenever it changes one of these two.
	isCancelling bool
	linger       time.Duration
}

// keyParts is what the server contributes to the keys of a job's steps.
type keyParts struct {
	// generations has the steps whose generation is not 0.
	generations map[string]uint32
}

func newStepRecords(jobID string) *stepRecords {
	return &stepRecords{jobID: jobID, byName: make(map[string]*corvov1.StepRecord)}
}

func (r *stepRecords) clear() {
	r.byName, r.keys, r.bytes = make(map[string]*corvov1.StepRecord), keyParts{}, 0
}

func (r *stepRecords) put(record *corvov1.StepRecord) {
	if old := r.byName[record.Name]; old != nil {
		r.bytes -= recordBytes(old)
	}
	r.byName[record.Name] = record
	r.bytes += recordBytes(record)
}

// recordBytes estimates the memory that a record takes.
func recordBytes(r *corvov1.StepRecord) int {
	return 600 + len(r.Name) + len(r.ResultJson) + len(r.Error) + len(r.Question) + len(r.Note) + 64*(len(r.Steps)+len(r.Signals))
}

func isFinished(record *corvov1.StepRecord) bool {
	return record != nil && record.State != corvov1.StepState_STEP_STATE_OPEN
}

func isCompleted(record *corvov1.StepRecord) bool {
	return record.GetState() == corvov1.StepState_STEP_STATE_COMPLETED
}

// isWithdrawn reports whether the handler has cancelled a step.
func isWithdrawn(record *corvov1.StepRecord) bool { return record.GetErrorReason() == "STEP_CANCELLED" }

// stepCache evicts the least recently used jobs. A running job takes its records out, so no two deliveries share them.
type stepCache struct {
	mu    sync.Mutex
	byJob map[string]*list.Element
	order list.List // of *stepRecords, oldest first
	bytes int
}

// take removes and returns a job's records, which are empty if the job is not cached.
func (c *stepCache) take(jobID string) *stepRecords {
	c.mu.Lock()
	defer c.mu.Unlock()
	if element := c.byJob[jobID]; element != nil {
		return c.remove(element)
	}
	return newStepRecords(jobID)
}

func (c *stepCache) put(records *stepRecords) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byJob == nil {
		c.byJob = make(map[string]*list.Element)
	}
	if element := c.byJob[records.jobID]; element != nil {
		c.remove(element)
	}
	c.byJob[records.jobID] = c.order.PushBack(records)
	for c.bytes += records.bytes; c.bytes > stepCacheBytesMax; {
		c.remove(c.order.Front())
	}
}

func (c *stepCache) remove(element *list.Element) *stepRecords {
	records := c.order.Remove(element).(*stepRecords)
	delete(c.byJob, records.jobID)
	c.bytes -= records.bytes
	return records
}
