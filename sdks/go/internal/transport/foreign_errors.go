package transport

// This file translates the errors of the network and of net/http. Some have only text, and no other file reads that text.

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"corvo.dev/corvo/internal/core"
)

const checkAddress = "check that the server is running, and that WithURL or CORVO_SERVER has its address"

// unreachable explains a request without a response: the address, what was found there, and what to check.
func (c *connector) unreachable(server *url.URL, err error) error {
	found, remedy := "the connection failed", checkAddress
	switch proxy := c.proxy.proxyFor(server); {
	case errors.As(err, new(tls.RecordHeaderError)):
		found, remedy = "the TLS handshake failed, because the server does not use TLS", "write http:// in WithURL or CORVO_SERVER"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		found, remedy = "the TLS handshake failed", "check WithTLS or CORVO_CA_CERT"
	case proxy != nil:
		found, remedy = "the connection through the proxy "+proxy.Host+" failed", "check HTTP_PROXY and HTTPS_PROXY"
	case errors.Is(err, syscall.ECONNREFUSED):
		found = "no server is listening"
	}
	if c.o.HasDefaultURL && isDial(err) {
		remedy = `start one with "corvo dev", or set CORVO_SERVER to your server's URL`
	}
	return fmt.Errorf("cannot reach Corvo at %s: %s (%w); %s", server.Redacted(), found, err, remedy)
}

// foreignResponse returns the error for a response that is not in the Connect protocol, such as a proxy's error page.
func foreignResponse(server *url.URL, response *http.Response) *core.Error {
	kind := response.Header.Get("Content-Type")
	if strings.Contains(kind, "proto") || strings.Contains(kind, "json") {
		return nil
	}
	// Even a 404 counts as an outage, because a proxy may send it while its routes change.
	e := &core.Error{Reason: core.Unavailable, Code: "unavailable"}
	switch response.StatusCode {
	case http.StatusUnauthorized:
		e.Reason, e.Code = core.Unauthenticated, "unauthenticated"
	case http.StatusForbidden:
		e.Reason, e.Code = core.PermissionDenied, "permission_denied"
	}
	e.Message = fmt.Sprintf("cannot reach Corvo at %s: the response (HTTP %d) does not come from Corvo's API; %s",
		server.Redacted(), response.StatusCode, checkAddress)
	return e
}

// speaksOnlyHTTP2 reports whether the peer has answered an HTTP/1.1 request with a frame of HTTP/2, as nginx does with
// "listen 80 http2". It has not read the request then.
func speaksOnlyHTTP2(err error) bool {
	return err != nil && strings.Contains(err.Error(), `malformed HTTP response "\x00\x00`)
}

// isResetForLoad reports whether the peer has reset the stream to shed load, which can happen at any moment of a call.
func isResetForLoad(err error) bool { return strings.Contains(err.Error(), "ENHANCE_YOUR_CALM") }
