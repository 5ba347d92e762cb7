// Checks the alerting rules and the dashboard without a running Prometheus. alerts.proof.test.ts uses a real one.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ConditionKind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { serveInRealTime, temporaryDirectory } from "../../server/test/harness.js";
import { withoutSearch } from "../../server/test/small-files.js";
import { freePort, until } from "../test/cluster/nodes.js";
import { alertRules, dashboardQueries, readText, rulesPath } from "./monitoring.js";
import { prometheusProgram, root, run } from "./programs.js";

const casesPath = "deploy/prometheus/alerts.test.yml";
const runbooks = ["docs/operations/troubleshooting.md", "docs/operations/troubleshooting-jobs.md"];

test("promtool accepts the rules and the dashboard's queries, and each rule passes its cases", async (context) => {
  const promtool = await prometheusProgram(context, "promtool");
  const queries = join(temporaryDirectory(), "queries.json");
  const rules = dashboardQueries("corvo", "1m").map((expr, i) => ({ record: `query:${i}`, expr }));
  writeFileSync(queries, JSON.stringify({ groups: [{ name: "dashboard", rules }] }));
  await run(promtool, ["check", "rules", join(root, rulesPath), queries]);
  await run(promtool, ["test", "rules", join(root, casesPath)]).catch(({ stdout, stderr }) =>
    expect.fail(stdout + stderr),
  );
});

test("each alert has a case in which it fires, and a section of the runbook that names it", () => {
  const cases = JSON.stringify(parse(readText(casesPath)));
  const anchorOf = (section: string): string => section.split("\n", 1)[0].toLowerCase().replaceAll(" ", "-");
  const documented = runbooks.flatMap((path) =>
    readText(path)
      .split(/^## /m)
      .flatMap((section) =>
        (section.match(/\bCorvo[A-Z]\w+/g) ?? []).map((name) => `${name} ${path}#${anchorOf(section)}`),
      ),
  );
  const linked = alertRules.map(({ alert, annotations }) => `${alert} ${annotations.runbook_url}`);
  expect(documented.sort()).toEqual(linked.sort());
  for (const { alert } of alertRules) expect(cases).toContain(`alertname=\\"${alert}\\"`);
});

test("a cluster has every metric that is named, counts a job once, and has a quiet follower", async () => {
  const flags = async (name: string) => {
    return { ...withoutSearch, "node-id": name, "raft-shards": "2", "raft-bind": `127.0.0.1:${await freePort(2)}` };
  };
  const { rest: leader, url } = await serveInRealTime({ ...(await flags("leader")), bootstrap: "true" });
  const { rest: follower } = await serveInRealTime({ ...(await flags("follower")), bootstrap: "false", join: url });
  await leader.add("mail");
  await leader.post(`ack/${(await leader.take("mail")).job_id}`, {});
  const ofLeader = (await leader.get("/metrics")).text;
  const texts = [rulesPath, ...runbooks, "docs/operations/monitoring.md"].map(readText);
  const named = [...texts, ...dashboardQueries("corvo", "1m")].join().match(/\b(corvo|process)_[a-z_]+/g)!;
  const missing = named.filter((name) => !ofLeader.includes(`# TYPE ${name.replace(/_bucket$/, "")} `));
  expect(missing).toEqual([]);
  const kinds = [...readText(rulesPath).matchAll(/kind=~?"(.*?)"/g)].flatMap(([, names]) => names.split("|"));
  expect(kinds.filter((kind) => !(kind.toUpperCase() in ConditionKind))).toEqual([]);
  expect(ofLeader).toContain('corvo_queue_completed_total{queue="mail"} 1\n');

  const ofFollower = await until(async () => {
    const { text } = await follower.get("/metrics");
    return text.includes('corvo_queue_jobs{queue="mail",state="completed"} 1') && text;
  });
  expect(ofFollower.split("\n")).toEqual(
    expect.arrayContaining([
      'corvo_queue_completed_total{queue="mail"} 0',
      "corvo_accepting_jobs 1",
      "corvo_cluster_has_leader 1",
      "corvo_scheduler_lag_seconds 0",
    ]),
  );
  expect(ofFollower).not.toContain("corvo_queue_workers{");
  const promotedAt = (text: string) => Number(/^corvo_scheduler_last_promote_seconds (.*)$/m.exec(text)?.[1]);
  expect(promotedAt(ofFollower)).toBeGreaterThanOrEqual(promotedAt(ofLeader));
});
