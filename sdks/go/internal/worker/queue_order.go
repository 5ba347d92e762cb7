package worker

// This file decides in which order a worker's fetch lists its queues. The server takes jobs from the earlier queues first.
// A worker with patterns or many queues sends a queue set instead, and leaves the order to the server.

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/convert"
	"corvo.dev/corvo/internal/transport"
)

// listedQueuesMax is the most queues that a worker names in every request.
const listedQueuesMax = 16

// queueOrder rotates the queues, keeps them in strict order, or puts first the queue with the fewest jobs for its weight.
// The worker's mutex guards it.
type queueOrder struct {
	isStrict bool
	names    []string // the first listedQueuesMax queues, in the order of their handlers
	turn     int
	// weights has the weights that handlers have set. Without any, the queues simply take turns.
	weights map[string]int
	// served has, for each queue, the jobs that it has supplied, divided by its weight.
	served map[string]float64
	// defaults has the options of the definitions that have any.
	defaults map[string]*corvov1.JobDefaults

	selectors []*corvov1.QueueSelector // all queues and patterns
	patterns  []string                 // the longest first
	setID     string                   // the server's ID for the selectors, if it knows them
}

func newQueueOrder(isStrict bool) queueOrder {
	return queueOrder{
		isStrict: isStrict, weights: make(map[string]int), served: make(map[string]float64),
		defaults: make(map[string]*corvov1.JobDefaults),
	}
}

// add adds a queue or a pattern. A weight of 0 means that its handler has set none.
func (q *queueOrder) add(name string, weight int, defaults *corvov1.JobDefaults) {
	q.setID = ""
	if defaults != nil {
		q.defaults[name] = defaults
	}
	if IsPattern(name) {
		q.selectors = append(q.selectors, &corvov1.QueueSelector{Pattern: name, Weight: uint32(weight), JobDefaults: defaults})
		q.patterns = append(q.patterns, name)
		slices.SortStableFunc(q.patterns, func(a, b string) int { return utf8.RuneCountInString(b) - utf8.RuneCountInString(a) })
		return
	}
	q.selectors = append(q.selectors, &corvov1.QueueSelector{Queue: name, Weight: uint32(weight), JobDefaults: defaults})
	if len(q.names) == listedQueuesMax {
		return
	}
	if weight > 0 {
		q.weights[name] = weight
	}
	if len(q.names) > 0 {
		q.served[name] = q.served[slices.MinFunc(q.names, q.compare)]
	}
	q.names = append(q.names, name)
}

func (q *queueOrder) compare(a, b string) int { return cmp.Compare(q.served[a], q.served[b]) }

func (q *queueOrder) usesSet() bool { return len(q.selectors) > len(q.names) }

// fill adds the worker's queues to a fetch.
func (q *queueOrder) fill(f *transport.Frame) {
	switch {
	case !q.usesSet():
		f.Queues = q.next()
		if len(q.defaults) > 0 { // protobuf encodes a nil entry as an empty one
			f.JobDefaults = convert.MapList(f.Queues, func(name string) *corvov1.JobDefaults { return q.defaults[name] })
		}
	case q.setID != "":
		f.QueueSetId = q.setID
	default:
		f.QueueSet = &corvov1.QueueSet{Selectors: q.selectors, Strict: q.isStrict}
	}
}

// recordSetID remembers the ID in the response to a frame, unless a handler has been added since the frame was sent.
func (q *queueOrder) recordSetID(f *transport.Frame, id string) {
	if len(f.GetQueueSet().GetSelectors()) == len(q.selectors) || (q.setID != "" && f.QueueSetId == q.setID) {
		q.setID = id
	}
}

// next returns the queues for the next fetch.
func (q *queueOrder) next() []string {
	if len(q.weights) > 0 {
		return slices.SortedStableFunc(slices.Values(q.names), q.compare)
	}
	first := 0
	if !q.isStrict {
		first = q.turn % len(q.names)
		q.turn++
	}
	return slices.Concat(q.names[first:], q.names[:first])
}

// count counts the jobs of a fetch's response.
func (q *queueOrder) count(jobs []*corvov1.FetchBatchJob) {
	if q.usesSet() || len(q.weights) == 0 || len(jobs) == 0 {
		return
	}
	// A queue that is further behind had nothing to offer, and must not save up credit for later.
	least := q.served[slices.MinFunc(convert.MapList(jobs, (*corvov1.FetchBatchJob).GetQueue), q.compare)]
	for _, name := range q.names {
		q.served[name] = max(q.served[name], least)
	}
	for _, job := range jobs {
		q.served[job.Queue] += 1 / float64(max(1, q.weights[job.Queue]))
	}
}

// patternFor returns the longest pattern that matches a queue, or an empty string.
func (q *queueOrder) patternFor(queue string) string {
	for _, pattern := range q.patterns {
		if matchesPattern(pattern, queue) {
			return pattern
		}
	}
	return ""
}

// IsPattern tells a handler's pattern from a queue's name, which the SDK rejects if it contains a wildcard.
func IsPattern(name string) bool { return strings.Contains(name, "*") }

func matchesPattern(pattern, queue string) bool {
	parts := strings.Split(pattern, "*")
	rest, ok := strings.CutPrefix(queue, parts[0])
	for i := 1; ok && i < len(parts)-1; i++ {
		_, rest, ok = strings.Cut(rest, parts[i])
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}
