package core

// This file checks and converts names, texts and durations.

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"
)

func CheckQueue(queue string) error {
	if len(queue) == 0 || len(queue) > 255 {
		return Invalid("queue", fmt.Sprintf("must have 1 to 255 bytes, not %d", len(queue)))
	}
	if !utf8.ValidString(queue) {
		return Invalid("queue", fmt.Sprintf("must be valid UTF-8, not %q", queue))
	}
	if strings.Contains(queue, "*") { // the server would take it literally
		return Invalid("queue", fmt.Sprintf(`%q contains "*": wildcards are not supported in a name; use HandlePattern, or a call such as PauseQueues`, queue))
	}
	return nil
}

func CheckPriority(p string) error {
	if p == "" || p == "low" || p == "normal" || p == "high" || p == "critical" || (len(p) == 1 && p >= "3" && p <= "9") {
		return nil
	}
	return Invalid("priority", fmt.Sprintf(`must be "critical", "high", "normal", "low" or "3" to "9", not %q`, p))
}

func ValidText(text string) string {
	if utf8.ValidString(text) { // many times as fast
		return text
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// Milliseconds rounds up, so that nothing starts or ends early.
func Milliseconds(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}

func Seconds(d time.Duration) int32 { return int32(math.Ceil(d.Seconds())) }
