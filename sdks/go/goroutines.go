package corvo

// This file finds out what a handler's goroutines are doing. Go offers that only through stack traces.

import (
	"bytes"
	"maps"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

type callerKind int

const (
	callerGoroutine callerKind = iota // a goroutine that the handler has started
	callerHandler
	callerStep
)

const (
	handlerFrame  = "corvo.(*Worker).callHandler"
	functionFrame = "corvo.(*StepRun).callFunction"
)

// stepCaller inspects the stack. The context alone would miss a step's function that passes on the handler's context.
func stepCaller() callerKind {
	var stack [128]uintptr
	for frames := runtime.CallersFrames(stack[:runtime.Callers(3, stack[:])]); ; {
		switch frame, more := frames.Next(); {
		case strings.HasSuffix(frame.Function, functionFrame):
			return callerStep
		case strings.HasSuffix(frame.Function, handlerFrame):
			return callerHandler
		case !more:
			return callerGoroutine
		}
	}
}

// goroutineID returns the number of the calling goroutine, which is never 0.
func goroutineID() uint64 {
	var header [32]byte
	return max(1, numberAfterGoroutine(header[:runtime.Stack(header[:], false)]))
}

// parentGoroutineID returns the number of the goroutine that has started the calling one, which is never 0.
func parentGoroutineID() uint64 {
	_, origin, _ := bytes.Cut(debug.Stack(), []byte("\ncreated by "))
	origin, _, _ = bytes.Cut(origin, []byte("\n"))
	return max(1, numberAfterGoroutine(origin))
}

// numberAfterGoroutine returns the 7 of "goroutine 7 [select]:" or "created by main.f in goroutine 7", and otherwise 0.
func numberAfterGoroutine(line []byte) uint64 {
	_, rest, _ := bytes.Cut(line, []byte("goroutine "))
	digits, _, _ := bytes.Cut(rest, []byte(" "))
	number, _ := strconv.ParseUint(string(digits), 10, 64)
	return number
}

type siblingState int

const (
	siblingsUnknown siblingState = iota
	siblingsIdle
	siblingsAtWork
)

// stateOfSiblings says whether a goroutine is at work that the same function has started for the same parent as one of the
// waiting goroutines or their ancestors, as for the members of an errgroup. Background goroutines of libraries do not count.
func stateOfSiblings(waiting []uint64) siblingState {
	all := listGoroutines(patientListShare)
	if all == nil {
		return siblingsUnknown
	}
	isWaiting, origins := lineageOf(all, waiting)
	for id, g := range all {
		if origins[g.origin] && !isWaiting[id] && !g.isBlocked {
			return siblingsAtWork
		}
	}
	return siblingsIdle
}

// lineageOf returns some goroutines with their ancestors below the handler's goroutine, and the origins of all these.
func lineageOf(all map[uint64]goroutineInfo, ids []uint64) (lineage map[uint64]bool, origins map[string]bool) {
	lineage, origins = make(map[uint64]bool), make(map[string]bool)
	for _, id := range ids {
		for ; all[id].origin != "" && !all[id].isHandler && !lineage[id]; id = all[id].parent {
			lineage[id], origins[all[id].origin] = true, true
		}
	}
	return lineage, origins
}

// isBranchRunning reports whether the holder of a baton is running, or a goroutine to which it may have passed its result:
// one that it has started, or a sibling or an ancestor of any known branch. It returns false if there are too many to look.
func isBranchRunning(handler, holder uint64, waiting map[uint64]bool) bool {
	all := listGoroutines(urgentListShare)
	lineage, origins := lineageOf(all, append(slices.Collect(maps.Keys(waiting)), holder))
	for id := range lineage {
		if parent := all[id].parent; handler == 0 && all[parent].isHandler {
			handler = parent
		}
	}
	for id, g := range all {
		isChild := holder != 0 && g.parent == holder && !strings.HasPrefix(g.origin, ownPackage+".")
		if g.isRunning && !waiting[id] && (id == handler || origins[g.origin] || isChild) {
			return true
		}
	}
	return false
}

var ownPackage = reflect.TypeFor[execution]().PkgPath()

// isRunning reports whether a goroutine needs only CPU time to go on. That includes waiting for the runtime's or the SDK's locks.
func isRunning(header, frames []byte) bool {
	has := func(state string) bool { return bytes.Contains(header, []byte(state)) }
	return slices.ContainsFunc([]string{"[running", "[runnable", "[preempted", "[copystack", "[GC ", "[semacquire"}, has) ||
		(has("[sync.Mutex") && (bytes.Contains(frames, []byte("corvo.newCall(")) || bytes.Contains(frames, []byte("corvo.(*stepCall)."))))
}

type goroutineInfo struct {
	origin    string // such as "main.f in goroutine 7"
	parent    uint64
	isHandler bool
	isRunning bool
	// isBlocked is true if the goroutine waits for a single channel, which is usually that of another branch.
	isBlocked bool
}

const (
	// A list of the goroutines stops the process for a few microseconds for each of them. It is therefore not made beyond
	// this number, and at most for one part in 100 of the time, or one in 20 while a result is held back for it.
	goroutinesListedMax = 2_000
	patientListShare    = 100
	urgentListShare     = 20
)

// goroutineList is shared by all the jobs that ask for it before it is made.
var goroutineList struct {
	sync.Mutex
	byID   map[uint64]goroutineInfo
	number int // counts the lists, because times cannot be compared across the virtual clocks of testing/synctest
	madeAt time.Time
	took   time.Duration
}

// listGoroutines describes the goroutines of the process at some time after the call. It returns nil if there are too many.
func listGoroutines(share time.Duration) map[uint64]goroutineInfo {
	l := &goroutineList
	l.Lock()
	outdated, wait := l.number, max(share*l.took, time.Millisecond)-time.Since(l.madeAt).Abs()
	l.Unlock()
	time.Sleep(wait)
	l.Lock()
	defer l.Unlock()
	if l.number != outdated {
		return l.byID
	}
	l.number++
	count := runtime.NumGoroutine()
	if l.madeAt, l.byID = time.Now(), nil; count > goroutinesListedMax {
		return nil
	}
	traces := make([]byte, (count+32)*4096)
	startedAt := time.Now()
	size := runtime.Stack(traces, true)
	l.took = min(time.Since(startedAt), 10*time.Millisecond) // any more was probably spent waiting for a core
	if size == len(traces) {
		return nil
	}
	l.byID = make(map[uint64]goroutineInfo, count)
	for trace := range bytes.SplitSeq(traces[:size], []byte("\n\n")) {
		header, frames, _ := bytes.Cut(trace, []byte("\n"))
		_, origin, _ := bytes.Cut(frames, []byte("\ncreated by "))
		origin, _, _ = bytes.Cut(origin, []byte("\n"))
		l.byID[numberAfterGoroutine(header)] = goroutineInfo{
			origin: string(origin), parent: numberAfterGoroutine(origin), isRunning: isRunning(header, frames),
			isHandler: bytes.Contains(frames, []byte(handlerFrame)), isBlocked: bytes.Contains(header, []byte("[chan ")),
		}
	}
	return l.byID
}
