// Other people's gRPC libraries, with generated stubs and their default options, work on a cluster of real processes.
// Each runs once against a node and once through a proxy. The tests share the cluster, and all drivers run at once.
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "vitest";
import { cleanUps } from "../../../server/test/clean-up.js";
import { scaled } from "../../../tools/scale.js";
import { available } from "../../../tools/testing/available.js";
import { works } from "../../deploy/programs.js";
import { RealProxy } from "../../sdks/real-proxies.js";
import {
  type ClusterNode,
  documentedWithoutSearch,
  leaderOf,
  makeLeader,
  nodesOf,
  until,
  voting,
} from "../../test/cluster/nodes.js";
import { type Driver, libraries, startDriver } from "./drivers.js";

const key = "a-password-for-drivers";
let nodes: ClusterNode[];
/** The node to which the drivers without a proxy connect. It is the leader until the last test. */
let first: ClusterNode;
const drivers = new Map<string, Driver>();

/** Runs something with every driver at once. The driver's name is also the name of its queue. */
const withEach = (run: (driver: Driver, name: string) => Promise<void>) =>
  Promise.all(Array.from(drivers, ([name, driver]) => run(driver, name)));

const countsOf = async (queue: string) => (await first.rest.get(`queues/${queue}`)).json;

describe.runIf(available("Maven and a JDK", await works("mvn", "--version")))("each gRPC library", () => {
  beforeAll(async () => {
    nodes = await nodesOf(documentedWithoutSearch);
    [first] = nodes;
    for (const node of nodes) {
      node.isOptimized = true;
      await node.start();
    }
    await voting(nodes);
    await first.rest.post("auth/keys", { name: "drivers", role: "admin", key });
    for (const node of nodes) node.rest = node.rest.with({ "x-api-key": key });

    const addressOf = ({ port }: { port: number }) => `127.0.0.1:${port}`;
    const options = { http2: true, http2Upstream: true, forwardsHeaders: true };
    const nginx = await RealProxy.start({ program: "nginx", ...options }, nodes.map(addressOf));
    const haproxy = await RealProxy.start({ program: "haproxy", ...options }, nodes.map(addressOf));
    cleanUps.push(
      () => nginx.close(),
      () => haproxy.close(),
    );
    const built = Object.entries(libraries).map(async ([library, build], index) => {
      const command = await build(addressOf(first));
      const [proxy, otherProxy] = index % 2 === 0 ? [{ nginx }, { haproxy }] : [{ haproxy }, { nginx }];
      for (const [way, target] of Object.entries({ direct: first, ...proxy, ...scaled<object>({}, otherProxy) }))
        drivers.set(`${library}.${way}`, startDriver(command, addressOf(target), key));
    });
    await Promise.all(built);
  }, 900_000);

  test("sends thousands of frames on one stream", { timeout: 900_000 }, async () => {
    await withEach(async (driver, name) => {
      const frames = scaled(2500, 20_000);
      expect(await driver("stream", `${name}.stream`, frames), name).toEqual({ result: `${frames / 20}`, retries: 0 });
      expect(await countsOf(`${name}.stream`), name).toMatchObject({ pending: frames / 20 });
    });
  });

  test("makes more single calls than nginx allows on one connection", { timeout: 900_000 }, async () => {
    await withEach(async (driver, name) => {
      const jobs = scaled(400, 1000);
      const last = await driver("enqueue", name, jobs);
      expect(await driver("work", name, jobs), name).toEqual({ result: last.result, retries: 0 });
      expect(await countsOf(name), name).toMatchObject({ pending: 0, completed: jobs });
    });
  });

  test("keeps a long poll open while nothing happens", async () => {
    await withEach(async (driver, name) => {
      const working = driver("work", name, 1);
      await sleep(scaled(10_000, 45_000));
      const { job_id } = (await first.rest.post("enqueue", { queue: name })).json;
      expect(await working, name).toEqual({ result: job_id, retries: 0 });
    });
  });

  test("gets UNIMPLEMENTED for an unknown service or method", async () => {
    await withEach(async (driver, name) => {
      for (const path of ["/corvo.v1.WorkerService/Nothing", "/other.Service/Method"])
        expect((await driver("unknown", path, 1)).result, name).toBe("12");
    });
  });

  test("loses no job and repeats none when the leader is killed", async () => {
    const queueOf = (name: string) => `${name}.failover`;
    const leader = nodes[1];
    await makeLeader(leader, nodes);
    // The workers wait for more jobs than exist, so each is in a call when the leader dies.
    await withEach(async (driver, name) => void (await driver("enqueue", queueOf(name), 50)));
    const working = withEach(async (driver, name) => void (await driver("work", queueOf(name), 51)));
    const killing = (async () => {
      await withEach(async (_, name) => void (await until(async () => (await countsOf(queueOf(name))).completed > 0)));
      await leader.kill();
      await leaderOf(nodes.filter((node) => node !== leader));
      await withEach(async (_, name) => void (await first.rest.post("enqueue", { queue: queueOf(name) })));
    })();
    await Promise.all([working, killing]);
    await withEach(async (driver, name) => {
      expect((await driver("stream", queueOf(name), 2000)).result, name).toBe("100");
      expect(await countsOf(queueOf(name)), name).toMatchObject({ pending: 100, active: 0, completed: 51 });
    });
  });
});
