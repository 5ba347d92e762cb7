package core

// This file encodes and decodes JSON, and rejects values of which encoding/json would silently lose a part.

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

	"google.golang.org/protobuf/proto"
)

// Addressed is the payload that corvo.To returns.
type Addressed struct {
	To    string
	Value any
}

func (a Addressed) Queue() string                { return a.To }
func (a Addressed) MarshalJSON() ([]byte, error) { return Marshal(a.Value) }

// JSONText encodes a value as JSON. It returns an empty string for nil, which the server treats as unset.
func JSONText(field string, value any) (string, error) {
	text, err := JSONBytes(value)
	if err != nil {
		refused := Invalid(field, "cannot be encoded as JSON: "+err.Error())
		refused.cause = err
		return "", refused
	}
	return string(text), nil
}

// ObjectText is JSONText where the server takes only an object.
func ObjectText(field string, value any) (string, error) {
	text, err := JSONText(field, value)
	if err == nil && text != "" && !IsObject(text) {
		refused := Invalid(field, "must be a JSON object")
		refused.Reason = InvalidJSON // as the server says
		return "", refused
	}
	return text, err
}

func IsObject(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

// JSONBytes returns the JSON of a value, or of what corvo.To has wrapped. nil has none.
func JSONBytes(value any) ([]byte, error) {
	if value == nil {
		return nil, nil
	}
	if a, ok := value.(Addressed); ok {
		return JSONBytes(a.Value)
	}
	text, err := Marshal(value)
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

// Marshal is json.Marshal without escapes for HTML, which would make texts longer. Raw JSON keeps its bytes.
func Marshal(value any) ([]byte, error) {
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

// Unmarshal reads JSON text into a value. The empty text leaves the value as it is.
func Unmarshal(text string, value any) error {
	if text == "" {
		return nil
	}
	return Decode(strings.NewReader(text), value)
}

// Decode is json.Unmarshal, except that a number in an interface value keeps all its digits. A float64 has only 15.
func Decode(text io.Reader, value any) error {
	decoder := json.NewDecoder(text)
	decoder.UseNumber()
	return decoder.Decode(value)
}
