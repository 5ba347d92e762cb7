package core

// This file applies a client's codecs to the values in protobuf messages.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Codec is codec.Codec.
type Codec interface {
	Name() string
	Encode(ctx context.Context, text string, job CodecContext) (*Encoded, error)
	Decode(ctx context.Context, encoded Encoded) (string, error)
}

// CodecContext is codec.Context.
type CodecContext struct {
	Queue string
	Tags  map[string]any
	Seed  string
}

// Encoded is codec.Encoded.
type Encoded struct{ Data, KeyID string }

// NoUsableKey says that a value's key is missing or invalid.
type NoUsableKey string

func (e NoUsableKey) Error() string { return string(e) }

type panicked struct{ value any }

func (e panicked) Error() string { return fmt.Sprint("panic: ", e.value) }

// MayEncodeLater reports whether the same value may be encoded later, for example when a store is up again.
func MayEncodeLater(err error) bool {
	return !errors.As(err, new(NoUsableKey)) && !errors.As(err, new(panicked))
}

// OpenCoders has the coder of each client that has not been closed as a key. While there is one, an outbox must be told how
// to store its jobs.
var OpenCoders sync.Map

// EncodedMark comes before the envelope of an encoded value. JSON never starts with it.
const EncodedMark = "#"

// IsEncoded reports whether the text of a value is encoded.
func IsEncoded(text string) bool { return strings.HasPrefix(text, EncodedMark) }

type envelope struct {
	Codecs []layer `json:"codecs"`
	Data   string  `json:"data"`
}

type layer struct {
	Name  string `json:"name"`
	KeyID string `json:"key_id,omitempty"`
}

// Owner is the job that a value belongs to.
type Owner struct{ Queue, TagsJSON, StableKey string }

// Coder holds a client's codecs. Its methods change messages in place, skip what they have already done, and fail with
// the reason [CodecFailed]. A nil Coder can only decode, which fails for an encoded value.
type Coder struct {
	codecs []Codec

	mu sync.Mutex
	// The jobs that were fetched most recently, in two generations, so that a report need not read its job again.
	fetched, fetchedEarlier map[string]Owner
}

const rememberedJobsMin = 10_000

var valueFields = []protoreflect.Name{"payload_json", "checkpoint_json", "result_json", "value_json"}

// NewCoder returns a coder that applies the codecs in order.
func NewCoder(codecs []Codec) *Coder {
	return &Coder{codecs: slices.Clone(codecs), fetched: make(map[string]Owner)}
}

// Encode returns the text unchanged if it is empty or already encoded, or if every codec declines.
func (c *Coder) Encode(ctx context.Context, text string, owner Owner, seed string) (string, error) {
	if text == "" || IsEncoded(text) {
		return text, nil
	}
	job := CodecContext{Queue: owner.Queue, Seed: seed}
	if err := Unmarshal(owner.TagsJSON, &job.Tags); err != nil {
		return text, codecFailure("the job's tags are invalid", err)
	}
	e := envelope{Data: text}
	for _, codec := range c.codecs {
		encoded, err := guarded(func() (*Encoded, error) { return codec.Encode(ctx, e.Data, job) })
		if err == nil && encoded != nil && !utf8.ValidString(encoded.Data) {
			err = errors.New("its data is not valid UTF-8")
		}
		if err != nil {
			return text, codecFailure(fmt.Sprintf("the codec %q could not encode a value for queue %q", codec.Name(), owner.Queue), err)
		}
		if encoded != nil {
			e.Codecs, e.Data = append(e.Codecs, layer{codec.Name(), encoded.KeyID}), encoded.Data
		}
	}
	if len(e.Codecs) == 0 {
		return text, nil
	}
	marshalled, _ := json.Marshal(e) // strings always have JSON
	return EncodedMark + string(marshalled), nil
}

// Decode returns the JSON text of a value, which may be plain already.
func (c *Coder) Decode(ctx context.Context, text string) (string, error) {
	if !IsEncoded(text) {
		return text, nil
	}
	var e envelope
	if err := json.Unmarshal([]byte(text[1:]), &e); err != nil || len(e.Codecs) == 0 {
		return text, codecFailure("the envelope of a value is invalid", cmp.Or(err, errors.New("it names no codec")))
	}
	var codecs []Codec
	if c != nil {
		codecs = c.codecs
	}
	for _, l := range slices.Backward(e.Codecs) {
		err := errLacksCodec
		if i := slices.IndexFunc(codecs, func(codec Codec) bool { return codec.Name() == l.Name }); i >= 0 {
			e.Data, err = guarded(func() (string, error) { return codecs[i].Decode(ctx, Encoded{e.Data, l.KeyID}) })
		}
		if err != nil {
			what := fmt.Sprintf("the codec %q could not decode a value", l.Name)
			if l.KeyID != "" {
				what += fmt.Sprintf(" with key %q", l.KeyID)
			}
			return text, codecFailure(what, err)
		}
	}
	return e.Data, nil
}

