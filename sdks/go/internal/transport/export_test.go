package transport

import (
	"net/http"
	"time"
)

// NeverPing keeps a new client from noticing a silent connection by a PING.
func (c *Client) NeverPing() {
	c.PingAfter = time.Hour
	for _, pool := range []*http.Transport{c.connector.calls, c.connector.waits, c.connector.h2c} {
		pool.HTTP2.SendPingTimeout = time.Hour
	}
}
