// Registers the metrics of the background check for corruption in the archive, and of the resulting repairs.
import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { ArchiveStatus } from "@corvo/gen/corvo/v1/cluster_pb.js";
import type { Clock } from "@corvo/protocol";
import { Counter, Gauge, type Registry } from "prom-client";

export function archiveMetrics(registry: Registry, status: () => ArchiveStatus, clock: Clock): void {
  const startedMs = clock.nowMs();
  const gauge = (name: string, help: string, read: (status: ArchiveStatus) => number) =>
    new Gauge({
      name,
      help,
      registers: [registry],
      collect() {
        this.set(read(status()));
      },
    });
  gauge(
    "corvo_archive_damaged_records",
    "Damaged records of finished jobs and large payloads that this node has not been able to repair yet.",
    ({ damagedRecords }) => damagedRecords,
  );
  gauge(
    "corvo_archive_lost_records",
    "Damaged records of which no node has an intact copy.",
    ({ lostRecords }) => lostRecords,
  );
  gauge(
    "corvo_archive_check_age_seconds",
    "Seconds since this node last finished checking its whole archive, or since it started.",
    ({ checkedAt }) => Math.max(0, clock.nowMs() - (checkedAt ? timestampMs(checkedAt) : startedMs)) / 1000,
  );
  new Counter({
    name: "corvo_archive_repaired_records_total",
    help: "Damaged records in the archive that this node has repaired.",
    registers: [registry],
    collect() {
      this.reset();
      this.inc(status().repairedRecords);
    },
  });
}
