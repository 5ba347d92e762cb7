package sdktest

// This file has proxies in front of the shared server.

import (
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"testing"

	"corvo.dev/corvo/internal/servertest"
)

// SharedServer passes unary calls on to the shared server, over HTTP/1.1.
func SharedServer(t *testing.T) http.Handler {
	target, err := url.Parse(servertest.Shared(t).URL)
	Must(t, err)
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) },
		// The last fetch of a worker is broken off, which is not worth a line in the log.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
}

// LimitingProxy is sharedServer with a limit for the size of requests.
func LimitingProxy(t *testing.T, bytesMax int64) http.Handler {
	server := SharedServer(t)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength <= bytesMax {
			server.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		http.Error(w, "too large", http.StatusRequestEntityTooLarge)
	})
}
