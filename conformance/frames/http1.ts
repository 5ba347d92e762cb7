import type { Rng } from "../../packages/simulator/src/random.js";
import { type Request, request } from "./requests.js";

/** The client side of an HTTP/1.1 connection: sequential or pipelined requests, some of them modified. */
export function http1(rng: Rng, key: string): Buffer[] {
  const parts = Array.from({ length: 1 + rng.below(5) }, () => one(rng, request(rng, key))).flat();
  for (let changes = rng.below(3); changes > 0; changes--) change(rng, parts);
  return parts.filter((part) => part.length > 0);
}

function one(rng: Rng, { verb, path, headers, body }: Request): Buffer[] {
  const lines = headers.map(([name, value]) => `${name}: ${value}`);
  const chunked = body.length > 0 && rng.oneIn(4);
  if (chunked) lines.push("Transfer-Encoding: chunked");
  else if (body.length > 0 || rng.oneIn(4))
    lines.push(`Content-Length: ${rng.oneIn(15) ? rng.below(100_000) : body.length}`);
  const odd = {
    nothing: [],
    upgrade: ["Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAMAAABkAAQAAP__"],
    websocket: ["Connection: Upgrade", "Upgrade: websocket"],
    close: ["Connection: close"],
    twoLengths: ["Content-Length: 3", "Content-Length: 4"],
    both: ["Transfer-Encoding: chunked", "Content-Length: 4"],
    coding: ["Transfer-Encoding: gzip, chunked"],
    expect: ["Expect: a-miracle"],
    te: ["TE: trailers", "Trailer: X-After"],
  };
  lines.push(
    ...odd[
      rng.weighted({
        nothing: 30,
        upgrade: 2,
        websocket: 1,
        close: 2,
        twoLengths: 1,
        both: 1,
        coding: 1,
        expect: 1,
        te: 1,
      })
    ],
  );
  const version = rng.oneIn(20) ? rng.pick(["HTTP/1.0", "HTTP/2.0", "HTTP/0.9", ""]) : "HTTP/1.1";
  const host = rng.oneIn(20) ? "" : "Host: 127.0.0.1\r\n";
  const head = Buffer.from(
    `${verb} ${path} ${version}\r\n${host}${lines.map((line) => `${line}\r\n`).join("")}\r\n`,
    "latin1",
  );
  return chunked ? [head, ...chunks(rng, body)] : [head, body];
}

function chunks(rng: Rng, body: Buffer): Buffer[] {
  const all: Buffer[] = [];
  for (let at = 0; at < body.length;) {
    const piece = body.subarray(at, at + 1 + rng.below(body.length));
    const extension = rng.oneIn(10) ? `;x=${"y".repeat(rng.below(100))}` : "";
    all.push(Buffer.concat([Buffer.from(`${piece.length.toString(16)}${extension}\r\n`), piece, Buffer.from("\r\n")]));
    at += piece.length;
  }
  return [...all, Buffer.from(rng.oneIn(5) ? "0\r\nX-After: 1\r\n\r\n" : "0\r\n\r\n")];
}

function change(rng: Rng, parts: Buffer[]): void {
  const at = rng.below(parts.length);
  const part = parts[at]!;
  const changes = {
    cut: () => void (parts[at] = part.subarray(0, rng.below(part.length + 1))),
    remove: () => void (parts[at] = Buffer.alloc(0)),
    repeat: () => void parts.splice(at, 0, part),
    byte: () => {
      parts[at] = Buffer.from(part);
      if (part.length > 0) parts[at][rng.below(part.length)] = rng.below(256);
    },
    lineEnds: () => void (parts[at] = Buffer.from(part.toString("latin1").replaceAll("\r\n", "\n"), "latin1")),
    http2: () =>
      void parts.splice(at, 0, Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u0004\0\0\0\0\0", "latin1")),
    blank: () => void parts.splice(at, 0, Buffer.from("\r\n\r\n")),
  };
  changes[rng.weighted({ cut: 3, remove: 1, repeat: 1, byte: 3, lineEnds: 1, http2: 1, blank: 1 })]();
}
