// Package convert converts and checks single values on their way between the SDK's types and the API's messages. The
// generated calls of the package corvo and package admin use it as tools/protogen/sdk/codecs.mjs specifies, and so does
// hand-written code.
package convert

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Check converts the arguments of one call, and remembers the first one that is invalid.
type Check struct{ Err error }

func (c *Check) Report(err error) {
	if c.Err == nil {
		c.Err = err
	}
}

func (c *Check) Between(field string, n, least, most int64) int64 {
	if n < least || n > most {
		c.Report(core.Invalid(field, fmt.Sprintf("must be %d to %d, not %d", least, most, n)))
	}
	return n
}

// Int32 also rejects a negative number, which the server would treat as "no limit" or "use the default".
func (c *Check) Int32(field string, n int) int32 {
	return int32(c.Between(field, int64(n), 0, math.MaxInt32))
}

func (c *Check) Uint32(field string, n int) uint32 {
	return uint32(c.Between(field, int64(n), 0, math.MaxUint32))
}

// Limit rejects a limit that the server would silently replace with its default. Zero asks for that default.
func (c *Check) Limit(field string, n int, most int64) int32 {
	if n == 0 {
		return 0
	}
	return int32(c.Between(field, int64(n), 1, most))
}

func (c *Check) Queue(name string) string {
	c.Report(core.CheckQueue(name))
	return name
}

func (c *Check) JSON(field string, value any) string {
	text, err := core.JSONText(field, value)
	c.Report(err)
	return text
}

// StringMap returns a map as JSON, or an empty string if the map is empty.
func (c *Check) StringMap(field string, values map[string]string) string {
	if len(values) == 0 {
		return ""
	}
	return c.JSON(field, values)
}

// Enum returns the number of the enum value with this lower-case name. An empty name is the enum's default.
func (c *Check) Enum(field, prefix string, numbers map[string]int32, word string) int32 {
	number, isKnown := numbers[prefix+strings.ToUpper(word)]
	if !isKnown && word != "" {
		c.Report(core.Invalid(field, fmt.Sprintf("cannot be %q; use one of the constants of its type", word)))
	}
	return number
}

// CheckedWord rejects a word that the server would ignore or replace with its default. An empty word means "not set".
func CheckedWord[Word ~string](check *Check, field string, word Word, allowed ...string) Word {
	if word != "" && !slices.Contains(allowed, string(word)) {
		check.Report(core.Invalid(field, fmt.Sprintf("must be one of %q, not %.64q", slices.Clone(allowed), word))) // the list stays on the stack
	}
	return word
}

func CheckedWords[Word ~string](check *Check, field string, words []Word, allowed ...string) []Word {
	for _, word := range words {
		CheckedWord(check, field, word, allowed...)
	}
	return words
}

const emptyCondition = "is empty, which would match everything; add a value, or leave the field nil"

// NotEmptyText rejects a restriction that is empty but not nil, and returns an empty string for nil.
func NotEmptyText[Text ~string](check *Check, field string, text *Text) Text {
	if text == nil {
		return ""
	}
	if *text == "" {
		check.Report(core.Invalid(field, emptyCondition))
	}
	return *text
}

// NotEmptyList rejects a condition that is empty but not nil, because the server would ignore the condition.
func NotEmptyList[T any](check *Check, field string, list []T) []T {
	if list != nil && len(list) == 0 {
		check.Report(core.Invalid(field, emptyCondition))
	}
	return list
}

// NotEmptyMap rejects a condition that is empty but not nil, because the server would ignore the condition.
func NotEmptyMap[T any](check *Check, field string, values map[string]T) map[string]T {
	if values != nil && len(values) == 0 {
		check.Report(core.Invalid(field, emptyCondition))
	}
	return values
}

// DurationIn converts a duration to a whole number of units. It rounds up, so that nothing starts or ends early.
func DurationIn[N int32 | uint32 | int64 | uint64](check *Check, field string, d, unit time.Duration) N {
	units := (d + unit - 1) / unit
	if d < 0 || units < 0 || time.Duration(N(units)) != units {
		check.Report(core.Invalid(field, fmt.Sprintf("must not be negative or too long for the API, but it is %v", d)))
	}
	return N(units)
}

