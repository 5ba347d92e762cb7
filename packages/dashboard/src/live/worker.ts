// Shared by all pages of a browser, so that they need one stream together: over HTTP/1.1 a browser opens six connections at most.
import { Connection, type News, type Place } from "./connection.js";
import { covers, nothing, union, type Wanted } from "./wanted.js";

/** What a page sends. */
export type ToWorker =
  | { place: Place; who: string; wanted: Wanted }
  /** It is still there. */
  | { ping: true }
  | { bye: true };

interface Page {
  wanted: Wanted;
  seenMs: number;
}

/** Pages in the background can speak once a minute. */
const lostMs = 150_000;
/** Changes within this time open one stream. */
const gatherMs = 50;

const pages = new Map<MessagePort, Page>();
let connection: Connection | undefined;
let watcher = "";
let watched: Wanted = nothing;
let timer: ReturnType<typeof setTimeout> | undefined;

const tell = (news: News): void => {
  for (const port of pages.keys()) port.postMessage(news);
};

/** A new page has no state yet, so it needs a new stream even if the old one has all topics. */
function gather(waitMs: number): void {
  clearTimeout(timer);
  timer = setTimeout(() => {
    watched = union([...pages.values()].map((page) => page.wanted).reverse());
    connection?.watch(watched);
  }, waitMs);
}

function leave(port: MessagePort): void {
  pages.delete(port);
  if (pages.size > 0) return;
  connection?.close();
  connection = undefined;
}

function receive(port: MessagePort, message: ToWorker): void {
  const page = pages.get(port);
  if ("bye" in message) return leave(port);
  if ("ping" in message) {
    if (page) page.seenMs = Date.now();
    return;
  }
  const { place, who, wanted } = message;
  pages.delete(port); // the page that has spoken last is the last
  pages.set(port, { wanted, seenMs: Date.now() });
  const isOther = connection === undefined || who !== watcher;
  if (isOther) {
    connection?.close();
    watcher = who;
    connection = new Connection(place, tell);
  }
  if (isOther || page === undefined || !covers(watched, wanted)) gather(isOther ? 0 : gatherMs);
}

addEventListener("connect", (event) => {
  const [port] = (event as MessageEvent).ports;
  port.onmessage = ({ data }) => receive(port, data as ToWorker);
});
addEventListener("online", () => connection?.hurry());
setInterval(() => {
  for (const [port, { seenMs }] of pages) if (Date.now() - seenMs > lostMs) leave(port);
}, 30_000);
