"""How a request reaches a server: sockets, HTTP, proxies, the choice of a node, and retries."""
