package main

// This file translates between the protocol's JSON and the SDK's types by reflection, so that a new call, field or job
// option needs no change in the driver. A name in the protocol is the Go name in camel case, with a unit if it is a duration.

import (
	"context"
	"encoding/json"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
)

// optionFunctions has the SDK's job options by their names without "With". driver.mjs adds the code that lists the others.
var optionFunctions = map[string]any{"flow": withFlow}

var callOptionFunctions = map[string]any{
	"requestId": corvo.WithRequestID, "note": corvo.WithNote, "holdId": corvo.WithHoldID, "fromStep": corvo.WithFromStep,
	"asNew": corvo.WithAsNew, "skipUndo": corvo.WithSkipUndo, "undoAnyway": corvo.WithUndoAnyway,
	"force": corvo.WithForce, "ifState": corvo.WithIfState,
}

// plainName returns a name of either side in lower case and without its unit.
func plainName(name string) string {
	return strings.ToLower(strings.TrimSuffix(strings.TrimSuffix(name, "Ms"), "Seconds"))
}

// member returns the field or method of a struct that has this name in the protocol. The result is invalid if there is none.
func member(owner reflect.Value, name string) reflect.Value {
	matches := func(other string) bool { return plainName(other) == plainName(name) }
	for method, bound := range owner.Methods() {
		if matches(method.Name) {
			return bound
		}
	}
	return reflect.Indirect(owner).FieldByNameFunc(func(other string) bool {
		return other[0] <= 'Z' && (matches(other) || other == "States" && name == "state")
	})
}

// methodAt returns the method with a path such as "limits.put", from the client or from its administrative calls.
func methodAt(c *corvo.Client, path string) reflect.Value {
	for _, client := range []any{c, admin.New(c)} {
		found := reflect.ValueOf(client)
		for name := range strings.SplitSeq(path, ".") {
			if found.IsValid() {
				found = member(found, name)
			}
		}
		if found.IsValid() {
			return found
		}
	}
	panic(errUnsupported(path))
}

// decode converts the JSON of the argument or option with this name to a Go type.
func decode(name string, raw json.RawMessage, to reflect.Type) reflect.Value {
	target := reflect.New(to)
	switch into := target.Interface().(type) {
	case *time.Duration:
		*into = ms(parse[float64](name, raw))
		if strings.HasSuffix(name, "Seconds") {
			*into = ms(1000 * parse[float64](name, raw))
		}
	case **time.Duration:
		duration := decode(name, raw, to.Elem()).Interface().(time.Duration)
		*into = &duration
	case *any:
		*into = value(raw)
	default:
		if to.Kind() == reflect.Struct && to != reflect.TypeFor[time.Time]() {
			for key, one := range parse[map[string]json.RawMessage](name, raw) {
				field := member(target.Elem(), key)
				if !field.IsValid() {
					panic(errUnsupported(key))
				}
				field.Set(decode(key, one, field.Type()))
			}
		} else {
			unmarshal(name, raw, into)
		}
	}
	return target.Elem()
}

func parse[T any](name string, raw json.RawMessage) (parsed T) {
	unmarshal(name, raw, &parsed)
	return parsed
}

// unmarshal rejects a value that Go's compiler would reject, such as a fraction for an int.
func unmarshal(name string, raw json.RawMessage, into any) {
	if err := json.Unmarshal(raw, into); err != nil && len(raw) > 0 {
		panic(name + ": " + err.Error())
	}
}

var capitals = regexp.MustCompile(`[A-Z]{2,}`)

// encode converts a result of the SDK to the protocol's form. It returns nil for what has no value.
func encode(v reflect.Value) any {
	if v = reflect.Indirect(v); !v.IsValid() {
		return nil
	}
	switch one := v.Interface().(type) {
	case time.Time, json.RawMessage:
		return one
	case time.Duration:
		return one.Milliseconds()
	case uint64:
		return strconv.FormatUint(one, 10)
	}
	switch v.Kind() {
	case reflect.Slice:
		items := make([]any, v.Len())
		for i := range items {
			items[i] = encode(v.Index(i))
		}
		return items
	case reflect.Struct:
		return clean(encodeFields(v))
	}
	return v.Interface()
}

// encodeFields converts the exported fields of a struct, and does not read the others.
func encodeFields(v reflect.Value) object {
	fields := object{}
	for field, value := range v.Fields() {
		if !field.IsExported() {
			continue
		}
		name := capitals.ReplaceAllStringFunc(field.Name, func(s string) string { return s[:1] + strings.ToLower(s[1:]) })
		if t := field.Type; t == reflect.TypeFor[time.Duration]() || t == reflect.TypeFor[*time.Duration]() {
			name += "Ms"
		}
		fields[strings.ToLower(name[:1])+name[1:]] = encode(value)
	}
	return fields
}

// invoke calls a generated method.
func invoke(ctx context.Context, c *corvo.Client, a args) (any, error) {
	method := methodAt(c, a.Name)
	in := []reflect.Value{reflect.ValueOf(ctx)}
	for _, one := range a.Args {
		in = append(in, decode(one.Name, one.Value, method.Type().In(len(in))))
	}
	var callOptions []reflect.Value
	for name, with := range callOptionFunctions {
		if raw, ok := a.Options[name]; ok && method.Type().IsVariadic() {
			if string(raw) != "false" { // A flag's option has no argument, and always turns the flag on.
				callOptions = append(callOptions, callWith(with, name, raw))
			}
			delete(a.Options, name)
		}
	}
	if t := method.Type(); len(in) < t.NumIn() && t.In(len(in)).Kind() == reflect.Struct {
		raw, _ := json.Marshal(a.Options) // The options were read from JSON.
		in = append(in, decode("options", raw, t.In(len(in))))
	} else if len(a.Options) > 0 {
		return nil, errUnsupported("options of " + a.Name)
	}
	out := method.Call(append(in, callOptions...))
	if out[0].Kind() == reflect.Func {
		items := []any{}
		for item, err := range out[0].Seq2() {
			if !err.IsNil() {
				return nil, err.Interface().(error)
			}
			items = append(items, encode(item))
		}
		return object{"value": items}, nil
	}
	if err, failed := out[len(out)-1].Interface().(error); failed || len(out) == 1 {
		return object{}, err
	}
	return object{"value": encode(out[0])}, nil
}

// callWith calls a function such as corvo.WithDelay with the value of an option.
func callWith(function any, name string, raw json.RawMessage) reflect.Value {
	f := reflect.ValueOf(function)
	if f.Type().NumIn() == 0 {
		return f.Call(nil)[0]
	}
	in := []reflect.Value{decode(name, raw, f.Type().In(0))}
	if f.Type().IsVariadic() {
		return f.CallSlice(in)[0]
	}
	return f.Call(in)[0]
}

// jobOptions are the options of a job, by their names in the protocol.
type jobOptions map[string]json.RawMessage

func (o jobOptions) list() (list []corvo.EnqueueOption) {
	for name, raw := range o {
		function, ok := optionFunctions[plainName(name)]
		if !ok {
			panic(errUnsupported("option " + name))
		}
		if reflect.TypeOf(function).NumIn() > 0 || parse[bool](name, raw) {
			list = append(list, callWith(function, name, raw).Interface().(corvo.EnqueueOption))
		}
	}
	return list
}
