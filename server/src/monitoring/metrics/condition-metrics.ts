// Registers the gauge that exports this node's conditions.
import { Gauge, type Registry } from "prom-client";
import { conditionGauge, nameOf } from "../../cluster/condition-names.js";
import type { Conditions } from "../conditions/conditions.js";
import { queueRows } from "../conditions/jobs.js";

const seriesPerKindMax = 100;

export function conditionMetrics(registry: Registry, conditions: Conditions): void {
  void new Gauge({
    ...conditionGauge,
    labelNames: ["kind", "queue", "subject"],
    registers: [registry],
    collect() {
      this.reset();
      const counts = new Map<number, number>();
      for (const { row, condition } of conditions.own()) {
        const { kind, subject } = condition;
        counts.set(kind, (counts.get(kind) ?? 0) + 1);
        if (counts.get(kind)! > seriesPerKindMax) continue;
        // Prometheus already has a label for the node, and the other metrics of a queue have the label `queue`.
        const isOfNode = "about" in row && row.about === "node";
        const label = queueRows.some((one) => one === row) ? "queue" : "subject";
        this.set({ kind: nameOf(kind), ...(subject !== "" && !isOfNode && { [label]: subject }) }, 1);
      }
    },
  });
}