var errLacksCodec = errors.New("this client does not have that codec; add it with corvo.WithCodec")

// guarded calls the application's code, whose panic must not end a worker.
func guarded[T any](call func() (T, error)) (result T, err error) {
	defer func() {
		if value := recover(); value != nil {
			err = panicked{value}
		}
	}()
	return call()
}

func codecFailure(what string, cause error) error {
	return CausedBy(cause, Error{Reason: CodecFailed, Code: "failed_precondition", Message: what + ": " + cause.Error()})
}

// changeValues replaces each value of a message, which may be nil.
func changeValues(message proto.Message, change func(string) (string, error)) error {
	m := message.ProtoReflect()
	for _, name := range valueFields {
		if field := m.Descriptor().Fields().ByName(name); field != nil && m.Has(field) {
			text, err := change(m.Get(field).String())
			if err != nil {
				return err
			}
			m.Set(field, protoreflect.ValueOfString(text))
		}
	}
	return nil
}

// HasValues reports whether a message has a payload, a checkpoint, a result or a signal.
func HasValues(message proto.Message) bool {
	m := message.ProtoReflect()
	return slices.ContainsFunc(valueFields, func(name protoreflect.Name) bool {
		field := m.Descriptor().Fields().ByName(name)
		return field != nil && m.Has(field)
	})
}

// EncodeValues encodes all values of a message.
func (c *Coder) EncodeValues(ctx context.Context, message proto.Message, owner Owner, seed string) error {
	return changeValues(message, func(text string) (string, error) { return c.Encode(ctx, text, owner, seed) })
}

// DecodeValues decodes all values of jobs, step records or signals.
func DecodeValues[Message proto.Message](ctx context.Context, c *Coder, messages ...Message) error {
	decode := func(text string) (string, error) { return c.Decode(ctx, text) }
	for _, message := range messages {
		err := changeValues(message, decode)
		switch m := any(message).(type) {
		case interface{ GetUndoing() *corvov1.Undoing }:
			err = cmp.Or(err, changeValues(m.GetUndoing(), decode))
		case *corvov1.StepRecord:
			err = cmp.Or(err, changeTexts(decode, &m.Fingerprint, &m.FingerprintFields))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func changeTexts(change func(string) (string, error), texts ...*string) (err error) {
	for _, text := range texts {
		if *text, err = change(*text); err != nil {
			return err
		}
	}
	return nil
}

// EncodeJobs encodes new jobs, of which some may be nil. They inherit the tags of the parent.
func (c *Coder) EncodeJobs(ctx context.Context, seed string, parent Owner, jobs ...*corvov1.EnqueueRequest) error {
	for i, job := range jobs {
		owner := Owner{Queue: job.GetQueue(), TagsJSON: cmp.Or(job.GetTagsJson(), parent.TagsJSON)}
		if parent.TagsJSON != "" && job.GetTagsJson() != "" {
			var tags map[string]any
			_, _ = Unmarshal(parent.TagsJSON, &tags), Unmarshal(job.TagsJson, &tags) // both are checked JSON
			merged, _ := json.Marshal(tags)
			owner.TagsJSON = string(merged)
		}
		own := job.GetRequestId()
		if own == "" && seed != "" {
			own = fmt.Sprint(seed, "/", i)
		}
		if err := c.EncodeValues(ctx, job, owner, own); err != nil {
			return err
		}
	}
	return nil
}

// EncodeStart encodes the start of a step. A fingerprint would let anyone guess a short input. That of a wait comes from
// texts that stay readable.
func (c *Coder) EncodeStart(ctx context.Context, start *corvov1.StepStart, owner Owner) error {
	if err := c.EncodeJobs(ctx, "", owner, start.Child, start.Undo); err != nil || start.Wait != nil {
		return err
	}
	encode := func(text string) (string, error) { return c.Encode(ctx, text, owner, "") }
	return changeTexts(encode, &start.Fingerprint, &start.FingerprintFields)
}

// Remember notes the queue and the tags of a fetched job.
func (c *Coder) Remember(job *corvov1.FetchBatchJob) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.fetched) >= rememberedJobsMin {
		c.fetchedEarlier, c.fetched = c.fetched, make(map[string]Owner)
	}
	c.fetched[job.JobId] = Owner{job.Queue, job.TagsJson, cmp.Or(job.StableKey, job.JobId)}
}

// Recall returns what Remember has noted, or else the zero value.
func (c *Coder) Recall(jobID string) Owner {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.fetched[jobID], c.fetchedEarlier[jobID])
}