type Timestamp = timestamppb.Timestamp

// TimeOf returns the zero time if the timestamp is not set.
func TimeOf(at *Timestamp) time.Time {
	if at == nil {
		return time.Time{}
	}
	return at.AsTime()
}

// TimestampOf returns nil for the zero time.
func TimestampOf(t time.Time) *Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// TimeText formats a time according to RFC 3339. It returns an empty string for the zero time.
func TimeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

func ParseTime(text string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, text)
	return at
}

// TimeInID returns when a job was enqueued. The made-up IDs of tests contain no time, so those jobs were enqueued just now.
func TimeInID(id string) time.Time {
	if len(id) >= 20 {
		if nanoseconds, _ := strconv.ParseInt(id[4:20], 16, 64); nanoseconds != 0 {
			return time.Unix(0, nanoseconds).UTC()
		}
	}
	return time.Now().UTC()
}

// UnixMilliOr returns the time otherwise if ms is 0.
func UnixMilliOr(ms uint64, otherwise time.Time) time.Time {
	if ms == 0 {
		return otherwise
	}
	return time.UnixMilli(int64(ms)).UTC()
}

func ParseDuration(text string) time.Duration {
	d, _ := time.ParseDuration(text) // The server has checked the text, which can also be empty.
	return d
}

// PeriodText returns "" for 0, which is the server's default.
func PeriodText(period time.Duration) string {
	if period == 0 {
		return ""
	}
	return period.String()
}

func ParseDecimal(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64) // The server sends an empty string for 0.
	return n
}

func DecimalText[N int32 | uint64](n N) string { return fmt.Sprint(n) }

func ParseList(text string) (list []string) {
	_ = json.Unmarshal([]byte(text), &list) // The server sends a JSON array of strings, or an empty string.
	return list
}

// PolicyTags returns all tag conditions of a policy, including the single tag that REST clients can set separately.
func PolicyTags(policy *corvov1.ApprovalPolicy) map[string]string {
	tags := map[string]string{}
	_ = json.Unmarshal([]byte(policy.TagsJson), &tags) // The server sends an object of strings, or an empty string.
	if policy.TagKey != "" {
		tags[policy.TagKey] = policy.TagValue
	}
	return tags
}

// EnumWord returns the name of an enum value in lower case and without its prefix. It is empty for the default value.
func EnumWord(prefix string, value fmt.Stringer) string {
	if word := strings.TrimPrefix(value.String(), prefix); word != "UNSPECIFIED" {
		return strings.ToLower(word)
	}
	return ""
}

func PriorityName(number int32) string {
	if number >= 0 && number < 3 {
		return []string{"critical", "high", "normal"}[number]
	}
	return strconv.Itoa(int(number))
}

func OrDefault(n, defaultNumber int) int { return cmp.Or(n, defaultNumber) }

// NonZero returns nil for a zero value, which leaves an optional field unset.
func NonZero[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

func MapPointer[From, To any](value *From, convert func(From) To) *To {
	if value == nil {
		return nil
	}
	converted := convert(*value)
	return &converted
}

func EncodeIfSet[Value, Message any](value *Value, encode func(Value) *Message) *Message {
	if value == nil {
		return nil
	}
	return encode(*value)
}

func DecodeIfSet[Message, Value any](message *Message, decode func(*Message) Value) *Value {
	if message == nil {
		return nil
	}
	value := decode(message)
	return &value
}

func MapValues[From, To any](values map[string]From, convert func(From) To) map[string]To {
	converted := make(map[string]To, len(values))
	for key, value := range values {
		converted[key] = convert(value)
	}
	return converted
}

func MapList[From, To any](list []From, convert func(From) To) []To {
	if len(list) == 0 {
		return nil
	}
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = convert(item)
	}
	return converted
}

// Pages iterates over a list that the server returns page by page. The last cursor is empty.
func Pages[T any](page func(cursor string) ([]T, string, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for cursor := ""; ; {
			items, next, err := page(cursor)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if cursor = next; cursor == "" {
				return
			}
		}
	}
}

// RawJSON returns nil for an empty string.
func RawJSON(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	return json.RawMessage(text)
}
