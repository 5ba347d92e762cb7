package worker

// This file makes the text and data that a handler writes outside of steps appear once, however often the handler runs.
// The server stores how far that output has come, and a replay compares its own output with that position.

import (
	"fmt"
	"hash"
	"hash/fnv"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
)

// outputPosition is the number of entries and their running hash. The zero value is no position.
type outputPosition struct{ count, hash uint64 }

func (p outputPosition) String() string {
	if p == (outputPosition{}) {
		return ""
	}
	return fmt.Sprintf("%d:%x", p.count, p.hash)
}

type positionedEntry struct {
	*corvov1.OutputEntry
	position outputPosition // is zero for log lines and for the entries of steps
}

// ownOutput is the text and data that one execution has written outside of steps.
type ownOutput struct {
	count uint64
	hash  hash.Hash64
	// stored is the position of earlier executions. Its count is 0 once this execution has caught up with it.
	stored outputPosition
	kept   []positionedEntry
}

func newOwnOutput(storedPosition string) ownOutput {
	o := ownOutput{hash: fnv.New64a()}
	if storedPosition != "" {
		_, _ = fmt.Sscanf(storedPosition, "%d:%x", &o.stored.count, &o.stored.hash) // another format never matches
	}
	return o
}

// write passes an entry on to add, unless an earlier execution has written it.
func (o *ownOutput) write(entry *corvov1.OutputEntry, add func(positionedEntry)) {
	o.count++
	fmt.Fprintf(o.hash, "%d:%s%d:%s", len(entry.Text), entry.Text, len(entry.DataJson), entry.DataJson)
	next := positionedEntry{entry, outputPosition{o.count, o.hash.Sum64()}}
	entry.Reset_ = o.count == 1
	switch {
	case o.stored.count == 0:
		add(next)
	case next.position == o.stored:
		o.stored, o.kept = outputPosition{}, nil
	default:
		if o.kept = append(o.kept, next); o.count >= o.stored.count {
			o.rewrite(add)
		}
	}
}

// rewrite replaces the stored output with the entries that were kept back, unless the execution has caught up with it.
func (o *ownOutput) rewrite(add func(positionedEntry)) {
	if o.stored.count > 0 && len(o.kept) == 0 {
		add(positionedEntry{&corvov1.OutputEntry{Kind: corvov1.OutputKind_OUTPUT_KIND_TEXT, Reset_: true}, outputPosition{0, o.hash.Sum64()}})
	}
	for _, entry := range o.kept {
		add(entry)
	}
	o.stored, o.kept = outputPosition{}, nil
}
