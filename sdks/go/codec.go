package corvo

// This file connects a client to the codecs of package codec.

import (
	"context"

	"corvo.dev/corvo/codec"
	"corvo.dev/corvo/internal/core"
)

// WithCodec encodes everything that the client and its workers store, for example with [codec.Encryption]. Several codecs encode
// in the order in which you list them. A codec's error has the reason [CodecFailed]. Default: none.
func WithCodec(codecs ...codec.Codec) ClientOption {
	return func(o *clientOptions) { o.Coder = core.NewCoder(codecs) }
}

// Decode returns the JSON of an encoded value. Lists such as searches, schedules and iterations do not decode their values,
// so pass them here. A value that is not encoded is returned as it is.
func (c *Client) Decode(ctx context.Context, value []byte) ([]byte, error) {
	text, err := c.o.Coder.Decode(ctx, string(value))
	return []byte(text), err
}

// hasCodec also accepts a client that has not connected, with which a worker can try its handlers.
func (c *Client) hasCodec() bool { return c != nil && c.o != nil && c.o.Coder != nil }
