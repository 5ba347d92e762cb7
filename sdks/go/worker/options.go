package worker

import (
	"context"
	"net/http"

	"corvo.dev/corvo"
)

// Option is an option of a client.
type Option = corvo.ClientOption

// WithHeader adds a header to all requests.
func WithHeader(name, value string) Option { return corvo.WithHeader(name, value) }

// WithAPIKey sets the API key.
func WithAPIKey(key string) Option { return corvo.WithAPIKey(key) }

// WithAPIKeyHeader sets the API key and the header that carries it.
func WithAPIKeyHeader(header, key string) Option { return corvo.WithHeader(header, key) }

// WithBearerToken sets the bearer token.
func WithBearerToken(token string) Option {
	return WithTokenProvider(func(context.Context) (string, error) { return token, nil })
}

// WithTokenProvider sets a function that returns the bearer token of each call.
func WithTokenProvider(token func(context.Context) (string, error)) Option {
	return corvo.WithBearerToken(token)
}

// WithHTTPClient takes the transport of an HTTP client. It must support HTTP/2, without TLS for http addresses.
func WithHTTPClient(client *http.Client) Option { return corvo.WithRoundTripper(client.Transport) }

// WithProtoJSON changes nothing: messages are binary, which every server reads.
func WithProtoJSON() Option { return nil }
