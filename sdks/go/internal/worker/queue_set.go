package worker

// This file tells the server from which queues a worker fetches. Several queues and patterns are sent once, as a queue
// set, and later fetches send only its ID. The server decides in which order they are served.

import (
	"slices"
	"strings"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/transport"
)

// listedQueuesMax is the most queues that a heartbeat names. The server knows the others from the queue set.
const listedQueuesMax = 16

// queueSet has a worker's queues and patterns. The worker's mutex guards it.
type queueSet struct {
	isStrict  bool
	selectors []*corvov1.QueueSelector // all queues and patterns, in the order of their handlers
	names     []string                 // the first listedQueuesMax queues
	patterns  []string                 // the longest first
	id        string                   // the server's ID for the selectors, if it knows them
}

// add adds a queue or a pattern. A weight of 0 means that its handler has set none.
func (q *queueSet) add(name string, weight int, defaults *corvov1.JobDefaults) {
	q.id = ""
	if IsPattern(name) {
		q.selectors = append(q.selectors, &corvov1.QueueSelector{Pattern: name, Weight: uint32(weight), JobDefaults: defaults})
		q.patterns = append(q.patterns, name)
		slices.SortStableFunc(q.patterns, func(a, b string) int { return utf8.RuneCountInString(b) - utf8.RuneCountInString(a) })
		return
	}
	q.selectors = append(q.selectors, &corvov1.QueueSelector{Queue: name, Weight: uint32(weight), JobDefaults: defaults})
	if len(q.names) < listedQueuesMax {
		q.names = append(q.names, name)
	}
}

// fill adds the worker's queues to a fetch.
func (q *queueSet) fill(f *transport.Frame) {
	switch {
	case len(q.selectors) == 1 && len(q.names) == 1:
		f.Queues = []string{q.names[0]}
		if defaults := q.selectors[0].JobDefaults; defaults != nil {
			f.JobDefaults = []*corvov1.JobDefaults{defaults}
		}
	case q.id != "":
		f.QueueSetId = q.id
	default:
		f.QueueSet = &corvov1.QueueSet{Selectors: q.selectors, Strict: q.isStrict}
	}
}

// recordID remembers the ID in the response to a frame, unless a handler has been added since the frame was sent.
func (q *queueSet) recordID(f *transport.Frame, id string) {
	if len(f.GetQueueSet().GetSelectors()) == len(q.selectors) || (q.id != "" && f.QueueSetId == q.id) {
		q.id = id
	}
}

// patternFor returns the longest pattern that matches a queue, or an empty string.
func (q *queueSet) patternFor(queue string) string {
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
