package steps

// This file decides how long a job that can only wait stays on its worker. Each suspension costs a replay, so a handler that
// waits after every few steps would do quadratic work. conformance/sdks/STEPS.md has the rule.

import "time"

const (
	// stayRecordsMin is the length of a replay that is worth keeping a slot for.
	stayRecordsMin = 100
	replaysPerStay = 10
	stayTimeMax    = 5 * time.Second
	pauseMax       = 100 * time.Millisecond
)

// A stay begins when the replay has ended. With the zero value, the job is suspended at once.
type stay struct {
	replay time.Duration
	end    time.Time
}

func newStay(replay time.Duration) stay {
	return stay{replay: replay, end: time.Now().Add(min(replaysPerStay*replay, stayTimeMax))}
}

// pause returns how long to wait before asking the server again, or 0 if the job should be suspended. movedAt is when a branch
// last had the turn.
func (s stay) pause(movedAt time.Time) time.Duration {
	if s.replay == 0 {
		return 0
	}
	waited := time.Since(movedAt)
	left := min(s.replay-waited, time.Until(s.end))
	return max(0, min(left, max(time.Millisecond, waited/2), pauseMax))
}
