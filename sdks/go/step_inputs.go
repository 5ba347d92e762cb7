package corvo

// This file has the fingerprints with which a replay notices that the input of a call has changed. A deploy may add fields to
// an input, such as a child's payload. The call's record therefore has the names of the fields beside its fingerprint, and a
// replay compares only those. conformance/sdks/STEPS.md describes the format.

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"math"

	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/steps"
)

const fieldsBytesMax = 1024

// fingerprintOf identifies a whole input, whatever the order of its keys.
func fingerprintOf(input any) (string, error) {
	value, err := untypedInput(input)
	return hashOfInput(value), err
}

// describeInput gives a start its fingerprint, and the names of its input's fields if it has no record yet.
func (c *stepCall) describeInput(start *steps.Start, input any) error {
	value, err := untypedInput(input)
	if record := c.branch.Record(start.Name); record == nil {
		start.FingerprintFields = fieldsText(value)
	} else if fields, err := decodeAs[any](record.FingerprintFields); err == nil {
		value = restrictedTo(fields, value)
	}
	start.Fingerprint = hashOfInput(value)
	return err
}

func untypedInput(input any) (any, error) {
	text, err := jsonText("input", input)
	if err != nil {
		return nil, err
	}
	return decodeAs[any](text)
}

func hashOfInput(value any) string {
	sorted, _ := core.Marshal(value) // it has just been decoded
	hash := sha256.Sum256(sorted)
	return hex.EncodeToString(hash[:8])
}

// fieldsText returns the names of a value's fields. If they do not fit, it returns only the outermost ones, or none.
func fieldsText(value any) string {
	for _, depth := range []int{math.MaxInt, 1} {
		fields, hasFields := withFieldsOf(nil, value, depth).(map[string]any)
		if text, _ := core.Marshal(fields); hasFields && len(text) <= fieldsBytesMax {
			return string(text)
		}
	}
	return ""
}

// withFieldsOf adds the names in a value to known, down to a depth of objects. The result is a map of the fields of an object
// or of all objects in a list, or 0 for a value that is compared as a whole.
func withFieldsOf(known, value any, depth int) any {
	if known == nil {
		known = 0
	}
	if depth == 0 {
		return known
	}
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			known = withFieldsOf(known, item, depth)
		}
	case map[string]any:
		fields, isMap := known.(map[string]any)
		if !isMap {
			fields = make(map[string]any, len(value))
		}
		for name, part := range value {
			fields[name] = withFieldsOf(fields[name], part, depth-1)
		}
		return fields
	}
	return known
}

// restrictedTo removes from a value the fields that are not among the recorded ones, and returns it.
func restrictedTo(recorded, value any) any {
	fields, hasFields := recorded.(map[string]any)
	if !hasFields {
		return value
	}
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			restrictedTo(recorded, item)
		}
	case map[string]any:
		maps.DeleteFunc(value, func(name string, _ any) bool { return fields[name] == nil })
		for name, part := range value {
			restrictedTo(fields[name], part)
		}
	}
	return value
}
