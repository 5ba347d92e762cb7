// Verifies that the leader can reach a joining node at the address that the node has given. The joining node generates
// a key and sends it with its join request. The leader then opens a TLS connection to the address with that key, and
// the handshake succeeds only if the joining node is really there.
import { TlsLinks } from "@corvo/raft";

const protocol = "corvo-probe";
const timeoutMs = 3000;

/**
 * Opens a port on a joining node, so that the leader can check that it can connect to the node. Resolves with a
 * function that closes the port.
 */
export async function serveProbes(address: string, key: Uint8Array): Promise<() => Promise<void>> {
  const links = new TlsLinks({ credentials: { keys: [key] } });
  links.accept(protocol, (socket) => socket.end());
  const ignored = { bytes: () => {}, closed: () => {} };
  const listener = await links.listen(address, (link) => {
    link.close();
    return ignored;
  });
  return () => listener.close();
}

/** Connects to a joining node. Resolves with the reason if it cannot be reached, and otherwise with undefined. */
export function probe(address: string, key: Uint8Array): Promise<string | undefined> {
  const socket = new TlsLinks({ credentials: { keys: [key] } }).connect(address, protocol);
  if (socket === undefined) return Promise.resolve("the address is invalid; use host:port, such as node-1:9000");
  return new Promise((resolve) => {
    const end = (why: string | undefined): void => {
      socket.destroy();
      resolve(why);
    };
    socket.setTimeout(timeoutMs, () => end(`no response within ${timeoutMs / 1000} s`));
    socket.once("secureConnect", () => end(undefined));
    socket.on("error", ({ code, syscall, message }: NodeJS.ErrnoException) =>
      end(syscall === undefined ? "another application is listening there" : (code ?? message)),
    );
  });
}
