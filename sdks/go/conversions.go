package corvo

// This file converts and checks single values on their way between the SDK's types and the API's messages. The generated
// calls in calls.gen.go use these functions, as tools/protogen/sdk/codecs.mjs specifies, and so does hand-written code.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Ptr returns a pointer to a value. Use it for options that distinguish a zero value from "not set", as in
// corvo.NamespaceOptions{Shard: corvo.Ptr(0)}.
func Ptr[T any](value T) *T { return &value }

// argumentCheck converts the arguments of one call, and remembers the first one that is invalid.
type argumentCheck struct{ err error }

func (c *argumentCheck) report(err error) {
	if c.err == nil {
		c.err = err
	}
}

func (c *argumentCheck) between(field string, n, least, most int64) int64 {
	if n < least || n > most {
		c.report(invalid(field, fmt.Sprintf("must be %d to %d, not %d", least, most, n)))
	}
	return n
}

// int32 also rejects a negative number, which the server would treat as "no limit" or "use the default".
func (c *argumentCheck) int32(field string, n int) int32 {
	return int32(c.between(field, int64(n), 0, math.MaxInt32))
}

func (c *argumentCheck) uint32(field string, n int) uint32 {
	return uint32(c.between(field, int64(n), 0, math.MaxUint32))
}

// limit rejects a limit that the server would silently replace with its default. Zero asks for that default.
func (c *argumentCheck) limit(field string, n int, most int64) int32 {
	if n == 0 {
		return 0
	}
	return int32(c.between(field, int64(n), 1, most))
}

func (c *argumentCheck) queue(name string) string {
	_, err := checkedQueue(name)
	c.report(err)
	return name
}

func (c *argumentCheck) json(field string, value any) string {
	text, err := jsonText(field, value)
	c.report(err)
	return text
}

// stringMap returns a map as JSON, or an empty string if the map is empty.
func (c *argumentCheck) stringMap(field string, values map[string]string) string {
	if len(values) == 0 {
		return ""
	}
	return c.json(field, values)
}

// enum returns the number of the enum value with this lower-case name. An empty name is the enum's default.
func (c *argumentCheck) enum(field, prefix string, numbers map[string]int32, word string) int32 {
	number, isKnown := numbers[prefix+strings.ToUpper(word)]
	if !isKnown && word != "" {
		c.report(invalid(field, fmt.Sprintf("cannot be %q; use one of the constants of its type", word)))
	}
	return number
}

// checkedWord rejects a word that the server would ignore or replace with its default. An empty word means "not set".
func checkedWord[Word ~string](check *argumentCheck, field string, word Word, allowed ...string) Word {
	if word != "" && !slices.Contains(allowed, string(word)) {
		check.report(invalid(field, fmt.Sprintf("must be one of %q, not %.64q", allowed, word)))
	}
	return word
}

func checkedWords[Word ~string](check *argumentCheck, field string, words []Word, allowed ...string) []Word {
	for _, word := range words {
		checkedWord(check, field, word, allowed...)
	}
	return words
}

const emptyCondition = "is empty, which would match everything; add a value, or leave the field nil"

// notEmptyText rejects a restriction that is empty but not nil, and returns an empty string for nil.
func notEmptyText[Text ~string](check *argumentCheck, field string, text *Text) Text {
	if text == nil {
		return ""
	}
	if *text == "" {
		check.report(invalid(field, emptyCondition))
	}
	return *text
}

// notEmptyList rejects a condition that is empty but not nil, because the server would ignore the condition.
func notEmptyList[T any](check *argumentCheck, field string, list []T) []T {
	if list != nil && len(list) == 0 {
		check.report(invalid(field, emptyCondition))
	}
	return list
}

// notEmptyMap rejects a condition that is empty but not nil, because the server would ignore the condition.
func notEmptyMap[T any](check *argumentCheck, field string, values map[string]T) map[string]T {
	if values != nil && len(values) == 0 {
		check.report(invalid(field, emptyCondition))
	}
	return values
}

