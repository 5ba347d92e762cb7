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
    async connect() {
      const connection = await connect({ servers });
      const own = jetstream(connection);
      return { add: (payload) => own.publish(name, JSON.stringify(payload)), close: () => connection.close() };
    },
    add,
    // An atomic batch is several times faster than concurrent publishes.
    async addMany([first, ...rest]) {
      if (rest.length === 0) return add(first);
      const batch = await producer.startBatch(name, JSON.stringify(first));
      for (const payload of rest.slice(0, -1)) batch.add(name, JSON.stringify(payload));
      return batch.commit(name, JSON.stringify(rest.at(-1)));
    },
    // A consumer has no slots, so they are counted here. It fetches ahead, and does not wait for acknowledgements.
    async work(slots, handler) {
      const waiting = [];
      let running = 0;
      const callback = (message) => void (running < slots ? runFrom(message) : waiting.push(message));
      async function runFrom(first) {
        running++;
        for (let message = first; message; message = waiting.shift()) {
          await handler(message.json());
          message.ack();
        }
        running--;
      }
      const messages = await (await consumers.get(name, "workers")).consume({ callback });
      return () => messages.close();
    },
    unfinished: async () => (await manager.streams.info(name)).state.messages,
    close: () => manager.streams.delete(name),
  };
});
