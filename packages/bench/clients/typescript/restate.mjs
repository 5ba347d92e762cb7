import { once } from "node:events";
import { createServer } from "node:http2";
import { createEndpointHandler, service } from "@restatedev/restate-sdk";
import { connect } from "@restatedev/restate-sdk-clients";
import { serve } from "./loads.mjs";

const [url, adminUrl] = process.env.BENCH_SERVER.split(",");
const ingress = connect({ url });

async function admin(path, body) {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const response = await fetch(adminUrl + path, { method: "POST", headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${path} failed: ${await response.text()}`);
  return response.json();
}

// A queue is a service with one handler. Unlike Restate's keyed workflows, it returns a result in a single request.
await serve((name) => ({
  add: (payload) => ingress.serviceSendClient({ name }).run(payload),
  call: (payload) => ingress.serviceClient({ name }).run(payload),
  async workInSteps(_, handler) {
    const run = (context, payload) => handler(payload, (step, action) => context.run(step, action));
    const server = createServer(createEndpointHandler({ services: [service({ name, handlers: { run } })] }));
    await once(server.listen(0, "127.0.0.1"), "listening");
    await admin("/deployments", { uri: `http://127.0.0.1:${server.address().port}`, force: true });
    return () => server.close();
  },
  async unfinished() {
    const where = `target_service_name = '${name}' and (status != 'completed' or completion_result != 'success')`;
    return (await admin("/query", { query: `select id from sys_invocation_status where ${where}` })).rows.length;
  },
  close() {},
}));
