package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"corvo.dev/corvo/codec"
)

// codecWords describes the codecs that a case asks for.
type codecWords struct {
	Keys          map[string]byte
	KeyID, KeyTag string
	AboveBytes    int
	FailedPuts    int64
}

var errStoreDown = errors.New("the store is down")

func (w codecWords) codecs() (codecs []codec.Codec) {
	if w.Keys != nil {
		codecs = append(codecs, codec.Encryption{
			KeyID: func(job codec.Context) string {
				tag, _ := job.Tags[w.KeyTag].(string)
				return cmp.Or(w.KeyID, tag)
			},
			Key: func(_ context.Context, id string) ([]byte, error) {
				if b, ok := w.Keys[id]; ok {
					return bytes.Repeat([]byte{b}, 32), nil
				}
				return nil, nil
			},
		})
	}
	if w.AboveBytes == 0 {
		return codecs
	}
	var objects sync.Map
	var puts atomic.Int64
	return append(codecs, codec.Offload{
		AboveBytes: w.AboveBytes,
		Put: func(_ context.Context, name string, content []byte, _ codec.Context) error {
			if puts.Add(1) <= w.FailedPuts {
				return errStoreDown
			}
			objects.Store(name, content)
			return nil
		},
		Get: func(_ context.Context, name string) ([]byte, error) {
			if content, ok := objects.Load(name); ok {
				return content.([]byte), nil
			}
			return nil, errStoreDown
		},
	})
}
