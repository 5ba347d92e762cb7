package corvo

// This file defines payloads, and encodes and decodes their JSON.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
)

// Payload is a job's input, and its type defines the kind of job. Queue must return the same name (1 to 255 bytes) for
// every value of the type. Payloads are sent as JSON, and can be up to 256 KiB unless the server has another limit.
//
//	type Mail struct{ To, Text string }
//
//	func (Mail) Queue() string { return "mail" }
//
// To set default options for all jobs of a type, give it the method Defaults() []corvo.EnqueueOption. Options in a call
// override the defaults. The defaults also apply when the job is the callback of a batch. The method
// is called on each payload, so it can compute the job's group, limits and sequence from the payload's fields:
//
//	func (d Doc) Defaults() []corvo.EnqueueOption {
//		return []corvo.EnqueueOption{corvo.WithGroup(d.Org), corvo.WithLimit("tokens", "", d.Tokens)}
//	}
//
// If the queue's name is known only at run time, use [To].
type Payload interface{ Queue() string }

// defaulter is a payload type with options for all its jobs.
type defaulter interface{ Defaults() []EnqueueOption }

// To makes a payload for a queue from any value, so that you do not need a payload type. A nil value is sent as an
// empty JSON object, and a json.RawMessage is sent unchanged.
func To(queue string, value any) Payload { return addressed{queue, value} }

type addressed struct {
	queue string
	value any
}

func (a addressed) Queue() string                { return a.queue }
func (a addressed) MarshalJSON() ([]byte, error) { return marshal(a.value) }

// NewJob is a payload with its options, for calls that take a list of jobs. Create it with [Add].
type NewJob struct {
	payload Payload
	options []EnqueueOption
}

// Add prepares a job for [Client.EnqueueMany], [Client.EnqueueBatch] or a [Commit]. It does not send anything. Each job
// can have its own options, including [WithRequestID].
func Add(payload Payload, options ...EnqueueOption) NewJob { return NewJob{payload, options} }

// request validates the job and converts it to a request.
func (j NewJob) request() (*corvov1.EnqueueRequest, error) {
	if j.payload == nil {
		return nil, invalid("payload", "must not be nil; use corvo.To(queue, nil) to send an empty payload")
	}
	queue, err := checkedQueue(j.payload.Queue())
	if err != nil {
		return nil, err
	}
	request := &corvov1.EnqueueRequest{Queue: queue, RetryBackoff: string(EqualJitter)}
	if request.PayloadJson, err = jsonText("payload", j.payload); err != nil {
		return nil, err
	}
	if item, ok := j.payload.(Collector); ok {
		if err := item.Collect().collect(request); err != nil {
			return nil, err
		}
	}
	var options []EnqueueOption
	if kind, ok := j.payload.(defaulter); ok {
		options = kind.Defaults()
	}
	for _, option := range append(options[:len(options):len(options)], j.options...) {
		if err := option.applyToJob(request); err != nil {
			return nil, err
		}
	}
	allowLongBackoff(request)
	if request.Flow != nil {
		return request, finishFlow(request)
	}
	return request, nil
}

func checkedQueue(queue string) (string, error) {
	if len(queue) == 0 || len(queue) > 255 {
		return "", invalid("queue", fmt.Sprintf("must have 1 to 255 bytes, not %d", len(queue)))
	}
	if !utf8.ValidString(queue) {
		return "", invalid("queue", fmt.Sprintf("must be valid UTF-8, not %q", queue))
	}
	if strings.Contains(queue, "*") { // the server would take it literally
		return "", invalid("queue", fmt.Sprintf(`%q contains "*": wildcards are not supported in a name; use HandlePattern, or a call such as PauseQueues`, queue))
	}
	return queue, nil
}

// jsonText encodes a value as JSON. It returns an empty string for nil, which the server treats as unset.
func jsonText(field string, value any) (string, error) {
	text, err := jsonBytes(value)
	if err != nil {
		refused := invalid(field, "cannot be encoded as JSON: "+err.Error())
		refused.cause = err
		return "", refused
	}
	return string(text), nil
}

// objectText is jsonText where the server takes only an object.
func objectText(field string, value any) (string, error) {
	text, err := jsonText(field, value)
	if err == nil && text != "" && !isObject(text) {
		refused := invalid(field, "must be a JSON object")
		refused.Reason = InvalidJSON // as the server says
		return "", refused
	}
	return text, err
}

