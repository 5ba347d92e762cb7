// server.ts
import { connect } from "@corvo/sdk";
import { createApp } from "./app.ts";

const corvo = connect({ requestTimeoutMs: 5000 });
const server = createApp(corvo).listen(process.env.PORT ?? 3000);

// Finish the open requests before closing the client that they use.
process.once("SIGTERM", () => server.close(() => corvo.close()));