// durationIn converts a duration to a whole number of units. It rounds up, so that nothing starts or ends early.
func durationIn[N int32 | uint32 | int64 | uint64](check *argumentCheck, field string, d, unit time.Duration) N {
	units := (d + unit - 1) / unit
	if d < 0 || units < 0 || time.Duration(N(units)) != units {
		check.report(invalid(field, fmt.Sprintf("must not be negative or too long for the API, but it is %v", d)))
	}
	return N(units)
}

// checkedCall sends a request unless one of the call's arguments is invalid.
func checkedCall[Request, Response any](
	ctx context.Context, c *Client, check *argumentCheck, m method[Request, Response], request *Request, options ...CallOption,
) (*Response, error) {
	if check.err != nil {
		return nil, check.err
	}
	return call(ctx, c, m, request, options...)
}

type timestamp = timestamppb.Timestamp

// timeOf returns the zero time if the timestamp is not set.
func timeOf(at *timestamp) time.Time {
	if at == nil {
		return time.Time{}
	}
	return at.AsTime()
}

// timestampOf returns nil for the zero time.
func timestampOf(t time.Time) *timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// timeText formats a time according to RFC 3339. It returns an empty string for the zero time.
func timeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

func parseTime(text string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, text)
	return at
}

// periodText returns "" for 0, which is the server's default.
func periodText(period time.Duration) string {
	if period == 0 {
		return ""
	}
	return period.String()
}

func parseDecimal(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64) // The server sends an empty string for 0.
	return n
}

func decimalText[N int32 | uint64](n N) string { return fmt.Sprint(n) }

func parseList(text string) (list []string) {
	_ = json.Unmarshal([]byte(text), &list) // The server sends a JSON array of strings, or an empty string.
	return list
}

// policyTags returns all tag conditions of a policy, including the single tag that REST clients can set separately.
func policyTags(policy *corvov1.ApprovalPolicy) map[string]string {
	tags := map[string]string{}
	_ = json.Unmarshal([]byte(policy.TagsJson), &tags) // The server sends an object of strings, or an empty string.
	if policy.TagKey != "" {
		tags[policy.TagKey] = policy.TagValue
	}
	return tags
}

// enumWord returns the name of an enum value in lower case and without its prefix.
func enumWord(prefix string, value fmt.Stringer) string {
	return strings.ToLower(strings.TrimPrefix(value.String(), prefix))
}

func priorityName(number int32) Priority {
	if number >= 0 && number < 3 {
		return []Priority{Critical, High, Normal}[number]
	}
	return LowPriority(int(number))
}

func orDefault(n, defaultNumber int) int { return cmp.Or(n, defaultNumber) }

// nonZero returns nil for a zero value, which leaves an optional field unset.
func nonZero[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

func mapPointer[From, To any](value *From, convert func(From) To) *To {
	if value == nil {
		return nil
	}
	return Ptr(convert(*value))
}

func encodeIfSet[Value, Message any](value *Value, encode func(Value) *Message) *Message {
	if value == nil {
		return nil
	}
	return encode(*value)
}

func decodeIfSet[Message, Value any](message *Message, decode func(*Message) Value) *Value {
	if message == nil {
		return nil
	}
	return Ptr(decode(message))
}

func mapValues[From, To any](values map[string]From, convert func(From) To) map[string]To {
	converted := make(map[string]To, len(values))
	for key, value := range values {
		converted[key] = convert(value)
	}
	return converted
}

func mapList[From, To any](list []From, convert func(From) To) []To {
	if len(list) == 0 {
		return nil
	}
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = convert(item)
	}
	return converted
}

// pages iterates over a list that the server returns page by page. The last cursor is empty.
func pages[T any](page func(cursor string) ([]T, string, error)) iter.Seq2[T, error] {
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
