package transport

// This file reads the proxy variables. http.ProxyFromEnvironment does not fit: it reads them only once per process, and it
// prefers the upper-case names, while curl and Corvo's other SDKs prefer the lower-case ones.

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"corvo.dev/corvo/internal/core"
)

// proxySettings says which requests go through a forward proxy. The zero value uses none.
type proxySettings struct {
	byScheme map[string]*url.URL
	noProxy  []string
}

func proxyFromEnvironment() (proxySettings, error) {
	variable := func(name string) string { return cmp.Or(os.Getenv(name), os.Getenv(strings.ToUpper(name))) }
	settings := proxySettings{
		byScheme: make(map[string]*url.URL),
		noProxy:  strings.Fields(strings.ReplaceAll(strings.ToLower(variable("no_proxy")), ",", " ")),
	}
	for _, scheme := range []string{"http", "https"} {
		text := variable(scheme + "_proxy")
		// In a CGI program, HTTP_PROXY comes from a header of the incoming request.
		if text == "" || (scheme == "http" && os.Getenv("REQUEST_METHOD") != "") {
			continue
		}
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
		proxy, err := url.Parse(text)
		if err != nil || proxy.Host == "" { // the value is not shown, because it may contain a password
			return settings, core.Invalid(fmt.Sprint(strings.ToUpper(scheme), "_PROXY"), "must be a URL such as http://proxy:3128")
		}
		settings.byScheme[scheme] = proxy
	}
	return settings, nil
}

// canRead reports whether requests to a server pass through a proxy without TLS.
func (p proxySettings) canRead(server string) bool {
	u, err := url.Parse(server)
	return err == nil && u.Scheme == "http" && p.proxyFor(u) != nil
}

// proxyFor returns the proxy for a server, or nil if the client connects to it directly.
func (p proxySettings) proxyFor(server *url.URL) *url.URL {
	proxy := p.byScheme[server.Scheme]
	if proxy == nil {
		return nil
	}
	host, port := strings.ToLower(server.Hostname()), server.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[server.Scheme]
	}
	ip, _ := netip.ParseAddr(host)
	excludes := func(entry string) bool {
		if network, err := netip.ParsePrefix(entry); err == nil {
			return network.Contains(ip)
		}
		if name, onlyPort, err := net.SplitHostPort(entry); err == nil {
			if onlyPort != port {
				return false
			}
			entry = name
		}
		if subdomains := strings.TrimPrefix(entry, "*"); strings.HasPrefix(subdomains, ".") {
			return strings.HasSuffix(host, subdomains)
		}
		return entry == "*" || strings.Trim(entry, "[]") == host || strings.HasSuffix(host, "."+entry)
	}
	if host == "localhost" || ip.IsLoopback() || slices.ContainsFunc(p.noProxy, excludes) {
		return nil
	}
	return proxy
}
