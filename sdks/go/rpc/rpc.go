// Package rpc has the names of package worker under the second import path that Corvo v0.3 had for them.
package rpc

import (
	"context"
	"net/http"

	"corvo.dev/corvo/worker"
)

// Names of package worker.
type (
	Client            = worker.Client
	Option            = worker.Option
	Usage             = worker.Usage
	Job               = worker.Job
	AckBatchItem      = worker.AckBatchItem
	EnqueueItem       = worker.EnqueueItem
	LifecycleRequest  = worker.LifecycleRequest
	LifecycleResponse = worker.LifecycleResponse
	LifecycleStream   = worker.LifecycleStream
	ErrNotLeader      = worker.ErrNotLeader
)

// New returns a client of the server at an address like http://localhost:8080.
func New(url string, options ...Option) *Client { return worker.New(url, options...) }

// WithHeader adds a header to all requests.
func WithHeader(name, value string) Option { return worker.WithHeader(name, value) }

// WithAPIKey sets the API key.
func WithAPIKey(key string) Option { return worker.WithAPIKey(key) }

// WithAPIKeyHeader sets the API key and the header that carries it.
func WithAPIKeyHeader(header, key string) Option { return worker.WithAPIKeyHeader(header, key) }

// WithBearerToken sets the bearer token.
func WithBearerToken(token string) Option { return worker.WithBearerToken(token) }

// WithTokenProvider sets a function that returns the bearer token of each call.
func WithTokenProvider(token func(context.Context) (string, error)) Option {
	return worker.WithTokenProvider(token)
}

// WithHTTPClient takes the transport of an HTTP client. It must support HTTP/2, without TLS for http addresses.
func WithHTTPClient(client *http.Client) Option { return worker.WithHTTPClient(client) }

// WithProtoJSON changes nothing: messages are binary, which every server reads.
func WithProtoJSON() Option { return worker.WithProtoJSON() }
