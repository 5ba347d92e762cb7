import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { serve } from "./loads.mjs";

const servers = process.env.BENCH_SERVER.split(",");
const connections = new Map();
for (const server of servers) connections.set(server, await connect({ servers: server }));
const consumers = jetstream(await connect({ servers })).consumers;
const manager = await jetstreamManager(connections.get(servers[0]));

await serve(async (name) => {
  const config = { name, subjects: [name], retention: "workqueue", storage: "file", num_replicas: servers.length };
  const { cluster } = await manager.streams.add({ ...config, allow_atomic: true });
  await manager.consumers.add(name, { durable_name: "workers", ack_policy: "explicit" });
  // Corvo's SDKs talk to the leader, so this producer does too. Each server is named after its address.
  const producer = jetstream(connections.get(servers.length > 1 ? cluster.leader.replaceAll("_", ".") : servers[0]));
  const add = (payload) => producer.publish(name, JSON.stringify(payload));
  return {
    add,
    // An atomic batch is several times faster than concurrent publishes.
    async addMany([first, ...rest]) {
      if (rest.length === 0) return add(first);
      const batch = await producer.startBatch(name, JSON.stringify(first));
      for (const payload of rest.slice(0, -1)) batch.add(name, JSON.stringify(payload));
      return batch.commit(name, JSON.stringify(rest.at(-1)));
    },
    // A consumer has no slots. It fetches ahead, and it does not wait for the response to an acknowledgement.
    async work(_, handler) {
      const callback = (message) => void handler(message.json()).then(() => message.ack());
      const messages = await (await consumers.get(name, "workers")).consume({ callback });
      return () => messages.close();
    },
    unfinished: async () => (await manager.streams.info(name)).state.messages,
    close: () => manager.streams.delete(name),
  };
});