func isObject(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

// jsonBytes returns the JSON of a value, or of what [To] has wrapped. nil has none.
func jsonBytes(value any) ([]byte, error) {
	if value == nil {
		return nil, nil
	}
	if a, ok := value.(addressed); ok {
		return jsonBytes(a.value)
	}
	text, err := marshal(value)
	// encoding/json replaces bytes that are not UTF-8 without an error, and writes the replacement in one of two ways.
	mayBeReplaced := bytes.Contains(text, []byte(`\ufffd`)) || bytes.Contains(text, []byte("\uFFFD"))
	if !utf8.Valid(text) || (mayBeReplaced && findPart(reflect.ValueOf(value), isInvalidText, 0).IsValid()) {
		return nil, errors.New("it contains text that is not valid UTF-8; use []byte for binary data")
	}
	if bytes.Contains(text, []byte("{}")) && !isUntyped(value) {
		if part := findPart(reflect.ValueOf(value), isOpaque, 0); part.IsValid() {
			return nil, fmt.Errorf("the type %v has no exported fields, so its content would be lost; export them, or add a MarshalJSON method", part.Type())
		}
	}
	return text, err
}

// isUntyped reports whether a value has only the types that decoding JSON into an interface gives, and so no struct. This
// is many times faster than findPart. The value must have been encoded, which shows that it does not contain itself.
func isUntyped(value any) bool {
	switch v := value.(type) {
	case nil, string, bool, float64, int, json.Number:
		return true
	case []any:
		return !slices.ContainsFunc(v, func(part any) bool { return !isUntyped(part) })
	case map[string]any:
		for _, part := range v {
			if !isUntyped(part) {
				return false
			}
		}
		return true
	}
	return false
}

func isInvalidText(v reflect.Value) bool {
	return v.Kind() == reflect.String && !utf8.ValidString(v.String())
}

// isOpaque reports whether a struct has content, but no field that encoding/json can see.
func isOpaque(v reflect.Value) bool {
	if v.Kind() != reflect.Struct || v.IsZero() {
		return false
	}
	for _, field := range reflect.VisibleFields(v.Type()) {
		if (field.IsExported() || field.Anonymous) && !isFlattened(field) {
			return false
		}
	}
	return !reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[proto.Message]()) // an empty message has only internal state
}

// isFlattened reports whether encoding/json writes the fields of an embedded struct as fields of the outer struct.
func isFlattened(field reflect.StructField) bool {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return field.Anonymous && t.Kind() == reflect.Struct && name == ""
}

// findPart returns the first match among the parts of a value that encoding/json writes, or else the zero Value.
func findPart(v reflect.Value, matches func(reflect.Value) bool, depth int) (found reflect.Value) {
	if !v.IsValid() || depth > 1000 || encodesItself(v.Type()) || (v.CanAddr() && encodesItself(reflect.PointerTo(v.Type()))) {
		return found
	}
	if matches(v) {
		return v
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return findPart(v.Elem(), matches, depth+1)
	case reflect.Slice, reflect.Array, reflect.Map:
		if v.Kind() != reflect.Map && v.Type().Elem().Kind() == reflect.Uint8 {
			return found
		}
		for key, element := range v.Seq2() {
			if found = findPart(key, matches, depth+1); !found.IsValid() {
				found = findPart(element, matches, depth+1)
			}
			if found.IsValid() {
				break
			}
		}
	case reflect.Struct:
		return findInFields(v, matches, depth)
	}
	return found
}

// findInFields is findPart for the fields of a struct. A flattened struct is not a part of its own, but its fields are.
func findInFields(v reflect.Value, matches func(reflect.Value) bool, depth int) (found reflect.Value) {
	for i := 0; v.IsValid() && depth <= 1000 && i < v.NumField() && !found.IsValid(); i++ {
		if field := v.Type().Field(i); isFlattened(field) {
			found = findInFields(reflect.Indirect(v.Field(i)), matches, depth+1)
		} else if (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" {
			found = findPart(v.Field(i), matches, depth+1)
		}
	}
	return found
}

func encodesItself(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// marshal is json.Marshal without escapes for HTML, which would make texts longer. Raw JSON keeps its bytes.
func marshal(value any) ([]byte, error) {
	if raw, ok := value.(json.RawMessage); ok && json.Valid(raw) {
		return raw, nil
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n")), nil
}

// unmarshal reads JSON text into a value. The empty text leaves the value as it is.
func unmarshal(text string, value any) error {
	if text == "" {
		return nil
	}
	return decode(strings.NewReader(text), value)
}

// decode is json.Unmarshal, except that a number in an interface value keeps all its digits. A float64 has only 15.
func decode(text io.Reader, value any) error {
	decoder := json.NewDecoder(text)
	decoder.UseNumber()
	return decoder.Decode(value)
}
