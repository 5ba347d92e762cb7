// Package codec encrypts what an application stores in Corvo, and keeps large values in its own store. Pass its codecs, or
// your own, to corvo.WithCodec. The TypeScript and Python SDKs have the same formats.
package codec

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"

	"corvo.dev/corvo/internal/core"
)

// Codec encodes payloads, results, checkpoints, the results of steps and signals before they leave the process. It has
// these methods, which must be safe for concurrent use:
//
//   - Name is stored with each value, and selects the codec that decodes it.
//   - Encode gets a value as JSON text, or the Data of the codec before it. It returns nil to leave the text as it is.
//   - Decode reverses Encode.
type Codec = core.Codec

// Context is what a codec knows about the job that a value belongs to. It has these fields:
//
//   - Queue is the job's queue.
//   - Tags are the job's tags, including those that a child inherits.
//   - Seed is set if the server may compare this value with an earlier one, as for a repeated request or a schedule. The same
//     text with the same seed must then give the same result.
type Context = core.CodecContext

// Encoded is a text after a codec has encoded it. It has these fields:
//
//   - Data is the encoded text, which must be valid UTF-8.
//   - KeyID names the key that Decode needs. It stays readable, and the CLI and the dashboard show it.
type Encoded = core.Encoded

// Encryption is a [Codec] that encrypts every value with AES-256-GCM.
type Encryption struct {
	// KeyID returns the ID of the key for a new value, for example from a tag. It is stored in plain text.
	KeyID func(Context) string
	// Key returns the 32 bytes of a key, or nil if there is no such key. It is called for each value, so cache slow lookups.
	Key func(ctx context.Context, id string) ([]byte, error)
}

const (
	keyBytes      = 32
	ivBytes       = 12
	keyIDBytesMax = 255
)

// Name returns "encryption".
func (Encryption) Name() string { return "encryption" }

// Encode encrypts a text.
func (e Encryption) Encode(ctx context.Context, text string, job Context) (*Encoded, error) {
	id := e.KeyID(job)
	if id == "" || len(id) > keyIDBytesMax {
		return nil, core.NoUsableKey(fmt.Sprintf("invalid key ID %q: KeyID must return 1 to %d bytes of text", id, keyIDBytesMax))
	}
	key, gcm, err := e.cipherOf(ctx, id)
	if err != nil {
		return nil, err
	}
	iv := make([]byte, ivBytes)
	if job.Seed == "" {
		rand.Read(iv) // never fails
	} else { // The IV depends on the whole text, so two different texts never share one.
		copy(iv, keyedHash(keyedHash(key, "corvo-iv:"+job.Seed), text))
	}
	return &Encoded{Data: base64.StdEncoding.EncodeToString(gcm.Seal(iv, iv, []byte(text), nil)), KeyID: id}, nil
}

// Decode decrypts a text.
func (e Encryption) Decode(ctx context.Context, encoded Encoded) (string, error) {
	_, gcm, err := e.cipherOf(ctx, encoded.KeyID)
	if err != nil {
		return "", err
	}
	if sealed, err := base64.StdEncoding.DecodeString(encoded.Data); err == nil && len(sealed) >= ivBytes {
		if plain, err := gcm.Open(nil, sealed[:ivBytes], sealed[ivBytes:], nil); err == nil {
			return string(plain), nil
		}
	}
	return "", errors.New("the key is wrong, or the value was changed")
}

func (e Encryption) cipherOf(ctx context.Context, id string) ([]byte, cipher.AEAD, error) {
	key, err := e.Key(ctx, id)
	switch {
	case err != nil:
		return nil, nil, err
	case key == nil:
		return nil, nil, core.NoUsableKey(fmt.Sprintf("there is no key %q", id))
	case len(key) != keyBytes:
		return nil, nil, core.NoUsableKey(fmt.Sprintf("the key %q must have %d bytes, not %d", id, keyBytes, len(key)))
	}
	block, _ := aes.NewCipher(key) // the size is valid
	gcm, err := cipher.NewGCM(block)
	return key, gcm, err
}

func keyedHash(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// Offload is a [Codec] that keeps large values in your own store, such as S3. List it after [Encryption].
type Offload struct {
	// Put stores an object. Its name is the SHA-256 hash of the content in hexadecimal, so a repeated call is harmless.
	Put func(ctx context.Context, name string, content []byte, job Context) error
	// Get returns the content of an object.
	Get func(ctx context.Context, name string) ([]byte, error)
	// Only values of more than AboveBytes go to the store. Default: 131,072 (128 KiB).
	AboveBytes int
}

// Name returns "offload".
func (Offload) Name() string { return "offload" }

// Encode stores a large text, and returns the name of its object.
func (o Offload) Encode(ctx context.Context, text string, job Context) (*Encoded, error) {
	if len(text) <= cmp.Or(o.AboveBytes, 128<<10) {
		return nil, nil
	}
	content := []byte(text)
	name := objectName(content)
	if err := o.Put(ctx, name, content, job); err != nil {
		return nil, fmt.Errorf("the store could not write the object %s: %w", name, err)
	}
	return &Encoded{Data: name}, nil
}

// Decode reads a text from the store.
func (o Offload) Decode(ctx context.Context, encoded Encoded) (string, error) {
	name := encoded.Data
	// Whoever can enqueue a job chooses this name, and a store may use it as a path.
	if hash, err := hex.DecodeString(name); err != nil || len(hash) != sha256.Size {
		return "", errors.New("the name of its object is not a SHA-256 hash")
	}
	content, err := o.Get(ctx, name)
	if err != nil {
		return "", fmt.Errorf("the store could not read the object %s: %w", name, err)
	}
	if objectName(content) != name {
		return "", fmt.Errorf("the object %s was changed in the store", name)
	}
	return string(content), nil
}

func objectName(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
