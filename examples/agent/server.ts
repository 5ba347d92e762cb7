// Serves the support page. For each ticket, it enqueues a job and gives the browser a token for that job's output.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { connect } from "@corvo/sdk";
import { answerTicket } from "./jobs.ts";

const corvo = connect();
const page = readFileSync(new URL("index.html", import.meta.url));
/** The URL at which browsers reach Corvo. In production, this is the load balancer in front of your nodes. */
const corvoUrl = process.env.CORVO_PUBLIC_URL ?? "http://localhost:8080";

createServer(async (request, response) => {
  if (request.method !== "POST") return response.writeHead(200, { "Content-Type": "text/html" }).end(page);
  try {
    const { id } = await corvo.enqueue(answerTicket, { text: await text(request) });
    // The customer may see this agent's questions, because they only name the refund.
    const { token } = await corvo.createJobToken(id, { ttlMs: 3_600_000, questions: true });
    response.end(JSON.stringify({ id, outputUrl: `${corvoUrl}/api/v1/jobs/${id}/output?token=${token}` }));
  } catch (error) {
    console.error(error);
    response.writeHead(500).end();
  }
}).listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () => console.log("The support page is ready"));
